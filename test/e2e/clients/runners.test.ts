/** Tests the package under the real test runners, which give an application their own copies of the built-in classes. */
import { execFile } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { application } from "./application.ts";

const packages = ["jest@30.5.2", "vitest@5.1.2", "jsdom@31.3.0"];
const page = readFileSync(join(import.meta.dirname, "../../../docs/frameworks.md"), "utf8");
const runners = [
  { name: "Jest", command: "--experimental-vm-modules node_modules/jest/bin/jest.js --runInBand" },
  { name: "Vitest", command: "node_modules/vitest/vitest.mjs run --globals --environment=jsdom" },
];

test.for(runners)("the library, the client and the manual's recipe pass under $name", async ({ name, command }) => {
  const cwd = await application(packages, "links");
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  cpSync(join(import.meta.dirname, "runners"), cwd, { recursive: true });
  const [, recipe = ""] = /```js\n(.*?)```/s.exec(page.slice(page.indexOf(`\n## ${name}`))) ?? [];
  writeFileSync(join(cwd, "visit.test.js"), recipe);
  const env = { PATH: process.env.PATH, TMPDIR: cwd, NO_COLOR: "1", PORT: String(await freePort()) };
  const args = [...command.split(" "), "--testTimeout=60000"];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 200_000 });
  expect(stdout + stderr).toMatch(/Tests:? +4 passed/);
  expect(stderr).not.toMatch(/torn down|did not exit/);
});
