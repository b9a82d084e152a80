import * as fc from "fast-check";
import { expect, test } from "vitest";
import { createHasher, joinBytes, nodeId } from "../../../../src/core/base/mod.ts";
import { GuestConnection } from "../../../../src/core/peers/transport/mod.ts";
import {
  type BodyForm,
  encodeCallFrame,
  FrameWriter,
  type HeadValue,
  packCalls,
} from "../../../../src/core/peers/wire/mod.ts";
import { damaged, oddNatural } from "../../../support/false-calls.ts";
import { Rng } from "../../../support/rng.ts";
import { SimulatedCompression } from "../../../support/simulated-compression.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

const hasher = await createHasher();
const call = (id: number, body: BodyForm = null, authorization = ""): HeadValue =>
  encodeCallFrame({ type: "call", id, name: "abilities", timeoutMs: 1, authorization, body, args: [] });

function framed(heads: readonly HeadValue[], tail?: Uint8Array): Uint8Array<ArrayBuffer> {
  const writer = new FrameWriter(hasher);
  for (const head of heads) writer.write(head, tail);
  return joinBytes(writer.take());
}

function admitted(body: Uint8Array<ArrayBuffer> | null = null) {
  const time = new VirtualTime();
  const seen = { calls: 0, isPaused: false, ending: "" };
  const pause = (on: boolean): void => {
    seen.isPaused = on;
  };
  const connection = new GuestConnection(
    { clock: time, timers: time, hasher, compression: new SimulatedCompression(time, () => {}) },
    { remoteAddress: "guest", unsentBytes: 0, send() {}, close() {}, pause },
    {
      greeted() {},
      buffered() {},
      ended({ reason }) {
        seen.ending = reason;
      },
    },
  );
  connection.received(framed([["qlt_1", "1", []]]));
  const called = async () => {
    seen.calls++;
    return { type: "answered", value: { names: [] } as never, body } as const;
  };
  connection.admit(
    { name: nodeId("till"), database: null },
    { nowMs: () => 0, log() {}, called, refusalOf: () => null },
  );
  return { connection, time, seen };
}

test("thousands of calls in one message are spread over time, and none is lost", async () => {
  const { connection, time, seen } = admitted();
  connection.received(framed(Array.from({ length: 3000 }, (_, id) => call(id))));
  expect(seen.calls).toBeLessThan(600);
  expect(seen.isPaused).toBe(true);
  await time.pass(2000);
  expect(seen).toEqual({ calls: 3000, isPaused: false, ending: "" });
  expect(connection.heldBytes).toBe(0);
});

test("the headers of calls that wait for their bodies count as memory", () => {
  const { connection } = admitted();
  connection.received(framed([1, 2, 3].map((id) => call(id, 1, "x".repeat(100_000)))));
  expect(connection.heldBytes).toBeGreaterThan(300_000);
});

test("a guest can't make the hub allocate one large body after another for a few bytes", () => {
  const { connection, seen } = admitted();
  const pair = [call(1, 8 << 20), encodeCallFrame({ type: "cancel", id: 1 })];
  connection.received(framed(Array.from({ length: 100 }, () => pair).flat()));
  expect(seen.ending).toBe("too many large calls");
});

test("a group of calls ends the connection", () => {
  const { connection, seen } = admitted();
  const calls = packCalls([{ id: 1, forwardId: 0n, bodyBytes: 0 }]);
  connection.received(framed([encodeCallFrame({ type: "calls", timeoutMs: 1, authorization: null, args: [], calls })]));
  expect(seen.ending).toBe("a group of calls");
});

test("no sequence of frames throws, or holds memory after the connection has ended", async () => {
  const reply = new Uint8Array(270_000);
  const feed = async (seed: number): Promise<void> => {
    const rng = new Rng(seed, "frames");
    const { connection, time } = admitted(rng.chance(0.2) ? reply : null);
    for (let id = 1; id < 30; id++) {
      const type = rng.pick(["credit", "chunk", "end", "cancel", "broken"]);
      const head = rng.pick([
        call(id, rng.pick([null, "whole", "stream", 0, 3, 1e9])),
        encodeCallFrame({ type, id: id - rng.below(2), bytes: oddNatural(rng, 1), reason: "" }),
        rng.below(4),
      ]);
      const bytes = framed([rng.chance(0.05) ? damaged(rng, head) : head], new Uint8Array(rng.pick([0, 3])));
      if (rng.chance(0.02)) bytes[rng.below(bytes.length)] = rng.below(256);
      const cut = rng.below(bytes.length);
      connection.received(bytes.slice(0, cut));
      connection.received(bytes.slice(cut));
      await Promise.resolve();
    }
    connection.closed(null);
    await time.pass(0);
    expect(connection.heldBytes).toBe(0);
  };
  await fc.assert(fc.property(fc.nat(), feed), { numRuns: 300 });
});
