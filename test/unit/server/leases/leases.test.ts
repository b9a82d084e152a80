import { expect, test } from "vitest";
import { Leases } from "../../../../src/core/server/leases/mod.ts";
import { ownCaller } from "../../../../src/core/service/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

test("a committed lease grant has an unknown outcome if its first renewal fails", async () => {
  const { signal } = new AbortController();
  const forwarder = {
    lease: async ({ step }: { step: string }) => (step === "prepare" ? { ttlMs: 0 } : { type: "no-leader" }),
  };
  const context = { forwarder, closing: signal, host: { cluster: { watch: () => undefined } } };
  const result = { step_results: [{ rows: [[{ value: "7" }]] }], step_errors: [] };
  const submit = () => ({ type: "json", body: Buffer.from(JSON.stringify({ result })), failure: null }) as const;
  const time = new VirtualTime();
  const leases = new Leases(context as never, { submit }, { clock: time, timers: time }, signal);
  const request = { type: "grant", terms: { name: "job", holder: null, ttlMs: 1000 }, waitMs: 0 } as const;
  const reply = await leases.serve({ request, timeoutMs: 1000 }, ownCaller);
  expect(reply).toEqual({ type: "text", status: 503, code: "OUTCOME_UNKNOWN", message: "leader not found" });
});
