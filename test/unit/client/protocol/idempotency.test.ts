import { expect, test } from "vitest";
import { isRead } from "../../../../src/core/cli/shell/api-client.ts";
import { KeySlots, sendIdempotent } from "../../../../src/core/client/protocol/mod.ts";

const ticket = "a".repeat(23);

/** Sends SQL whose first response is lost. Returns the key of each copy, or null for a copy without one. */
async function keysOf(
  sql: string,
  slots = new KeySlots(() => "b".repeat(32), { nowMs: Date.now, monotonicMs: Date.now }),
) {
  const keys: (string | null)[] = [];
  const attempts = {
    async post(body: string) {
      if (!body.includes(JSON.stringify(sql))) return { status: 200, text: JSON.stringify({ seq: 7, ticket }) };
      return keys.push(JSON.parse(body).once?.join("#") ?? null) === 1 ? null : { status: 200, text: "{}" };
    },
    prepareRetry: async () => true,
  };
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
  [400, 200, ["a", "c"]],
  [500, undefined, ["a"]],
])(
  "a write that is refused after %i ms takes the offered ticket only if it is young enough",
  async (tripMs, status, ends) => {
    let nowMs = 0;
    const slots = new KeySlots(() => "b".repeat(32), { nowMs: () => 0, monotonicMs: () => nowMs });
    const offer = `this idempotency key is old (ticket ${"c".repeat(23)} is for writes younger than 500 ms)`;
    const keys: [string, number][] = [];
    async function post(body: string) {
      if (!body.includes("DELETE")) return { status: 200, text: JSON.stringify({ seq: 7, ticket, lasts: true }) };
      nowMs += tripMs;
      return keys.push(JSON.parse(body).once) === 1 ? { status: 409, text: offer } : { status: 200, text: "{}" };
    }
    const response = await sendIdempotent(slots, '["DELETE FROM t"]', { post, prepareRetry: async () => true });
    expect([response?.status, keys.map(([key]) => key.at(-1))]).toEqual([status, ends]);
    expect(new Set(keys.map(([key, seq]) => key.slice(0, 43) + seq)).size).toBe(1);
  },
);
