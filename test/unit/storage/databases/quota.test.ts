import { expect, onTestFinished, test } from "vitest";
import { startSqlite } from "../../sql/sqlite/sqlite-fixture.ts";
import { sqlite } from "../writer/group-fixture.ts";
import { DatabasesEngine, fill } from "./databases-fixture.ts";

const growth = "SET v = v || v || v";
const requests = {
  own: ["a", "INSERT INTO t VALUES('kept')", `UPDATE t ${growth}`],
  attached: ["b", "ATTACH a AS a", "INSERT INTO a.t VALUES('kept')", `UPDATE a.t ${growth}`],
} as const;

test.for(["own", "attached"] as const)(
  "a write that outgrows both the page cache and the quota of its %s database is rolled back",
  async (kind) => {
    const engine = new DatabasesEngine(await sqlite());
    onTestFinished(() => engine.close());
    engine.command({ type: "create", name: "a", limits: { bytesMax: 14e6 } }, { type: "create", name: "b" });
    engine.in("a", "CREATE TABLE t(v)", fill(10_000));
    const [database, ...sql] = requests[kind];
    expect(engine.in(database, ...sql)).toContain('"rows_affected":1},{"error":"database or disk is full"}');
    const state = "SELECT count(*), max(length(v)), (SELECT * FROM pragma_quick_check) FROM t";
    expect(engine.values("a", state)).toEqual([[10_001, 1005, "ok"]]);
    expect(engine.count("sqlite_pages") - 1).toBe((engine.values("a", "PRAGMA page_count") as [[number]])[0][0]);
  },
);

test("a write that has spilled pages is rolled back when its journal finds no more space", async () => {
  const engine = new DatabasesEngine(await startSqlite({ scratchBytesMax: 12e6 }));
  onTestFinished(() => engine.close());
  engine.create("a");
  engine.in("a", "CREATE TABLE t(v)");
  for (let part = 0; part < 4; part++) engine.in("a", fill(4000));
  expect(engine.in("a", "UPDATE t SET v = upper(v)")).toContain("is full");
  const state = "SELECT count(*), sum(v GLOB 'X*'), (SELECT * FROM pragma_quick_check) FROM t";
  expect(engine.values("a", state)).toEqual([[16_000, 0, "ok"]]);
});
