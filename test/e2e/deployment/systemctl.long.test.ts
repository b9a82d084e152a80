import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";

test("the systemctl commands in docs/troubleshooting.md disable and re-enable the service", ({ skip }) => {
  skip(spawnSync("systemctl", ["--version"]).error !== undefined, "systemctl is not installed");
  const root = workspace();
  const [stop = "", start = ""] =
    readFileSync("docs/troubleshooting.md", "utf8").match(/(?<=```sh\n)[^`]*systemctl[^`]*/g) ?? [];
  // With --root, systemctl edits a directory without a running systemd, so it can't start or stop anything.
  const run = (commands: string): string => {
    const local = commands.replace(/systemctl (\w+) --now/, "systemctl --root=. $1").replaceAll("/var/lib/", "");
    const script = `${local}\nsystemctl --root=. is-enabled quolite`;
    return spawnSync("sh", ["-ec", script], { cwd: root, encoding: "utf8" }).stdout;
  };
  for (const dir of ["etc/systemd/system", "quolite"]) mkdirSync(join(root, dir), { recursive: true });
  copyFileSync("deploy/quolite.service", join(root, "etc/systemd/system/quolite.service"));
  expect([start, stop, start].map(run)).toEqual(["enabled\n", "disabled\n", "enabled\n"]);
});
