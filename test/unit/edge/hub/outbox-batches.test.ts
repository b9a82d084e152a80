import { expect, test } from "vitest";
import type { Guest } from "../../../../src/core/edge/hub/guest.ts";
import { type CallContext, GuestCalls, leaderShares } from "../../../../src/core/edge/hub/guest-calls.ts";
import { BatchRoom } from "../../../../src/core/edge/hub/outbox-batches.ts";
import type { IncomingCall } from "../../../../src/core/peers/transport/mod.ts";

const mebibyte = 1024 * 1024;

/** Returns the most batches that a fleet has unpacked at once, and the most memory that they were charged. */
async function returnFleet(unpackedBytes: number): Promise<{ readonly count: number; readonly bytes: number }> {
  const now = { count: 0, bytes: 0 };
  const peak = { ...now };
  const charge = (bytes: number): void => {
    now.bytes += bytes;
    peak.bytes = Math.max(peak.bytes, now.bytes);
  };
  const decompress = async () => {
    peak.count = Math.max(peak.count, ++now.count);
    return new Uint8Array(unpackedBytes);
  };
  const room = new BatchRoom({ bytesMax: 64 * mebibyte, charge }, { compress: async () => null, decompress });
  const batch = { isCompressed: true, body: new Uint8Array(100), signal: new AbortController().signal };
  const run = async (): Promise<number> => {
    await new Promise(setImmediate);
    return now.count--;
  };
  await Promise.all(Array.from({ length: 100 }, (_, nth) => room.unpack(`till-${nth}`, batch, run)));
  expect(now).toEqual({ count: 0, bytes: 0 });
  return peak;
}

test("large batches wait before they are unpacked, and are charged afterwards", async () => {
  expect(await returnFleet(mebibyte)).toEqual({ count: 4, bytes: 4 * mebibyte });
});

test("batches that turn out to be small make room for others, so that they can share a commit", async () => {
  expect((await returnFleet(1000)).count).toBe(100);
});

test("a batch that has reached the leader goes on when its guest leaves", async () => {
  const arrived = Promise.withResolvers<AbortSignal>();
  const called = (_: string, { signal }: IncomingCall<"outbox">) => {
    arrived.resolve(signal);
    return Promise.withResolvers().promise;
  };
  const compression = { compress: async () => null, decompress: async () => null };
  const context = {
    host: { isOpen: true, nowMs: () => 0, cluster: { role: "leader", term: 1 } },
    peers: { called },
    shares: leaderShares(),
    batches: new BatchRoom({ bytesMax: 16 * mebibyte, charge() {} }, compression),
  } as unknown as CallContext;
  const guest = { token: "till", secret: "s", secretHash: "h", database: null } as Guest;
  const place = { fileSecret: "a".repeat(32), after: 0, target: { type: "default" } };
  const args = { ...place, format: "json", isLastTry: false, isCompressed: false };
  const link = new AbortController();
  const call = { name: "outbox-send", args, body: new Uint8Array(4), signal: link.signal };
  void new GuestCalls(context, guest).serve("outbox-send", call as IncomingCall<"outbox-send">);
  const atLeader = await arrived.promise;
  link.abort();
  expect(atLeader.aborted).toBe(false);
});
