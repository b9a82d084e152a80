import { beforeEach, expect, test } from "vitest";
import { idempotencyKeyOf } from "../../../../src/core/sql/results/mod.ts";
import { storedPartOf } from "../../../../src/core/storage/writer/attached-replies.ts";
import { DatabasesEngine } from "../databases/databases-fixture.ts";
import { sqlite } from "./group-fixture.ts";

const instance = await sqlite();
let engine: DatabasesEngine;
beforeEach(() => {
  engine = new DatabasesEngine(instance);
  engine.create("a", "b");
  engine.in("a", "CREATE TABLE t(stock)", "INSERT INTO t VALUES(0)");
  engine.in("b", "CREATE TABLE t(stock, supplier)", "INSERT INTO t VALUES(1, 'SECRET')");
  return () => engine.close();
});

const lost = "was carried out, but its answer is lost";

test.for([
  ["counts", ["UPDATE b.t SET stock = 0"], null],
  ["rows", ["UPDATE b.t SET stock = 0 RETURNING *"], lost],
  ["rows of a database that is detached again", ["SELECT * FROM b.t", "DETACH b"], lost],
  [
    "an error that quotes a row",
    ["SELECT json_extract('{}', supplier) FROM b.t"],
    "a statement of this request has failed",
  ],
] as const)(
  "a keyed request with ATTACH that returns %s runs once, and stores nothing of the other",
  ([, sql, retried]) => {
    const options = { database: "a", idempotencyKey: idempotencyKeyOf("", "transfer", null) };
    const statements = ["ATTACH 'b' AS b", "UPDATE main.t SET stock = stock + 1", ...sql];
    const send = (): string => engine.run({ endpoint: "request", sql: statements, options }).join();
    const first = send();
    expect(first.includes("SECRET")).toBe(retried !== null);
    expect(send()).toContain(retried ?? first);
    expect(engine.values("a", "SELECT stock FROM t")).toEqual([[1]]);
    expect(JSON.stringify(engine.values("a", "SELECT CAST(answer AS TEXT) FROM sqlite_requests"))).not.toContain(
      "SECRET",
    );
  },
);

test("a keyed request without ATTACH keeps its rows, also after one with it", () => {
  engine.in("b", "ATTACH 'a' AS a", "UPDATE a.t SET stock = 1");
  const options = { database: "b", idempotencyKey: idempotencyKeyOf("", "own", null) };
  const send = (): string => engine.run({ sql: ["UPDATE t SET stock = 0 RETURNING *"], options }).join();
  expect([send(), send()]).toEqual([expect.stringContaining("SECRET"), expect.stringContaining("SECRET")]);
});

test.each([
  ['{"results":[{"rows_affected":1,"last_insert_id":2}]}', "all"],
  ['{"results":[{"rows_affected": 1, "rows": null}]}', "all"],
  ['{"result":{"cols":[],"rows":[ ],"affected_row_count":1}}', "all"],
  ['{"results":[{"types":{"a":"text"},"rows":[]}]}', "nothing"],
  ['{"result":{"cols":[{"name":"a"}],"rows":[]}}', "nothing"],
  ['{"type":"row","row":[{"type":"null"}]}', "nothing"],
  ['{"results":[{"values": [\n[1]]}]}', "nothing"],
])("of the reply %s, %s is stored", (text, part) => {
  expect(storedPartOf({ type: "json", body: new TextEncoder().encode(text), failure: null }, 0)).toBe(part);
});
