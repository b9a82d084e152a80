import { describe, expect, test } from "vitest";
import type { HistoryEvent, Operation, OperationOutcome, OperationResult } from "./history.ts";
import { judgeHistory } from "./judge.ts";

// `test/simulation/checks` tests the checks themselves. These tests show that they get the right history.

let ids = 0;

/** Returns the lines of one operation after another. Without an outcome the client got no answer. */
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

describe("registers", () => {
  test("a write is read, a stale read is only for those who ask for it", () => {
    expect(judge(write(1), read(1, 1), read(0, 0, "none"))).toBe("");
    expect(judge(write(1), read(0, 0))).toMatch("linearizable");
  });

  test("what was refused is never seen, what is unknown may be", () => {
    expect(judge(write(1, unknown), read(1, 1))).toBe("");
    expect(judge(write(1, null), read(1, 1))).toBe("");
    expect(judge(write(1, refused), read(1, 1, "none"))).toMatch("no refused write is visible");
  });

  test("a swap", () => {
    const swap = (applied: boolean) => told({ kind: "swap", key: "k", old: 1, value: 2 }, done({ applied }));
    expect(judge(write(1), swap(true), read(2, 2))).toBe("");
    expect(judge(write(1), swap(false))).toMatch("linearizable");
  });

  test("in one process time does not go back", () => {
    expect(judge(write(1), read(1, 1, "none", "n1#1"), read(0, 0, "none", "n2#1"))).toBe("");
    expect(judge(write(1), read(1, 1, "none", "n1#1"), read(0, 0, "none", "n1#1"))).toMatch("time does not go back");
  });
});

test("rows", () => {
  expect(judge(insert(1, done({})), insert(2, unknown), insert(3, refused), scan([1]))).toBe("");
  expect(judge(insert(1, done({})), scan([]))).toMatch("no acknowledged write is lost");
  expect(judge(insert(3, refused), scan([3]))).toMatch("no refused write is visible");
});

test("a transfer is one row or none", () => {
  const transfer = (applied: boolean) =>
    told({ kind: "transfer", period: 0, number: 5, source: 0, target: 1, amount: 3 }, done({ applied }));
  expect(judge(transfer(true), scan([5]))).toBe("");
  expect(judge(transfer(false), scan([5]))).toMatch("no refused write is visible");
});

test("money", () => {
  const balances = (...found: number[]) => told({ kind: "balances", level: "none" }, done({ balances: found }));
  expect(judge(balances(100, 90, 110, 100, 100))).toBe("");
  expect(judge(balances(100, 90, 100, 100, 100))).toMatch("money neither comes nor goes");
});

test("lists", () => {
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

test("checks, and nodes that end by themselves", () => {
  const exit = (cause: string | null): HistoryEvent => ({
    type: "exit",
    node: "n1",
    code: 1,
    signal: null,
    cause,
    said: "assertion failed",
  });
  expect(judge([exit("damage")], [{ type: "check", name: "progress", holds: true, about: "" }])).toBe("");
  expect(judge([exit(null)])).toMatch("n1 ended by itself (1): assertion failed");
  expect(judge([{ type: "check", name: "progress", holds: false, about: "n2" }])).toBe("progress: n2");
});
