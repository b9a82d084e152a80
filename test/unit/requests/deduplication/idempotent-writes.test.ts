import { beforeEach, describe, expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import type { ForwardAttempt } from "../../../../src/core/peers/wire/mod.ts";
import type { ConnectionInfo } from "../../../../src/core/ports/mod.ts";
import {
  type IdempotentResult,
  IdempotentWrites,
} from "../../../../src/core/requests/deduplication/idempotent-writes.ts";
import type { StatementWork } from "../../../../src/core/requests/local/sql-request.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { decodeErrors, encodeErrors } from "../../../../src/core/sql/request/mod.ts";
import { type GivenOptions, optionsOf } from "../../../../src/core/sql/results/mod.ts";
import { type EntryReplies, encodeReplies } from "../../../../src/core/storage/log/mod.ts";
import { HostDouble } from "../local/host-double.ts";

const bytes = (text: string): Uint8Array<ArrayBuffer> => new TextEncoder().encode(text);
const answerText = `{"results":[{"rows_affected":1}]}`;

function inEntry(index: number, token: bigint, text: string | null = answerText): EntryReplies {
  const response = text === null ? null : ({ kind: "json", bytes: bytes(text) } as const);
  return { index: logIndex(index), bytes: encodeReplies([{ forwardId: token, response }]) };
}

class Caller implements ConnectionInfo {
  readonly authorization = null;
  readonly remoteAddress = "n2:4002";
  isGone = false;
  isClosed = (): boolean => this.isGone;
}

const tokenOf = (more: Partial<ForwardAttempt> = {}): ForwardAttempt => ({
  id: 7n,
  sinceIndex: logIndex(10),
  term: 3,
  isRetry: false,
  ...more,
});
const retry = tokenOf({ isRetry: true });
const workWith = (options: GivenOptions = {}): StatementWork => ({
  kind: kinds.execute.json,
  body: bytes(`["INSERT INTO foo VALUES(1)"]`),
  requestOptions: { options: optionsOf(options), level: "weak", freshnessMs: 0, freshnessStrict: false },
});

/** Formats an outcome as its type and text. */
function outputOf(reply: IdempotentResult): string {
  if ("reason" in reply) return `${reply.type}: ${reply.reason}`;
  if (reply.type === "json") return new TextDecoder().decode(reply.body);
  return "message" in reply ? `${reply.type}: ${reply.message}` : reply.type;
}

const later = (): Promise<void> => new Promise((resolve) => setTimeout(resolve));

let host: HostDouble;
let keyed: IdempotentWrites;
beforeEach(() => {
  host = new HostDouble();
  keyed = new IdempotentWrites(host);
});

const run = async (attempt = tokenOf(), caller: Caller = new Caller(), work = workWith()): Promise<string> =>
  outputOf(await keyed.run(work, attempt, caller));

/** Completes the current write, and logs an entry with its ID if it changed something. */
function executed(index: number | null, text = answerText): void {
  const { task } = host;
  if (index !== null) {
    host.recent.logged([inEntry(index, 7n, text)]);
    host.commit(index);
  }
  task.result({ type: "json", body: bytes(text), failure: null, statements: 1 });
}

test.each([
  ["opens", null, answerText],
  ["stays closed", "no writes here", "text: no writes here"],
])("a forwarded write waits for a closed gate, which %s", async (_, writeRefusal, expected) => {
  const decided = Promise.withResolvers<void>();
  host.writeGate = { writeRefusal: "undecided", requestWrites: () => decided.promise };
  const reply = run();
  await later();
  Object.assign(host.writeGate, { writeRefusal });
  decided.resolve();
  await later();
  if (writeRefusal === null) executed(11);
  expect(await reply).toBe(expected);
});

describe("a retried write", () => {
  test("a retried write shares the reply of the attempt that is still running", async () => {
    const both = [run(), run(retry)];
    expect(host.requestsOf("write").length).toBe(1);
    executed(11);
    expect(await Promise.all(both)).toEqual([answerText, answerText]);
    expect(await run(retry)).toBe(answerText);
    expect(host.requestsOf("write").length).toBe(1);
  });

  test("a follower whose retry finds the write still running waits longer for it", async () => {
    const extended: string[] = [];
    const workOf = (name: string) => ({
      ...workWith(),
      followerWait: { dueMs: 1e9, extend: () => extended.push(name) },
    });
    const both = [run(tokenOf(), new Caller(), workOf("first")), run(retry, new Caller(), workOf("retry"))];
    executed(11);
    await Promise.all(both);
    expect(extended).toEqual(["retry"]);
  });

  test("a retried write keeps running for its remaining callers after the first one disconnects", async () => {
    const [first, second] = [new Caller(), new Caller()];
    const both = [run(tokenOf(), first), run(retry, second)];
    first.isGone = true;
    expect(host.task.connection?.isClosed()).toBe(false);
    second.isGone = true;
    expect(host.task.connection?.isClosed()).toBe(true);
    executed(11);
    await Promise.all(both);
  });

  test("a retried write runs again if its first attempt is being cancelled", async () => {
    const first = new Caller();
    const stopped = run(tokenOf(), first);
    first.isGone = true;
    host.task.cancel();
    const second = run(retry);
    const { task } = host;
    task.result({ type: "stopped" });
    expect(await stopped).toBe("error: context canceled");
    await later();
    expect(host.requestsOf("write").length).toBe(2);
    executed(11);
    expect(await second).toBe(answerText);
  });

  test("a retried write waits until its log entry is committed, and gets the original reply", async () => {
    host.recent.logged([inEntry(11, 7n)]);
    const ends = [run(retry), run(retry, new Caller(), workWith({ raftIndex: true }))];
    await Promise.resolve();
    host.commit(11);
    expect(await Promise.all(ends)).toEqual([answerText, `{"results":[{"rows_affected":1}],"raft_index":11}`]);
    expect(host.requestsOf("write")).toEqual([]);
  });

  test.each([
    [{}, "no such database: acme", 404],
    [{ kind: kinds.catalog }, "no such database: acme", 404],
    [{ kind: kinds.catalog }, "database acme exists", 409],
    [{}, "json: unsupported value", 500],
  ] as const)('a retried write (%j) gets the HTTP status of its logged error "%s"', async (work, message, status) => {
    const response = { kind: "text", bytes: bytes(message) } as const;
    host.recent.logged([{ index: logIndex(11), bytes: encodeReplies([{ forwardId: 7n, response }]) }]);
    host.commit(11);
    expect(await keyed.run({ ...workWith(), ...work }, retry, new Caller())).toMatchObject({ status, message });
  });

  test("a retried write runs again if its log entry was truncated", async () => {
    host.recent.logged([inEntry(11, 7n)]);
    const end = run(retry);
    host.recent.cut(logIndex(11));
    await later();
    executed(12);
    expect(await end).toBe(answerText);
  });

  test("a retried write gets an error if its original reply was too long to store", async () => {
    host.recent.logged([inEntry(11, 7n, null)]);
    host.commit(11);
    expect(await run(retry)).toMatch(/^error: this request was carried out, but its answer is lost/);
  });

  test("a retried batch reports which of its writes failed, or null if that wasn't stored", async () => {
    const work = { ...workWith(), kind: kinds.execute.batch } as const;
    const faults = new Map(Array.from({ length: 64 }, (_, place) => [`no such table: of_its_own_${place}`, [place]]));
    const told = new TextDecoder().decode(encodeErrors(faults));
    const first = run(tokenOf(), new Caller(), work);
    executed(null, told);
    expect(await first).toBe(told);
    const kept = decodeErrors(bytes(await run(retry, new Caller(), work)));
    expect([...(kept?.values() ?? [])].flat()).toHaveLength(64);
    host.recent.logged([inEntry(11, 8n, null)]);
    host.commit(11);
    expect(await run(tokenOf({ id: 8n, isRetry: true }), new Caller(), work)).toBe("null");
  });

  test("a retried write doesn't run again if its first attempt failed without changing anything", async () => {
    const first = run(retry);
    executed(null, `{"results":[{"error":"UNIQUE constraint failed"}]}`);
    expect(await first).toContain("UNIQUE");
    expect(await run(tokenOf())).toContain("UNIQUE");
    expect(host.requestsOf("write").length).toBe(1);
  });
});

describe("unknown outcomes of forwarded writes", () => {
  test("a write whose leader is deposed has an unknown outcome, which a retry resolves from the log", async () => {
    const end = run();
    host.task.outcomeUnknown("leadership-lost");
    expect(await end).toBe("unknown: leadership lost while committing log");
    host.recent.logged([inEntry(11, 7n)]);
    host.commit(11);
    expect(await run(retry)).toBe(answerText);
  });

  test("a retry older than the deduplication window has an unknown outcome, but an equally old first attempt may be resent", async () => {
    const sinceIndex = logIndex(9);
    expect(await run({ ...retry, sinceIndex })).toBe("unknown: nobody remembers so far back");
    host.commit(15);
    expect(await keyed.run(workWith(), tokenOf({ sinceIndex }), new Caller())).toEqual({
      type: "outdated",
      index: 15,
    });
    expect(host.requestsOf("write")).toEqual([]);
  });

  test("after a flood of writes that changed nothing, a first attempt is told an index from which it can run", async () => {
    host.commit(15);
    for (let id = 100n; id < 20_000n; id++)
      host.recent.given(id, { type: "json", body: new Uint8Array(1000), failure: null });
    const outcome = keyed.run(workWith(), tokenOf({ sinceIndex: logIndex(15) }), new Caller());
    expect(host.requestsOf("read")).toHaveLength(1);
    host.commit(16);
    host.task.read(logIndex(16));
    expect(await outcome).toEqual({ type: "outdated", index: 16 });
    expect(host.recent.covers(logIndex(16))).toBe(true);
  });

  test("a rejected retry has an unknown outcome, because an earlier attempt may have run", async () => {
    host.isFull = true;
    expect(await run(retry)).toBe("unknown: too many requests in progress");
    expect(await run(tokenOf({ id: 8n }))).toBe("text: too many requests in progress");
    host.isFull = false;
    // The rejection of a first attempt is final.
    expect(await run(tokenOf({ id: 8n }))).toBe("text: too many requests in progress");
    const end = run(retry);
    host.task.refused("enqueue-timeout");
    expect(await end).toBe("unknown: timed out enqueuing operation");
  });
});

test("a write that a stopping node cancels or refuses goes to the next leader", async () => {
  const stopped = run();
  host.task.result({ type: "stopped" });
  expect(await stopped).toBe("not-leader");
  const refused = run();
  host.task.refused("stopping");
  expect(await refused).toBe("not-leader");
});

describe("the term of a forwarded write", () => {
  test("a forwarded write is rejected as not-leader unless this node leads in the write's term", async () => {
    expect(await run(tokenOf({ term: 2 }))).toBe("not-leader");
    expect(await run(tokenOf({ term: 4 }))).toBe("not-leader");
    host.cluster.role = "follower";
    expect(await run()).toBe("not-leader");
    expect(host.requestsOf("write")).toEqual([]);
  });

  test("a forwarded request is rejected as not-leader if the term changes before it turns out to be a write", async () => {
    const work: StatementWork = { ...workWith(), kind: kinds.request.json, body: bytes(`["SELECT 1"]`) };
    const end = run(tokenOf(), new Caller(), work);
    host.cluster.term = term(5);
    const { task } = host;
    task.result({ type: "rerun", to: "writer", reason: "read_writes", needsRollback: false });
    expect(await end).toBe("not-leader");
    expect(host.requestsOf("write")).toEqual([]);
  });
});
