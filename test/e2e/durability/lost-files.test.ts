import { spawnSync } from "node:child_process";
import { cpSync, lstatSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { firstInCi } from "../../support/variants.ts";

const insert = (node: ServerProcess, bytes: number): Promise<string> =>
  post(node.url, "/db/execute", [`INSERT INTO t VALUES(randomblob(${bytes}))`]).catch(String);

async function nodeWithTable() {
  const dir = join(workspace(), "data");
  const node = await startNode("bun", dir, ["-raft-log-segment", "1048576"]);
  await post(node.url, "/db/execute", ["CREATE TABLE t(data)"]);
  // It creates its last files shortly after the start, and would notice a missing directory then.
  await expect.poll(() => readdirSync(dir)).toContain("reserve");
  return { dir, node };
}

test("a node without its newest log segment refuses to start, and fails quolite check", async () => {
  const { dir, node } = await nodeWithTable();
  for (let row = 0; row < 3; row++) expect(await insert(node, 400_000)).toContain('"rows_affected":1');
  await node.end("SIGKILL");
  rmSync(join(dir, "log", readdirSync(join(dir, "log")).findLast((name) => name.endsWith(".log")) ?? ""));
  const reason = "segment 2 of the log, which has its newest entries, is missing or incomplete";
  const [program = "", ...args] = commandFor("bun", "src/runtime/bun/main.ts");
  const { status, stdout } = spawnSync(program, [...args, "check", dir], { encoding: "utf8" });
  expect([status, stdout]).toEqual([1, expect.stringContaining(reason)]);
  const again = await ServerProcess.launch({ runtime: "bun", dir });
  onTestFinished(async () => void (await again.end("SIGKILL")));
  expect([await again.ended, again.output]).toEqual([1, expect.stringContaining(reason)]);
});

async function expectStop(path: string, writesBefore: number): Promise<void> {
  const { dir, node } = await nodeWithTable();
  for (let row = 0; row < writesBefore; row++) await insert(node, 1);
  rmSync(join(dir, path), { recursive: true, maxRetries: 5 });
  await expect.poll(() => insert(node, 1), { timeout: 20_000 }).not.toContain("rows_affected");
  expect([await node.ended, node.output]).toEqual([1, expect.stringContaining("ENOENT")]);
}

test("a node whose data directory is deleted stops acknowledging writes", () => expectStop(".", 0));

test.each(firstInCi(["log/0000000000000001.log", "db.sqlite", "hard-state"]))(
  "a node that runs writes on its main thread shuts down when its file %s is deleted",
  (path) => expectStop(path, 300),
);

test.each(
  firstInCi([
    [".", 0],
    [".", 300],
    ["log", 300],
    ["db.sqlite", 0],
  ]),
)("a node whose path %j is swapped for a copy after %i writes stops, and the copy opens", async (path, rows) => {
  const { dir, node } = await nodeWithTable();
  for (let row = 0; row < rows; row++) await insert(node, 1);
  const original = join(dir, path);
  node.signal("SIGSTOP");
  cpSync(original, `${dir}-copy`, { recursive: true, filter: (from) => !lstatSync(from).isSocket() });
  renameSync(original, `${dir}-before`);
  renameSync(`${dir}-copy`, original);
  node.signal("SIGCONT");
  // A checkpoint would damage the copy, and needs no write.
  if (rows === 0) await fetch(`${node.url}/snapshot`, { method: "POST" }).catch(String);
  else await expect.poll(() => insert(node, 1), { timeout: 20_000 }).not.toContain("rows_affected");
  expect([await node.ended, node.output]).toEqual([
    1,
    expect.stringContaining("was replaced while this node was running"),
  ]);
  const again = await startNode("bun", dir);
  expect(await post(again.url, "/db/query", [`SELECT count(*) >= ${rows} FROM t`])).toContain("[[1]]");
});

test("an idle node whose data directory is deleted is not ready", async () => {
  const { dir, node } = await nodeWithTable();
  rmSync(dir, { recursive: true });
  const response = await fetch(`${node.url}/readyz`);
  expect([response.status, await response.text()]).toEqual([503, "[+]node ok\n[+]data directory is missing"]);
});
