import { describe, expect, test } from "vitest";
import { never } from "../workload/workload-context.ts";
import { EpochHistory } from "./epoch-history.ts";
import { checkLists, type ListStep, type ListTransaction } from "./list-history.ts";
import { judgeTenures, type Tenure } from "./lock-history.ts";
import { MarkHistory } from "./mark-history.ts";
import { checkRegister, type RegisterOperation } from "./register-history.ts";
import { VersionHistory } from "./version-history.ts";

// The checks themselves need tests. Each has a history that it must accept and one that it must reject.

const span = (calledAt: number, returnedAt: number) => ({ calledAt, returnedAt, by: "client1" });

describe("the lock checker", () => {
  const tenure = (id: number, askedMs: number, grantedMs: number, heldUntilMs: number): Tenure => ({
    id,
    holder: "client1",
    askedMs,
    grantedMs,
    heldUntilMs,
  });

  test("the lock checker accepts consecutive holders, and a grant that arrives after its lease has ended", () => {
    expect(() => judgeTenures([tenure(2, 0, 11, 20), tenure(3, 5, 20, 30), tenure(1, 0, 40, 10)])).not.toThrow();
  });

  test("the lock checker rejects two simultaneous holders", () => {
    expect(() => judgeTenures([tenure(1, 0, 1, 10), tenure(2, 0, 9, 20)])).toThrow(
      expect.objectContaining({ property: "no two clients hold a lock at one time" }),
    );
  });

  test.each([1, 2])("the lock checker rejects the fencing token %i after the token 2", (id) => {
    expect(() => judgeTenures([tenure(2, 0, 1, 10), tenure(id, 11, 12, 20)])).toThrow(
      expect.objectContaining({ property: "fences only grow" }),
    );
  });
});

describe("the linearizability checker for registers", () => {
  const write = (value: number, from: number, to: number): RegisterOperation => ({
    type: "write",
    value,
    ...span(from, to),
  });
  const read = (value: number, from: number, to: number): RegisterOperation => ({
    type: "read",
    value,
    ...span(from, to),
  });
  const judge =
    (...operations: RegisterOperation[]) =>
    () =>
      checkRegister("r", 0, operations);

  test("the linearizability checker accepts either order of overlapping writes", () => {
    expect(judge(write(1, 1, 5), write(2, 2, 6), read(1, 7, 8))).not.toThrow();
    expect(judge(write(1, 1, 5), write(2, 2, 6), read(2, 7, 8))).not.toThrow();
  });

  test("the linearizability checker rejects a stale read", () => {
    expect(judge(write(1, 1, 2), read(0, 3, 4))).toThrow("no order");
  });

  test("the linearizability checker rejects reads that see two writes in different orders", () => {
    expect(judge(write(1, 1, 9), write(2, 1, 9), read(1, 2, 3), read(2, 4, 5), read(1, 6, 7))).toThrow("no order");
  });

  test("the linearizability checker lets a write of unknown outcome apply late or never, but not be undone", () => {
    expect(judge(write(1, 1, never), read(0, 2, 3), read(1, 8, 9))).not.toThrow();
    expect(judge(write(1, 1, never), read(0, 2, 3))).not.toThrow();
    expect(judge(write(1, 1, never), read(1, 2, 3), read(0, 4, 5))).toThrow("no order");
  });

  test("the linearizability checker validates successful and failed compare-and-swap operations", () => {
    expect(judge(write(1, 1, 2), { type: "swap", old: 1, value: 3, ...span(3, 4) }, read(3, 5, 6))).not.toThrow();
    expect(judge(write(1, 1, 2), { type: "swap", old: 0, value: 3, ...span(3, 4) })).toThrow("no order");
    expect(judge(write(1, 1, 2), { type: "missed", old: 1, ...span(3, 4) })).toThrow("no order");
    expect(judge(write(1, 1, 2), write(2, 3, never), { type: "missed", old: 1, ...span(4, 5) })).not.toThrow();
  });
});

describe("the serializability checker for lists", () => {
  const list = (text: string) => text.split(" ");
  const append = (name: string, item: string, items: string): ListStep => ({
    type: "append",
    list: name,
    item,
    items: list(items),
  });
  const look = (name: string, items: string): ListStep => ({ type: "read", list: name, items: list(items) });
  const did = (from: number, to: number, ...steps: ListStep[]): ListTransaction => ({
    ...span(from, to),
    steps,
    mayHaveHappened: true,
    isNewest: true,
  });
  const judge =
    (...transactions: ListTransaction[]) =>
    () =>
      checkLists(transactions);

  test("the serializability checker accepts serial transactions", () => {
    expect(
      judge(did(1, 2, append("a", "1", "db 1")), did(3, 4, append("a", "2", "db 1 2"), look("b", "db"))),
    ).not.toThrow();
  });

  test("the serializability checker reports write skew as a cycle", () => {
    const left = did(1, 9, look("a", "db"), append("b", "1", "db 1"));
    const right = did(1, 9, look("b", "db"), append("a", "2", "db 2"));
    expect(judge(left, right, did(10, 11, look("a", "db 2"), look("b", "db 1")))).toThrow("a cycle");
  });

  test("the serializability checker reports a read that misses an earlier commit as a real-time cycle", () => {
    expect(judge(did(1, 2, append("a", "1", "db 1")), did(3, 4, look("a", "db")))).toThrow("a cycle");
  });

  test("the serializability checker rejects a read that is not a prefix of the list", () => {
    const appends = ["1", "2", "3"].map((item) => did(1, never, { type: "append", list: "a", item, items: null }));
    expect(judge(...appends, did(1, 9, look("a", "db 1 2")), did(1, 9, look("a", "db 2 1 3")))).toThrow("read a");
  });

  test("the serializability checker rejects duplicate items, items never appended, and items of failed writes", () => {
    expect(judge(did(1, 2, append("a", "1", "db 1")), did(3, 4, look("a", "db 1 1")))).toThrow("twice");
    expect(judge(did(3, 4, look("a", "db 1")))).toThrow("nobody has appended");
    const refused = { ...did(1, 2, append("a", "1", "db")), mayHaveHappened: false };
    expect(judge(refused, did(3, 4, look("a", "db 1")))).toThrow("refused");
  });

  test("the serializability checker lets a stale read miss a whole transaction, but not half of one", () => {
    const both = did(1, 2, append("a", "1", "db 1"), append("b", "2", "db 2"));
    const old = (...steps: ListStep[]): ListTransaction => ({ ...did(3, 4, ...steps), isNewest: false });
    expect(judge(both, old(look("a", "db"), look("b", "db")))).not.toThrow();
    expect(judge(both, old(look("a", "db"), look("b", "db 2")))).toThrow("a cycle");
  });

  test("the serializability checker rejects a partly visible transaction of unknown outcome", () => {
    const steps: ListStep[] = [
      { type: "append", list: "a", item: "1", items: null },
      { type: "append", list: "b", item: "2", items: null },
    ];
    const unknown = { ...span(1, never), steps, mayHaveHappened: true, isNewest: true };
    const seen = did(3, 4, look("a of db", "db 1"));
    expect(judge(unknown, seen, did(5, 6, look("b of db", "db 2")))).not.toThrow();
    expect(judge(unknown, seen, did(5, 6, look("b of db", "db")))).toThrow("a cycle");
  });
});

describe("the checker for inserted rows", () => {
  const scan = (numbers: number[], from: number, to: number, isNewest = true, source: string | null = null) => ({
    ...span(from, to),
    numbers,
    epoch: 0,
    isNewest,
    source,
  });

  function judge(tell: (history: MarkHistory) => void): () => void {
    const history = new MarkHistory();
    tell(history);
    return () => history.judge();
  }

  test("the insert checker rejects lost, duplicate, refused and unwritten rows, but allows unknown outcomes", () => {
    const found = (...numbers: number[]) =>
      judge((history) => {
        history.wrote(1, span(1, 2), "client1", 0);
        history.refused(2, span(1, 2), "client1");
        history.unknown(3, 1, "client1");
        history.scanned(scan(numbers, 5, 6));
      });
    expect(found(1)).not.toThrow();
    expect(found(1, 3)).not.toThrow();
    expect(found()).toThrow("acknowledged");
    expect(found(1, 2)).toThrow("refused");
    expect(found(1, 1)).toThrow("twice");
    expect(found(1, 7)).toThrow("row 7");
  });

  test("the insert checker rejects a row that disappears after a scan has seen it", () => {
    const scans = judge((history) => {
      history.unknown(3, 1, "client1");
      history.scanned(scan([3], 5, 6));
      history.scanned(scan([], 7, 8));
    });
    expect(scans).toThrow("row 3");
  });

  test("the insert checker requires a stale scan to be a prefix of the rows, and monotonic within a process", () => {
    const scans = (...told: [numbers: number[], source: string][]) =>
      judge((history) => {
        for (const number of [1, 2, 3]) history.wrote(number, span(1, 2), "client1", 0);
        history.scanned(scan([1, 2, 3], 5, 6));
        for (const [at, [numbers, source]] of told.entries())
          history.scanned(scan(numbers, 10 + 2 * at, 11 + 2 * at, false, source));
      });
    expect(scans([[1], "n1#1"], [[], "n2#1"], [[1, 2], "n1#1"])).not.toThrow();
    expect(scans([[2], "n1#1"])).toThrow("row 0");
    expect(scans([[1, 2], "n1#1"], [[1], "n1#1"])).toThrow("row 2");
  });
});

test("the version checker requires one value per register version, and monotonic reads within a process", () => {
  const judge = (...reads: [version: number, value: number, source: string][]) => {
    const history = new VersionHistory();
    return () => {
      for (const [at, [version, value, source]] of reads.entries())
        history.saw({ ...span(2 * at, 2 * at + 1), epoch: 0, version, value, source });
    };
  };
  expect(judge([1, 7, "n1#1"], [0, 5, "n2#1"], [1, 7, "n1#1"])).not.toThrow();
  expect(judge([1, 7, "n1#1"], [1, 8, "n2#1"])).toThrow("version 1");
  expect(judge([1, 7, "n1#1"], [0, 5, "n1#1"])).toThrow("n1#1");
});

test("the history checker rejects a read of the old database after a load, or of the new one before it", () => {
  const judge = (...seen: [epoch: number, calledAt: number, returnedAt: number][]) => {
    const history = new EpochHistory();
    history.loaded(0, span(1, 2));
    history.loaded(1, span(5, 10));
    for (const [epoch, calledAt, returnedAt] of seen) history.saw(epoch, span(calledAt, returnedAt), "client1");
    return () => history.judge();
  };
  expect(judge([0, 6, 7], [1, 8, 9], [1, 20, 21])).not.toThrow();
  expect(judge([1, 6, 7], [0, 8, 9])).toThrow("each seen after the other");
  expect(judge([0, 11, 12])).toThrow("each seen after the other");
  expect(judge([1, 3, 4])).toThrow("before it was loaded");
});
