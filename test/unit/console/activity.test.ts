import { expect, test } from "vitest";
import { explainScript } from "../../../src/console/activity/explain.ts";
import { type Running, stallCause } from "../../../src/console/activity/report.ts";

test.each([
  ["select a /* … */ from t where b = ?", "EXPLAIN QUERY PLAN select a /* … */ from t where b = ?"],
  ["BEGIN; SELECT ?; DELETE FROM t; …", "EXPLAIN QUERY PLAN SELECT ?;\nEXPLAIN QUERY PLAN DELETE FROM t"],
  ["SELECT a FROM t WHE…", ""],
  ["PRAGMA optimize", ""],
  ["(other)", ""],
])("the console explains only the whole statements with a plan in %s", (reported, script) => {
  expect(explainScript(reported)).toBe(script);
});

const holder: Running = {
  id: "n1-a-1",
  node: "n1",
  db: "shop",
  user: "job",
  client: "",
  age_ms: 9000,
  state: "aside",
  holds_lock: true,
  sql: "",
};
const waiter: Running = { ...holder, age_ms: 200, state: "waiting", holds_lock: false };

test.each([
  ["an old lock with a waiter is a stall", [holder, waiter], "job holds the write lock of shop."],
  ["a young lock is no stall", [{ ...holder, age_ms: 900 }, waiter], null],
  ["a lock without a waiter in its database is no stall", [holder, { ...waiter, db: null }], null],
  ["a holder that commits doesn't wait for itself", [{ ...holder, state: "committing" }], null],
  [
    "the default database's lock stalls a write to a named one",
    [{ ...holder, db: null, state: "in transaction" }, waiter],
    "job holds the write lock of the default database, which blocks the other databases too.",
  ],
  [
    "the default database's lock stalls a commit in a named one",
    [
      { ...holder, db: null, state: "in transaction" },
      { ...waiter, state: "committing" },
    ],
    "job holds the write lock of the default database, which blocks the other databases too.",
  ],
  [
    "a write that occupies the writer stalls every database",
    [
      { ...holder, state: "writing" },
      { ...waiter, db: "other" },
    ],
    "job holds the write lock of shop, which blocks the other databases too.",
  ],
  [
    "a long wait beside another database's lock is a stall",
    [holder, { ...waiter, db: "attached", age_ms: 7000 }],
    "A request to attached is waiting, while another database’s transaction holds a write lock.",
  ],
  ["a long wait without a lock is no stall", [{ ...waiter, age_ms: 7000 }], null],
])("for the console's banner, %s", (_, activity, cause) => {
  expect(stallCause({ activity, nodes: [{ id: "n1", status: "ok" }] })).toBe(cause);
});
