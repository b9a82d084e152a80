import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { run } from "../../support/package-cache.ts";

const repository = `git+${pathToFileURL(join(import.meta.dirname, "../../.."))}`;
const timeoutMs = 900_000;

// npm 10 runs every install script, so it compiles ssh2's native add-on. npm 12 refuses git URLs without the option.
test.for([10, 12])(
  "npm %i builds and installs the last commit from a git URL",
  { timeout: timeoutMs },
  async (major) => {
    const app = workspace();
    writeFileSync(join(app, "package.json"), "{}");
    await run(["npx", "--yes", `npm@${major}`, "install", "--allow-git=root", repository], {}, app, timeoutMs);
    const { stderr } = spawnSync(join(app, "node_modules/.bin/quolite"), ["-version"], { encoding: "utf8" });
    expect(stderr).toMatch(/^quolite v/);
  },
);
