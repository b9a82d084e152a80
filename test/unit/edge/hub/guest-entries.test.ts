import { expect, test } from "vitest";
import { logIndex, term } from "../../../../src/core/base/mod.ts";
import { CommittedEntries } from "../../../../src/core/cluster/replication/committed-entries.ts";
import { GuestEntries } from "../../../../src/core/edge/hub/guest-entries.ts";
import { fakePorts } from "./fake-ports.ts";

test("entries for guests expire after a whole interval, and are then read again", async () => {
  let reads = 0;
  const committedEntries = new CommittedEntries((message) => {
    if (message.type !== "read-entries") return;
    reads++;
    const sizes = Uint32Array.of(10_000);
    const batch = { first: message.from, sizes, carriedSizes: sizes, lastTerm: term(1), images: [] };
    committedEntries.entriesRead(message.jobId, { ...batch, bytes: new Uint8Array(10_000) });
  });
  const entries = new GuestEntries({ committedEntries, isOpen: true }, fakePorts.timers, 16e6);
  const get = (index: number) => entries.between(logIndex(index), logIndex(index), 2 ** 20);
  for (let index = 1; index <= 600; index++) {
    await get(index);
    if (index % 200 === 0) entries.expire();
  }
  await get(401);
  expect(reads).toBe(600);
  expect(await get(400)).toMatchObject({ sizes: [10_000] });
  expect(reads).toBe(601);
});
