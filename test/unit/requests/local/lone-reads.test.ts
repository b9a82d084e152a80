import { expect, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";
import { HostDouble } from "./host-double.ts";
import { localOperationsOf } from "./local-operations-of.ts";

test.each([
  { read: "a lone client's read", isLone: true, isWriting: false, counted: 0 },
  { read: "a lone read during another client's write", isLone: true, isWriting: true, counted: 1 },
  { read: "one of several concurrent reads", isLone: false, isWriting: false, counted: 1 },
])("$read counts as $counted requests that would wait for an inline write", async ({ isLone, isWriting, counted }) => {
  const reply = { type: "json", body: new Uint8Array(0), failure: null, statements: 1 } as const;
  const host = Object.assign(new HostDouble(), { mayReadNow: () => true });
  host.shortReads.add = (_, answered) => answered(reply, isLone);
  const time = new VirtualTime();
  const ports = { clock: time, timers: time, entropy: { fill: () => {} } };
  const local = localOperationsOf(host, ports);
  if (isWriting) host.cancelTokens.take();
  const before = host.cancelTokens.takenTotal;
  const requestOptions = { options: plainOptions, level: "weak", freshnessMs: 0, freshnessStrict: false } as const;
  const work = {
    kind: kinds.query.json,
    body: new TextEncoder().encode(`["SELECT 1"]`),
    requestOptions,
  } as const;
  expect(await local.statements(work, { isClosed: () => false, remoteAddress: "client", authorization: null })).toBe(
    reply,
  );
  expect(host.cancelTokens.takenTotal - before).toBe(counted);
});
