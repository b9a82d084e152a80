import { expect, test } from "vitest";
import { logIndex, Prng, present } from "../../../../src/core/base/mod.ts";
import { aheadUsMax, ReceiptCache } from "../../../../src/core/requests/local/receipt-cache.ts";
import {
  decodeKeyRecord,
  decodeReplies,
  encodeKeyRecord,
  encodeLink,
  encodeReceipt,
  encodeReplies,
  isOfWrite,
  loadMark,
  loadMarkKeyOf,
  ownerOf,
  scopeOf,
} from "../../../../src/core/storage/log/mod.ts";

const clock = { nowMs: () => 1000, monotonicMs: () => 0 };
const answer = new TextEncoder().encode("answer");
const log = (cache: ReceiptCache, key: number, index: number, seq: number) =>
  cache.logged(BigInt(key), logIndex(index), encodeReceipt({ seq, digest: -7n, failed: true, size: 6, answer }));

function find(cache: ReceiptCache, key: bigint, scope = 0n) {
  const { record } = cache.lookUp(key, scope);
  return record && isOfWrite(record) ? record : undefined;
}

function restarted(saved: ReturnType<ReceiptCache["save"]> | null, base: number, last = base) {
  const cache = new ReceiptCache(clock);
  cache.restore(saved, logIndex(base), logIndex(last));
  return cache;
}

test("the idempotency cache lets a write run again after its log entry is truncated, but not earlier writes with its key", () => {
  const cache = new ReceiptCache(clock);
  log(cache, 1, 1, 10);
  log(cache, 1, 2, 20);
  cache.cut(logIndex(2));
  expect(find(cache, 1n)).toMatchObject({ type: "uncommitted", seq: 20 });
  log(cache, 1, 2, 20);
  expect(find(cache, 1n)).toEqual({ type: "receipt", seq: 20, digest: -7n, failed: true, size: 6, answer });
});

test("repeated truncations and checkpoints don't lower the number of an uncommitted write", () => {
  const cache = new ReceiptCache(clock);
  log(cache, 1, 5, 20);
  for (const from of [5, 4, 3]) cache.cut(logIndex(from));
  for (const one of [cache, restarted(cache.save(logIndex(1)), 1)])
    expect(find(one, 1n)).toMatchObject({ type: "uncommitted", seq: 20 });
});

test("a checkpoint saves only committed idempotency records, and omits the responses from before a data erasure", () => {
  const cache = new ReceiptCache(clock);
  for (const at of [1, 2, 3]) log(cache, 2 * at - 1, at, at * 10);
  const again = restarted(cache.save(logIndex(2), 1), 2);
  expect([1n, 3n, 5n].map((key) => [find(again, key)?.seq, find(again, key)?.answer.length])).toEqual([
    [10, 0],
    [20, 6],
    [30, 0],
  ]);
  expect(find(again, 5n)?.type).toBe("uncommitted");
  expect(again.forgottenSeq).toBe(0);
});

test("saved idempotency records count as lost if they are missing, older than the checkpoint or ahead of the log", () => {
  const cache = new ReceiptCache(clock);
  log(cache, 1, 1, 10);
  const saved = cache.save(logIndex(5));
  for (const again of [restarted(null, 5), restarted(saved, 6), restarted(saved, 3, 4)])
    expect([again.hasReceipts, again.forgottenSeq]).toEqual([false, 1_000_000 + aheadUsMax]);
  expect([restarted(null, 5).forgottenIndex, restarted(saved, 5).forgottenIndex]).toEqual([5, 0]);
  expect(restarted(null, 0).forgottenSeq).toBe(0);
});

test("the idempotency cache remembers the highest sequence number and log index that it evicted, by age or for space", () => {
  let elapsedMs = 0;
  const aging = { ...clock, monotonicMs: () => (elapsedMs += 10_000) };
  for (const cache of [new ReceiptCache(clock, 10_000), new ReceiptCache(aging)]) {
    const keys = Array.from({ length: 3000 }, (_, at) => 2 * at + 1);
    for (const key of keys) log(cache, key, key, key * 10);
    const dropped = keys.filter((key) => find(cache, BigInt(key)) === undefined);
    expect(dropped.length).toBeGreaterThan(1000);
    expect([cache.forgottenIndex, cache.forgottenSeq]).toEqual([Math.max(...dropped), Math.max(...dropped) * 10]);
    expect(restarted(cache.save(logIndex(6000)), 6000).forgottenIndex).toBe(cache.forgottenIndex);
  }
});

test("one client's far-future sequence numbers evict no idempotency records of other clients", () => {
  const cache = new ReceiptCache(clock);
  log(cache, 1, 1, 10);
  for (let index = 2; index < 3000; index++) log(cache, 3, index, 2 ** 51 + index);
  expect([find(cache, 1n)?.seq, cache.forgottenIndex]).toEqual([10, 0]);
});

test("an idempotency record file from 0.3.0 counts as incomplete up to its checkpoint if it had evictions", () => {
  const bytes = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  const replies = encodeReplies([{ forwardId: 1n, response: { kind: "json", bytes } }]);
  const caches = [0, 5].map((forgottenSeq) => restarted({ index: logIndex(7), forgottenSeq, replies }, 7));
  expect(caches.map((cache) => [find(cache, 1n)?.seq, cache.forgottenIndex])).toEqual([
    [10, 0],
    [10, 7],
  ]);
});

test("the idempotency cache remembers a database's last load across a rename and a restart, unless the log entry is truncated", () => {
  const cache = new ReceiptCache(clock);
  const [a, b, c] = [scopeOf("a"), scopeOf("b"), scopeOf("c")];
  log(cache, 1, 1, 10);
  cache.replaced(logIndex(2));
  cache.logged(loadMarkKeyOf(a), logIndex(3), loadMark);
  cache.logged(b, logIndex(4), encodeLink("a"));
  cache.logged(loadMarkKeyOf(b), logIndex(5), loadMark);
  expect(cache.lastLoad(b)).toBe(5);
  cache.cut(logIndex(5));
  for (const one of [cache, restarted(cache.save(logIndex(4)), 4)])
    expect([b, c, 0n].map((scope) => one.lastLoad(scope))).toEqual([3, 2, 2]);
});

test("a database's idempotency records from before a committed rename follow it to the new name, also after a restart", () => {
  const cache = new ReceiptCache(clock);
  const [a, b, c] = [scopeOf("a"), scopeOf("b"), scopeOf("c")];
  const receipt = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  cache.logged(a, logIndex(1), encodeLink("template"));
  expect(cache.hasReceipts).toBe(false);
  cache.logged(1n ^ a, logIndex(2), receipt);
  cache.logged(b, logIndex(2), encodeLink("a"));
  cache.logged(3n ^ a, logIndex(2), receipt);
  cache.logged(a, logIndex(3), encodeLink("b"));
  cache.logged(c, logIndex(4), encodeLink("a"));
  const again = restarted(cache.save(logIndex(3)), 3);
  cache.cut(logIndex(4));
  for (const one of [cache, again]) {
    const has = (scope: bigint) => [1n, 3n].map((key) => find(one, key ^ scope, scope) !== undefined);
    expect([a, b, c].map(has)).toEqual([
      [true, false],
      [true, false],
      [false, false],
    ]);
  }
});

test("a database that reuses a name doesn't see that name's idempotency records, unless its log entry is truncated", () => {
  const cache = new ReceiptCache(clock);
  const a = scopeOf("a");
  const receipt = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  cache.logged(1n ^ a, logIndex(1), receipt);
  cache.logged(a, logIndex(2), encodeLink("a"));
  expect(find(cache, 1n ^ a, a)).toBeUndefined();
  cache.logged(1n ^ a, logIndex(3), receipt);
  expect(find(restarted(cache.save(logIndex(2)), 2), 1n ^ a, a)).toMatchObject({ type: "uncommitted", seq: 10 });
  const again = restarted(cache.save(logIndex(1)), 1);
  cache.cut(logIndex(2));
  for (const one of [cache, again]) expect(find(one, 1n ^ a, a)).toMatchObject({ seq: 10, answer });
});

test("an idempotency record survives 100 renames of its database, and counts as evicted after more", () => {
  const cache = new ReceiptCache(clock);
  const nameAfter = (renames: number) => (renames % 2 === 0 ? "a" : "b");
  const [a, b] = [scopeOf("a"), scopeOf("b")];
  const receipt = (seq: number) => encodeReceipt({ seq, digest: 0n, failed: false, size: 6, answer });
  const rename = (nth: number) => cache.logged(scopeOf(nameAfter(nth)), logIndex(2), encodeLink(nameAfter(nth - 1)));
  cache.logged(1n ^ a, logIndex(1), receipt(10));
  rename(1);
  cache.logged(3n ^ b, logIndex(2), receipt(20));
  for (let nth = 2; nth <= 100; nth++) rename(nth);
  expect([find(cache, 1n ^ a, a)?.seq, cache.forgottenSeq]).toEqual([10, 0]);
  rename(101);
  expect([find(cache, 1n ^ b, b), cache.forgottenSeq, find(cache, 3n ^ b, b)?.seq]).toEqual([undefined, 10, 20]);
});

/** A cache for about 250 receipts, with a log of one write or link per entry. */
class Tenants {
  cache = new ReceiptCache(clock, 100_000);
  index = 0;

  write(name: string, key: number, owner = ownerOf(scopeOf(name))): void {
    const receipt = encodeReceipt({ seq: ++this.index, digest: 0n, failed: false, size: 6, answer }, owner);
    this.cache.logged(BigInt(2 * key + 1) ^ scopeOf(name), logIndex(this.index), receipt);
  }

  flood(name: string, count: number): void {
    for (let at = 0; at < count; at++) this.write(name, 1000 + this.index);
  }

  link(name: string, source: string): void {
    this.cache.logged(scopeOf(name), logIndex(++this.index), encodeLink(source));
  }

  lookUp(name: string, key: number, cache = this.cache) {
    return cache.lookUp(BigInt(2 * key + 1) ^ scopeOf(name), scopeOf(name));
  }

  /** Returns a cache with the saved content. 0.4.0 knows no owners, and reads only the last number of each run. */
  reloaded(isOldRelease: boolean): ReceiptCache {
    const saved = this.cache.save(logIndex(this.index));
    const old = (decodeReplies(saved.replies) ?? [])
      .filter(({ response }, at, all) => response !== null || all[at + 1]?.response !== null)
      .map(({ forwardId, response }) => ({
        forwardId,
        response: response && { ...response, bytes: encodeKeyRecord(decodeKeyRecord(forwardId, 0, response.bytes)) },
      }));
    const cache = new ReceiptCache(clock, 100_000);
    cache.restore(isOldRelease ? { ...saved, replies: encodeReplies(old) } : saved, saved.index, saved.index);
    return cache;
  }
}

test.for([["a"], [""], ["a", "b", "c", "d", "e", "f"]])(
  "databases that flood the idempotency cache lose their own records, and the others keep their proof (%#)",
  (floods) => {
    const tenants = new Tenants();
    tenants.write("quiet", 1);
    for (let round = 0; round < 20; round++) for (const name of floods) tenants.flood(name, 100);
    for (const cache of [tenants.cache, tenants.reloaded(false)]) {
      expect(tenants.lookUp("quiet", 1, cache).record).toMatchObject({ seq: 1 });
      expect(tenants.lookUp("quiet", 2, cache)).toEqual({ record: undefined, forgottenIndex: 0 });
      for (const name of floods) expect(tenants.lookUp(name, 2, cache).forgottenIndex).toBeGreaterThan(1000);
    }
  },
);

test("a busy database keeps its recent idempotency records when many idle ones fill the cache", () => {
  const tenants = new Tenants();
  for (let at = 0; at < 240; at++) tenants.write(`idle-${at}`, 1);
  tenants.flood("busy", 12);
  expect(tenants.lookUp("idle-0", 1).record).toBeUndefined();
  expect(tenants.lookUp("busy", 1).forgottenIndex).toBeLessThan(50);
});

test("a template that floods the idempotency cache doesn't affect the writes to its earlier copies", () => {
  const tenants = new Tenants();
  tenants.write("other", 1);
  tenants.link("copy", "template");
  tenants.flood("template", 1000);
  expect(tenants.lookUp("copy", 1).forgottenIndex).toBe(2);
});

test("no write that has run counts as new after evictions, renames, restarts and changes of release", () => {
  for (let seed = 1; seed <= 6; seed++) {
    const [rng, tenants] = [new Prng(seed), new Tenants()];
    /** Each database maps a key to the index of its last write, which is also that write's number. */
    const databases = ["a", "b", "c", "d"].map((name) => ({ name, writes: new Map<number, number>() }));
    for (let step = 0; step < 200; step++) {
      const [database, choice] = [present(databases[rng.below(4)], "there are four"), rng.below(100)];
      if (choice < 65) {
        const key = rng.below(6);
        tenants.write(database.name, key, choice < 5 ? 0 : undefined);
        database.writes.set(key, tenants.index);
      } else if (choice < 80) tenants.flood(database.name, rng.below(150));
      else if (choice < 95) {
        tenants.link(`name-${step}`, database.name);
        database.name = `name-${step}`;
      } else tenants.cache = tenants.reloaded(choice === 99);
      for (const cache of step % 10 === 0 ? [tenants.cache, tenants.reloaded(true)] : [tenants.cache]) {
        const forgotten = databases.flatMap(({ name, writes }) =>
          [...writes].filter(([key, index]) => {
            const { record, forgottenIndex } = tenants.lookUp(name, key, cache);
            return (
              !(record?.type === "receipt" && record.seq === index) &&
              (forgottenIndex < index || cache.forgottenSeq < index)
            );
          }),
        );
        expect(forgotten, `seed ${seed}, step ${step}`).toEqual([]);
      }
    }
  }
});

test.for([
  [
    1n,
    "ff010000 06000000 0000000000002440 f9ffffffffffffff 61",
    { type: "receipt", seq: 10, digest: -7n, failed: true },
  ],
  [1n, "ff000000 06000000 0000000000002340 0700000000000000", { type: "uncommitted", seq: 10 }],
  [4n, "ff000000 00000000 0000000000000000 feffffffffffffff", { type: "link", source: 2n ** 64n - 2n }],
  [2n, "ff010000 00000000 0000000000002440 0000000000000000", { type: "load-mark", index: 10 }],
] as const)("a key's record keeps the stored form that earlier releases read (%#)", ([forwardId, hex, expected]) => {
  const bytes = new Uint8Array(Buffer.from(hex.replaceAll(" ", ""), "hex"));
  const record = decodeKeyRecord(forwardId, 10, bytes);
  expect(record).toMatchObject(expected);
  expect(encodeKeyRecord(record)).toEqual(bytes);
});

test("a load's mark survives a restart although later receipts have replaced all that came before it", () => {
  const cache = new ReceiptCache(clock);
  log(cache, 1, 1, 10);
  cache.logged(loadMarkKeyOf(scopeOf("b")), logIndex(2), loadMark);
  log(cache, 1, 3, 11);
  expect(restarted(cache.save(logIndex(3)), 3).lastLoad(scopeOf("b"))).toBe(2);
});

test.each([
  ["a", ["a", "copy"]],
  ["", [""]],
  [null, ["", "a", "b", "copy", "new"]],
])("the evicted mark of a load into %j affects the databases %j", (loaded, affected) => {
  for (const isRestarted of [false, true]) {
    const cache = new ReceiptCache(clock, 4000);
    if (loaded === null) cache.replaced(logIndex(5));
    else cache.logged(loadMarkKeyOf(scopeOf(loaded)), logIndex(5), loadMark);
    if (isRestarted) cache.restore(cache.save(logIndex(5)), logIndex(5), logIndex(5));
    cache.logged(scopeOf("copy"), logIndex(6), encodeLink("a"));
    for (let index = 7; index <= 30; index++) cache.logged(scopeOf("new"), logIndex(index), encodeLink("new"));
    for (const one of [cache, restarted(cache.save(logIndex(30)), 30)]) {
      const names = ["", "a", "b", "copy", "new"];
      expect(names.filter((name) => one.lookUp(1n, scopeOf(name)).forgottenIndex > 0)).toEqual(affected);
      if (loaded !== null) expect(names.filter((name) => one.wasLoaded(scopeOf(name)))).toEqual(affected);
      expect(one.hasReceipts).toBe(false);
    }
  }
});
