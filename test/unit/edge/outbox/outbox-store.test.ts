/** Interrupts an outbox's store at each of its changes to the disk. */
import { expect, test } from "vitest";
import { createHasher } from "../../../../src/core/base/mod.ts";
import { NothingWritten, OutboxDisk } from "../../../../src/core/edge/outbox/outbox-disk.ts";
import { OutboxStore } from "../../../../src/core/edge/outbox/outbox-store.ts";
import type { RejectedWrite } from "../../../../src/core/edge/outbox/rejected-writes.ts";
import { blockingFiles } from "../../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { Rng } from "../../../support/rng.ts";

const hasher = await createHasher();
const target = { type: "default" } as const;
const contentOf = (name: string, length = 400) => ({ note: "", body: new TextEncoder().encode(name.padEnd(length)) });
const nameOf = ({ body }: { body: Uint8Array }): string => new TextDecoder().decode(body).trim();

async function openStore(files: FaultyFiles, rng: Rng): Promise<OutboxStore> {
  const store = new OutboxStore(new OutboxDisk(blockingFiles(files), "/data/outbox", hasher), rng);
  await store.open((text) => expect.fail(text));
  return store;
}

async function rejectedOf(store: OutboxStore): Promise<RejectedWrite[]> {
  const writes = [];
  for await (const group of store.rejectedFrom({ number: 0, position: 0 })) writes.push(...group);
  return writes;
}

/** Returns where each write is. */
async function placesOf(store: OutboxStore): Promise<{ pending: string[]; rejected: string[] }> {
  const pending = [];
  for (const file of [...store.lanes.values()].flat()) pending.push(...(await file.read(() => true)).map(nameOf));
  const rejected = (await rejectedOf(store)).map(nameOf);
  expect(store.counts).toEqual({ pending: pending.length, rejected: rejected.length });
  return { pending, rejected };
}

const firstFile = (store: OutboxStore) => [...store.lanes.values()].flat()[0] ?? expect.fail("nothing is pending");
const failing = (...positions: number[]) => positions.map((position) => ({ position, error: "no" }));

/** Each step, and what is pending and rejected after it. */
const steps: [run: (store: OutboxStore) => Promise<unknown>, pending: string, rejected: string][] = [
  [(store) => store.add(target, [contentOf("a")]), "a", ""],
  [
    (store) =>
      store.add(
        target,
        [..."bcde"].map((name) => contentOf(name)),
      ),
    "abcde",
    "",
  ],
  [(store) => store.settle(firstFile(store), 4, failing(1, 2, 3)), "e", "bcd"],
  [async (store) => store.resend(target, (await rejectedOf(store)).slice(0, 1)), "eb", "cd"],
  [async (store) => store.forget((await rejectedOf(store))[0]?.id ?? ""), "eb", "d"],
  [(store) => store.settle(firstFile(store), 6, failing(4, 5)), "", "deb"],
  [async (store) => store.resend(target, await rejectedOf(store)), "deb", ""],
  [(store) => store.close(), "deb", ""],
];

const faults = ["a power cut", "a killed process", "a killed process, a restart and a power cut"];

test.each(faults)("after %s, each write is in exactly one place", async (fault) => {
  let interruptions = 0;
  for (let failAt = 1, isWhole = false; !isWhole; failAt++) {
    for (let seed = 0; seed < (fault === "a killed process" ? 1 : 20); seed++) {
      const rng = new Rng(seed, `${failAt}`);
      const files = new FaultyFiles();
      const store = await openStore(files, rng);
      files.failAt = files.calls + failAt;
      let doneCount = 0;
      for (const [run] of steps) {
        if (
          !(await run(store).then(
            () => true,
            () => false,
          ))
        )
          break;
        doneCount++;
      }
      isWhole = doneCount === steps.length;
      files.failAt = Number.POSITIVE_INFINITY;
      if (fault.includes("restart")) await openStore(files, rng);
      if (fault.includes("power cut")) files.crash(rng.random);
      const { pending, rejected } = await placesOf(await openStore(files, rng));
      const [before, after = before] = [steps[doneCount - 1], steps[doneCount]];
      const lettersOf = (step: typeof before): string => (step === undefined ? "" : step[1] + step[2]);
      const all = [...pending, ...rejected];
      const context = `at change ${failAt} with seed ${seed}: pending ${pending}, rejected ${rejected}`;
      expect(new Set(all).size, context).toBe(all.length);
      expect(all, context).toEqual(
        expect.arrayContaining([...lettersOf(before)].filter((one) => lettersOf(after).includes(one))),
      );
      expect([...lettersOf(before), ...lettersOf(after)], context).toEqual(expect.arrayContaining(all));
      expect(
        [before?.[1] ?? "", after?.[1]].some((order) => order?.startsWith(pending.join(""))),
        context,
      ).toBe(true);
      interruptions++;
    }
  }
  expect(interruptions).toBeGreaterThan(30);
});

test("a write that finds no room is not stored, and the next one goes to a new file", async () => {
  const files = new FaultyFiles();
  const store = await openStore(files, new Rng(1, "full"));
  const [first] = await store.add(target, [contentOf("a")]);
  files.roomBytes = 1024 * 1024;
  await expect(store.add(target, [contentOf("b")])).rejects.toThrow("the disk is full");
  files.roomBytes = Number.POSITIVE_INFINITY;
  // Another program fills the disk after the check.
  files.onChange = () => {
    files.roomBytes = 2_000;
  };
  await expect(store.add(target, [contentOf("c"), contentOf("d", 9_000)])).rejects.toThrow(NothingWritten);
  files.onChange = () => {};
  files.roomBytes = Number.POSITIVE_INFINITY;
  const [next] = await store.add(target, [contentOf("e")]);
  expect([first, next]).toEqual([expect.stringMatching(/^1-0-/), expect.stringMatching(/^2-0-/)]);
  expect(await placesOf(await openStore(files, new Rng(2, "full")))).toEqual({ pending: ["a", "e"], rejected: [] });
});
