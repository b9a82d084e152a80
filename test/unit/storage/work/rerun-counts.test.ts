import { expect, onTestFinished, test } from "vitest";
import { rerunCounts } from "../../../../src/core/storage/work/mod.ts";
import { type Ask, GroupEngine, sqlite } from "../writer/group-fixture.ts";

const insert = (value: number): Ask => ({ sql: [`INSERT INTO t VALUES(${value})`] });
const endless = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c) INSERT INTO t SELECT max(i) FROM c";

test.for<[string, Ask[], Record<string, number>]>([
  ["plain writes and violated constraints count nothing", [insert(1), insert(1), insert(2)], {}],
  ["a VACUUM leaves the writes before it alone", [insert(1), { sql: ["VACUUM"] }], { cannot_share: 1 }],
  [
    "a full rollback reruns the writes before it",
    [insert(1), insert(2), { sql: ["INSERT OR ROLLBACK INTO t VALUES(1)"] }, insert(3)],
    { cannot_share: 1, rolled_back: 2 },
  ],
  [
    "a write that has used its share of db_timeout runs alone",
    [insert(1), { sql: [endless], options: { dbTimeoutMs: 20 } }],
    { timeout_share: 1, rolled_back: 1 },
  ],
])("reruns in a group commit: %s", async ([, asks, expected]) => {
  const engine = new GroupEngine(await sqlite());
  onTestFinished(() => engine.close());
  engine.run({ sql: ["CREATE TABLE t(a UNIQUE)"] });
  engine.run(...asks);
  const counted = Object.entries(rerunCounts(engine.cells)).filter(([, count]) => count > 0);
  expect(Object.fromEntries(counted)).toEqual(expected);
});
