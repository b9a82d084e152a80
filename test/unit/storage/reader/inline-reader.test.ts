import * as fc from "fast-check";
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { requestId } from "../../../../src/core/base/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { wholeSchema } from "../../../../src/core/sql/words/mod.ts";
import type { InlineReader, InlineResult } from "../../../../src/core/storage/reader/inline-reader.ts";
import { noResults, SqlMemory } from "../../../../src/core/storage/work/mod.ts";
import { loadInlineReader } from "../../../../src/core/storage/workers/mod.ts";
import { makeImage } from "../background/image-fixture.ts";
import { fill } from "../databases/databases-fixture.ts";
import { countReads } from "../files/count-reads.ts";
import { WatchedClock } from "../work/watched-clock.ts";
import { SmallNode } from "../workers/small-node.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { type Ask, resultText, sqlite } from "../writer/group-fixture.ts";

const clock = new WatchedClock();
const sqlMemory = new SqlMemory(1 << 29);

let node: SmallNode;
let reader: Awaited<ReturnType<SmallNode["reader"]>>;
let quick: InlineReader;
/** The frames up to this index have been added to `quick`. */
let known = 0;

async function startQuick(slowMs = Number.POSITIVE_INFINITY): Promise<InlineReader> {
  const { dir, files, base } = node;
  const bounds = { sqlBytesMax: 1e9, resultBytesMax: 1 << 29 };
  const memory = sqlMemory.share();
  const data = {
    dir,
    wasm,
    extensions: { packs: [], files: [] },
    memory,
    foreignKeys: false,
    bounds,
    slowMs,
    cells: node.cells,
    counts: { ...noResults.counts },
  };
  known = base.index;
  return (await loadInlineReader(data, { files, clock, entropy }))(base);
}

function read(ask: Ask): InlineResult {
  quick.add(node.frames.filter(({ index }) => index > known));
  known = node.committed;
  return quick.read(node.committed, node.request({ endpoint: "query", ...ask }));
}

function text(end: InlineResult): string {
  if (end === null) return "passed";
  return end.type === "json" ? resultText({ ...end, id: requestId(1) }) : "wasted";
}

const quickly = (...sql: string[]): string => text(read({ sql }));

async function slowly(...sql: string[]): Promise<string> {
  const [result] = await node.read(reader, [node.request({ endpoint: "query", sql })]);
  return result === undefined ? "" : resultText(result);
}

beforeAll(async () => {
  node = await SmallNode.startInMemory();
  await node.execute(
    { sql: ["CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, size REAL, data BLOB)", "CREATE INDEX i ON t(name)"] },
    {
      sql: [
        `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 2000)
         INSERT INTO t SELECT n, nullif('name ' || (n % 50), 'name 7'), n / 8.0, zeroblob(n % 9) FROM c`,
      ],
    },
    {
      sql: [
        "CREATE TABLE long(id INTEGER PRIMARY KEY, a TEXT, b AS (a LIKE '%a%b%c%'), c INT)",
        "INSERT INTO long(a, c) VALUES(printf('%.*c', 100000, 'a'), 1), ('short', 2)",
        "CREATE TABLE big(data BLOB)",
        "INSERT INTO big SELECT zeroblob(500) FROM t",
        "CREATE VIEW v AS SELECT * FROM t",
        "CREATE VIRTUAL TABLE docs USING fts5(body)",
      ],
    },
  );
  reader = await node.reader();
  quick = await startQuick();
});

afterAll(() => quick.close());

beforeEach(() => {
  clock.pollMs = 0;
  // Lets the backoff for declined queries expire.
  clock.passedMs += 100_000;
});

describe("main-thread reads by the embedded library", () => {
  const direct = (sql: string, ...values: unknown[]): readonly object[] | null => {
    quick.add(node.frames.filter(({ index }) => index > known));
    known = node.committed;
    return quick.query(node.committed, { sql, values }, 25);
  };

  test("an embedded query on the main thread returns row objects, and declines writes, scripts and invalid SQL", () => {
    const row = { name: "name 3", size: 0.375, data: new Uint8Array(3) };
    expect(direct("SELECT name, size, data FROM t WHERE id = :id", { id: 3 })).toEqual([row]);
    expect(direct("SELECT a.id FROM t a JOIN t b USING (id) WHERE a.id < ?", 3n)).toEqual([{ id: 1 }, { id: 2 }]);
    for (const sql of ["DELETE FROM t", "BEGIN", "SELECT 1; SELECT 2", "SELECT none", "", "SELECT ?"])
      expect(direct(sql), sql).toBeNull();
  });

  test("a long embedded query on the main thread stops at its time limit, and isn't tried there again soon afterwards", () => {
    const long =
      "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 1e9) SELECT count(*) AS n FROM c";
    clock.pollMs = 1;
    const attemptMs = (): number => {
      const beganMs = clock.passedMs;
      expect(direct(long)).toBeNull();
      return clock.passedMs - beganMs;
    };
    expect(attemptMs()).toBeGreaterThan(25);
    expect(attemptMs()).toBeLessThan(25);
    // Each reading of the clock takes longer than the limit.
    clock.pollMs = 30;
    expect(direct("SELECT count(*) AS n FROM t")).toEqual([{ n: 2000 }]);
  });

  test("an embedded query that was too long in one database still runs on the main thread in another", async () => {
    await node.command({ type: "create", name: "small" });
    await node.execute({ sql: ["CREATE TABLE t(id)"], options: { database: "small" } });
    const sql = "SELECT sum(a.id < b.id) AS n FROM t a, t b";
    clock.pollMs = 1;
    expect(direct(sql)).toBeNull();
    clock.pollMs = 0;
    expect(quick.query(node.committed, { sql, values: [], database: "small" }, 25)).toEqual([{ n: null }]);
    await node.command({ type: "drop", name: "small" });
  });
});

describe("the main-thread reader", () => {
  test("a read on the main thread either returns the same bytes as a reader thread, or declines the query", async () => {
    const column = fc.constantFrom("id", "name", "size", "data", "rowid", '"name"', "none");
    const value = fc.constantFrom("1", "17", "-1", "2.5", "'name 3'", "'none'", "x'00'", "NULL", "1 + 2 * 3", "?");
    const result = fc.oneof(
      { arbitrary: fc.constantFrom("*", "count(*)", "t.*, 1 AS one"), weight: 2 },
      column,
      value,
      fc
        .tuple(fc.constantFrom("max", "sum", "length", "lower", "hex", "typeof", "quote"), column)
        .map(([f, c]) => `${f}(${c})`),
      fc.tuple(column, column).map((columns) => columns.join(", ")),
    );
    const condition = fc
      .tuple(column, fc.constantFrom("=", "<", ">=", "IS", "LIKE", "<>"), value)
      .map((parts) => parts.join(" "));
    const where = fc
      .array(condition, { maxLength: 2 })
      .map((all) => (all.length === 0 ? "" : ` WHERE ${all.join(" AND ")}`));
    const tail = fc.constantFrom(
      "",
      " ORDER BY name, id DESC",
      " LIMIT 3",
      " GROUP BY name",
      " ORDER BY id LIMIT 2 OFFSET 1",
      ";",
    );
    const table = fc.constantFrom("t", "t", "t", "t AS t", "v", "missing", "t, long");
    const sql = fc
      .tuple(result, table, where, tail)
      .map(([what, from, which, rest]) => `SELECT ${what} FROM ${from}${which}${rest}`);
    let answered = 0;
    for (const one of await fc.sample(sql, { numRuns: 400, seed: 7 })) {
      const end = quickly(one);
      if (end === "wasted" || end === "passed") continue;
      answered++;
      expect(end, one).toBe(await slowly(one));
    }
    expect(answered).toBeGreaterThan(100);
  });

  test("reads on the main thread support parameters, multiple statements and the associative and pretty formats", async () => {
    const sql = [
      ["SELECT name, size FROM t WHERE id = ?", 9],
      ["SELECT id FROM t WHERE id = :id", { id: 3 }],
    ];
    for (const options of [{}, { associative: true }, { pretty: true }]) {
      const ask: Ask = { endpoint: "request", sql, options };
      const [expected] = await node.read(reader, [node.request(ask)]);
      expect(text(read(ask))).toBe(expected && resultText(expected));
    }
    expect(text(read({ sql: "SELECT 1" }))).toBe(await slowly("SELECT 1"));
  });

  test.each([
    "SELECT name LIKE '%a%' FROM t WHERE id = 1",
    "SELECT randomblob(100000000)",
    "SELECT printf('%1000000000d', 1)",
    "SELECT replace(name, 'a', 'b') FROM t WHERE id = 1",
    // SQLite does not call the authorizer for the functions of a generated column.
    "SELECT b FROM long WHERE id = 2",
    "SELECT a FROM long WHERE id = 1",
    "SELECT * FROM v WHERE id = 1",
    "SELECT * FROM docs WHERE docs MATCH 'a'",
    "SELECT * FROM dbstat",
    "SELECT 1 IN json_each",
    "SELECT name FROM pragma_table_info",
    "SELECT * FROM missing",
    "SELECT * FROM t, t u",
    "SELECT count(*) FROM t GROUP BY data || zeroblob(65000)",
    `SELECT ${"~".repeat(900)}1`,
    "INSERT INTO t VALUES(1)",
    "nonsense",
  ])("the main thread leaves the query %s to a reader thread", (sql) => {
    expect(["wasted", "passed"]).toContain(quickly(sql));
    // The reader remembers that it declined this query, and still serves the next one.
    expect(quickly(sql)).toBe("passed");
    expect(quickly("SELECT id FROM t WHERE id = 5")).toContain("[[5]]");
  });

  test("the main thread leaves a query with a large result to a reader thread", () => {
    expect(quickly("SELECT * FROM big")).toBe("wasted");
    expect(quickly("SELECT * FROM t LIMIT 100")).toContain("name 49");
  });

  test("a main-thread read that scans many pages is aborted at its deadline, and isn't tried there again for a while", () => {
    expect(quickly("SELECT 1")).toContain("[[1]]");
    clock.pollMs = 0.01;
    expect(quickly("SELECT count(*) FROM big")).toBe("wasted");
    expect(quickly("SELECT count(*) FROM t WHERE size > 3")).toBe("wasted");
    expect(quickly("SELECT count(*) FROM t WHERE size > 3")).toBe("passed");
    expect(quickly("SELECT id FROM t WHERE id = 5")).toContain("[[5]]");
    // The backoff expires, because an index may have been created in the meantime.
    clock.passedMs += 10_000;
    clock.pollMs = 0;
    expect(quickly("SELECT count(*) FROM t WHERE size > 3")).toContain("[[1976]]");
  });

  test("a read of a few dozen pages stays on the main thread although cold code makes it take several milliseconds", () => {
    const read = (firstId: number): string =>
      quickly(`SELECT sum(length(data)) FROM big WHERE rowid BETWEEN ${firstId} AND ${firstId + 239}`);
    quickly("SELECT 1");
    clock.pollMs = 0.1;
    const beganMs = clock.passedMs;
    expect(read(1_000)).toContain("[[120000]]");
    expect(clock.passedMs - beganMs).toBeGreaterThan(3);
    clock.pollMs = 0.19;
    expect(read(1_500)).toBe("wasted");
  });

  test("the main thread backs off exponentially from running a query that was too slow for it", () => {
    clock.pollMs = 0.01;
    const attempts = Array.from({ length: 30 }, () => {
      clock.passedMs += 100;
      return quickly("SELECT count(*) FROM t WHERE size > 5");
    });
    expect(attempts.flatMap((end, at) => (end === "wasted" ? at : []))).toEqual([0, 1, 5, 21]);
  });

  test("a read on the main thread tolerates being descheduled eight times, but is aborted the ninth time", () => {
    const afterPauses = (pauses: number): string => {
      quickly("SELECT 1");
      const time = vi.spyOn(clock, "monotonicMs");
      time.mockImplementation(() => clock.passedMs + 5 * Math.max(0, Math.min(pauses, time.mock.calls.length - 10)));
      const end = quickly("SELECT count(*) FROM t WHERE size > 4");
      time.mockRestore();
      return end;
    };
    expect(afterPauses(8)).toContain("[[1968]]");
    expect(afterPauses(9)).toBe("wasted");
  });

  test("a read on the main thread that exceeds the slow query threshold is left to a reader thread", async () => {
    const before = quick;
    quick = await startQuick(0);
    expect(quickly("SELECT 1")).toBe("wasted");
    quick.close();
    quick = before;
    known = node.committed;
  });

  test("reads on the main thread see every write, across checkpoints and database loads", async () => {
    await node.execute({ sql: ["CREATE TABLE news(x)", "INSERT INTO news VALUES(1)"] });
    expect(quickly("SELECT x FROM news")).toBe(await slowly("SELECT x FROM news"));
    for (let round = 0; round < 3; round++) {
      await node.execute({ sql: ["UPDATE news SET x = x + 1"] });
      expect(quickly("SELECT x FROM news")).toContain(`[[${2 + 2 * round}]]`);
      await node.execute({ sql: ["UPDATE news SET x = x + 1"] });
      quick.add(node.frames.filter(({ index }) => index > known));
      known = node.committed;
      await node.checkpoint([reader]);
      if (round < 2) quick.dropThrough(node.base.index);
      else quick.restart(node.base);
      expect(quickly("SELECT x FROM news")).toContain(`[[${3 + 2 * round}]]`);
    }
    expect(await node.load(makeImage(await sqlite()))).toBeNull();
    expect(quickly("SELECT x FROM news")).toBe("wasted");
    expect(quickly("SELECT name FROM t WHERE id = 300")).toContain("name 300");
    expect(quickly("SELECT count(*) FROM t")).toBe(await slowly("SELECT count(*) FROM t"));
  });

  test.each([undefined, "cached"])(
    "a commit evicts only the pages that it changed from the main thread's read cache (named database: %s)",
    async (database) => {
      const options = database === undefined ? {} : { database };
      if (database !== undefined) await node.command({ type: "create", name: database });
      await node.execute({ sql: ["CREATE TABLE kept(v)", fill(400).replace("INTO t", "INTO kept")], options });
      const sql = "SELECT count(*) FROM kept WHERE v = 'y'";
      const reads = countReads();
      const pagesOf = (run: () => unknown, expected: string): number => {
        reads();
        expect(JSON.stringify(run())).toContain(expected);
        return reads();
      };
      const short = (count: number): number => pagesOf(() => text(read({ sql: [sql], options })), `[[${count}]]`);
      const direct = (count: number): number =>
        pagesOf(() => quick.query(node.committed, { sql, values: [], database }, 25), `:${count}}`);
      for (const count of [0, 1, 2]) {
        for (const pages of [short(count), direct(count)])
          expect(count === 0 ? pages > 90 : pages < 10, `${pages} pages`).toBe(true);
        await node.execute({ sql: [`UPDATE kept SET v = 'y' WHERE rowid = ${count + 1}00`], options });
      }
    },
  );

  test("reads on the main thread return each named database's own data, even after an earlier read was aborted", async () => {
    const named = (database: string, sql: string): string => text(read({ sql: [sql], options: { database } }));
    for (const database of ["a", "b"]) {
      await node.command({ type: "create", name: database });
      const rows = `WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 200)
        INSERT INTO t SELECT n, '${database}' || n, zeroblob(500) FROM c`;
      const sql = [`CREATE TABLE t(id INTEGER PRIMARY KEY, name, of_${database})`, rows];
      await node.execute({ sql, options: { database } });
    }
    expect(named("none", "SELECT 1")).toBe("passed");
    expect(named("a", "ATTACH 'b' AS b")).toBe("wasted");
    const ends = new Set<string>();
    for (let pollMs = 30; pollMs > 0.001; pollMs /= 1.5) {
      clock.passedMs += 100_000;
      clock.pollMs = pollMs;
      ends.add(named("a", "SELECT max(name) FROM t").replace(/.*values/, ""));
      clock.pollMs = 0;
      for (const database of ["b", "a"])
        expect(named(database, "SELECT name FROM t WHERE id = 7")).toContain(`[["${database}7"]]`);
      expect(quickly("SELECT name FROM t WHERE id = 3")).toContain('[["name 3"]]');
    }
    expect([...ends]).toEqual(["wasted", '":[["a99"]]}]}']);
    await node.execute({ sql: ["UPDATE t SET name = 'new'"], options: { database: "a" } });
    expect(named("a", "SELECT name FROM t WHERE id = 7")).toContain('[["new"]]');
  });
});

test("the main thread's read cache doesn't count against the shared memory budget for statements", async () => {
  const rows = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c WHERE n < 10000)";
  await node.execute({ sql: ["CREATE TABLE wide(data)", `${rows} INSERT INTO wide SELECT zeroblob(3500) FROM c`] });
  expect(quickly("SELECT sum(length(data)) FROM wide")).toContain("[[35000000]]");
  expect(sqlMemory.takenBytes).toBe(0);
});

test("a main-thread transaction can still move to a worker if its deadline passes while change capture reads the schema", async () => {
  await node.execute({ sql: Array.from({ length: 700 }, (_, at) => `CREATE TABLE captured${at}(a)`) });
  quickly("SELECT 1");
  const send = (sql: string) => {
    const { cancelToken, options } = node.request({ sql: [] });
    const body = new TextEncoder().encode(JSON.stringify({ requests: [{ type: "execute", stmt: { sql } }] }));
    const request = { kind: kinds.request.pipeline, body, options, baton: "a", nextBaton: "b" } as const;
    return quick.sessions.receive(1, node.committed, {
      type: "run",
      request,
      cancelToken,
      hasLock: true,
      isCapturing: true,
    });
  };
  send("BEGIN IMMEDIATE");
  // With these pages cached, no read ends the INSERT.
  send("SELECT * FROM captured0");
  send(`SELECT max(sql) FROM ${wholeSchema}`);
  // The first readings set the deadline, which has passed at all later ones.
  const time = vi.spyOn(clock, "monotonicMs");
  time.mockImplementation(() => clock.passedMs + (time.mock.calls.length > 3 ? 25 : 0));
  expect(send("INSERT INTO captured0 VALUES(1)")?.type).toBe("stopped");
  time.mockRestore();
  // The worker replays the two reads, and then runs the INSERT.
  expect(quick.sessions.takeOut(1).record?.statements).toHaveLength(2);
});
