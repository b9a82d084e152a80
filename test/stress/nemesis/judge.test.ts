import { describe, expect, test } from "vitest";
import type { HistoryEvent, Operation, OperationOutcome, OperationResult } from "./history.ts";
import { judgeHistory } from "./judge.ts";

// `test/simulation/checks` tests the checks themselves. These tests show that they get the right history.

let ids = 0;

/** Returns the lines of one operation after another. Without an outcome the client got no response. */
function told(op: Operation, outcome: OperationOutcome | null, source: string | null = null): readonly HistoryEvent[] {
  const id = ++ids;
  const call: HistoryEvent = { type: "call", id, client: "c1", node: "n1", op };
  return outcome === null ? [call] : [call, { type: "return", id, source, ...outcome }];
}

const done = (result: OperationResult): OperationOutcome => ({ outcome: "done", result });
const refused: OperationOutcome = { outcome: "refused", reason: "not leader" };
const unknown: OperationOutcome = { outcome: "unknown", reason: "leadership lost" };
const write = (value: number, outcome: OperationOutcome | null = done({})) =>
  told({ kind: "write", key: "k", value }, outcome);
const read = (value: number, version: number, level: "strong" | "none" = "strong", source: string | null = null) =>
  told({ kind: "read", key: "k", level }, done({ value, version }), source);
const insert = (number: number, outcome: OperationOutcome | null) =>
  told({ kind: "insert", period: 0, number }, outcome);
const scan = (numbers: readonly number[]) =>
  told({ kind: "scan", period: 0, level: "linearizable" }, done({ numbers }));

const judge = (...events: (readonly HistoryEvent[])[]): string => judgeHistory(events.flat()).violations.join("\n");

describe("the history checker for registers", () => {
  test("the history checker allows a stale read only at level none", () => {
    expect(judge(write(1), read(1, 1), read(0, 0, "none"))).toBe("");
    expect(judge(write(1), read(0, 0))).toMatch("linearizable");
  });

  test("the history checker rejects a visible refused write, but allows one of unknown outcome", () => {
    expect(judge(write(1, unknown), read(1, 1))).toBe("");
    expect(judge(write(1, null), read(1, 1))).toBe("");
    expect(judge(write(1, refused), read(1, 1, "none"))).toMatch("no refused write is visible");
  });

  test("the history checker rejects a compare-and-swap that fails although its expected value matched", () => {
    const swap = (applied: boolean) => told({ kind: "swap", key: "k", old: 1, value: 2 }, done({ applied }));
    expect(judge(write(1), swap(true), read(2, 2))).toBe("");
    expect(judge(write(1), swap(false))).toMatch("linearizable");
  });

  test("the history checker requires monotonic reads within one node process", () => {
    expect(judge(write(1), read(1, 1, "none", "n1#1"), read(0, 0, "none", "n2#1"))).toBe("");
    expect(judge(write(1), read(1, 1, "none", "n1#1"), read(0, 0, "none", "n1#1"))).toMatch("time does not go back");
  });
});

test("the history checker rejects a lost acknowledged insert and a visible refused insert", () => {
  expect(judge(insert(1, done({})), insert(2, unknown), insert(3, refused), scan([1]))).toBe("");
  expect(judge(insert(1, done({})), scan([]))).toMatch("no acknowledged write is lost");
  expect(judge(insert(3, refused), scan([3]))).toMatch("no refused write is visible");
});

test("the history checker allows a transfer's row only if the transfer was applied", () => {
  const transfer = (applied: boolean) =>
    told({ kind: "transfer", period: 0, number: 5, source: 0, target: 1, amount: 3 }, done({ applied }));
  expect(judge(transfer(true), scan([5]))).toBe("");
  expect(judge(transfer(false), scan([5]))).toMatch("no refused write is visible");
});

test("the history checker rejects account balances whose total has changed", () => {
  const balances = (...found: number[]) => told({ kind: "balances", level: "none" }, done({ balances: found }));
  expect(judge(balances(100, 90, 110, 100, 100))).toBe("");
  expect(judge(balances(100, 90, 100, 100, 100))).toMatch("money neither comes nor goes");
});

test("the history checker rejects a strong read that misses an appended item, but not a weak read", () => {
  const append = (item: string, list: readonly string[]) =>
    told({ kind: "append", steps: [{ list: "l", item }] }, done({ lists: [["db", ...list]] }));
  const look = (list: readonly string[]) =>
    told({ kind: "lists", lists: ["l"], level: "strong" }, done({ lists: [["db", ...list]] }));
  expect(judge(append("1", ["1"]), append("2", ["1", "2"]), look(["1", "2"]))).toBe("");
  expect(judge(append("1", ["1"]), look([]))).toMatch("a cycle");
  // Without an append, this is a read of the level weak.
  const onlyReads = told({ kind: "append", steps: [{ list: "l", item: null }] }, done({ lists: [["db"]] }));
  expect(judge(append("1", ["1"]), onlyReads)).toBe("");
});

test("the history checker reports failed checks and unexpected node exits", () => {
  const exit = (cause: string | null): HistoryEvent => ({
    type: "exit",
    node: "n1",
    code: 1,
    signal: null,
    cause,
    output: "assertion failed",
  });
  expect(judge([exit("damage")], [{ type: "check", name: "progress", holds: true, about: "" }])).toBe("");
  expect(judge([exit(null)])).toMatch("n1 ended by itself (1): assertion failed");
  expect(judge([{ type: "check", name: "progress", holds: false, about: "n2" }])).toBe("progress: n2");
});
