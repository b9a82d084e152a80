import * as fc from "fast-check";
import { expect, test } from "vitest";
import { analyse, HranaSession, RunContext, StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { type BodyFormat, kinds } from "../../../../src/core/sql/kinds/mod.ts";
import {
  joinBatch,
  type ParsedBody,
  parseBody,
  parseHrana,
  refusedBody,
} from "../../../../src/core/sql/request/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { loadSqlite, type SharedMemory } from "../../../../src/core/sql/sqlite/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { watchCollections } from "../../../support/collected.ts";
import { bodyOf, show, TestDatabase } from "../executor/database.ts";
import { MemoryTransaction } from "../sqlite/memory-store.ts";
import { wasm } from "../sqlite/sqlite-fixture.ts";

const encode = (json: unknown): Uint8Array<ArrayBuffer> => new TextEncoder().encode(JSON.stringify(json));
const many = <T>(length: number, item: T): readonly T[] => Array.from({ length }, () => item);

/** Memory of 1 MiB for responses. */
let takenBytes = 0;
const memory: SharedMemory = {
  unsharedBytes: 2 ** 30,
  keptBytes: 2 ** 30,
  isSmall: true,
  reserve: (bytes) => {
    if (takenBytes + bytes > 2 ** 20) return false;
    takenBytes += bytes;
    return true;
  },
  release: (bytes) => {
    takenBytes -= bytes;
  },
};
const sqlite = await loadSqlite(wasm, {
  clock: { nowMs: () => 0, monotonicMs: () => 0 },
  entropy: { fill: (into) => into.fill(7) },
  memory,
});

function parsed(format: BodyFormat, body: Uint8Array, sharers = 1): ParsedBody {
  const outcome = parseBody(format, body, {}, sharers);
  if (!outcome.ok) throw new Error(outcome.error);
  return outcome.value;
}

test("statements that are parsed lazily from a request body equal those that are parsed eagerly", async () => {
  const value = fc.oneof(fc.string(), fc.integer(), fc.array(fc.nat(255)), fc.dictionary(fc.string(), fc.boolean()));
  const text = fc.oneof(fc.string({ unit: anyCharacter }), fc.constant("PRAGMA query_only=1"));
  const statement = fc.oneof(text, fc.tuple(text, value, value));
  await fc.assert(
    fc.property(fc.array(statement, { minLength: 1 }), (statements) => {
      const json = encode(statements);
      for (const [format, body] of [
        ["json", json],
        ["batch", joinBatch([json, json])],
      ] as const) {
        const [kept, read] = [parsed(format, body), parsed(format, body, Number.POSITIVE_INFINITY)];
        expect([read.statements.length, read.disallowedPragma]).toEqual([
          kept.statements.length,
          kept.disallowedPragma,
        ]);
        for (let times = 0; times < 2; times++) expect([...read.statements]).toEqual([...kept.statements]);
      }
    }),
  );
});

test("a long request body is parsed lazily, but an error in its last statement still rejects all of it", () => {
  const statements = many(50_000, "SELECT 1");
  expect(Array.isArray(parsed("json", encode(statements)).statements)).toBe(false);
  expect(parseBody("json", encode([...statements, 1]))).toEqual({ ok: false, error: "invalid request" });
});

test("the body parser switches to lazy parsing when the beginning of a body predicts too many statements", () => {
  const [short, long] = [many(2_000, ""), "x".repeat(1_000_000)];
  const isKept = (statements: readonly string[]) => Array.isArray(parsed("json", encode(statements)).statements);
  expect([isKept([long, ...short]), isKept([...short, long])]).toEqual([true, false]);
});

test("a Hrana batch of 80,000 steps is parsed lazily within the smallest memory budget", () => {
  const steps = many(80_000, { stmt: { sql: "SELECT 1" } });
  const { statements, hrana } = parsed("cursor", encode({ batch: { steps } }));
  const [batch] = hrana?.requests ?? [];
  expect([statements.length, batch?.type === "batch" && Array.isArray(batch.steps)]).toEqual([80_000, false]);
});

test("a Hrana pipeline of 20,000 batches is parsed lazily instead of being kept in memory", () => {
  const batch = { type: "batch", batch: { steps: many(2, { stmt: { sql: "" } }) } };
  expect(Array.isArray(parsed("pipeline", encode({ requests: many(20_000, batch) })).hrana?.requests)).toBe(false);
});

test("lazy parsing of a Hrana body gives the same requests or the same error as eager parsing", async () => {
  const stmt = fc.oneof(
    fc.record({ sql: fc.string(), args: fc.array(fc.record({ type: fc.constant("text"), value: fc.string() })) }),
    fc.record({ sql_id: fc.constant(1) }),
  );
  const batch = fc.record({ steps: fc.array(fc.record({ stmt }), { maxLength: 3 }) });
  const request = fc.oneof(
    fc.record({ type: fc.constant("execute"), stmt }),
    fc.record({ type: fc.constant("batch"), batch }),
    fc.record({
      type: fc.constantFrom("store_sql", "store_sql", "close_sql", "close"),
      sql_id: fc.constant(1),
      sql: fc.string(),
    }),
  );
  const body = fc.record({ requests: fc.array(request, { maxLength: 3 }), batch });
  const damage = fc.tuple(fc.nat(), fc.constantFrom("", "", "", "", ",", "]", "}", "[", '"', "1"));
  const form = fc.constantFrom("pipeline", "cursor");
  /** Serializes the outcome, with every iterable expanded to an array. */
  const plain = (outcome: object): string =>
    JSON.stringify(outcome, (_, value) => {
      if (typeof value === "bigint") return String(value);
      return value instanceof Object && Symbol.iterator in value ? [...value] : value;
    });
  await fc.assert(
    fc.property(form, body, damage, (format, json, [place, added]) => {
      const text = JSON.stringify(json);
      const at = place % (text.length + 1);
      const damaged = `${text.slice(0, at)}${added}${text.slice(at)}`;
      const bytes = new TextEncoder().encode(damaged);
      const whole = plain(parseHrana(format, bytes, null));
      // With the first budget the parser keeps no lists in memory, and with the second only short ones.
      for (const sharers of [Number.POSITIVE_INFINITY, 1_000]) {
        const long = parseHrana(format, bytes, null, {}, sharers);
        for (let times = 0; times < 2; times++) expect(plain(long)).toBe(whole);
      }
    }),
    { numRuns: 500 },
  );
});

test("a request whose parameters exceed the parser's memory budget is rejected with 503", () => {
  const names = Object.fromEntries(Array.from({ length: 50_000 }, (_, at) => [`a${at}`, 1]));
  const condition = { type: "and", conds: many(50_000, { type: "is_autocommit" }) };
  const bodies = [
    ["json", encode([["SELECT ?", ...many(50_000, 1)]])],
    ["json", encode([["SELECT :a1", names]])],
    ["single", encode({ stmt: { sql: "SELECT ?", args: many(50_000, { type: "null" }) } })],
    ["single", encode({ batch: { steps: [{ condition, stmt: { sql: "SELECT 1" } }] } })],
  ] as const;
  for (const [format, body] of bodies) {
    const outcome = parseBody(format, body);
    expect(outcome.ok || refusedBody(outcome.error)).toMatchObject({ status: 503 });
    expect(parseBody(format, body, { parseBytesMax: 2 ** 26 }).ok).toBe(true);
  }
  // The smallest node takes as many parameters as SQLite does, and strings of any content.
  expect(parseBody("json", encode([["SELECT ?", ...many(32_766, 1)]])).ok).toBe(true);
  expect(parseBody("single", encode({ stmt: { sql: `SELECT '${'\\",[{'.repeat(100_000)}'` } })).ok).toBe(true);
});

test("a write whose results exceed the memory budget is undone with 503, and releases the memory", () => {
  const database = new TestDatabase(sqlite);
  database.execute(["CREATE TABLE t(x)"]);
  const statements = ["INSERT INTO t VALUES(1)", ...many(20_000, "x".repeat(100))];
  expect(database.inGroup("execute", statements)).toBe("alone, touched");
  const outcome = database.run("request", bodyOf(statements), {}, "alone");
  expect([outcome.type, show(outcome)]).toEqual(["undone", expect.stringMatching(/^503 not enough memory/)]);
  expect(
    analyse(database.reader, database.clock, bodyOf(statements), plainOptions, { stopReason: () => null }),
  ).toBeNull();
  expect(takenBytes).toBe(0);
  // Queued writes have no results, and the results of reads are streamed in chunks.
  const batch = parsed("batch", joinBatch([encode(statements)]));
  expect(show(database.run("execute", batch, {}, "alone"))).toContain("syntax error");
  const read = database.startRead("query", bodyOf(statements));
  const first = read === "not-read-only" ? null : read.next(64 * 1024);
  expect(first?.type === "stream" && first.body.length).toBeLessThan(65 * 1024);
  if (read !== "not-read-only") read.close();
  database.close();
});

/** Returns a pipeline that stores the SQL strings, and runs them round-robin as `count` steps without rows. */
function withStored(texts: readonly string[], count: number): ParsedBody {
  const stores = texts.map((sql, id) => ({ type: "store_sql", sql_id: id, sql }));
  const steps = Array.from({ length: count }, (_, at) => ({ stmt: { sql_id: at % texts.length, want_rows: false } }));
  return parsed("pipeline", encode({ requests: [...stores, { type: "batch", batch: { steps } }] }));
}

test("Hrana steps that reference the same stored SQL share its bytes", () => {
  const { statements } = withStored(["SELECT 1", "SELECT 2"], 100);
  expect(new Set(Array.from(statements, ({ sql }) => sql)).size).toBe(2);
});

test("column names and error messages in a Hrana response count against the memory budget", () => {
  const database = new TestDatabase(sqlite);
  const name = "x".repeat(50_000);
  const [columns, errors] = [withStored([`SELECT 1 AS ${name}`], 100), withStored([`SELECT ${name}`], 100)];
  for (const body of [columns, errors])
    expect(show(database.run("request", body, {}, "alone")).slice(0, 21)).toBe("503 not enough memory");
  expect(database.read("query", errors).slice(0, 200)).toContain("RESPONSE_TOO_LARGE");
  // A read streams its column names in chunks.
  expect(JSON.parse(database.read("query", columns, {}, 1024)).results[1].response.result.step_results).toHaveLength(
    100,
  );
  expect(takenBytes).toBe(0);
  database.close();
});

test("many short errors in a Hrana batch count against the memory budget with their object overhead", () => {
  const database = new TestDatabase(sqlite);
  // Their messages alone would fit.
  const body = withStored(["x"], 15_000);
  expect(database.read("query", body).slice(0, 200)).toContain("RESPONSE_TOO_LARGE");
  expect(takenBytes).toBe(0);
  database.close();
});

test.each([
  [
    "has failed",
    "SELECT zeroblob(1000) FROM json_each('[' || replace(hex(zeroblob(2000)), '0', '0,') || '0]')",
    "done",
  ],
  ["waits for the write lock", "SELECT zeroblob(780000)", "lock"],
])("a Hrana session that %s releases the memory of its response when it is closed", (_, sql, type) => {
  const database = new TestDatabase(sqlite);
  const connection = sqlite.openSession(new MemoryTransaction(database.store), { foreignKeys: true });
  const session = new HranaSession(
    new RunContext(connection, database.clock, 2 ** 30),
    { foreignKeys: true },
    () => null,
  );
  const requests = ["BEGIN", sql, "CREATE TABLE t(x)"].map((text) => ({ type: "execute", stmt: { sql: text } }));
  const requestOptions = {
    kind: kinds.request.pipeline,
    options: plainOptions,
    baton: "",
    nextBaton: "",
  } as const;
  expect(session.begin({ ...requestOptions, body: encode({ requests }) }, false, { stopReason: () => null }).type).toBe(
    type,
  );
  session.close();
  connection.close();
  const left = takenBytes;
  takenBytes = 0;
  expect(left).toBe(0);
  database.close();
});

test("a write that throws an exception releases the memory of its response", () => {
  const database = new TestDatabase(sqlite);
  const stopReason = (): null => {
    if (takenBytes > 0) throw new Error("crashed");
    return null;
  };
  const body = bodyOf(["SELECT zeroblob(900000)", "SELECT 1"]);
  expect(() => database.writes.runWrite(kinds.request.json, body, plainOptions, "alone", { stopReason })).toThrow(
    "crashed",
  );
  expect(takenBytes).toBe(0);
  database.close();
});

test("the Hrana parser rejects a deeply nested array in place of a type, an sql_id or an integer", () => {
  const stmt = (members: string): string => `{"type":"execute","stmt":{${members}}}`;
  const deep = `${"[".repeat(50_000)}${"]".repeat(50_000)}`;
  for (const request of [
    `{"type":${deep}}`,
    `{"type":"batch","batch":{"steps":[{"condition":{"type":${deep}}}]}}`,
    stmt(`"sql_id":${deep}`),
    stmt(`"sql":"","args":[{"type":${deep}}]`),
    stmt(`"sql":"","args":[{"type":"integer","value":${deep}}]`),
  ])
    expect(parseBody("pipeline", new TextEncoder().encode(`{"requests":[${request}]}`)).ok).toBe(false);
});

test("running or parsing 17,000 statements triggers a young-generation garbage collection", () => {
  const database = new TestDatabase(sqlite);
  const collect = watchCollections();
  database.write("load", "SELECT 1;".repeat(17_000));
  parseBody("json", encode(many(17_000, "")));
  expect(collect.mock.calls).toEqual([["young"], ["young"]]);
  database.close();
});

test("a response stays valid JSON when a statement fails after the result limit or with a huge error message", () => {
  const database = new TestDatabase(sqlite);
  const runner = new StatementRunner(database.writer, database.clock, 1_000);
  const body = bodyOf([...many(1_000, "SELECT 1"), "SELECT * FROM missing", "x".repeat(3_000_000)]);
  const { results } = JSON.parse(
    show(runner.runWrite(kinds.execute.json, body, plainOptions, "alone", { stopReason: () => null })),
  );
  const entry = (error: string) => ({ error, error_v2: { message: error, sqlite: { code: 1, extended_code: 1 } } });
  expect(results.slice(-2)).toEqual([entry("no such table: missing"), entry(`near "${"x".repeat(194)}`)]);
  database.close();
});
