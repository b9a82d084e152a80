import { readFileSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { compileExtension, ExtensionHost } from "../../../../src/core/loader/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, joinBatch } from "../../../../src/core/sql/request/mod.ts";
import { loadSqlite, type Sqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { entropy, wasm } from "../workers/worker-double.ts";
import { type Ask, clock, GroupEngine } from "./group-fixture.ts";

const file = new Uint8Array(readFileSync("test/fixtures/extensions/crashes.wasm"));
const files = [{ name: "crashes.wasm", module: await compileExtension(file) }];
const load = (): Promise<Sqlite> =>
  loadSqlite(wasm, { clock, entropy, loadExtensions: (services) => new ExtensionHost(services, files) });

const insert = (value: string): Ask => ({ sql: [`INSERT INTO t VALUES(${value})`] });
const written = (id: number): string => `{"results":[{"last_insert_id":${id},"rows_affected":1}]}`;
const crashed = expect.stringMatching(
  /^{"results":\[\],"error":"an extension crashed: .*; nothing of this request was written"}$/,
);

describe("SQLite crashes during a group commit", () => {
  let engine: GroupEngine;

  beforeEach(async () => {
    engine = new GroupEngine(await load());
    engine.run({ sql: ["CREATE TABLE t(x UNIQUE COLLATE crashing)"] });
    engine.spares.push(await load(), await load());
  });
  afterEach(() => engine.close());

  const values = (): string => engine.rows("SELECT group_concat(x) FROM t");

  test("a SQLite crash fails only the request that caused it, and the rest of its group commit is written once", () => {
    const results = engine.run(insert("1"), insert("2"), insert("crash_sqlite()"), insert("3"), insert("4"));
    expect(results).toEqual([written(1), written(2), crashed, written(3), written(4)]);
    expect(values()).toContain('"1,2,3,4"');
    expect(engine.storage.entries).toBe(2);
  });

  test("a group commit survives two SQLite crashes, including one in a request that runs on its own", () => {
    const alone = { sql: ["INSERT INTO t VALUES(5)", "VACUUM", "SELECT crash_sqlite()"] };
    expect(engine.run(insert("1"), alone, insert("crash_sqlite()"), insert("2"))).toEqual([
      written(1),
      crashed,
      crashed,
      written(2),
    ]);
    expect(values()).toContain('"1,2"');
  });

  test("a collation that crashes SQLite fails its insert and leaves the index usable", () => {
    engine.run(insert("'crash'"));
    expect(engine.run(insert("'crash'"), insert("'else'"))).toEqual([crashed, written(2)]);
    expect(values()).toContain('"crash,else"');
  });

  test("a SQLite crash in a batch of queued writes fails only the write that caused it", () => {
    const bodies = ["1", "crash_sqlite()", "2"].map((value) => [`INSERT INTO t VALUES(${value})`]);
    const body = joinBatch(bodies.map((one) => new TextEncoder().encode(JSON.stringify(one))));
    const [result] = engine.runRequests([{ ...engine.request(insert("0")), kind: kinds.execute.batch, body }]);
    const faults = result?.type === "json" ? decodeErrors(result.body) : null;
    expect([...(faults?.values() ?? [])]).toEqual([[1]]);
    expect(values()).toContain('"1,2"');
  });
});
