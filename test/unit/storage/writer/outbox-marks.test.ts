import { expect, onTestFinished, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeOutboxAnswer, joinBatch, outboxKeys } from "../../../../src/core/sql/request/mod.ts";
import { idempotencyKeyOf, type OutboxBatch } from "../../../../src/core/sql/results/mod.ts";
import { GroupEngine, ownSqlite, resultText } from "./group-fixture.ts";

const endless = "INSERT INTO t WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
const insert = (value: number): string => `INSERT INTO t VALUES(${value})`;

const dayMs = 86_400_000;
const fileOf = (nth: number): string => nth.toString(16).padStart(32, "0");
const noteOf = (position: number) => ({ id: `w-${position}`, addedMs: null, key: null, original: null });
const noted = (count: number, birthMs: number | null = null) => ({
  details: { birthMs, notes: Array.from({ length: count }, (_, position) => noteOf(position)) },
});

/** The notes for writes that were first added at these positions of the usual file. */
function resending(...positions: number[]) {
  const originOf = (position: number) => ({ file: "1".repeat(32), position, birthMs: null });
  return { details: { birthMs: null, notes: positions.map((at) => ({ ...noteOf(at), original: originOf(at) })) } };
}

async function start() {
  const time = { passedMs: 0, stepMs: 0, offsetMs: 1.7e12 };
  const monotonicMs = (): number => {
    time.passedMs += time.stepMs;
    return time.passedMs;
  };
  const engine = new GroupEngine(await ownSqlite(), true, 4096, {
    monotonicMs,
    nowMs: () => time.passedMs + time.offsetMs,
  });
  onTestFinished(() => engine.close());
  engine.run({ sql: ["CREATE TABLE t(x UNIQUE)"] });
  /** Null stands for a damaged write. */
  const run = (writes: readonly (string | string[] | null)[], place: Partial<OutboxBatch>): string => {
    const outbox = {
      file: "1".repeat(32),
      account: "2".repeat(32),
      after: 0,
      isLastTry: false,
      format: "json",
      ...place,
    } as const;
    const request = engine.request({ sql: [], options: { transaction: true, outbox } });
    const body = joinBatch(
      writes.map((write) => new TextEncoder().encode(write === null ? "" : JSON.stringify([write].flat()))),
    );
    const [text = ""] = engine.runRequests([{ ...request, kind: kinds.execute.batch, body }]).map(resultText);
    return text;
  };
  const send = (writes: Parameters<typeof run>[0], place: Partial<OutboxBatch> = {}) => {
    const text = run(writes, place);
    return decodeOutboxAnswer(new TextEncoder().encode(text)) ?? expect.fail(text);
  };
  const value = (sql: string) => JSON.parse(engine.rows(sql)).results[0].values[0][0];
  const order = (type: "retry" | "discard", after: number, sql: string, file = "1".repeat(32)): string =>
    run([sql], { file, after, order: { type, birthMs: null } });
  const keptSql = "SELECT json_group_array(CAST(answer AS TEXT) ->> 'id') FROM sqlite_requests WHERE length(key) = 11";
  const kept = (): string[] => JSON.parse(value(keptSql));
  return { engine, time, send, order, kept, value, rows: () => value("SELECT group_concat(x, ' ') FROM t") };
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
  expect(send([insert(9)], { after: 8 })).toMatchObject({ through: 9, lostCount: 5, lostTotal: 5 });
  expect(send([insert(9)], { after: 8 })).toMatchObject({ through: 9, lostCount: 0, lostTotal: 5 });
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

test("the hub counts the tries of a slow write itself", async () => {
  const { engine, time, send } = await start();
  engine.spares.push(...(await Promise.all(Array.from({ length: 10 }, ownSqlite))));
  time.stepMs = 200;
  const answers = Array.from({ length: 5 }, () => send([endless, insert(2)], noted(2)));
  expect(answers.map(({ through }) => through)).toEqual([0, 0, 0, 0, 1]);
  expect(answers.at(-1)?.rejections).toMatchObject([{ position: 0, code: "SQLITE_INTERRUPT" }]);
});

test("a write whose table has no row IDs left is rejected in the end", async () => {
  const { engine, send } = await start();
  engine.run({
    sql: ["CREATE TABLE u(id INTEGER PRIMARY KEY AUTOINCREMENT)", "INSERT INTO u VALUES(9223372036854775807)"],
  });
  const answers = Array.from({ length: 5 }, () => send(["INSERT INTO u VALUES(NULL)"]));
  expect(answers.map(({ through }) => through)).toEqual([0, 0, 0, 0, 1]);
});

test("a token's marks are limited, and another token is not affected", async () => {
  const { engine, send } = await start();
  send([insert(1)]);
  engine.connection.mustRun(
    `UPDATE sqlite_requests SET seq = 1e9 WHERE key = x'${outboxKeys.account("2".repeat(32))}'`,
  );
  const refused = { through: 0, obstacle: { message: expect.stringContaining("new token"), isSuspect: false } };
  expect(send([insert(2)], { file: fileOf(1), isLastTry: true })).toMatchObject(refused);
  expect(send([insert(1)]).through).toBe(1);
  expect(send([insert(2)], { file: fileOf(1), account: "3".repeat(32) }).through).toBe(1);
});

test("a rejected write is applied at most once, whoever sends it again and with whichever statements", async () => {
  const { send, order, rows, kept } = await start();
  const rejected = send(["SELECT missing", "SELECT missing", "SELECT missing"], noted(3));
  expect(rejected.rejections[0]).toEqual({ position: 0, code: "SQL_INPUT_ERROR", error: "no such column: missing" });
  expect(kept()).toEqual(["w-0", "w-1", "w-2"]);
  expect(order("retry", 0, "SELECT still_missing")).toContain("still_missing");
  expect(order("retry", 0, insert(1))).toContain('"through":1');
  expect(order("retry", 0, insert(2))).toMatch(/^404/);
  expect(order("discard", 1, "")).toContain('"through":1');

  const resent = send([insert(3), insert(4), "SELECT other"], { file: fileOf(1), ...resending(0, 1, 2) });
  expect(resent.rejections.map(({ position, code }) => [position, code])).toEqual([
    [1, "WRITE_DISCARDED"],
    [2, "SQL_INPUT_ERROR"],
  ]);
  expect(kept()).toEqual(["w-2"]);
  expect(send([insert(5), insert(6)], { file: fileOf(2), ...resending(2, 2) }).through).toBe(1);
  expect(send([insert(6)], { file: fileOf(3), ...resending(2) })).toMatchObject({ through: 1, rejections: [] });
  expect(order("retry", 2, insert(7))).toMatch(/^404/);
  expect([rows(), kept()]).toEqual(["1 5", []]);
});

test("a write that was sent again doesn't run when its first copy arrives later, and a damaged resend settles nothing", async () => {
  const { send, rows } = await start();
  send([null], { file: fileOf(1), ...resending(0) });
  send([insert(1)], { file: fileOf(2), ...resending(0) });
  expect(send([insert(2), insert(3)], noted(2))).toMatchObject({ through: 2, rejections: [] });
  expect(rows()).toBe("1 3");
});

test("a kept write takes an ID of its own if another has the same, and its room is credited when it is settled", async () => {
  const { send, order, value, kept } = await start();
  const large = `SELECT missing -- ${"é".repeat(5000)}`;
  send([large], noted(1));
  send([large], { file: fileOf(1), ...noted(1) });
  expect(kept()).toEqual(["w-0", "w-0.2"]);
  const keptBytes = () =>
    value(`SELECT digest FROM sqlite_requests WHERE key = x'${outboxKeys.account("2".repeat(32))}'`);
  expect(keptBytes()).toBeGreaterThan(20_000);
  order("discard", 0, "");
  order("discard", 0, "", fileOf(1));
  expect([keptBytes(), value("SELECT count(*) FROM sqlite_requests WHERE instr(answer, 'éé')")]).toEqual([0, 0]);
});

test("marks and fates expire after 400 days, and a write that they may have covered never runs again", async () => {
  const { time, send, rows, value } = await start();
  const bornNow = (count: number) => noted(count, Math.floor(time.passedMs) + 1.7e12);
  const old = bornNow(2);
  const original = { file: "1".repeat(32), position: 1, birthMs: old.details.birthMs };
  const resend = () => ({ details: { ...bornNow(0).details, notes: [{ ...noteOf(1), original }] } });
  send([insert(1), "SELECT missing"], old);
  send([insert(2)], { file: "4".repeat(32), ...resend() });
  send([insert(3)], { file: "5".repeat(32), ...noted(1) });
  const marks = () => value("SELECT count(*) FROM sqlite_requests WHERE typeof(size) = 'blob'");

  time.passedMs += 399 * dayMs;
  send([insert(4)], { file: fileOf(1), mayExpire: true, ...bornNow(1) });
  time.passedMs += 2 * dayMs;
  send([insert(5)], { file: fileOf(2), ...bornNow(1) });
  expect(marks()).toBe(6);
  send([insert(6)], { file: fileOf(3), mayExpire: true, ...bornNow(1) });
  expect(marks()).toBe(4);

  const expired = { rejections: [{ code: "WRITE_EXPIRED" }], lostCount: 0 };
  expect(send([insert(7)], { details: { ...old.details, notes: [noteOf(0)] } })).toMatchObject(expired);
  expect(send([insert(8)], { after: 1, details: { ...old.details, notes: [noteOf(1)] } })).toMatchObject(expired);
  expect(send([insert(9)], { file: fileOf(4), ...resend() })).toMatchObject(expired);
  expect(send([insert(10)], { file: "5".repeat(32), ...noted(1) }).rejections).toEqual([]);
  expect(rows()).toBe("1 2 3 4 5 6");
});

test("a clock that has just jumped expires nothing", async () => {
  const { time, send } = await start();
  const old = noted(1, 1.7e12);
  send([insert(1)], old);
  time.passedMs += dayMs;
  time.offsetMs += 500 * dayMs;
  send([insert(2)], { file: fileOf(1), mayExpire: true, ...noted(1) });
  expect(send([insert(1)], old)).toMatchObject({ through: 1, rejections: [] });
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
