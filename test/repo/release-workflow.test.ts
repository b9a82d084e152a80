import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";

const text = readFileSync(join(import.meta.dirname, "../../.github/workflows/release.yml"), "utf8");
const { jobs } = parse(text);

test("a release publishes to npm without a stored token", () => {
  expect(text).not.toContain("secrets.");
  expect(jobs.publish.permissions["id-token"]).toBe("write");
});

test("a failure on macOS or Windows doesn't stop a release", () => {
  expect(jobs.executables.strategy["fail-fast"]).toBe(false);
  expect(jobs.executables["continue-on-error"]).toContain("!startsWith(matrix.machine, 'ubuntu')");
  expect(jobs["full-tier"].with.without).toBe("windows under wine");
});

test.runIf(process.platform === "linux")("a release names its image in lower case, as registries require", () => {
  const push: string = jobs.publish.steps.find(({ run = "" }) => run.includes("--push")).run;
  const env = { PATH: process.env.PATH, GITHUB_REPOSITORY: "Acme/Quolite", GITHUB_REF_NAME: "v1.2.3" };
  const printed = execFileSync("bash", ["-ec", push.replace("docker", "echo")], { env, encoding: "utf8" });
  expect(printed).toContain("--tag ghcr.io/acme/quolite:1.2.3 --tag ghcr.io/acme/quolite:latest");
});
