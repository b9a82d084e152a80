import { spawnSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor, type RuntimeName } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { releaseCommits } from "../upgrade/releases.ts";
import { unpack } from "../upgrade/saved-directories.ts";

const release = releaseCommits["0.1.0"];

function run(runtime: Exclude<RuntimeName, "compiled">, ...line: string[]) {
  const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  const { status, stdout, stderr } = spawnSync(program, [...args, ...line], { encoding: "utf8" });
  return { status, output: stdout + stderr };
}

/** Returns names, times and contents of all files but the lock, whose journal SQLite may remove. */
function stateOf(dir: string): readonly string[] {
  const names = readdirSync(dir, { recursive: true, encoding: "utf8" }).filter((name) => !name.startsWith("lock"));
  return names.map((name) => {
    const path = join(dir, name);
    const state = statSync(path);
    const sum = state.isFile() ? createHash("sha256").update(readFileSync(path)).digest("hex") : "";
    return [name, state.mtimeMs, sum].join(" ");
  });
}

/** Changes a bit. A position below 0 counts back from the last byte that is not 0. */
function flip(path: string, position: number): void {
  const bytes = readFileSync(path);
  const at = position < 0 ? bytes.findLastIndex((byte) => byte !== 0) + position : position;
  bytes[at] = (bytes[at] ?? 0) ^ 1;
  writeFileSync(path, bytes);
}

test.each(runtimesFor("node"))(
  "quolite check on %s accepts an intact data directory without modifying it",
  (runtime) => {
    const dir = unpack(release, "killed", workspace());
    const before = stateOf(dir);
    const { status, output } = run(runtime, "check", dir);
    expect(output).toMatch(/^node: killed\nlog: .*\n(?:log: .*\n)?database: .*\nverdict: sound\n$/);
    expect(status).toBe(0);
    expect(stateOf(dir)).toEqual(before);
  },
);

test("quolite check finds damage in the database and in the log", () => {
  const tempDir = workspace();
  const dir = unpack(release, "stopped", tempDir);
  flip(join(dir, "db.sqlite"), 4096 + 2000);
  flip(join(dir, "db.sqlite"), 4096 * 3 + 100);
  expect(run(anyRuntime, "check", dir)).toEqual({
    status: 1,
    output: expect.stringMatching(/verdict: damaged; 2 pages are unusable. The first: page 2 of db\.sqlite is corrupt/),
  });
  const member = unpack(release, "n1", tempDir);
  const segment = readdirSync(join(member, "log")).findLast((name) => name.endsWith(".log")) ?? "";
  flip(join(member, "log", segment), -12_000);
  expect(run(anyRuntime, "check", member)).toMatchObject({
    status: 1,
    output: expect.stringMatching(/^verdict: damaged; .*the log is damaged at byte/),
  });
});

test("quolite peers lists the members, also as peers.json", () => {
  const dir = unpack(release, "n2", workspace());
  expect(run(anyRuntime, "peers", dir)).toEqual({
    status: 0,
    output: expect.stringMatching(/^n1 +\S+:\d+ +voter\nn2 +\S+:\d+ +voter \(this node\)\nn3 +\S+:\d+ +voter\n$/),
  });
  const listed = JSON.parse(run(anyRuntime, "peers", "-json", dir).output);
  expect(listed).toEqual(["n1", "n2", "n3"].map((id) => ({ id, address: expect.any(String), non_voter: false })));
});

test("quolite check and quolite peers reject a directory that is in use or is not a data directory", async () => {
  const dir = join(workspace(), "data");
  await startNode(anyRuntime, dir);
  expect(run(anyRuntime, "check", dir)).toEqual({
    status: 2,
    output: `${dir}: already in use. Stop the node first, or copy the data directory of a stopped one.\n`,
  });
  expect(run(anyRuntime, "peers", workspace())).toMatchObject({
    status: 2,
    output: expect.stringContaining("not the data"),
  });
  const unreadable = join(dir, "db.sqlite");
  expect(run(anyRuntime, "check", unreadable)).toMatchObject({
    status: 2,
    output: expect.stringMatching(/^expected the data directory of a node/),
  });
});
