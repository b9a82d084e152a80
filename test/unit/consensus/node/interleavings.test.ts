import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { logIndex, type RequestId } from "../../../../src/core/base/mod.ts";
import type { ReadLevel } from "../../../../src/core/consensus/node/mod.ts";
import { NodeHarness } from "./node-harness.ts";

/** A possible next event. `pick` chooses among several. */
type Move =
  | { readonly type: "write"; readonly bodyBytes: number }
  | { readonly type: "read"; readonly level: ReadLevel }
  | { readonly type: "engine"; readonly changes: boolean }
  | { readonly type: "background"; readonly works: boolean }
  | { readonly type: "gone" | "unpin" | "release" | "leave"; readonly pick: number }
  | { readonly type: "pass"; readonly timeMs: number }
  | { readonly type: "turn" | "install" | "checkpoint" | "due" | "pin" | "join" };

const pick = fc.nat(1000);
const move: fc.Arbitrary<Move> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({ type: fc.constant("write" as const), bodyBytes: fc.integer({ min: 0, max: 700 }) }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      type: fc.constant("read" as const),
      level: fc.constantFrom<ReadLevel>("none", "weak", "auto", "linearizable", "strong"),
    }),
  },
  { weight: 8, arbitrary: fc.record({ type: fc.constant("engine" as const), changes: fc.boolean() }) },
  { weight: 4, arbitrary: fc.record({ type: fc.constant("background" as const), works: fc.boolean() }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constantFrom("gone" as const, "leave" as const), pick }) },
  { weight: 3, arbitrary: fc.record({ type: fc.constantFrom("unpin" as const, "release" as const), pick }) },
  { weight: 1, arbitrary: fc.record({ type: fc.constant("pass" as const), timeMs: fc.integer({ min: 0, max: 600 }) }) },
  { weight: 5, arbitrary: fc.record({ type: fc.constant("turn" as const) }) },
  {
    weight: 4,
    arbitrary: fc.record({
      type: fc.constantFrom("install" as const, "checkpoint" as const, "due" as const, "pin" as const, "join" as const),
    }),
  },
);

/** A node harness that checks every effect against the invariants. */
class WatchedSimulation {
  readonly harness = new NodeHarness({ checkpointEntries: 3, logBytesMax: 1500 });
  /** Requests without a result. */
  readonly open = new Set<RequestId>();
  /** Last log index at the arrival of each strong read. */
  readonly strongFrom = new Map<RequestId, number>();
  /** Requests of each job ID that has started and has no result. */
  readonly launched = new Map<number, readonly RequestId[]>();
  #checked = 0;
  #lastReleased = 0;
  #lastLaunched = 0;
  #recycled = 0;
  #lastPin = 0;
  #lastReader = 0;
  #lastQueued = 0;

  constructor() {
    this.harness.settle();
    this.check();
  }

  do(move: Move): void {
    const { harness } = this;
    switch (move.type) {
      case "write":
        this.open.add(harness.write(move.bodyBytes));
        break;
      case "read": {
        const before = harness.lastIndex;
        const request = harness.newRequest();
        this.open.add(request);
        if (move.level === "strong") this.strongFrom.set(request, before);
        const { nowMs } = harness;
        harness.give({ type: "read", request, level: move.level, freshnessMs: 0, freshnessStrict: false, nowMs });
        break;
      }
      case "engine":
        harness.stepEngine(move.changes);
        break;
      case "background":
        harness.stepKeeper(move.works);
        break;
      case "turn":
        harness.endTurn();
        break;
      case "install": {
        const request = harness.newRequest();
        this.open.add(request);
        harness.give({ type: "install", request });
        break;
      }
      case "checkpoint": {
        const request = harness.newRequest();
        this.open.add(request);
        harness.give({ type: "checkpoint", request });
        break;
      }
      case "due":
        harness.give({ type: "checkpoint-due" });
        break;
      case "pass":
        harness.nowMs += move.timeMs;
        harness.give({ type: "time-passed", nowMs: harness.nowMs });
        break;
      case "pin":
        harness.pins.set(++this.#lastPin, harness.commitIndex);
        harness.give({ type: "pinned", pin: this.#lastPin, at: logIndex(harness.commitIndex) });
        break;
      case "unpin": {
        const pin = this.#choose([...harness.pins.keys()], move.pick);
        if (pin === undefined) break;
        harness.pins.delete(pin);
        harness.give({ type: "unpinned", pin });
        break;
      }
      case "join":
        harness.readers.set(++this.#lastReader, harness.checkpointIndex);
        harness.give({ type: "reader-joined", reader: this.#lastReader, through: logIndex(harness.checkpointIndex) });
        break;
      case "release": {
        const reader = this.#choose([...harness.dropping.keys()], move.pick);
        if (reader === undefined) break;
        const through = logIndex(harness.dropping.get(reader) ?? 0);
        harness.dropping.delete(reader);
        harness.readers.set(reader, through);
        harness.give({ type: "reader-released", reader, through });
        break;
      }
      case "leave": {
        const reader = this.#choose([...harness.readers.keys()], move.pick);
        if (reader === undefined) break;
        harness.readers.delete(reader);
        harness.dropping.delete(reader);
        harness.give({ type: "reader-left", reader });
        break;
      }
      case "gone": {
        const request = this.#choose([...this.open], move.pick);
        if (request !== undefined) harness.give({ type: "gone", request });
        break;
      }
    }
    this.check();
  }

  #choose<T>(from: readonly T[], pick: number): T | undefined {
    return from[pick % Math.max(1, from.length)];
  }

  #end(request: RequestId, how: string): void {
    expect(this.open.delete(request), `${how} ends request ${request}, once`).toBe(true);
  }

  /** Checks the effects since the last call. */
  check(): void {
    const { harness } = this;
    for (const effect of harness.effects.slice(this.#checked)) {
      switch (effect.type) {
        case "run-group":
        case "install": {
          const requests = effect.type === "install" ? [effect.request] : effect.requests;
          expect(effect.jobId, "jobIds ascend").toBeGreaterThan(this.#lastLaunched);
          this.#lastLaunched = effect.jobId;
          expect(requests.length).toBeGreaterThan(0);
          this.launched.set(effect.jobId, requests);
          if (effect.type === "install") break;
          for (const request of requests) {
            expect(request, "first come, first served").toBeGreaterThan(this.#lastQueued);
            this.#lastQueued = request;
          }
          break;
        }
        case "release": {
          expect(effect.jobId, "released in order").toBeGreaterThan(this.#lastReleased);
          this.#lastReleased = effect.jobId;
          expect(harness.executedJobIds.has(effect.jobId), "released after it was executed").toBe(true);
          const requests = this.launched.get(effect.jobId) ?? [];
          this.launched.delete(effect.jobId);
          for (const request of requests) this.#end(request, "a release");
          break;
        }
        case "run-read": {
          this.#end(effect.request, "a read");
          const from = this.strongFrom.get(effect.request);
          if (from !== undefined) expect(effect.strongIndex, "an entry of its own").toBeGreaterThan(from);
          break;
        }
        case "refuse":
        case "refuse-install":
          this.#end(effect.request, effect.type);
          break;
        case "answer-checkpoint":
          this.#end(effect.request, "a checkpoint");
          break;
        case "recycle":
          expect(effect.through).toBeGreaterThan(this.#recycled);
          expect(effect.through).toBeLessThanOrEqual(harness.checkpointIndex);
          this.#recycled = effect.through;
          break;
        case "note-checkpoint":
          for (const at of harness.pins.values()) expect(effect.through, "what is read stays").toBeLessThanOrEqual(at);
          expect(effect.through).toBeLessThanOrEqual(harness.commitIndex);
          break;
        case "lose":
        case "decline":
          expect.unreachable(`a lone leader never has to ${effect.type}`);
      }
    }
    this.#checked = harness.effects.length;
    for (const [, through] of harness.readers)
      expect(this.#recycled, "no reader needs it").toBeLessThanOrEqual(Math.max(through, 0));
    const waitingGroups = harness.engine.filter(({ type }) => type === "run-group" || type === "install").length;
    expect(waitingGroups).toBeLessThanOrEqual(2);
  }

  /** Checks that the engine is never idle while a request waits for it. */
  checkBusy(): void {
    this.do({ type: "turn" });
    const queued = /queue (\d+)/.exec(this.harness.node.describe())?.[1];
    if (queued !== "0") expect(this.harness.engine.length).toBeGreaterThan(0);
  }
}

describe("random event interleavings on a single node", () => {
  test("under any event order, a single node completes each request once, orders its writes and keeps pinned snapshots", async () => {
    await fc.assert(
      fc.property(fc.array(move, { maxLength: 120 }), (moves) => {
        const watched = new WatchedSimulation();
        for (const one of moves) watched.do(one);
        watched.checkBusy();
        const { harness } = watched;
        for (const pin of [...harness.pins.keys()]) watched.do({ type: "unpin", pick: pin });
        while (harness.pins.size > 0) watched.do({ type: "unpin", pick: 0 });
        harness.give({ type: "stop" });
        watched.check();
        for (let step = 0; !harness.closed; step++) {
          expect(step, harness.node.describe()).toBeLessThan(500);
          watched.do({ type: "turn" });
          watched.do({ type: "engine", changes: true });
          watched.do({ type: "background", works: true });
        }
        expect([...watched.open]).toEqual([]);
        expect(watched.launched.size).toBe(0);
      }),
      { numRuns: 400 },
    );
  });
});
