import { expect, test } from "vitest";
import { WriteLock, type WriteTurn } from "../../../../src/core/requests/local/write-lock.ts";
import { writtenDatabases } from "../../../../src/core/sql/request/mod.ts";

/** A line of writes and transactions, and the order in which they began. */
function line() {
  const lock = new WriteLock();
  const began: string[] = [];
  return {
    lock,
    began,
    write: (name: string): WriteTurn => lock.enter(() => began.push(name)),
    transaction: (name: string): (() => void) => lock.acquire(() => began.push(name)),
  };
}

test("writes run together, and a transaction alone", () => {
  const { lock, began, write, transaction } = line();
  const [first, second] = [write("a"), write("b")];
  const unlock = transaction("T");
  const third = write("c");
  expect(began).toEqual(["a", "b"]);
  expect(third.isWaiting).toBe(true);
  first.leave();
  expect(began).toEqual(["a", "b"]);
  second.leave();
  expect(began).toEqual(["a", "b", "T"]);
  expect(lock.isWanted).toBe(true);
  unlock();
  expect(began).toEqual(["a", "b", "T", "c"]);
  expect([third.isWaiting, lock.isWanted]).toEqual([false, false]);
});

test("waiting writes begin after one transaction, however many wait, and then the next one", () => {
  const { began, write, transaction } = line();
  const [first, second] = ["T", "U", "V"].map(transaction);
  const writes = [write("a"), write("b")];
  first?.();
  expect(began).toEqual(["T", "a", "b"]);
  writes.push(write("c"));
  for (const turn of writes.slice(0, 2)) turn.leave();
  expect(began).toEqual(["T", "a", "b", "U"]);
  second?.();
  expect(began).toEqual(["T", "a", "b", "U", "c"]);
});

test("who waits no more holds up nobody", () => {
  const { began, write, transaction } = line();
  const unlock = transaction("T");
  const [gone, unlockGone] = [write("a"), transaction("U")];
  write("b");
  gone.leave();
  unlockGone();
  unlock();
  expect(began).toEqual(["T", "b"]);
});

test("a write that ends at once lets the next one begin", () => {
  const lock = new WriteLock();
  const began: string[] = [];
  const unlock = lock.acquire(() => undefined);
  for (const name of ["a", "b"])
    lock.enter((turn) => {
      began.push(name);
      turn.leave();
    });
  lock.acquire(() => began.push("T"));
  unlock();
  expect(began).toEqual(["a", "b", "T"]);
});

test("a transaction in a named database holds up only writes to it, and one in the first database holds up all", () => {
  const { lock, began, write, transaction } = line();
  const writeTo = (...names: string[]): WriteTurn => lock.enter(() => began.push(names.join("+")), names);
  const unlockA = lock.acquire(() => began.push("A"), ["a"]);
  const [toA, toBoth] = [writeTo("a"), writeTo("b", "a")];
  for (const turn of [writeTo("b"), write("first")]) turn.leave();
  const unlockFirst = transaction("FIRST");
  const toB = writeTo("b");
  expect(began.splice(0)).toEqual(["A", "b", "first", "FIRST"]);
  expect([lock.isWantedIn(["a"]), lock.isWantedIn(["b"]), toA.isWaiting]).toEqual([true, false, true]);
  unlockFirst();
  unlockA();
  expect(began).toEqual(["b", "a", "b+a"]);
  for (const turn of [toA, toB, toBoth]) turn.leave();
  expect([lock.isTaken, lock.isWantedIn(["a", "b"])]).toEqual([false, false]);
});

test("a stop waits for the transactions of all databases, and lets them commit", () => {
  const { lock, began, write } = line();
  const unlocks = ["b", "a"].map((name) => lock.acquire(() => undefined, [name]));
  lock.acquire(() => began.push("later"), ["a"]);
  lock.acquireTaken(() => began.push("stop"));
  for (const unlock of unlocks.reverse()) {
    write("commit").leave();
    unlock();
  }
  expect(began).toEqual(["commit", "commit", "stop"]);
});

test("a write waits for the databases that its text attaches", () => {
  const namesIn = (sql: string, isConfined = false) =>
    writtenDatabases({ database: "own", isConfined }, new TextEncoder().encode(JSON.stringify([sql])));
  const sql = `attach 'a' AS x; ATTACH DATABASE\n"b-2" AS y; Attach c AS z; SELECT attachment, 'a'`;
  expect([namesIn(sql), namesIn(sql, true)]).toEqual([["own", "a", "b-2", "c"], ["own"]]);
});
