import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, joinBatch } from "../../../../src/core/sql/request/mod.ts";
import { decodeReplies, type EntryReplies, loadRecordOf } from "../../../../src/core/storage/log/mod.ts";
import { type FromEngine, packRequests, unpackResults } from "../../../../src/core/storage/work/mod.ts";
import { SmallNode } from "../workers/small-node.ts";
import { type Ask, GroupEngine, sqlite } from "./group-fixture.ts";

/** Returns index, token and response of each entry's stored responses. */
function told(entries: readonly EntryReplies[]): readonly string[] {
  return entries.flatMap(({ index, bytes }) =>
    (decodeReplies(bytes) ?? []).map(({ forwardId, response }) => {
      const text = response === null ? "too long" : `${response.kind} ${new TextDecoder().decode(response.bytes)}`;
      return `${index}: ${forwardId} ${text}`;
    }),
  );
}

const insert = (forwardId: bigint | null, x: number | string, more: Partial<Ask> = {}): Ask => ({
  forwardId,
  sql: [`INSERT INTO t VALUES(${x})`],
  ...more,
});
const written = (id: number): string => `json {"results":[{"last_insert_id":${id},"rows_affected":1}]}`;

describe("replies stored in a group commit's log entries", () => {
  let engine: GroupEngine;

  beforeEach(async () => {
    engine = new GroupEngine(await sqlite());
    engine.run({ sql: ["CREATE TABLE t(x UNIQUE)", "CREATE TABLE big(x)"] });
  });
  afterEach(() => engine.close());

  const run = (...asks: Ask[]): readonly string[] =>
    told(engine.runGroup(asks.map((ask) => engine.request(ask))).answers);

  test("a log entry stores replies only for requests with an idempotency token", () => {
    const index = engine.storage.lastIndex + 1;
    expect(run(insert(5n, 1), insert(null, 2), insert(2n ** 64n - 1n, 3))).toEqual([
      `${index}: 5 ${written(1)}`,
      `${index}: ${2n ** 64n - 1n} ${written(3)}`,
    ]);
    expect(run(insert(null, 4))).toEqual([]);
    expect(engine.storage.answers.at(-1)).toEqual(new Uint8Array(0));
  });

  test("when a group commit spans several log entries, each entry stores the replies to its own requests", () => {
    const index = engine.storage.lastIndex + 1;
    const vacuum = { forwardId: 2n, sql: ["INSERT INTO t VALUES(7)", "VACUUM"] };
    expect(run(insert(1n, 1), vacuum, insert(3n, 8), insert(4n, 9))).toEqual([
      `${index}: 1 ${written(1)}`,
      `${index + 1}: 2 json {"results":[{"last_insert_id":2,"rows_affected":1},{}]}`,
      `${index + 2}: 3 ${written(3)}`,
      `${index + 2}: 4 ${written(4)}`,
    ]);
  });

  test("the stored reply for a batch of queued writes lists every failed write, even if the messages don't all fit", () => {
    const bodies = Array.from({ length: 64 }, (_, nth) => [
      `INSERT INTO no_table_with_a_name_of_its_own_${nth} VALUES(1)`,
    ]);
    const body = joinBatch(
      [["INSERT INTO t VALUES(1)"], ...bodies].map((one) => new TextEncoder().encode(JSON.stringify(one))),
    );
    const request = { ...engine.request(insert(5n, 1)), kind: kinds.execute.batch, body } as const;
    const { answers, results } = engine.runGroup([request]);
    const [result] = unpackResults(results);
    expect(result?.type === "json" && decodeErrors(result.body)?.size).toBe(64);
    const kept = decodeReplies(answers[0]?.bytes ?? new Uint8Array(0))?.[0]?.response?.bytes;
    const places = [...(decodeErrors(kept ?? new Uint8Array(0))?.values() ?? [])].flat();
    expect(places.sort((one, other) => one - other)).toEqual(bodies.map((_, nth) => nth + 1));
  });

  test("a log entry stores no reply for retries of a request that changed nothing", () => {
    run(insert(null, 1));
    // On its own, a request that changes nothing produces no entry at all.
    expect(run(insert(1n, 1))).toEqual([]);
    const index = engine.storage.lastIndex + 1;
    const failing = { forwardId: 2n, sql: ["INSERT INTO t VALUES(5)", "INSERT INTO t VALUES(1)"] };
    const reading = { forwardId: 3n, endpoint: "request", sql: ["SELECT * FROM t"] } as const;
    const wrong = { forwardId: 4n, sql: ["INSERT INTO nothing VALUES(1)"] };
    const unsound = { forwardId: 5n, sql: "{" };
    expect(run({ ...failing, options: { transaction: true } }, reading, wrong, insert(6n, 2))).toEqual([
      `${index}: 6 ${written(2)}`,
    ]);
    expect(run(unsound)).toEqual([]);
  });

  test("a log entry stores the reply to a request that failed only in part", () => {
    const index = engine.storage.lastIndex + 1;
    const sql = ["INSERT INTO t VALUES(5)", "INSERT INTO t VALUES(5)"];
    expect(run({ forwardId: 1n, sql })).toEqual([
      `${index}: 1 json {"results":[{"last_insert_id":1,"rows_affected":1},{"error":"UNIQUE constraint failed: t.x"}]}`,
    ]);
    const or = ["INSERT OR FAIL INTO t VALUES(6), (6)"];
    expect(run({ forwardId: 2n, sql: or })).toEqual([
      `${index + 1}: 2 json {"results":[{"error":"UNIQUE constraint failed: t.x"}]}`,
    ]);
    expect(engine.rows("SELECT count(*) FROM t")).toContain("[[2]]");
  });

  test("a log entry stores the reply to a SQL load even if it has only dump-specific statements", () => {
    const index = engine.storage.lastIndex + 1;
    const sql = "INSERT INTO t VALUES(Inf)";
    expect(run({ forwardId: 1n, endpoint: "load", sql })).toEqual([
      `${index}: ${loadRecordOf().forwardId} json ${new TextDecoder().decode(loadRecordOf().response?.bytes)}`,
      `${index}: 1 json {"results":[{}]}`,
    ]);
  });

  test("a reply that the log stores for retries omits raft_index, and a long one is stored without its body", () => {
    const index = engine.storage.lastIndex + 1;
    const long = `INSERT INTO big VALUES(hex(zeroblob(600))) RETURNING x`;
    expect(run(insert(1n, 1, { options: { raftIndex: true } }), { forwardId: 2n, sql: [long] })).toEqual([
      `${index}: 1 ${written(1)}`,
      `${index}: 2 too long`,
    ]);
  });
});

describe("the engine thread's reports of stored replies", () => {
  let node: SmallNode;
  beforeEach(async () => {
    node = await SmallNode.startInMemory();
    await node.execute({ sql: ["CREATE TABLE t(x)"] });
  });

  async function run<Type extends "logged" | "executed">(type: Type, ...asks: Ask[]) {
    const requests = packRequests(asks.map((ask) => node.request(ask))).packed;
    node.engine.post({ type: "run-group", jobId: 99, term: term(1), requests });
    return node.engine.next(type, "want-spare");
  }
  const next = <Type extends FromEngine["type"]>(type: Type) => node.engine.next(type, "want-spare");

  test("the engine thread reports a logged reply once: before the log sync in a cluster, and after it on a single node", async () => {
    const executed = await run("executed", insert(1n, 1), insert(2n, 2));
    expect(told(executed.answers)).toEqual([`3: 1 ${written(1)}`, `3: 2 ${written(2)}`]);
    node.engine.post({ type: "share-entries", isOn: true });
    const logged = await run("logged", insert(3n, 3));
    expect(told(logged.answers)).toEqual([`4: 3 ${written(3)}`]);
    expect((await next("executed")).answers).toEqual([]);
    expect((await run("logged", insert(null, 4))).answers).toEqual([]);
    await next("executed");
  });

  test("replies stored for retries are available on followers and after a restart, even if a transaction spans log entries", async () => {
    node.engine.post({ type: "share-entries", isOn: true });
    // This transaction is larger than a segment, so it is split into parts. The last part stores the reply.
    const big =
      "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 200) INSERT INTO t SELECT zeroblob(4000) FROM c";
    const first = await run("logged", insert(1n, 1));
    await next("executed");
    const second = await run("logged", { forwardId: 2n, sql: [big] });
    await next("executed");
    const last = second.entries.first + second.entries.sizes.length - 1;
    expect(second.entries.sizes.length).toBeGreaterThan(2);
    const expected = [`3: 1 ${written(1)}`, `${last}: 2 json {"results":[{"last_insert_id":201,"rows_affected":200}]}`];
    expect(told([...first.answers, ...second.answers])).toEqual(expected);

    const ask = { type: "read-entries", jobId: 1, from: logIndex(1), through: logIndex(last), bytesMax: 1e8 } as const;
    node.engine.post(ask);
    const { entries } = await next("entries");
    if (entries === null) throw new Error("compacted");
    const follower = await SmallNode.startInMemory();
    const cut = { jobId: 5, truncateFrom: logIndex(1), from: logIndex(1) };
    follower.engine.post({ type: "append-entries", ...cut, bytes: entries.bytes, images: [] });
    const appended = await follower.engine.next("appended", "want-spare");
    expect(told(appended.answers)).toEqual(expected);
    expect(told((await follower.restart()).answers)).toEqual(expected);
  });

  test("recovery returns the replies stored for retries only from log entries after the checkpoint", async () => {
    await run("executed", insert(1n, 1));
    node.committed = logIndex(3);
    await node.checkpoint([]);
    await run("executed", insert(2n, 2));
    expect(told((await node.restart()).answers)).toEqual([`4: 2 ${written(2)}`]);
  });
});
