import { expect, test } from "vitest";
import { memorySizes } from "../../../../src/core/base/mod.ts";
import { SessionMemory } from "../../../../src/core/storage/reader/session-memory.ts";
import { SqlMemory } from "../../../../src/core/storage/work/mod.ts";
import { SmallNode } from "../workers/small-node.ts";
import { SessionClient } from "./session-client.ts";

const mib = 1 << 20;

/** Returns the number of sessions of one database that a reader admits, if each keeps 2 MiB for a large schema. */
function admitted(nodeBytes: number): number {
  const memory = new SessionMemory(new SqlMemory(512 * mib, memorySizes(nodeBytes)).share(), { allows: () => true });
  let count = 0;
  while (memory.admit("acme")?.covers(2 * mib) === true) count++;
  return count;
}

test("a node with 4 GiB of memory admits as many transactions with a large schema as -tx-max allows", () => {
  expect(admitted(2048 * mib)).toBe(112);
  expect(admitted(4096 * mib)).toBeGreaterThanOrEqual(256);
});

test("on a small node, opening a session does not retain the memory of an earlier query's large value", async () => {
  const node = await SmallNode.startInMemory();
  const all = new SqlMemory(64 * mib, memorySizes(128 * mib));
  const reader = await node.reader({ memory: all.share() });
  const large = node.request({ endpoint: "query", sql: ["SELECT length(randomblob(30000000))"] });
  const reading = node.read(reader, [large]);
  expect(all.takenBytes).toBeGreaterThan(0);
  const beginning = new SessionClient(node, reader).send("BEGIN", "SELECT 42");
  await reading;
  expect(await beginning).toContain('"42"');
  await expect.poll(() => all.takenBytes, { timeout: 5_000 }).toBe(0);
});

test("on a small node, a streamed result does not retain the memory of an earlier query's large value", async () => {
  const node = await SmallNode.startInMemory();
  const all = new SqlMemory(64 * mib, memorySizes(128 * mib));
  const reader = await node.reader({ memory: all.share() });
  const read = (sql: string) => node.read(reader, [node.request({ endpoint: "query", sql: [sql] })]);
  const large = read("SELECT length(randomblob(30000000))");
  expect(all.takenBytes).toBeGreaterThan(0);
  const endless = read("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT i FROM n");
  expect((await Promise.all([large, endless])).flat().map(({ type }) => type)).toEqual(["json", "stream"]);
  await expect.poll(() => all.takenBytes, { timeout: 5_000 }).toBe(0);
});
