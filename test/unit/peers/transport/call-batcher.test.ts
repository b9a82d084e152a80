import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { StopSwitch } from "../../../../src/core/base/streams/stop-switch.ts";
import type { CallResult } from "../../../../src/core/peers/transport/call-types.ts";
import type { CallArguments } from "../../../../src/core/peers/wire/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { Loopback } from "./loopback.ts";
import { bytesOf, nodesOf, type TestNode, textOf } from "./network-harness.ts";

type Statements = CallArguments["statements"];

const requestOptions: Statements["requestOptions"] = {
  timeoutMs: 30_000,
  options: plainOptions,
  level: "weak",
  freshnessMs: 0,
  freshnessStrict: false,
  linearizableTimeoutMs: 1000,
};
const query: Statements = { kind: kinds.query.json, requestOptions, write: null };
const write = (key: number, isRetry = false): Statements => ({
  kind: kinds.execute.json,
  requestOptions,
  write: { id: BigInt(key), sinceIndex: logIndex(7), term: 3, isRetry },
});

interface Asked {
  result: CallResult<"statements"> | null;
  /** Number of results it was given. */
  ends: number;
}

function ask(
  from: TestNode,
  args: Statements,
  body: string,
  {
    timeoutMs = 5000,
    authorization = null,
    signal = new StopSwitch(),
  }: Partial<{
    timeoutMs: number;
    authorization: string | null;
    signal: StopSwitch;
  }> = {},
): Asked {
  const asked: Asked = { result: null, ends: 0 };
  from.network.statements("b:4002", args, { timeoutMs, authorization, signal, body: bytesOf(body) }, (result) => {
    asked.result = result;
    asked.ends++;
  });
  return asked;
}

const answerOf = ({ result }: Asked): string | undefined =>
  result?.type === "answered" && result.body instanceof Uint8Array ? textOf(result.body) : result?.type;

/** Creates two connected nodes. The second one responds with the statements it received. */
async function pair(): Promise<{ harness: Loopback; a: TestNode; b: TestNode }> {
  const harness = new Loopback();
  const [a, b] = await nodesOf(harness, "a", "b");
  if (a === undefined || b === undefined) throw new Error("two nodes");
  b.answers.statements = ({ args, authorization, body }) => ({
    type: "answered",
    value: { type: "json", served: args.write !== null, statements: Number(args.write?.id ?? 0n) },
    body: bytesOf(`${args.kind.endpoint} ${args.write?.isRetry} ${authorization} ${textOf(body as Uint8Array)}`),
  });
  ask(a, query, "");
  await harness.run(50);
  return { harness, a, b };
}

test("statements forwarded in one event loop tick share a batch, and each gets its own response", async () => {
  const { harness, a, b } = await pair();
  const before = a.network.stats.framesSent + b.network.stats.framesSent;
  const writes: Asked[] = [];
  const queries: Asked[] = [];
  for (let nth = 0; nth < 500; nth++) {
    writes.push(ask(a, write(nth + 1), "x".repeat(nth)));
    queries.push(ask(a, query, `${nth}`));
  }
  const others = [
    ask(a, write(1000, true), "again"),
    ask(a, query, "me", { authorization: "Basic x" }),
    ask(a, query, ""),
    ask(a, query, "long".repeat(10_000)),
  ];
  await harness.run(50);
  expect(writes.map(answerOf)).toEqual(writes.map((_, nth) => `execute false null ${"x".repeat(nth)}`));
  expect(writes.map(({ result }) => result?.type === "answered" && result.value)).toEqual(
    writes.map((_, nth) => ({ type: "json", served: true, statements: nth + 1 })),
  );
  expect(queries.map(answerOf)).toEqual(queries.map((_, nth) => `query undefined null ${nth}`));
  expect(others.map(answerOf)).toEqual([
    "execute true null again",
    "query undefined Basic x me",
    "query undefined null ",
    `query undefined null ${"long".repeat(10_000)}`,
  ]);
  expect([...writes, ...queries, ...others].every(({ ends }) => ends === 1)).toBe(true);
  expect(a.network.stats.framesSent + b.network.stats.framesSent - before).toBeLessThan(12);
});

test("each RPC in a batch can fail, be cancelled or time out on its own", async () => {
  const { harness, a, b } = await pair();
  const echo = b.answers.statements;
  const gone: string[] = [];
  b.answers.statements = async (call) => {
    const text = textOf(call.body as Uint8Array);
    if (text === "refused") return { type: "failed", error: { type: "outdated", index: logIndex(9) } };
    if (text === "slow" || text === "dropped") {
      call.signal.addEventListener("abort", () => gone.push(text));
      return new Promise(() => {});
    }
    return (await echo?.(call)) ?? { type: "unanswered", reason: "" };
  };
  const signal = new StopSwitch();
  const asked = ["a", "refused", "slow", "dropped", "b"].map((text, nth) =>
    ask(a, write(nth + 1), text, {
      timeoutMs: text === "slow" ? 1000 : 5000,
      ...(text === "dropped" ? { signal } : {}),
    }),
  );
  await harness.run(50);
  expect(asked.map(answerOf)).toEqual(["execute false null a", "failed", undefined, undefined, "execute false null b"]);
  signal.stop();
  expect(asked[3]?.result).toEqual({ type: "unanswered", reason: "cancelled" });
  await harness.run(900);
  expect(asked[2]?.result).toBe(null);
  await harness.run(100);
  expect(asked[2]?.result).toEqual({ type: "unanswered", reason: "read tcp b:4002: i/o timeout" });
  expect(gone).toEqual(["dropped", "slow"]);
  // A call that is cancelled before it is sent delays no other call.
  const early = new StopSwitch();
  const last = [ask(a, write(8), "c"), ask(a, write(9), "d", { signal: early }), ask(a, write(10), "e")];
  early.stop();
  await harness.run(50);
  expect(last.map(answerOf)).toEqual(["execute false null c", "unanswered", "execute false null e"]);
  expect([...asked, ...last].every(({ ends }) => ends === 1)).toBe(true);
});

test("an RPC batch for a closed connection is sent exactly once over a new one", async () => {
  const { harness, a, b } = await pair();
  const asked = Array.from({ length: 9 }, (_, nth) => ask(a, write(nth + 1), `${nth}`));
  harness.pairs[0]?.cut();
  await harness.run(50);
  expect(asked.map(answerOf)).toEqual(asked.map((_, nth) => `execute false null ${nth}`));
  expect(b.calls.length).toBe(1 + asked.length);
});

test("a stopping node delivers its pending RPC replies, and reports later calls as unsent", async () => {
  const { harness, a, b } = await pair();
  const echo = b.answers.statements;
  const answered: (() => void)[] = [];
  b.answers.statements = async (call) => {
    await new Promise<void>((resolve) => answered.push(resolve));
    return (await echo?.(call)) ?? { type: "unanswered", reason: "" };
  };
  const taken = [ask(a, write(1), "a"), ask(a, write(2), "b")];
  await harness.run(50);
  for (const answer of answered) answer();
  // The replies are batched, but not sent yet.
  for (let turn = 0; turn < 20; turn++) await Promise.resolve();
  harness.conduct.latencyMs = 10;
  const late = ask(a, write(3), "c");
  await harness.run(5);
  b.network.close();
  await harness.run(100);
  expect(taken.map(answerOf)).toEqual(["execute false null a", "execute false null b"]);
  expect(late.result?.type).toBe("unsent");
});
