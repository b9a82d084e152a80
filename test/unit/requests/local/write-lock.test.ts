import { expect, test } from "vitest";
import type { LockRequest } from "../../../../src/core/requests/local/lock-request.ts";
import { WriteLock } from "../../../../src/core/requests/local/write-lock.ts";
import { writtenDatabases } from "../../../../src/core/sql/request/mod.ts";

/** A queue of writes and transactions, and the order in which they began. */
function lockQueue() {
  const lock = new WriteLock();
  const began: string[] = [];
  return {
    lock,
    began,
    write: (name: string): LockRequest => lock.enter(() => began.push(name)),
    transaction: (name: string): LockRequest => lock.acquire(() => began.push(name)),
  };
}

test("the write lock is shared between ordinary writes, and exclusive for a transaction", () => {
  const { lock, began, write, transaction } = lockQueue();
  const [first, second] = [write("a"), write("b")];
  const holder = transaction("T");
  const third = write("c");
  expect(began).toEqual(["a", "b"]);
  expect(third.isWaiting).toBe(true);
  first.leave();
  expect(began).toEqual(["a", "b"]);
  second.leave();
  expect(began).toEqual(["a", "b", "T"]);
  expect(lock.isWantedIn([])).toBe(true);
  holder.leave();
  expect(began).toEqual(["a", "b", "T", "c"]);
  expect([third.isWaiting, lock.isWantedIn([])]).toEqual([false, false]);
});

test("the write lock alternates between all waiting writes and one waiting transaction", () => {
  const { began, write, transaction } = lockQueue();
  const [first, second] = ["T", "U", "V"].map(transaction);
  const writes = [write("a"), write("b")];
  first?.leave();
  expect(began).toEqual(["T", "a", "b"]);
  writes.push(write("c"));
  for (const turn of writes.slice(0, 2)) turn.leave();
  expect(began).toEqual(["T", "a", "b", "U"]);
  second?.leave();
  expect(began).toEqual(["T", "a", "b", "U", "c"]);
});

test("a waiter that leaves the write lock's queue blocks no other waiter", () => {
  const { began, write, transaction } = lockQueue();
  const holder = transaction("T");
  const [gone, holderGone] = [write("a"), transaction("U")];
  write("b");
  gone.leave();
  holderGone.leave();
  holder.leave();
  expect(began).toEqual(["T", "b"]);
});

test("a write that releases the write lock synchronously lets the next waiter begin", () => {
  const lock = new WriteLock();
  const began: string[] = [];
  const holder = lock.acquire(() => undefined);
  for (const name of ["a", "b"])
    lock.enter((turn) => {
      began.push(name);
      turn.leave();
    });
  lock.acquire(() => began.push("T"));
  holder.leave();
  expect(began).toEqual(["a", "b", "T"]);
});

test("a transaction in a named database blocks only writes to it, and one in the default database blocks all", () => {
  const { lock, began, write, transaction } = lockQueue();
  const writeTo = (...names: string[]): LockRequest => lock.enter(() => began.push(names.join("+")), names);
  const holderA = lock.acquire(() => began.push("A"), ["a"]);
  const [toA, toBoth] = [writeTo("a"), writeTo("b", "a")];
  for (const turn of [writeTo("b"), write("first")]) turn.leave();
  const holderFirst = transaction("FIRST");
  const toB = writeTo("b");
  expect(began.splice(0)).toEqual(["A", "b", "first", "FIRST"]);
  expect([lock.isWantedIn(["a"]), lock.isWantedIn(["b"]), toA.isWaiting]).toEqual([true, false, true]);
  holderFirst.leave();
  holderA.leave();
  expect(began).toEqual(["b", "a", "b+a"]);
  for (const turn of [toA, toB, toBoth]) turn.leave();
  expect([lock.isTaken, lock.isWantedIn(["a", "b"])]).toEqual([false, false]);
});

test("shutdown waits for the transactions of all databases, and lets them commit", () => {
  const { lock, began, write } = lockQueue();
  const holders = ["b", "a"].map((name) => lock.acquire(() => undefined, [name]));
  lock.acquire(() => began.push("later"), ["a"]);
  lock.acquireTaken(() => began.push("stop"));
  for (const holder of holders.reverse()) {
    write("commit").leave();
    holder.leave();
  }
  expect(began).toEqual(["commit", "commit", "stop"]);
});

test("a write also locks the databases that its SQL attaches, unless its user is confined to one", () => {
  const namesIn = (sql: string, isConfined = false) =>
    writtenDatabases({ database: "own", isConfined }, new TextEncoder().encode(JSON.stringify([sql])));
  const sql = `attach 'a' AS x; ATTACH DATABASE\n"b-2" AS y; Attach c AS z; SELECT attachment, 'a'`;
  expect([namesIn(sql), namesIn(sql, true)]).toEqual([["own", "a", "b-2", "c"], ["own"]]);
});

test("a write that is cancelled while the write lock is being granted never begins, and blocks no other", () => {
  const { lock, began, write, transaction } = lockQueue();
  const holder = transaction("T");
  const first = lock.enter(() => second.leave());
  const second = write("b");
  transaction("U");
  holder.leave();
  expect(began).toEqual(["T"]);
  first.leave();
  first.leave();
  expect(began).toEqual(["T", "U"]);
});
