/**
 * Tests Deno's executable without its base binary `denort`, which no package registry has. With `deno` itself as the base, the
 * executable can't start, but it has the same files and permissions, and `deno run` starts those.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { compileWithDeno } from "../../../scripts/build/compile-deno.ts";
import { ask, numberOf, write } from "../../support/cluster-fixture.ts";
import { ClusterProcess } from "../../support/cluster-process.ts";
import { packageDir } from "../../support/installed-package.ts";
import { post, workspace } from "../../support/node-fixture.ts";
import { pretendedLimit } from "../../support/pretended-limit.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { SshServers } from "../runtimes/ssh-servers.ts";
import { type DenoPayload, payloadOf } from "./deno-payload.ts";

const [deno = ""] = commandFor("deno", "");
const dir = mkdtempSync(join(tmpdir(), "quolite-deno-"));
/** A script that stands in for the executable. */
const binary = join(dir, "quolite");
let payload: DenoPayload | null = null;
/** The arguments with which `deno` runs the embedded files. */
let runArgs: readonly string[] = [];

beforeAll(() => {
  compileWithDeno(packageDir, join(dir, "compiled"), { ...process.env, DENORT_BIN: deno });
  payload = payloadOf(join(dir, "compiled"));
  for (const [name, bytes] of payload.files) {
    mkdirSync(dirname(join(dir, "files", name)), { recursive: true });
    writeFileSync(join(dir, "files", name), bytes);
  }
  const granted = Object.entries(payload.permissions).filter(([, value]) => JSON.stringify(value) === "[]");
  const preload = join(dir, "standalone.js");
  writeFileSync(preload, `Object.defineProperty(Deno, "build", { value: { ...Deno.build, standalone: true } });`);
  runArgs = [
    ...["run", "--no-config", "--no-npm", "--no-prompt", `--preload=${preload}`],
    `--v8-flags=${payload.v8_flags.filter((flag) => flag.startsWith("--")).join()}`,
    ...granted.map(([name]) => `--${name.replace("_", "-")}`),
    join(dir, "files", payload.entrypoint_key),
  ];
  writeFileSync(binary, `#!/bin/sh\nexec '${[deno, ...runArgs].join("' '")}' "$@"\n`, { mode: 0o755 });
});
afterAll(() => rmSync(dir, { recursive: true, force: true }));

test("Deno's executable embeds only the bundle and SQLite, in under 10 MB, with small heaps and no code cache", () => {
  const files = [...(payload?.files ?? [])];
  const others = files.map(([name]) => name).filter((name) => !/^(deno\/)?[\w-]+\.js$/.test(name));
  expect(others).toEqual(["quolite.wasm"]);
  expect(files.reduce((sum, [, bytes]) => sum + bytes.length, 0)).toBeLessThan(10e6);
  expect(payload?.code_cache_key).toBeNull();
  expect(payload?.v8_flags).toContain("--max-semi-space-size=4");
});

test("the files of Deno's executable run a cluster with serving threads, the console and SFTP", async ({ skip }) => {
  const servers = new SshServers();
  onTestFinished(() => servers.close());
  const { user, address, keyPath, hostKey } = (await servers.open()) ?? skip("no SSH server");
  const replica = `sftp://${user}@${address}/replica?${new URLSearchParams({ keyPath, hostKey })}`;
  const cluster = await ClusterProcess.form({
    runtimes: ["compiled", "compiled", "compiled"],
    tempDir: workspace(),
    flags: ["-http-threads=1", "-replicate", replica],
    binary,
  });
  onTestFinished(() => cluster.end());
  await write(await cluster.follower(), "CREATE TABLE foo(id INTEGER PRIMARY KEY)", "INSERT INTO foo VALUES(7)");
  for (const node of cluster.nodes) expect(await numberOf(node, "SELECT id FROM foo", "?level=strong")).toBe(7);
  expect((await ask(cluster.node(1), "/console/")).text).toContain("<html");
  expect(await (await cluster.leader()).stop()).toBe(0);
  const restored = spawnSync(binary, ["restore", "-o", join(cluster.tempDir, "restored.db"), replica]);
  expect(restored.status, String(restored.stderr)).toBe(0);
});

test("the permissions of Deno's executable let it see its memory limit and restart with other settings", async () => {
  const under = pretendedLimit("parent/own/memory.max", 128 * 1024 * 1024);
  const server = await ServerProcess.start({ runtime: "compiled", binary, dir: workspace(), under });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  expect(await post(server.url, "/db/query", ["SELECT 1".padEnd(3_000_000)])).toContain("request body is larger than");
  expect(readFileSync(`/proc/${server.pid}/environ`, "utf8").split("\0")).toContain("MALLOC_ARENA_MAX=1");
});

test.for([
  ["rqlited", "-h", "Usage: rqlited"],
  ["rqlite", "--version", "Version v"],
  ["rqbench", "-h", "Usage: rqbench"],
] as const)("a link named %s to Deno's executable selects that program", ([name, flag, text]) => {
  const link = join(workspace(), name);
  symlinkSync(deno, link);
  const { stdout, stderr } = spawnSync(link, [...runArgs, flag], { encoding: "utf8" });
  expect(stdout + stderr).toContain(text);
});
