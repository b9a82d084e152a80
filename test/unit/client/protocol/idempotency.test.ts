import { expect, test } from "vitest";
import { isRead } from "../../../../src/core/cli/shell/api-client.ts";
import { type Channel, KeySlots, type NodeResponse, sendIdempotent } from "../../../../src/core/client/protocol/mod.ts";

const ticket = "a".repeat(23);

const newSlots = (): KeySlots => new KeySlots(() => "b".repeat(32), { nowMs: Date.now, monotonicMs: Date.now });
const reset = { type: "lost", reason: "reset" } as const;
const response = (status: number, text: string, code?: string): NodeResponse => ({
  status,
  text,
  headers: new Map([["x-quolite-error", code]]),
});
const ok = response(200, "{}");

/** Returns a channel whose time is up at the third attempt. */
function channelOf(post: Channel<NodeResponse>["post"]): Channel<NodeResponse> {
  let nowMs = 0;
  return {
    nodeCount: 1,
    retryMs: 2,
    node: () => "n1",
    monotonicMs: () => nowMs,
    isClosed: () => false,
    post,
    prepareRetry: async () => void nowMs++,
  };
}

/** Sends SQL whose first response is lost. Returns the key of each copy, or null for a copy without one. */
async function keysOf(sql: string, slots = newSlots()) {
  const keys: (string | null)[] = [];
  const attempts = channelOf(async (body) => {
    if (!body.includes(JSON.stringify(sql))) return response(200, JSON.stringify({ seq: 7, ticket }));
    return keys.push(JSON.parse(body).once?.join("#") ?? null) === 1 ? reset : ok;
  });
  await sendIdempotent(slots, JSON.stringify([sql]), attempts, isRead(sql));
  return keys;
}

test.each([
  "UPDATE t SET n = n + 1",
  "BEGIN; UPDATE t SET n = n + 1; COMMIT",
  "SELECT 1; DELETE FROM t",
  "PRAGMA user_version = 2",
  "PRAGMA table_info(t); DELETE FROM t",
])("every retry of `%s` carries the same idempotency key, which includes the leader's log position", async (sql) => {
  const [first, ...others] = await keysOf(sql);
  expect([first, others]).toEqual([expect.stringContaining(`${ticket}#`), [first]]);
});

test.each(["SELECT 1;", "PRAGMA foreign_keys=ON", "PRAGMA table_info(t)", "EXPLAIN DELETE FROM t"])(
  "`%s` is sent without an idempotency key",
  async (sql) => {
    expect(await keysOf(sql)).toEqual([null, null]);
  },
);

test("the client switches to a new idempotency key if the leader's clock falls behind the key's sequence number", async () => {
  let [made, nowMs] = [0, 0];
  const slots = new KeySlots(() => String(made++).padStart(32, "0"), { nowMs: () => nowMs, monotonicMs: () => nowMs });
  const takeAt = async (seq: number) => {
    nowMs += 1_000;
    await slots.refresh(async () => JSON.stringify({ seq, ticket }));
    const once = slots.take();
    slots.release(once);
    return [made, once[1]];
  };
  expect([await takeAt(9e9), await takeAt(9e9), await takeAt(5)]).toEqual([
    [1, 9e9],
    [1, 9e9 + 1],
    [2, 5],
  ]);
});

test.each([
  [400, "response", ["a", "c"]],
  [500, "unknown", ["a"]],
])(
  "a write that is refused after %i ms takes the offered ticket only if it is young enough",
  async (tripMs, type, ends) => {
    let nowMs = 0;
    const slots = new KeySlots(() => "b".repeat(32), { nowMs: () => 0, monotonicMs: () => nowMs });
    const offer = `this idempotency key is old (ticket ${"c".repeat(23)} is for writes younger than 500 ms)`;
    const keys: [string, number][] = [];
    async function post(body: string) {
      if (!body.includes("DELETE")) return response(200, JSON.stringify({ seq: 7, ticket, lasts: true }));
      nowMs += tripMs;
      return keys.push(JSON.parse(body).once) === 1 ? response(409, offer, "IDEMPOTENCY_SEQ_STALE") : ok;
    }
    const end = await sendIdempotent(slots, '["DELETE FROM t"]', channelOf(post));
    expect([end.type, keys.map(([key]) => key.at(-1))]).toEqual([type, ends]);
    expect(new Set(keys.map(([key, seq]) => key.slice(0, 43) + seq)).size).toBe(1);
  },
);

const gateway = response(503, "upstream reset");
const busy = response(503, "too many connections", "UNAVAILABLE");
const noKeys = response(400, "invalid JSON body");
const envelope = (code: string): NodeResponse => response(200, '{"results":[],"error":"no"}', code);

/** The last response repeats. The last column has the call's end, and a letter for each attempt: k with a key, p without. */
test.each<[string, (NodeResponse | typeof reset)[], string]>([
  ["a proxy's 503", [gateway], "unknown kkk"],
  ["a proxy's empty 500", [response(500, "")], "unknown kkk"],
  ["a proxy's page", [{ ...ok, headers: new Map([["content-type", "text/html"]]) }], "unknown kkk"],
  ["a proxy that recovers", [gateway, ok], "200 kk"],
  ["a node's 503", [busy], "503 kkk"],
  ["rqlite's 503", [response(503, "leader not found\n")], "503 kkk"],
  ["a node's 503 after a proxy's", [gateway, busy], "unknown kkk"],
  ["a refusal", [response(401, "")], "401 k"],
  ["a refusal after a loss", [reset, response(401, "")], "unknown kkk"],
  ["a failure with status 200", [envelope("FAILED")], "200 k"],
  ["an unknown outcome with status 200", [envelope("OUTCOME_UNKNOWN")], "unknown kkk"],
  ["a commit whose answer is gone", [reset, envelope("ANSWER_TOO_LONG")], "200 kk"],
  ["a reused key", [response(422, "reused", "IDEMPOTENCY_KEY_REUSED")], "unknown k"],
  ["a node without keys", [noKeys, ok], "200 kp"],
  ["a proxy's 503 for a write without a key", [noKeys, gateway], "unknown kp"],
  ["a node without keys after a loss", [gateway, noKeys], "unknown kkk"],
])("a write that meets %s", async (_, responses, expected) => {
  let sent = "";
  const channel = channelOf(async (body) => {
    if (!body.includes("DELETE")) return ok;
    sent += body.includes("once") ? "k" : "p";
    return responses.slice(0, sent.length).at(-1) ?? ok;
  });
  const end = await sendIdempotent(newSlots(), '["DELETE FROM t"]', channel);
  expect(`${end.type === "response" ? end.response.status : end.type} ${sent}`).toBe(expected);
});

test.each([true, false])("the loss of a read (%s) or of a ticket is no unknown outcome", async (onlyReads) => {
  const end = await sendIdempotent(
    newSlots(),
    "[]",
    channelOf(async () => reset),
    onlyReads,
  );
  expect(end).toEqual({ type: "unavailable", reason: "n1: reset" });
});
