import { expect, test } from "vitest";
import type { SqlFunction } from "../../../../src/core/sql/sqlite/mod.ts";
import { MemorySnapshots } from "./memory-store.ts";
import { database, prepare, refusal, rows, startSqlite, stepAll } from "./sqlite-fixture.ts";

const scalar = (name: string, call: SqlFunction["call"], isDeterministic = true): SqlFunction => ({
  name,
  parameters: null,
  isDeterministic,
  call,
});

const sqlite = await startSqlite({
  functions: [
    scalar("types", (values) => values.map(({ type, number, bytes }) => `${type} ${number} ${bytes.length}`).join()),
    scalar("size", ([value]) => BigInt(value?.bytes.length ?? 0)),
    scalar("chance", (_, { nowMs, randomBytes }) => `${nowMs()} ${randomBytes(8)}`, false),
    scalar("endless", (_, { checkInterrupt }) => {
      for (;;) checkInterrupt();
    }),
    scalar("wrong", () => {
      throw new RangeError("é!");
    }),
  ],
});

test("user-defined SQL functions receive values of every type, and their exceptions become SQL errors", () => {
  const { writer } = database(sqlite);
  expect(rows(writer, "SELECT types(7, 2.5, 'é', x'00ff', NULL)")).toEqual([["1 7 1,2 2.5 3,3 0 2,4 0 2,5 0 0"]]);
  expect(rows(writer, "SELECT typeof(size('')), size(zeroblob(20000000))")).toEqual([["integer", 20_000_000]]);
  expect(refusal(writer, "SELECT wrong()")).toEqual({ code: 1, message: "wrong: é!" });
  writer.close();
});

test("an index may use a user-defined function only if it is deterministic", () => {
  const { writer, reader } = database(
    sqlite,
    "CREATE TABLE t(a); CREATE INDEX i ON t(size(a)); INSERT INTO t VALUES ('abc')",
  );
  expect(rows(reader().connection, "SELECT a FROM t INDEXED BY i WHERE size(a) = 3")).toEqual([["abc"]]);
  expect(refusal(writer, "CREATE INDEX j ON t(chance())").message).toContain("non-deterministic");
  writer.close();
});

test("a database opens even if a function in its schema is no longer deterministic, and only statements fail", async () => {
  const { store, writer } = database(sqlite, "CREATE TABLE t(a, b AS (size(a)))");
  writer.close();
  const changed = await startSqlite({ functions: [scalar("size", () => 1, false)] });
  const reopened = changed.openWriter(store, { foreignKeys: false });
  expect(refusal(reopened, "SELECT * FROM t").message).toBe(
    "malformed database schema (t) - non-deterministic functions prohibited in generated columns",
  );
  reopened.close();
});

test("connections for short main-thread statements reject user-defined functions, even in generated columns", () => {
  const { store, writer } = database(sqlite, "CREATE TABLE t(a, b AS (size(a))); INSERT INTO t(a) VALUES ('abc')");
  const short = sqlite.openReader(new MemorySnapshots(store), { foreignKeys: false, isShort: true });
  expect(stepAll(prepare(short, "SELECT a FROM t"))).toEqual([["abc"]]);
  expect(stepAll(prepare(short, "SELECT b FROM t"))).toMatchObject({ code: 23 });
  expect(refusal(short, "SELECT size(a) FROM t").message).toBe("not authorized to use function: size");
  short.close();
  writer.close();
});

test("a long-running user-defined function can be interrupted", () => {
  const { writer } = database(sqlite);
  let questions = 0;
  writer.setInterrupt(() => ++questions > 5);
  expect(refusal(writer, "SELECT endless()").code).toBe(9);
  // Long arguments count, too: SQLite itself checks for an interrupt only after thousands of steps.
  questions = 5;
  expect(refusal(writer, "SELECT size(zeroblob(100000))").code).toBe(9);
  writer.setInterrupt(null);
  expect(rows(writer, "SELECT 1")).toEqual([[1]]);
  writer.close();
});
