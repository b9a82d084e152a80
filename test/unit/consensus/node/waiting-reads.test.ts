import { expect, test } from "vitest";
import { logIndex, requestId } from "../../../../src/core/base/mod.ts";
import { WaitingReads } from "../../../../src/core/consensus/node/node-reads.ts";
import { PendingRaftRequests } from "../../../../src/core/consensus/node/pending-raft-requests.ts";

const [first, second, third] = [requestId(1), requestId(2), requestId(3)];

test("waiting reads are released in arrival order once their log index is readable", () => {
  const reads = new WaitingReads();
  reads.add(first, logIndex(7));
  reads.add(second, logIndex(5));
  reads.add(third, logIndex(6));
  expect(reads.takeReadable(logIndex(4))).toEqual([]);
  expect(reads.takeReadable(logIndex(6))).toEqual([second, third]);
  expect(reads.length).toBe(1);
  expect(reads.remove(second)).toBe(false);
  expect(reads.remove(first)).toBe(true);
  expect(reads.takeReadable(logIndex(9))).toEqual([]);
});

test("draining the queue of reads that wait for a log index returns all of them, and leaves it empty", () => {
  const reads = new WaitingReads();
  reads.add(first, logIndex(7));
  reads.add(second, logIndex(5));
  expect(reads.takeAll()).toEqual([first, second]);
  expect([reads.length, reads.takeAll()]).toEqual([0, []]);
});

test("a pending Raft request is resolved at most once, and not at all after it is canceled", () => {
  const asked = new PendingRaftRequests();
  asked.add(first, "read");
  asked.add(second, "index");
  asked.add(third, "operation");
  expect(asked.reads).toBe(2);
  expect([asked.cancelRead(first), asked.cancelRead(first), asked.cancelRead(third)]).toEqual([true, false, false]);
  expect(asked.reads).toBe(1);
  expect([asked.take(first), asked.take(second), asked.take(second)]).toEqual([null, "index", null]);
  expect(asked.take(third)).toBe("operation");
  expect(asked.reads).toBe(0);
});

test("canceling all pending Raft reads leaves other operations pending", () => {
  const asked = new PendingRaftRequests();
  asked.add(first, "operation");
  asked.add(second, "read");
  asked.add(third, "index");
  expect(asked.cancelReads()).toEqual([second, third]);
  expect(asked.cancelReads()).toEqual([]);
  expect(asked.takeOperations()).toEqual([first]);
  expect([asked.take(first), asked.take(second), asked.reads]).toEqual([null, null, 0]);
});
