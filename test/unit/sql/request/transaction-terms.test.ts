import { expect, test } from "vitest";
import { beginSql, type StreamPlace, summaryOf, termsOf } from "../../../../src/core/sql/request/mod.ts";

type Circumstance = "-tx-immediate" | "-tx-parallel" | "query" | Exclude<StreamPlace, "first">;

/** Returns the mode, the lock and the overrides of a request with this script. It is a stream's first request unless `given` has a place. */
function terms(sql: string, given: readonly Circumstance[]): string {
  const body = new TextEncoder().encode(JSON.stringify({ baton: null, requests: [{ type: "sequence", sql }] }));
  const place = given.find((one) => one === "waking" || one === "later") ?? "first";
  const flags = { isImmediate: given.includes("-tx-immediate"), isParallel: given.includes("-tx-parallel") };
  const standing = { place, mayWrite: !given.includes("query") } as const;
  const { mode, lock, overrides = {} } = termsOf(summaryOf("pipeline", body), standing, flags);
  return [mode ?? "none", lock, ...Object.entries(overrides).map((pair) => pair.join(">"))].join(" ");
}

const both = ["-tx-immediate", "-tx-parallel"] as const;

test.each<[string, readonly Circumstance[], string]>([
  // Keywords
  ["BEGIN", [], "deferred on-demand"],
  ["BEGIN; DELETE FROM t", [], "deferred in-advance"],
  ["SAVEPOINT a; DELETE FROM t", [], "deferred in-advance"],
  ["BEGIN IMMEDIATE", [], "immediate in-advance"],
  ["BEGIN EXCLUSIVE", both, "exclusive in-advance"],
  ["BEGIN CONCURRENT; DELETE FROM t", both, "concurrent on-demand"],
  ["BEGIN PARALLEL; DELETE FROM t", [], "parallel on-demand"],
  ["BEGIN TRANSACTION READONLY", both, "readonly on-demand"],
  ["SELECT 1", [], "deferred on-demand"],
  ["CREATE TEMP TABLE t(x)", [], "none on-demand"],
  ["COMMIT", ["later"], "none on-demand"],
  // The node waits for the lock only if the session would certainly do the same.
  ["PRAGMA busy_timeout=5; BEGIN IMMEDIATE", [], "immediate on-demand"],
  ["BEGIN IMMEDIATE; CREATE TEMP TABLE t(x)", [], "immediate on-demand"],
  ["BEGIN IMMEDIATE", ["query"], "immediate on-demand"],
  ["BEGIN IMMEDIATE", ["waking"], "immediate on-demand"],
  // Flags
  ["BEGIN", ["-tx-immediate"], "immediate in-advance deferred>immediate"],
  ["BEGIN DEFERRED", ["-tx-immediate"], "immediate in-advance deferred>immediate"],
  ["BEGIN", ["-tx-immediate", "query"], "deferred on-demand"],
  ["BEGIN TRANSACTION mine", ["-tx-immediate"], "deferred on-demand"],
  ["BEGIN; COMMIT; SAVEPOINT a", ["-tx-immediate"], "deferred on-demand"],
  ["COMMIT; BEGIN", [...both, "later"], "immediate on-demand deferred>immediate"],
  ["BEGIN", ["-tx-parallel"], "deferred on-demand"],
  ["BEGIN IMMEDIATE", ["-tx-parallel"], "parallel on-demand immediate>parallel"],
  ["BEGIN IMMEDIATE; CREATE TEMP TABLE t(x)", ["-tx-parallel"], "parallel on-demand immediate>parallel"],
  ["BEGIN", both, "parallel on-demand immediate>parallel deferred>parallel"],
  ["DELETE FROM t; BEGIN IMMEDIATE", ["-tx-parallel"], "immediate in-advance"],
  ["BEGIN IMMEDIATE", ["-tx-parallel", "waking"], "immediate on-demand"],
  // Names
  [beginSql.immediate, both, "immediate in-advance"],
  [beginSql.deferred, both, "deferred on-demand"],
  [beginSql.concurrent, both, "concurrent on-demand"],
  [beginSql.parallel, both, "parallel on-demand"],
  [beginSql.readonly, both, "readonly on-demand"],
  [beginSql.yielding, both, "deferred as-precaution"],
  [beginSql.yielding, ["waking"], "deferred as-precaution"],
  [beginSql.yielding, ["later"], "deferred on-demand"],
  [beginSql.yielding, ["query"], "deferred on-demand"],
  [`${beginSql.yielding}; DELETE FROM t`, [], "deferred in-advance"],
  ["BEGIN IMMEDIATE TRANSACTION yielding", [], "immediate in-advance"],
  ["BEGIN TRANSACTION parallel", [], "deferred on-demand"],
])("%j with %j runs as: %s", (sql, given, expected) => {
  expect(terms(sql, given)).toBe(expected);
});
