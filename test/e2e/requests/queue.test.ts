import { describe, expect, test } from "vitest";
import { post, startNode, workspace } from "../../support/node-fixture.ts";

const queued = /^\{"results":\[\],"sequence_number":\d+\}$/;

/** Queues statements and returns the whole response. */
const enqueue = (url: string, statements: unknown, parameters = ""): Promise<string> =>
  post(url, `/db/execute?queue${parameters}`, statements as readonly unknown[]);

/** Returns the column `a` of `t` in the order of the writes. */
async function rows(url: string): Promise<readonly number[]> {
  const answer = await post(url, "/db/query", ["SELECT group_concat(a) FROM (SELECT a FROM t ORDER BY rowid)"]);
  return (answer.match(/\[\["([^"]*)"\]\]/)?.[1] ?? "").split(",").filter(Boolean).map(Number);
}

/** Sends three requests as one batch, however slow the machine is. */
const oneBatch = ["-write-queue-timeout=0", "-write-queue-batch-size=3"];

const insert = (a: number): readonly unknown[] => ["INSERT INTO t VALUES (?)", a];

test("queued writes are acknowledged at once, and written in order", async () => {
  const { url } = await startNode("bun");
  await post(url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
  const numbers: bigint[] = [];
  for (let a = 0; a < 300; a++) {
    const answer = await enqueue(url, [insert(a)]);
    expect(answer).toMatch(queued);
    numbers.push(BigInt(answer.match(/\d+/)?.[0] ?? 0));
  }
  expect(numbers.every((number, nth) => number === (numbers[0] ?? 0n) + BigInt(nth))).toBe(true);
  // An empty body, `[]` or `null` only waits for earlier requests.
  expect(await enqueue(url, [], "&wait")).toMatch(queued);
  expect(await rows(url)).toEqual(Array.from({ length: 300 }, (_, a) => a));
  expect(await enqueue(url, null, "&wait")).toMatch(queued);
  expect(await enqueue(url, "", "&wait&timings")).toMatch(/^\{"results":\[\],"time":[\d.e-]+,"sequence_number":\d+\}$/);
});

test("the write queue rejects invalid requests at once, and reports later failures to waiters, log and counters", async () => {
  const server = await startNode("bun", undefined, oneBatch);
  const { url } = server;
  await post(url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
  expect(await enqueue(url, [])).toBe("no statements\n");
  expect(await enqueue(url, "[1]")).toBe("invalid request\n");
  expect(await enqueue(url, ["PRAGMA wal_checkpoint"])).toContain("disallowed pragma");
  // Too long to be checked on the main thread.
  const long = "x".repeat(10_000);
  expect(await enqueue(url, ["PRAGMA wal_checkpoint", long])).toContain("disallowed pragma");
  expect(await enqueue(url, `["${long}`)).toBe("invalid JSON body\n");
  const answers = await Promise.all([
    enqueue(url, [insert(1), "nonsense", insert(2)], "&wait"),
    enqueue(url, [insert(3), [`INSERT INTO t SELECT 4 WHERE '${long}' <> ''`]], "&wait"),
    enqueue(url, ["VACUUM", insert(5)], "&wait"),
  ]);
  expect(answers[0]).toMatch(/^\{"results":\[\],"error":"near \\"nonsense\\": syntax error","sequence_number":\d+\}$/);
  expect(answers.slice(1)).toEqual([expect.stringMatching(queued), expect.stringMatching(queued)]);
  expect([...(await rows(url))].sort()).toEqual([1, 2, 3, 4, 5]);
  expect(server.output).toContain("failed: near");
  const vars = (await (await fetch(`${url}/debug/vars`)).json()) as { http: object; queue: object; db: object };
  expect(vars.http).toMatchObject({
    queued_executions: 3,
    queued_executions_num_stmts_rx: 7,
    queued_executions_num_stmts_tx: 7,
    queued_executions_ok: 1,
    queued_executions_rejected: 1,
    queued_executions_wait: 3,
  });
  expect(vars.queue).toEqual({ num_flush: 0, num_timeout: 0, objects_rx: 7, objects_tx: 7 });
  expect(vars.db).toMatchObject({ executions: 8, execution_errors: 1 });
});

test("every waiting request in a queued batch receives its own error", async () => {
  const server = await startNode("bun", undefined, ["-write-queue-timeout=0", "-write-queue-batch-size=64"]);
  const { url } = server;
  const names = Array.from({ length: 64 }, (_, nth) => `a_missing_table_with_a_name_of_its_own_${nth}`);
  const answers = await Promise.all(names.map((name) => enqueue(url, [`INSERT INTO ${name} VALUES (1)`], "&wait")));
  for (const [nth, name] of names.entries()) expect(answers[nth]).toContain(`"error":"no such table: ${name}"`);
  expect(server.output).toContain("and 63 others failed");
  const vars = (await (await fetch(`${url}/debug/vars`)).json()) as { http: object };
  expect(vars.http).toMatchObject({ queued_executions_ok: 1, queued_executions_rejected: 64 });
});

test("with -write-queue-tx each queued request is atomic", async () => {
  const { url } = await startNode("bun", undefined, ["-write-queue-tx", ...oneBatch]);
  await post(url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
  await Promise.all([
    enqueue(url, [insert(1), insert(2)], "&wait"),
    enqueue(url, [insert(3), "nonsense", insert(4)], "&wait"),
    enqueue(url, [insert(5)], "&wait"),
  ]);
  expect([...(await rows(url))].sort()).toEqual([1, 2, 5]);
});

test("queued requests with and without transaction share a batch, and each gets what it has asked for", async () => {
  const { url } = await startNode("bun", undefined, oneBatch);
  await post(url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
  expect(await enqueue(url, '["DROP TABLE t"]\n["DROP TABLE t"]')).toContain("more follows the array");
  await Promise.all([
    enqueue(url, [insert(1), "nonsense", insert(2)], "&wait&transaction"),
    enqueue(url, [insert(3), "nonsense", insert(4)], "&wait"),
    enqueue(url, ["BEGIN", insert(5), "COMMIT"], "&wait&transaction"),
  ]);
  expect([...(await rows(url))].sort()).toEqual([3, 4, 5]);
});

describe("the write queue during shutdown", () => {
  test("a stopping node flushes its write queue first", async () => {
    const dir = `${workspace()}/data`;
    const flags = ["-write-queue-timeout=0"];
    const first = await startNode("bun", dir, flags);
    await post(first.url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
    for (let a = 0; a < 10; a++) await enqueue(first.url, [insert(a)]);
    expect(await rows(first.url)).toEqual([]);
    expect(await first.end("SIGTERM")).toBe(0);
    const second = await startNode("bun", dir, flags);
    expect(await rows(second.url)).toHaveLength(10);
  });

  test("a stopping node flushes its write queue even if a client begins a transaction during the shutdown", async () => {
    const dir = `${workspace()}/data`;
    const first = await startNode("bun", dir, ["-tx-lock-max=20s", "-tx-wait-max=25s"]);
    await post(first.url, "/db/execute", ["CREATE TABLE t (a UNIQUE)"]);
    const ended = first.end("SIGTERM");
    await expect.poll(async () => (await fetch(`${first.url}/readyz`)).status, { interval: 10 }).toBe(503);
    // On a busy machine both may come too late.
    await post(first.url, "/db/transaction?mode=immediate", []).catch(() => null);
    const answer = await enqueue(first.url, [insert(1)]).catch(() => null);
    expect(await ended).toBe(0);
    const second = await startNode("bun", dir);
    expect(await rows(second.url)).toEqual(answer === null ? expect.anything() : [1]);
  });
});
