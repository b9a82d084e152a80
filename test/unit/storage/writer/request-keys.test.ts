import { describe, expect, onTestFinished, test } from "vitest";
import { term } from "../../../../src/core/base/mod.ts";
import { idempotencyKeyOf } from "../../../../src/core/sql/results/mod.ts";
import { type Ask, GroupEngine, sqlite } from "./group-fixture.ts";

const [minuteMs, hourMs] = [60_000, 3_600_000];
const insert = "INSERT INTO t(x) VALUES(random()) RETURNING id, x";
const keyed = (key: string, sql: Ask["sql"], seq: number | null = null, user = ""): Ask => ({
  sql,
  options: { idempotencyKey: idempotencyKeyOf(user, key, seq) },
});

async function start() {
  const time = { passedMs: 0, offsetMs: 1.7e12 };
  const clock = { monotonicMs: () => time.passedMs, nowMs: () => time.passedMs + time.offsetMs };
  const engine = new GroupEngine(await sqlite(), true, 4096, clock);
  onTestFinished(() => engine.close());
  engine.run({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, x UNIQUE)"] });
  const count = (from = "t"): number => JSON.parse(engine.rows(`SELECT count(*) FROM ${from}`)).results[0].values[0][0];
  return { engine, time, count };
}

describe("idempotency keys", () => {
  test("an idempotency key is stored in the same log entry as its write, and is scoped to one user", async () => {
    const { engine, count } = await start();
    const { entries } = engine.storage;
    const ask = keyed("bc", [insert], null, "a");
    const [first, copy, other] = engine.run(ask, ask, keyed("c", [insert], null, "ab"));
    expect([copy, count(), engine.storage.entries]).toEqual([first, 2, entries + 1]);
    expect(other).not.toBe(first);
    engine.run(keyed("alone", ["BEGIN", insert, "COMMIT", insert]));
    expect(engine.storage.entries).toBe(entries + 2);
  });

  test.each([
    ["changed nothing", "UPDATE t SET x = 3 WHERE x = 2"],
    ["failed", "INSERT INTO t(x) VALUES(1)"],
    ["rolled back its group commit", "INSERT OR ROLLBACK INTO t(x) VALUES(1)"],
    ["could not be prepared", "INSERT INTO later VALUES(1)"],
  ])("an idempotency key makes the retry of a write that %s return the original result", async (_, sql) => {
    const { engine, count } = await start();
    const [, first] = engine.run(keyed("before", ["INSERT INTO t(x) VALUES(1)"]), keyed("k", [sql]));
    engine.run({ sql: ["UPDATE t SET x = 2", "CREATE TABLE later(x)"] });
    expect(engine.run(keyed("k", [sql]))).toEqual([first]);
    expect([count(), count("t WHERE x = 2"), count("later")]).toEqual([1, 1, 0]);
  });

  test("the idempotency key of a canceled write is not stored", async () => {
    const { engine, count } = await start();
    const request = engine.request(keyed("k", [insert, insert, insert, insert]));
    const end = engine.stopWhenAsked(request, 3);
    expect(engine.runRequests([request])).toMatchObject([{ type: "stopped" }]);
    end();
    engine.run(keyed("k", [insert]));
    expect(count()).toBe(1);
  });

  test("storing an idempotency key does not affect last_insert_rowid(), changes() or total_changes()", async () => {
    const counters = { endpoint: "request", sql: ["SELECT last_insert_rowid(), changes(), total_changes()"] } as const;
    const sql = ["INSERT INTO t(id) VALUES(5), (6), (7)"];
    expect((await start()).engine.run(keyed("k", sql), counters)).toEqual(
      (await start()).engine.run({ sql }, counters),
    );
  });

  test("an idempotency key uses one row for all its sequence numbers, and an outdated number gets 409", async () => {
    const { engine, count } = await start();
    const answers = engine.run(...[0, 7, 7, 0].map((seq) => keyed("k", [insert], seq)));
    expect(answers.slice(2)).toEqual([answers[1], expect.stringMatching(/^409 /)]);
    expect([count(), count("sqlite_requests")]).toEqual([2, 1]);
  });

  test("an idempotency key stores a long response only if it compresses well", async () => {
    const { engine, count } = await start();
    const batch = keyed("batch", Array(300).fill("INSERT INTO t DEFAULT VALUES"));
    const random = keyed("random", [`${insert}, randomblob(5000)`]);
    const [first, again, , lost] = engine.run(batch, batch, random, random);
    expect([again, count()]).toEqual([first, 301]);
    expect(lost).toContain("carried out, but its answer is lost");
  });
});

describe("expiry of idempotency keys", () => {
  async function withOldKeys() {
    const { engine, time, count } = await start();
    let keys = 0;
    const add = (length: number, seq: number | null = null) =>
      engine.run(...Array.from({ length }, () => keyed(`${keys++}`, [insert], seq)));
    add(5);
    add(3, 1);
    const left = () => add(200) && count("sqlite_requests WHERE time = 1.7e9");
    return { engine, time, add, left };
  }

  test("idempotency keys expire after a day, or after an hour if they have a sequence number", async () => {
    const { time, left } = await withOldKeys();
    const seen = [0.9, 1.1, 23.9, 24.1].map((hours) => {
      time.passedMs = hours * hourMs;
      return left();
    });
    expect(seen).toEqual([8, 5, 5, 0]);
  });

  test.each(["a jump of the clock", "an election"])(
    "the expiry of idempotency keys pauses for ten minutes after %s",
    async (event) => {
      const { engine, time, left } = await withOldKeys();
      time.passedMs = 20 * minuteMs;
      if (event === "an election") [engine.term, time.passedMs] = [term(2), 48 * hourMs];
      else time.offsetMs += 48 * hourMs;
      expect(left()).toBe(8);
      time.passedMs += 11 * minuteMs;
      expect(left()).toBe(0);
    },
  );

  test("a write with an idempotency key fails with 501 if expiring old keys would run a user's foreign key action", async () => {
    const { engine, time, add } = await withOldKeys();
    engine.run({ sql: ["CREATE TABLE child(key REFERENCES sqlite_requests ON DELETE CASCADE)"] });
    time.passedMs = 48 * hourMs;
    expect(add(1)).toEqual([expect.stringMatching(/^501 .*child has a foreign key to an internal table/)]);
  });
});
