import { describe, expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { RecentWrites } from "../../../../src/core/requests/deduplication/recent-writes.ts";
import { plainFailure } from "../../../../src/core/sql/results/mod.ts";
import { type EntryReplies, encodeReplies } from "../../../../src/core/storage/log/mod.ts";
import { cannotCollect, liveBytes } from "../../../support/collected.ts";

const clock = { nowMs: () => 0, monotonicMs: () => 0 };

/** An entry that keeps these keys, with responses of this many bytes. */
const entry = (index: number, keys: readonly number[], answerBytes = 2): EntryReplies => ({
  index: logIndex(index),
  bytes: encodeReplies(
    keys.map((forwardId) => ({
      forwardId: BigInt(forwardId),
      response: { kind: "json", bytes: new Uint8Array(answerBytes) },
    })),
  ),
});

const start = logIndex(10);
const reply = { type: "error", code: "FAILED", message: "no such table: foo" } as const;

/** Returns the current state of the write with this ID. */
async function stateOf(recent: RecentWrites, forwardId: number): Promise<"unknown" | "waiting" | "committed" | "cut"> {
  const write = recent.find(BigInt(forwardId));
  if (write === null) return "unknown";
  const isCommitted = recent.isCommitted(write).then((is) => (is ? "committed" : "cut"));
  return Promise.race([isCommitted, Promise.resolve().then(() => Promise.resolve("waiting" as const))]);
}

describe("forwarded writes in the log", () => {
  test("the deduplication cache finds a forwarded write once it is in the log, and reports when its entry commits", async () => {
    const recent = new RecentWrites(start, clock);
    recent.logged([entry(11, [1, 2]), entry(13, [3])]);
    expect(recent.find(2n)).toEqual({
      forwardId: 2n,
      index: 11,
      answer: { type: "logged", response: { kind: "json", bytes: new Uint8Array(2) } },
    });
    expect([await stateOf(recent, 1), await stateOf(recent, 4)]).toEqual(["waiting", "unknown"]);
    recent.commit(logIndex(12));
    expect([await stateOf(recent, 1), await stateOf(recent, 3)]).toEqual(["committed", "waiting"]);
  });

  test("log truncation forgets a forwarded write, and notifies the retries that wait for it", async () => {
    const recent = new RecentWrites(start, clock);
    recent.logged([entry(11, [1]), entry(12, [2])]);
    const write = recent.find(2n);
    if (write === null) throw new Error("it is in the log");
    const isCommitted = recent.isCommitted(write);
    recent.cut(logIndex(12));
    expect(await isCommitted).toBe(false);
    expect([await stateOf(recent, 1), await stateOf(recent, 2)]).toEqual(["waiting", "unknown"]);
    recent.logged([entry(12, [6])]);
    recent.commit(logIndex(12));
    expect(await stateOf(recent, 6)).toBe("committed");
  });

  test("the deduplication cache finds a forwarded write at its new log index after its first entry was truncated", async () => {
    const recent = new RecentWrites(start, clock);
    recent.logged([entry(11, [1])]);
    recent.cut(logIndex(11));
    recent.logged([entry(12, [1])]);
    recent.commit(logIndex(12));
    expect(recent.find(1n)?.index).toBe(12);
    expect(await stateOf(recent, 1)).toBe("committed");
  });
});

describe("the deduplication window", () => {
  test("the deduplication window for forwarded writes begins where the log begins", () => {
    const recent = new RecentWrites(start, clock);
    expect([recent.covers(logIndex(9)), recent.covers(start)]).toEqual([false, true]);
    recent.skip(logIndex(20));
    expect([recent.covers(logIndex(19)), recent.covers(logIndex(20))]).toEqual([false, true]);
  });

  test("the deduplication window is bounded by the number of writes", () => {
    const recent = new RecentWrites(start, clock, { writesMax: 3, bytesMax: 1e6 });
    recent.logged([entry(11, [1, 2]), entry(12, [3, 4])]);
    expect([recent.find(1n), recent.find(2n)?.index]).toEqual([null, 11]);
    expect([recent.covers(logIndex(10)), recent.covers(logIndex(11))]).toEqual([false, true]);
  });

  test("the deduplication window is bounded by the size of the replies, and truncation frees their space", () => {
    const recent = new RecentWrites(start, clock, { writesMax: 100, bytesMax: 3000 });
    recent.logged([entry(11, [1], 1000), entry(12, [2], 1000)]);
    recent.cut(logIndex(12));
    recent.logged([entry(12, [3], 1000)]);
    expect([recent.find(1n)?.index, recent.find(2n), recent.find(3n)?.index]).toEqual([11, null, 12]);
    recent.logged([entry(13, [4], 1000)]);
    expect(recent.find(1n)).toBeNull();
    expect(recent.covers(logIndex(10))).toBe(false);
  });
});

describe("the final reply to a write that is not in the log", () => {
  test("the reply to a write without a log entry is remembered for retries, unless it is too long", async () => {
    const recent = new RecentWrites(start, clock);
    recent.given(1n, reply);
    recent.given(2n, { type: "json", body: new Uint8Array(1025), failure: plainFailure("no"), statements: 1 });
    expect(recent.find(1n)?.answer).toEqual({ type: "given", reply });
    expect(recent.find(2n)?.answer).toEqual({ type: "given", reply: null });
    // Truncation doesn't remove a reply that was already sent.
    recent.cut(logIndex(11));
    expect(await stateOf(recent, 1)).toBe("committed");
  });

  test("the deduplication cache prefers a write's response from the log to a reply that it was given later", () => {
    const recent = new RecentWrites(start, clock);
    recent.logged([entry(11, [1])]);
    recent.given(1n, reply);
    expect(recent.find(1n)?.answer.type).toBe("logged");
  });

  test("the deduplication window shrinks when the cache evicts the reply to a write that has no log entry", () => {
    const recent = new RecentWrites(start, clock, { writesMax: 1, bytesMax: 1e6 });
    recent.given(1n, reply);
    recent.given(2n, reply);
    expect([recent.covers(logIndex(10)), recent.covers(logIndex(11))]).toEqual([false, true]);
  });
});

test("a logged response comes back byte for byte", () => {
  const recent = new RecentWrites(start, clock);
  const response = { kind: "text", bytes: Uint8Array.from({ length: 1024 }, (_, at) => at % 256) } as const;
  recent.logged([{ index: logIndex(11), bytes: encodeReplies([{ forwardId: 1n, response }]) }]);
  expect(recent.find(1n)?.answer).toEqual({ type: "logged", response });
});

test.skipIf(cannotCollect)("50,000 logged writes with ordinary responses take less than the limit of 16 MiB", () => {
  const recent = new RecentWrites(start, clock);
  const bytesBefore = liveBytes();
  for (let id = 1; id <= 50_000; id++) recent.logged([entry(start + id, [id], 50)]);
  expect(liveBytes() - bytesBefore).toBeLessThan(16 * 1024 * 1024);
  expect(recent.covers(start)).toBe(true);
});

test("a cached reply doesn't hold on to the other results of its group", () => {
  const recent = new RecentWrites(start, clock);
  const body = new Uint8Array(2_000_000).fill(7).subarray(100, 103);
  recent.given(1n, { type: "json", body, failure: null });
  expect(recent.find(1n)?.answer).toMatchObject({
    reply: { body: Uint8Array.of(7, 7, 7) },
  });
  expect(recent.find(1n)).toHaveProperty("answer.reply.body.buffer.byteLength", 3);
});
