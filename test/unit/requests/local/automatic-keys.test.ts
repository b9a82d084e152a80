import { expect, test } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { AutomaticKeys, type MemberSupport } from "../../../../src/core/requests/local/automatic-keys.ts";
import { RecentWrites } from "../../../../src/core/requests/local/mod.ts";
import type { RequestContext } from "../../../../src/core/requests/local/request-context.ts";
import { internalOptions } from "../../../../src/core/service/mod.ts";
import { idempotencyKeyOf, plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { encodeReceipt } from "../../../../src/core/storage/log/mod.ts";

const nowMs = 1_000_000;
const clock = { nowMs: () => nowMs, monotonicMs: () => 0 };
const caller = { isClosed: () => false, remoteAddress: "" };

function workOf(seq: number, ticket = "") {
  const requestOptions = internalOptions("weak", {
    ...plainOptions,
    idempotencyKey: idempotencyKeyOf("", `quolite-at-${"a".repeat(32)}${ticket}`, seq),
  });
  return { endpoint: "execute", format: "json", body: new Uint8Array(), requestOptions } as const;
}

function leader(state: MemberSupport["states"]["receipts"]) {
  const recent = new RecentWrites(logIndex(0), clock);
  const host = {
    recent,
    cluster: { role: "leader", term: 1 },
    node: { lastIndex: 20, commitIndex: 20 },
    historyAt: () => "0000000a",
  } as unknown as RequestContext;
  const keys = new AutomaticKeys(host, clock);
  keys.members = { states: { receipts: state, "ticket-renewal": state }, asking: null };
  /** Returns where the write's key goes, or that it is refused. */
  function send(seq = nowMs * 1000, ticket = ""): string {
    let outcome = "refused";
    keys.run(
      workOf(seq, ticket),
      caller,
      ({ write }, ended) => {
        outcome = write?.forwardId === null ? "table" : "log";
        ended({ type: "not-open" });
      },
      () => undefined,
    );
    return outcome;
  }
  return { receipts: recent.receipts, keys, send };
}

test.each([
  ["all", "log", "log"],
  ["unknown", "table", "log"],
  ["not-all", "table", "table"],
] as const)(
  'if member support for idempotency keys in the log is "%s", a key is stored in the %s, and once the log has one, in the %s',
  (state, ...places) => {
    const { receipts, send } = leader(state);
    const first = send();
    receipts.logged(
      7n,
      logIndex(1),
      encodeReceipt({ seq: 1, digest: 0n, failed: false, size: 0, answer: new Uint8Array() }),
    );
    expect([first, send()]).toEqual(places);
  },
);

test.each(["all", "unknown", "not-all"] as const)(
  "a write is rejected if its idempotency key predates a snapshot that has no key records (member support: %s)",
  (state) => {
    const { receipts, send } = leader(state);
    receipts.restore(null, logIndex(9), logIndex(9));
    expect(send()).toBe("refused");
    expect(send(receipts.forgottenSeq + 1)).not.toBe("refused");
  },
);

const ticketAt = (index: number, history = "0000000a") => `${history}${index.toString(16).padStart(14, "0")}0`;

test.each([1, 86_400_000_000])(
  "the log position in an idempotency key, not its sequence number %i, decides whether the leader accepts it as new",
  (seq) => {
    const { receipts, send } = leader("all");
    receipts.restore(null, logIndex(9), logIndex(9));
    const tickets = [ticketAt(9), ticketAt(8), ticketAt(21), ticketAt(9, "0000000b")];
    expect(tickets.map((ticket) => send(seq, ticket))).toEqual(["log", "refused", "refused", "refused"]);
  },
);

test("an idempotency key with a sequence number from the far future is rejected even if its log position is valid", () => {
  expect(leader("all").send(2 ** 52, ticketAt(9))).toBe("refused");
});

test("a write doesn't start if its client disconnected while it waited for another write with the same key", async () => {
  const { keys } = leader("all");
  const work = workOf(nowMs * 1000);
  keys.run(
    work,
    caller,
    (_, ended) => queueMicrotask(() => ended({ type: "not-open" })),
    () => undefined,
  );
  const gone = { ...caller, isClosed: () => true };
  const outcome = await new Promise((resolve) => keys.run(work, gone, () => resolve("started"), resolve));
  expect(outcome).toEqual({ type: "error", code: "FAILED", message: "context canceled" });
});
