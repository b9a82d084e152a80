import { expect, onTestFinished, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeOutboxAnswer, joinBatch } from "../../../../src/core/sql/request/mod.ts";
import { idempotencyKeyOf, type OutboxBatch } from "../../../../src/core/sql/results/mod.ts";
import { GroupEngine, ownSqlite, resultText } from "./group-fixture.ts";

const endless = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
const insert = (value: number): string => `INSERT INTO t VALUES(${value})`;

async function start() {
  const time = { passedMs: 0, stepMs: 0 };
  const monotonicMs = (): number => {
    time.passedMs += time.stepMs;
    return time.passedMs;
  };
  const engine = new GroupEngine(await ownSqlite(), true, 4096, { monotonicMs, nowMs: () => time.passedMs + 1.7e12 });
  onTestFinished(() => engine.close());
  engine.run({ sql: ["CREATE TABLE t(x UNIQUE)"] });
  const send = (writes: readonly (string | string[])[], place: Partial<OutboxBatch> = {}) => {
    const outbox = {
      file: "1".repeat(32),
      account: "2".repeat(32),
      after: 0,
      isLastTry: false,
      format: "json",
      ...place,
    } as const;
    const request = engine.request({ sql: [], options: { transaction: true, outbox } });
    const body = joinBatch(writes.map((write) => new TextEncoder().encode(JSON.stringify([write].flat()))));
    const [text = ""] = engine.runRequests([{ ...request, kind: kinds.execute.batch, body }]).map(resultText);
    return decodeOutboxAnswer(new TextEncoder().encode(text)) ?? expect.fail(text);
  };
  const value = (sql: string) => JSON.parse(engine.rows(sql)).results[0].values[0][0];
  return { engine, time, send, value, rows: () => value("SELECT group_concat(x, ' ') FROM t") };
}

test("a batch and its mark are one log entry, and a batch that overlaps the mark runs nothing", async () => {
  const { engine, send, rows } = await start();
  const { entries } = engine.storage;
  const writes = [insert(1), [insert(2), "INSERT OR ROLLBACK INTO t VALUES(1)"], insert(3)];
  const first = send(writes);
  expect(first).toMatchObject({ through: 3, rejections: [{ position: 1, error: "UNIQUE constraint failed: t.x" }] });
  expect(send([...writes, insert(4)])).toEqual(first);
  expect(send([insert(3), insert(4)], { after: 2 })).toMatchObject({ through: 3, rejections: [] });
  expect([rows(), engine.storage.entries]).toEqual(["1 3", entries + 1]);
  expect(send([insert(9)], { after: 8 })).toMatchObject({ through: 9, lostCount: 5 });
});

test("a batch ends after 100 rejections, and the mark keeps the last 200", async () => {
  const { send } = await start();
  const writes = Array(350).fill("SELECT missing");
  for (const after of [0, 100, 200, 300]) {
    const { through, rejections } = send(writes.slice(after), { after });
    expect([through, rejections.length]).toEqual([Math.min(after + 100, 350), through - after]);
  }
  const { knownFrom, rejections } = send(writes);
  expect([knownFrom, rejections[0]?.position, rejections.length]).toEqual([150, 150, 200]);
});

test("a write that times out stops its batch, and is rejected only as the first one of a last try", async () => {
  const { engine, time, send, rows } = await start();
  engine.spares.push(...(await Promise.all(Array.from({ length: 6 }, ownSqlite))));
  time.stepMs = 5;
  const obstacle = { message: expect.stringContaining("timeout"), isSuspect: true };
  expect(send([insert(1), endless, insert(2)], { isLastTry: true })).toMatchObject({
    through: 1,
    rejections: [],
    obstacle,
  });
  expect(send([endless, insert(2)], { after: 1 })).toMatchObject({ through: 1, rejections: [], obstacle });
  const last = send([endless, insert(2)], { after: 1, isLastTry: true });
  expect(last).toMatchObject({ through: 2, rejections: [{ position: 1, error: obstacle.message }], obstacle: null });
  expect(rows()).toBe("1");
});

test("a token's marks are limited, whatever their number and size, and another token is not affected", async () => {
  const { send, value } = await start();
  const failing = Array.from({ length: 100 }, (_, nth) => `SELECT "t".${"語".repeat(600).replace("語", `c${nth}`)}`);
  const fileOf = (nth: number): string => nth.toString(16).padStart(32, "0");
  let files = 0;
  while (send(failing, { file: fileOf(files) }).obstacle === null) files++;
  expect(value("SELECT sum(length(answer)) FROM sqlite_requests") / 2 ** 20).toBeCloseTo(16, 0);
  const refused = { through: 0, obstacle: { message: expect.stringContaining("new token"), isSuspect: false } };
  expect(send([insert(1)], { file: fileOf(files), isLastTry: true })).toMatchObject(refused);
  expect(send(failing, { file: fileOf(0) }).through).toBe(100);
  expect(send([insert(1)], { file: fileOf(files), account: "3".repeat(32) }).through).toBe(1);
});

test("marks outlast idempotency keys", async () => {
  const { engine, time, send, value } = await start();
  send([insert(1)]);
  for (let nth = 0; nth < 50; nth++) {
    time.passedMs += 1e11;
    engine.run({ sql: ["DELETE FROM t WHERE 0"], options: { idempotencyKey: idempotencyKeyOf("", `${nth}`, null) } });
  }
  expect(value("SELECT count(*) FROM sqlite_requests")).toBeLessThan(20);
  expect(send([insert(1)])).toMatchObject({ through: 1, rejections: [] });
});
