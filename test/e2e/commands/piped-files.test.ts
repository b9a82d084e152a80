/** Key and configuration files that come from pipes. */
import { execFileSync, spawnSync } from "node:child_process";
import { generateKeyPairSync } from "node:crypto";
import { renameSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { generateHybridIdentity, generateX25519Identity, identityToRecipient } from "age-encryption";
import { describe, expect, onTestFinished, test } from "vitest";
import { drainPipe } from "../../../src/runtime/shared/pipes.ts";
import { post, workspace } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

const clusterKey = join(import.meta.dirname, "../../fixtures/cluster-key.txt");

describe.each(runtimesFor("bun"))("files from pipes on %s", (runtime) => {
  const command = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  /** Runs a line of bash, in which `"$@"` is the program. */
  const run = (line: string, cwd: string, input = "") =>
    spawnSync("bash", ["-c", line, "bash", ...command], { cwd, input, encoding: "utf8" });

  async function startWith(tempDir: string, line: string, flags: readonly string[]): Promise<ServerProcess> {
    const under = ["bash", "-c", `${line}; exec "$@"`, "bash"];
    const server = await ServerProcess.start({ runtime, dir: `${tempDir}/data`, workingDir: tempDir, under, flags });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    return server;
  }

  test("backups are encrypted and verified with keys that are read from pipes", async () => {
    const tempDir = workspace();
    const [identity, other] = [await generateX25519Identity(), await generateHybridIdentity()];
    const recipients = `${await identityToRecipient(identity)}\n${await identityToRecipient(other)}`;
    const plan = JSON.stringify({ type: "file", interval: "100ms", sub: { dir: tempDir, name: "db.age" } });
    const flags = ["-backup-recipients", "/dev/fd/11", "-auto-backup", "/dev/stdin"];
    const server = await startWith(tempDir, `exec 11< <(echo '${recipients}') < <(echo '${plan}')`, flags);
    expect(server.output).toContain("mixes post-quantum and classic keys");
    await post(server.url, "/db/execute", ["CREATE TABLE t(a)"]);
    await expect.poll(() => server.output, { timeout: 30_000 }).toContain("completed auto upload");
    await server.end("SIGTERM");
    const verify = (key: string) => `"$@" restore -verify -identity ${key} <(echo '${plan}')`;
    // The comment is larger than a pipe's buffer, and the key arrives after a pause.
    const slow = `<(printf '#%0200000d\\n' 0; sleep 1; echo ${identity})`;
    for (const line of [verify(slow), verify("/dev/stdin"), `mkfifo f; echo ${identity} > f & ${verify("f")}`])
      expect(run(line, tempDir, identity), line).toMatchObject({ status: 0, stderr: "" });
    expect(run(verify("<(false)"), tempDir)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("found no key"),
    });
  });

  test("credentials that were read from a pipe stay in use when another file is reloaded", async () => {
    const tempDir = workspace();
    const users = '[{"username": "*", "perms": ["all"]}]';
    writeFileSync(
      `${tempDir}/token.key`,
      generateKeyPairSync("ed25519").publicKey.export({ type: "spki", format: "pem" }),
    );
    const flags = ["-auth", "users", "-auth-jwt-key", "token.key"];
    const server = await startWith(tempDir, `mkfifo users; { echo '${users}' > users & }`, flags);
    utimesSync(`${tempDir}/token.key`, 1, 1);
    await expect.poll(() => server.output, { timeout: 30_000 }).toContain("credentials reloaded");
    expect((await fetch(`${server.url}/status`)).status).toBe(200);
    writeFileSync(`${tempDir}/file`, "[]");
    renameSync(`${tempDir}/file`, `${tempDir}/users`);
    await expect.poll(async () => (await fetch(`${server.url}/status`)).status, { timeout: 30_000 }).toBe(401);
  });

  test("a key file that is an endless pipe or device is rejected after 16 MiB", () => {
    const tempDir = workspace();
    expect(run(`"$@" key -admin <(cat ${clusterKey})`, tempDir).status).toBe(0);
    for (const path of ["<(yes)", "/dev/zero"])
      expect(run(`"$@" key -admin ${path}`, tempDir).stderr).toContain("expected less than 16 MiB from a pipe");
  });
});

test("reading a named pipe that has no writer times out after a minute", () => {
  const path = join(workspace(), "pipe");
  execFileSync("mkfifo", [path]);
  let sleptMs = 0;
  const sleep = (ms: number): void => {
    sleptMs += ms;
  };
  expect(drainPipe(path, statSync(path), sleep)).toMatchObject({ code: "ETIMEDOUT" });
  expect(Math.round(sleptMs / 1000)).toBe(60);
});
