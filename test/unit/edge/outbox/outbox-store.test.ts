/** Interrupts an outbox's store at each of its changes to the disk. */
import { expect, test } from "vitest";
import { createHasher } from "../../../../src/core/base/mod.ts";
import { NothingWritten, OutboxDisk } from "../../../../src/core/edge/outbox/outbox-disk.ts";
import { OutboxStore, type StoreOptions } from "../../../../src/core/edge/outbox/outbox-store.ts";
import type { RejectedWrite } from "../../../../src/core/edge/outbox/rejected-writes.ts";
import { blockingFiles } from "../../../../src/core/ports/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { Rng } from "../../../support/rng.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

const hasher = await createHasher();
const target = { type: "default" } as const;
const contentOf = (name: string, length = 400) => ({ note: {}, body: new TextEncoder().encode(name.padEnd(length)) });
const nameOf = ({ body }: { body: Uint8Array }): string => new TextDecoder().decode(body).trim();
const dir = "/data/outbox";
const dayMs = 24 * 3_600_000;

async function openStore(files: FaultyFiles, rng: Rng, options: Partial<StoreOptions> = {}): Promise<OutboxStore> {
  const disk = new OutboxDisk(blockingFiles(files), dir, hasher);
  const ports = { clock: new VirtualTime(), entropy: rng };
  const store = new OutboxStore({ disk, ports, log: (text) => expect(text).not.toContain("damage"), ...options });
  await store.open();
  return store;
}

async function rejectedOf(store: OutboxStore): Promise<RejectedWrite[]> {
  const writes = [];
  for (const { name } of store.rejected.files) writes.push(...(await store.rejected.writesIn(name)));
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
  [async (store) => store.forget((await rejectedOf(store)).slice(0, 1)), "eb", "d"],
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

const pathOf = (files: FaultyFiles, ending: string): string =>
  `${dir}/${files.list(dir).find((name) => name.endsWith(ending))}`;
const zeroLastBlock = (bytes: Uint8Array) => bytes.fill(0, Math.floor((bytes.length - 1) / 4096) * 4096);
const quietly = { log: () => {} };

const harms: Record<string, (bytes: Uint8Array) => Uint8Array> = {
  "a zeroed last block": zeroLastBlock,
  "a lost last block": (bytes) => bytes.slice(0, 4096),
  "a zeroed file": (bytes) => bytes.fill(0),
  "an emptied file": (bytes) => bytes.slice(0, 0),
};

test.each(Object.entries(harms))(
  "after a power cut and %s, each confirmed write is sound or reported",
  async (_, harm) => {
    const rng = new Rng(1, "damage");
    const files = new FaultyFiles();
    const before = await openStore(files, rng);
    const ids = [];
    for (let nth = 0; nth < 15; nth++) ids.push(...(await before.add(target, [contentOf(`${nth}`)])));
    files.crash(() => 0);
    const path = pathOf(files, ".pending");
    files.put(path, harm(files.bytes(path)));
    const store = await openStore(files, rng, quietly);
    const sound = (await firstFile(store).read(() => true)).filter(({ state }) => state === "open");
    const damaged = await store.settle(firstFile(store), 15, []);
    expect([...sound, ...damaged].map(({ id }) => id)).toEqual(ids);
    expect(damaged.at(-1)?.verdict.code).toBe("WRITE_DAMAGED");
  },
);

test.each([
  ["is damaged too", (files: FaultyFiles) => files.flip(pathOf(files, ".seal"), 20, 1)],
  ["is missing, as under 0.8.0", (files: FaultyFiles) => files.remove(pathOf(files, ".seal"))],
])("a damaged end is reported if the seal %s", async (_, harmSeal) => {
  const rng = new Rng(1, "damage");
  const files = new FaultyFiles();
  await (await openStore(files, rng)).add(target, Array(15).fill(contentOf("a")));
  harmSeal(files);
  expect(await placesOf(await openStore(files.clone(), rng, quietly))).toMatchObject({ pending: Array(15).fill("a") });
  files.put(pathOf(files, ".pending"), zeroLastBlock(files.bytes(pathOf(files, ".pending"))));
  const store = await openStore(files, rng, quietly);
  expect(await store.settle(firstFile(store), 15, [])).toMatchObject([{ verdict: { code: "WRITE_DAMAGED" } }]);
});

test("the writes of a file that has vanished are reported as damaged", async () => {
  const rng = new Rng(1, "vanished");
  const files = new FaultyFiles();
  await (await openStore(files, rng)).add(target, [contentOf("a"), contentOf("b")]);
  files.remove(pathOf(files, ".pending"));
  const store = await openStore(files, rng, quietly);
  await store.settle(firstFile(store), 2, []);
  expect((await rejectedOf(store)).map(({ verdict }) => verdict.code)).toEqual(["WRITE_DAMAGED", "WRITE_DAMAGED"]);
});

test("damage at the end of rejected writes is a problem until all are forgotten", async () => {
  const rng = new Rng(1, "damage");
  const files = new FaultyFiles();
  const before = await openStore(files, rng);
  await before.add(target, [contentOf("a", 3000), contentOf("b", 3000)]);
  await before.settle(firstFile(before), 2, failing(0, 1));
  files.put(pathOf(files, ".rejected"), zeroLastBlock(files.bytes(pathOf(files, ".rejected"))));
  const store = await openStore(files, rng, quietly);
  expect(store.problem).toContain("damage");
  await store.forgetFiles(store.rejected.files.map(({ name }) => name));
  expect(store.problem).toBeNull();
});

test.each([
  [30_000, 1, false],
  [30_000, 5, true],
  [60, 1, false],
])(
  "writes of %i bytes, with one in %i rejected, drain while the copy takes all free space",
  async (bytes, every, keepsSettled) => {
    const files = new FaultyFiles();
    const store = await openStore(files, new Rng(1, "jam"), { keepsSettled });
    const count = bytes < 100 ? 1_500 : 150;
    while (store.counts.pending < count)
      await store.add(target, Array(count - store.counts.pending).fill(contentOf("a", bytes)));
    while (store.counts.pending > 0) {
      files.roomBytes = files.usedBytes();
      const file = firstFile(store);
      const positions = Array.from(
        { length: Math.min(file.pendingCount, count / 15) },
        (_, nth) => file.settledCount + nth,
      );
      const rejections = positions.filter((position) => position % every === 0);
      const verdicts = rejections.map((position) => ({ position, error: "e".repeat(500), code: "SQLITE_CONSTRAINT" }));
      await store.settle(file, file.settledCount + positions.length, verdicts);
    }
    expect(store.counts.rejected).toBe(count / every);
  },
);

test("a key stays taken after its write is applied, through power cuts, and is freed when it is forgotten", async () => {
  const rng = new Rng(1, "keys");
  const files = new FaultyFiles();
  let store = await openStore(files, rng);
  const keys = [..."abcd"].map((name) => store.keys.keyFor(`0:${name}`, contentOf(name).body));
  const ids = await store.add(
    target,
    keys.map((key) => ({ ...contentOf("x"), note: { key } })),
  );
  const [, forgotten] = await store.settle(firstFile(store), 3, failing(1, 2));
  await store.forget(forgotten === undefined ? [] : [forgotten]);
  for (const _ of ["before", "after"]) {
    const owners = await Promise.all(keys.map((key) => store.keys.find(target, key)));
    expect(owners).toMatchObject(keys.map(({ digest }, nth) => (nth === 2 ? null : { id: ids[nth], digest })));
    files.crash(() => 0);
    store = await openStore(files, rng);
  }
});

test("a file's birth follows the hub's clock across restarts, and an old file gets no more writes", async () => {
  const rng = new Rng(1, "birth");
  const files = new FaultyFiles();
  let deviceMs = 1_000;
  const options = { ports: { clock: { nowMs: () => deviceMs, monotonicMs: () => 0 }, entropy: rng } };
  const first = await openStore(files, rng, options);
  await first.add(target, [contentOf("a")]);
  await first.hearHubTime(500 * dayMs);
  const second = await openStore(files, rng, options);
  for (const days of [1, 1, 40]) {
    deviceMs += days * dayMs;
    await second.add(target, [contentOf("b")]);
  }
  const births = [...(await openStore(files, rng)).lanes.values()].flat().map(({ birthMs }) => birthMs);
  expect(births).toEqual([null, 501 * dayMs, 542 * dayMs]);
});
