import { describe, expect, test } from "vitest";
import { parseTableRules } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { joinBatch } from "../../../../src/core/sql/request/mod.ts";
import { mayBeShortWrite } from "../../../../src/core/storage/work/mod.ts";
import { GroupEngine, resultText, sqlite } from "./group-fixture.ts";

async function freshEngine(): Promise<GroupEngine> {
  const engine = new GroupEngine(await sqlite());
  engine.run({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, x)", "CREATE TABLE u(x UNIQUE)"] });
  return engine;
}

const insert = (id: number): string => `INSERT INTO t(id) VALUES(${id})`;
const inserted = (id: number): string => `{"results":[{"last_insert_id":${id},"rows_affected":1}]}`;
const ids = (engine: GroupEngine): string => {
  const text = engine.rows("SELECT group_concat(id ORDER BY id) AS ids FROM t");
  return /"values":\[\["?([^\]"]*)/.exec(text)?.[1] ?? text;
};
const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c)";

describe("log entries of a group commit", () => {
  test("a group commit produces one log entry, or none if it changes nothing", async () => {
    const engine = await freshEngine();
    const before = engine.storage.entries;
    engine.run({ sql: [insert(1)] }, { sql: [insert(2)] }, { sql: [insert(3)] });
    expect(engine.storage.entries).toBe(before + 1);
    engine.run({ sql: ["SELECT 1"] }, { sql: ["nonsense"] }, { sql: ["DELETE FROM t WHERE id = 99"] });
    expect(engine.storage.entries).toBe(before + 1);
  });

  test("a SQL load among other writes in a group commit gets one log entry of its own for all its statements", async () => {
    const engine = await freshEngine();
    const before = engine.storage.entries;
    engine.run({ sql: [insert(1)] }, { endpoint: "load", sql: `${insert(2)};${insert(3)}` }, { sql: [insert(4)] });
    expect(engine.storage.entries).toBe(before + 3);
    expect(ids(engine)).toBe("1,2,3,4");
  });

  test("raft_index is the index of the request's log entry, or of the last entry if the request wrote nothing", async () => {
    const engine = await freshEngine();
    const at = engine.storage.lastIndex;
    const options = { raftIndex: true };
    const answers = engine.run(
      { sql: [insert(1)], options },
      { sql: ["BEGIN", insert(2), "COMMIT"], options },
      { sql: ["nonsense"], options },
      { sql: [insert(3)] },
    );
    expect(answers.map((answer) => /"raft_index":(\d+)/.exec(answer)?.[1])).toEqual([
      `${at + 1}`,
      `${at + 2}`,
      `${at + 3}`,
      undefined,
    ]);
    expect(engine.run({ endpoint: "request", sql: ["SELECT 1 AS x"], options })).toEqual([
      `{"results":[{"columns":["x"],"types":["integer"],"values":[[1]]}],"raft_index":${at + 3}}`,
    ]);
  });
});

describe("malformed requests and timeouts in a group commit", () => {
  test("a malformed request body gets a 400 without affecting the rest of its group commit", async () => {
    const engine = await freshEngine();
    const bad = { ...engine.request({ sql: [] }), body: new TextEncoder().encode("[1") };
    const results = engine.runRequests([
      engine.request({ sql: [insert(1)] }),
      bad,
      engine.request({ sql: [insert(2)] }),
    ]);
    expect(results.map(resultText)).toEqual([inserted(1), "400 invalid request", inserted(2)]);
  });

  test.each([
    ["writing", `INSERT INTO t(id) ${endless} SELECT count(*) FROM c`, false],
    ["writing in a transaction", `INSERT INTO t(id) ${endless} SELECT count(*) FROM c`, true],
    ["reading", `${endless} SELECT count(*) FROM c`, false],
  ])(
    "an endless queued write times out while %s, and the rest of its batch is written",
    async (_, sql, transaction) => {
      let timeMs = 0;
      const time = { nowMs: () => timeMs, monotonicMs: () => (timeMs += 50) };
      const engine = new GroupEngine(await sqlite(), false, 4096, time);
      engine.run({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY)"] });
      const bodies = [[insert(2)], [insert(3), sql], [insert(4)], ["nonsense"]];
      const body = joinBatch(bodies.map((one) => new TextEncoder().encode(JSON.stringify(one))));
      const batch = {
        ...engine.request({ sql: [], options: { transaction } }),
        kind: kinds.execute.batch,
        body,
      } as const;
      const results = engine.runRequests([
        engine.request({ sql: [insert(1)] }),
        batch,
        engine.request({ sql: [insert(5)] }),
      ]);
      expect(results.map(resultText)).toEqual([
        inserted(1),
        '[["execute timeout",[1]],["near \\"nonsense\\": syntax error",[3]]]',
        inserted(5),
      ]);
      expect(ids(engine)).toBe(transaction ? "1,2,4,5" : "1,2,3,4,5");
      // The first attempt in a group, and the one that counts.
      expect(timeMs).toBeGreaterThan(35_000);
      expect(timeMs).toBeLessThan(45_000);
    },
  );

  test("many endless queued writes get shrinking timeouts, and the write behind them still succeeds", async () => {
    let timeMs = 0;
    const time = { nowMs: () => timeMs, monotonicMs: () => (timeMs += 50) };
    const engine = new GroupEngine(await sqlite(), false, 4096, time);
    engine.run({ sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY)"] });
    const stuck = Array.from({ length: 30 }, () => [`${endless} SELECT count(*) FROM c`]);
    const body = joinBatch([...stuck, [insert(1)]].map((one) => new TextEncoder().encode(JSON.stringify(one))));
    engine.runRequests([{ ...engine.request({ sql: [] }), kind: kinds.execute.batch, body }]);
    expect(ids(engine)).toBe("1");
    // 5 s in the group, then 30, 15, 7.5 … and one second for each of the rest.
    expect(timeMs).toBeLessThan(100_000);
  });

  test("a request whose db_timeout expires before its first statement fails without affecting its group commit", async () => {
    const engine = await freshEngine();
    const options = { dbTimeoutMs: 1e-6 };
    expect(engine.run({ sql: [insert(1)] }, { sql: [insert(2)], options }, { sql: [insert(3)] })).toEqual([
      inserted(1),
      '{"results":[],"error":"context deadline exceeded"}',
      inserted(3),
    ]);
    expect(ids(engine)).toBe("1,3");
  });

  test("requests with a db_timeout share a log entry, and may run inline", async () => {
    const engine = await freshEngine();
    const before = engine.storage.entries;
    const asks = [10, 500, 30_000].map((dbTimeoutMs) => ({ sql: [insert(dbTimeoutMs)], options: { dbTimeoutMs } }));
    expect(engine.run(...asks)).toEqual([10, 500, 30_000].map(inserted));
    expect(engine.storage.entries).toBe(before + 1);
    expect(asks.every((ask) => mayBeShortWrite(engine.request(ask)))).toBe(true);
  });

  test("the time of a request that rolls its group back does not count against the db_timeout of others", async () => {
    const engine = await freshEngine();
    const options = { dbTimeoutMs: 0.15 };
    const slow = { sql: [`INSERT INTO u ${endless} SELECT max(i) FROM c`], options: { dbTimeoutMs: 2 } };
    expect(engine.run({ sql: [insert(1)], options }, slow, { sql: [insert(3)], options })).toEqual([
      inserted(1),
      '{"results":[{"error":"execute timeout"}]}',
      inserted(3),
    ]);
  });

  test("a request that outlasts its attempt in a group is applied once, and gets its whole db_timeout", async () => {
    const ask = { sql: Array<string>(300).fill("INSERT INTO t(x) VALUES(1)"), options: { dbTimeoutMs: 0.2 } };
    const alone = (await freshEngine()).runAlone(ask).split("rows_affected").length - 1;
    const engine = await freshEngine();
    const [answer = ""] = engine.run(ask, { sql: ["SELECT 1"] });
    const count = answer.split("rows_affected").length - 1;
    expect(answer).toContain("execute timeout");
    expect(count).toBeGreaterThan(0.95 * alone);
    expect(ids(engine).split(",")).toHaveLength(count);
  });

  test("each write of a batch has its own table rules, and a limited one neither sees nor changes the counters", async () => {
    const engine = await freshEngine();
    const rules = parseTableRules({ t: ["insert"] });
    if (!rules.ok) throw new Error(rules.error);
    const limited = { tableRules: rules.value };
    const next = "INSERT INTO t(id) VALUES(ifnull(nullif(last_insert_rowid(), 0), 0) + 1)";
    const sqls = ["INSERT INTO u(rowid) VALUES(50)", next, "DELETE FROM t", insert(7), next];
    const request = engine.request({ sql: [], options: { parts: [{}, limited, limited, { refusal: "denied" }, {}] } });
    const body = joinBatch(sqls.map((sql) => new TextEncoder().encode(JSON.stringify([sql]))));
    const [errors = ""] = engine.runRequests([{ ...request, kind: kinds.execute.batch, body }]).map(resultText);
    expect(JSON.parse(errors)).toEqual([
      [expect.stringContaining("not authorized"), [2]],
      ["denied", [3]],
    ]);
    expect(ids(engine)).toBe("1,51");
  });

  test("a db_timeout that expires during a statement does not affect the other requests of the group commit", async () => {
    const engine = await freshEngine();
    const slow = {
      sql: [insert(2), `INSERT INTO t ${endless} SELECT i + 10, 1 FROM c`, insert(4)],
      options: { dbTimeoutMs: 1 },
    };
    const answers = engine.run({ sql: [insert(1)] }, slow, { sql: [insert(3)] });
    expect(answers[1]).toContain('{"error":"execute timeout"},{"error":"execute timeout"}');
    expect(ids(engine)).toBe("1,2,3");
  });
});

describe("canceled requests in a group commit", () => {
  test("a request that is canceled before its group commit starts is not run", async () => {
    const engine = await freshEngine();
    const requests = [1, 2, 3].map((id) => engine.request({ sql: [insert(id)] }));
    if (requests[1] !== undefined) engine.stop(requests[1]);
    expect(engine.runRequests(requests).map(resultText)).toEqual([inserted(1), "stopped", inserted(3)]);
    expect(ids(engine)).toBe("1,3");
  });

  test.each([
    ["reading", `SELECT * FROM (${endless} SELECT i FROM c) LIMIT -1 OFFSET 1000000000`],
    ["writing", `INSERT INTO t ${endless} SELECT i + 10, zeroblob(100) FROM c`],
  ])("a request canceled while %s is rolled back, and the rest of its group commit succeeds", async (_what, sql) => {
    const engine = await freshEngine();
    const first = engine.request({ sql: [insert(1)] });
    const stuck = engine.request({ endpoint: "request", sql: [insert(2), sql] });
    const last = engine.request({ sql: ["UPDATE t SET rowid = rowid", insert(3)] });
    // The clock is read while the statement runs. The request is cancelled at that moment.
    const stop = engine.stopWhenAsked(stuck, 3);
    expect(engine.runRequests([first, stuck, last]).map(resultText)).toEqual([
      inserted(1),
      "stopped",
      '{"results":[{"last_insert_id":1,"rows_affected":1},{"last_insert_id":3,"rows_affected":1}]}',
    ]);
    stop();
    expect(ids(engine)).toBe("1,3");
  });

  test("a PRAGMA set by a canceled request does not leak to the next request, whenever the cancellation arrives", async () => {
    for (let times = 1; times < 10; times++) {
      const engine = await freshEngine();
      const setter = engine.request({ sql: ["PRAGMA case_sensitive_like=1", "SELECT 1"] });
      const stop = engine.stopWhenAsked(setter, times);
      const next = engine.request({ endpoint: "request", sql: ["SELECT 'a' LIKE 'A' AS x"] });
      const [, answer] = engine.runRequests([setter, next]);
      stop();
      expect(answer && resultText(answer)).toContain("[[1]]");
    }
  });

  test("a canceled SQL load is rolled back, including the statements that it had already committed", async () => {
    const engine = await freshEngine();
    const stuck = engine.request({
      endpoint: "load",
      sql: `${insert(2)}; INSERT INTO t ${endless} SELECT i + 10, 1 FROM c`,
    });
    const stop = engine.stopWhenAsked(stuck, 3);
    const requests = [engine.request({ sql: [insert(1)] }), stuck, engine.request({ sql: [insert(3)] })];
    expect(engine.runRequests(requests).map(resultText)).toEqual([inserted(1), "stopped", inserted(3)]);
    stop();
    expect(ids(engine)).toBe("1,3");
  });
});

test("a PRAGMA inside a multi-statement string takes effect in a group commit just as it does alone", async () => {
  const [grouped, single] = [await freshEngine(), await freshEngine()];
  const setting = "PRAGMA foreign_keys = 1; INSERT INTO child VALUES(99)";
  for (const engine of [grouped, single]) engine.run({ sql: ["CREATE TABLE child(t REFERENCES t(id))"] });
  const asks = [{ endpoint: "request", sql: [setting] }, { sql: [insert(1)] }] as const;
  expect(grouped.run(...asks)).toEqual(asks.map((ask) => single.runAlone(ask)));
  expect(grouped.rows("SELECT count(*) FROM child")).toContain("[[0]]");
});

describe("storage failures and rollbacks in a group commit", () => {
  test("if the log has no space for a group commit, all its requests fail and nothing changes", async () => {
    const engine = await freshEngine();
    engine.run({ sql: [insert(1)] });
    engine.storage.refusal = "no room on the disk";
    expect(engine.run({ sql: [insert(2)] }, { sql: ["SELECT 1"] }, { sql: ["CREATE TABLE more(x)"] })).toEqual(
      Array(3).fill('{"results":[],"error":"no room on the disk"}'),
    );
    engine.storage.refusal = null;
    expect(engine.run({ sql: ["UPDATE t SET rowid = rowid"] })).toEqual([inserted(1)]);
    expect(engine.run({ sql: ["SELECT * FROM more"] })).toEqual(['{"results":[{"error":"no such table: more"}]}']);
    expect(engine.run({ sql: [insert(4)] })).toEqual([inserted(4)]);
    expect(ids(engine)).toBe("1,4");
  });

  test("a storage failure during a group commit is thrown instead of being reported as a SQL error", async () => {
    const engine = await freshEngine();
    engine.storage.failure = new Error("the disk is on fire");
    expect(() => engine.run({ sql: [insert(1)] })).toThrow("the disk is on fire");
  });

  test("rolling back a group commit whose pages had spilled from SQLite's cache leaves the database consistent", async () => {
    const engine = await freshEngine();
    engine.connection.run("PRAGMA cache_size=10");
    const entries = engine.storage.entries;
    const big = `${endless} INSERT INTO t SELECT i + 100, zeroblob(2000) FROM c LIMIT 500`;
    const answers = engine.run(
      { sql: [insert(1)] },
      { sql: [big, "INSERT INTO u VALUES(1)", "INSERT OR ROLLBACK INTO u VALUES(1)"] },
      { sql: [insert(3)] },
    );
    expect(answers[1]).toContain("UNIQUE constraint failed: u.x");
    expect(engine.rows("SELECT count(*) AS n FROM t")).toContain("[[502]]");
    expect(engine.rows("PRAGMA integrity_check")).toContain('"ok"');
    expect(engine.storage.entries).toBe(entries + 3);
  });
});

test("repeated INSERT OR ROLLBACK failures in a group commit don't lose the other requests' writes", async () => {
  const engine = await freshEngine();
  engine.run({ sql: ["INSERT INTO u VALUES(1)"] });
  const bad = { sql: ["INSERT OR ROLLBACK INTO u VALUES(1)"] };
  const asks = Array.from({ length: 64 }, (_, at) => (at % 4 === 3 ? bad : { sql: [insert(at)] }));
  const before = engine.connection.counters();
  const answers = engine.run(...asks);
  expect(before.changes).toBe(1);
  expect(answers.filter((answer) => answer.includes("UNIQUE")).length).toBe(16);
  expect(ids(engine).split(",").length).toBe(48);
});

test("once a group commit has produced large results, its remaining requests are postponed without running", async () => {
  const engine = await freshEngine();
  const answers = engine.run({ sql: [`${insert(1)} RETURNING hex(zeroblob(1100000))`] }, { sql: [insert(2)] });
  expect([answers[1], ids(engine)]).toEqual(["not-read-only", "1"]);
});
