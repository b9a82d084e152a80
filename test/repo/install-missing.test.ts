import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

test("the pre-start script runs npm install only if a package is missing or outdated", () => {
  const root = mkdtempSync(join(tmpdir(), "quolite-clone-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text, { mode: 0o755 });
  };
  const script = join(root, "scripts/build/install-missing.mjs");
  cpSync(join(import.meta.dirname, "../../scripts/build/install-missing.mjs"), script);
  write("bin/npm", '#!/bin/sh\necho "npm $1"\nexit 3\n');
  write("bin/npm.cmd", "@echo npm %1\r\n@exit /b 3\r\n");
  const packages = { "node_modules/a": { version: "2.0.0" }, "node_modules/b": { version: "1.0.0", optional: true } };
  write("package-lock.json", JSON.stringify({ packages }));
  const run = (): unknown =>
    spawnSync(process.execPath, [script], {
      env: { PATH: join(root, "bin"), ComSpec: process.env.ComSpec },
      encoding: "utf8",
    });
  const installs = { status: 3, stdout: "", stderr: expect.stringContaining("npm install") };

  write("node_modules/a/package.json", '{"version":"2.0.0"}');
  expect(run()).toMatchObject(installs);
  write("dist/console/files.js", "");
  expect(run()).toMatchObject({ status: 0, stdout: "", stderr: "" });
  write("node_modules/a/package.json", '{"version":"1.0.0"}');
  expect(run()).toMatchObject(installs);
});

test.each(["pack", "compile", "build", "start", "test"])(
  "the npm command %s installs missing packages first, so that it works in a fresh clone",
  (command) => {
    const { scripts } = JSON.parse(readFileSync(join(import.meta.dirname, "../../package.json"), "utf8"));
    expect(scripts[`pre${command}`]).toBe("node scripts/build/install-missing.mjs");
  },
);
