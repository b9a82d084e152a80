import { expect, test } from "vitest";
import { logIndex, Prng, present } from "../../../../src/core/base/mod.ts";
import { lastLoad, lookUp, wasLoaded } from "../../../../src/core/requests/deduplication/database-lineage.ts";
import { aheadUsMax, ReceiptTable } from "../../../../src/core/requests/deduplication/receipt-table.ts";
import {
  encodeReceipt,
  encodeReplies,
  isOfWrite,
  loadRecordOf,
  ownerOf,
  recordReply,
  renameRecordOf,
  scopeOf,
} from "../../../../src/core/storage/log/mod.ts";
import { recordIdOf } from "../../../../src/core/storage/log/receipt-codec.ts";
import { logRecord } from "./logged-records.ts";

const clock = { nowMs: () => 1000, monotonicMs: () => 0 };
const answer = new TextEncoder().encode("answer");
const log = (table: ReceiptTable, key: number, index: number, seq: number) =>
  logRecord(table, index, recordReply(BigInt(key), encodeReceipt({ seq, digest: -7n, failed: true, size: 6, answer })));

function find(table: ReceiptTable, key: bigint, scope = 0n) {
  const { record } = lookUp(table, key, scope);
  return record && isOfWrite(record) ? record : undefined;
}

function restarted(saved: ReturnType<ReceiptTable["save"]> | null, base: number, last = base) {
  const table = new ReceiptTable(clock);
  table.restore(saved, logIndex(base), logIndex(last));
  return table;
}

test("the receipt table lets a write run again after its log entry is truncated, but not earlier writes with its key", () => {
  const table = new ReceiptTable(clock);
  log(table, 1, 1, 10);
  log(table, 1, 2, 20);
  table.cut(logIndex(2));
  expect(find(table, 1n)).toMatchObject({ type: "uncommitted", seq: 20 });
  log(table, 1, 2, 20);
  expect(find(table, 1n)).toEqual({ type: "receipt", seq: 20, digest: -7n, failed: true, size: 6, answer });
});

test("repeated truncations and checkpoints don't lower the number of an uncommitted write", () => {
  const table = new ReceiptTable(clock);
  log(table, 1, 5, 20);
  for (const from of [5, 4, 3]) table.cut(logIndex(from));
  for (const one of [table, restarted(table.save(logIndex(1)), 1)])
    expect(find(one, 1n)).toMatchObject({ type: "uncommitted", seq: 20 });
});

test("a checkpoint saves only committed idempotency records, and omits the responses from before a data erasure", () => {
  const table = new ReceiptTable(clock);
  for (const at of [1, 2, 3]) log(table, 2 * at - 1, at, at * 10);
  const again = restarted(table.save(logIndex(2), 1), 2);
  expect([1n, 3n, 5n].map((key) => [find(again, key)?.seq, find(again, key)?.answer.length])).toEqual([
    [10, 0],
    [20, 6],
    [30, 0],
  ]);
  expect(find(again, 5n)?.type).toBe("uncommitted");
  expect(again.forgottenSeq).toBe(0);
});

test("saved idempotency records count as lost if they are missing, older than the checkpoint or ahead of the log", () => {
  const table = new ReceiptTable(clock);
  log(table, 1, 1, 10);
  const saved = table.save(logIndex(5));
  for (const again of [restarted(null, 5), restarted(saved, 6), restarted(saved, 3, 4)])
    expect([again.hasReceipts, again.forgottenSeq]).toEqual([false, 1_000_000 + aheadUsMax]);
  expect([restarted(null, 5).forgottenIndex, restarted(saved, 5).forgottenIndex]).toEqual([5, 0]);
  expect(restarted(null, 0).forgottenSeq).toBe(0);
});

test("the receipt table remembers the highest sequence number and log index that it evicted, by age or for space", () => {
  let elapsedMs = 0;
  const aging = { ...clock, monotonicMs: () => (elapsedMs += 10_000) };
  for (const table of [new ReceiptTable(clock, 10_000), new ReceiptTable(aging)]) {
    const keys = Array.from({ length: 3000 }, (_, at) => 2 * at + 1);
    for (const key of keys) log(table, key, key, key * 10);
    const dropped = keys.filter((key) => find(table, BigInt(key)) === undefined);
    expect(dropped.length).toBeGreaterThan(1000);
    expect([table.forgottenIndex, table.forgottenSeq]).toEqual([Math.max(...dropped), Math.max(...dropped) * 10]);
    expect(restarted(table.save(logIndex(6000)), 6000).forgottenIndex).toBe(table.forgottenIndex);
  }
});

test("one client's far-future sequence numbers evict no idempotency records of other clients", () => {
  const table = new ReceiptTable(clock);
  log(table, 1, 1, 10);
  for (let index = 2; index < 3000; index++) log(table, 3, index, 2 ** 51 + index);
  expect([find(table, 1n)?.seq, table.forgottenIndex]).toEqual([10, 0]);
});

test("an idempotency record file from 0.3.0 counts as incomplete up to its checkpoint if it had evictions", () => {
  const bytes = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  const replies = encodeReplies([{ forwardId: 1n, response: { kind: "json", bytes } }]);
  const tables = [0, 5].map((forgottenSeq) => restarted({ index: logIndex(7), forgottenSeq, replies }, 7));
  expect(tables.map((table) => [find(table, 1n)?.seq, table.forgottenIndex])).toEqual([
    [10, 0],
    [10, 7],
  ]);
});

test("the receipt table remembers a database's last load across a rename and a restart, unless the log entry is truncated", () => {
  const table = new ReceiptTable(clock);
  const b = scopeOf("b");
  const c = scopeOf("c");
  log(table, 1, 1, 10);
  table.replaced(logIndex(2));
  logRecord(table, 3, loadRecordOf("a"));
  logRecord(table, 4, renameRecordOf("b", "a"));
  logRecord(table, 5, loadRecordOf("b"));
  expect(lastLoad(table, b)).toBe(5);
  table.cut(logIndex(5));
  for (const one of [table, restarted(table.save(logIndex(4)), 4)])
    expect([b, c, 0n].map((scope) => lastLoad(one, scope))).toEqual([3, 2, 2]);
});

test("a database's idempotency records from before a committed rename follow it to the new name, also after a restart", () => {
  const table = new ReceiptTable(clock);
  const [a, b, c] = [scopeOf("a"), scopeOf("b"), scopeOf("c")];
  const receipt = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  logRecord(table, 1, renameRecordOf("a", "template"));
  expect(table.hasReceipts).toBe(false);
  logRecord(table, 2, recordReply(recordIdOf(1n, a), receipt));
  logRecord(table, 2, renameRecordOf("b", "a"));
  logRecord(table, 2, recordReply(recordIdOf(3n, a), receipt));
  logRecord(table, 3, renameRecordOf("a", "b"));
  logRecord(table, 4, renameRecordOf("c", "a"));
  const again = restarted(table.save(logIndex(3)), 3);
  table.cut(logIndex(4));
  for (const one of [table, again]) {
    const has = (scope: bigint) => [1n, 3n].map((key) => find(one, key, scope) !== undefined);
    expect([a, b, c].map(has)).toEqual([
      [true, false],
      [true, false],
      [false, false],
    ]);
  }
});

test("a database that reuses a name doesn't see that name's idempotency records, unless its log entry is truncated", () => {
  const table = new ReceiptTable(clock);
  const a = scopeOf("a");
  const receipt = encodeReceipt({ seq: 10, digest: 0n, failed: false, size: 6, answer });
  logRecord(table, 1, recordReply(recordIdOf(1n, a), receipt));
  logRecord(table, 2, renameRecordOf("a", "a"));
  expect(find(table, 1n, a)).toBeUndefined();
  logRecord(table, 3, recordReply(recordIdOf(1n, a), receipt));
  expect(find(restarted(table.save(logIndex(2)), 2), 1n, a)).toMatchObject({ type: "uncommitted", seq: 10 });
  const again = restarted(table.save(logIndex(1)), 1);
  table.cut(logIndex(2));
  for (const one of [table, again]) expect(find(one, 1n, a)).toMatchObject({ seq: 10, answer });
});

test("an idempotency record survives 100 renames of its database, and counts as evicted after more", () => {
  const table = new ReceiptTable(clock);
  const nameAfter = (renames: number) => (renames % 2 === 0 ? "a" : "b");
  const [a, b] = [scopeOf("a"), scopeOf("b")];
  const receipt = (seq: number) => encodeReceipt({ seq, digest: 0n, failed: false, size: 6, answer });
  const rename = (nth: number) => logRecord(table, 2, renameRecordOf(nameAfter(nth), nameAfter(nth - 1)));
  logRecord(table, 1, recordReply(recordIdOf(1n, a), receipt(10)));
  rename(1);
  logRecord(table, 2, recordReply(recordIdOf(3n, b), receipt(20)));
  for (let nth = 2; nth <= 100; nth++) rename(nth);
  expect([find(table, 1n, a)?.seq, table.forgottenSeq]).toEqual([10, 0]);
  rename(101);
  expect([find(table, 1n, b), table.forgottenSeq, find(table, 3n, b)?.seq]).toEqual([undefined, 10, 20]);
});

/** A table for about 250 receipts, with a log of one write or rename per entry. */
class Tenants {
  table = new ReceiptTable(clock, 100_000);
  index = 0;

  write(name: string, key: number, owner = ownerOf(scopeOf(name))): void {
    const receipt = encodeReceipt({ seq: ++this.index, digest: 0n, failed: false, size: 6, answer }, owner);
    logRecord(this.table, this.index, recordReply(recordIdOf(BigInt(2 * key + 1), scopeOf(name)), receipt));
  }

  flood(name: string, count: number): void {
    for (let at = 0; at < count; at++) this.write(name, 1000 + this.index);
  }

  rename(name: string, source: string): void {
    logRecord(this.table, ++this.index, renameRecordOf(name, source));
  }

  lookUp(name: string, key: number, table = this.table) {
    return lookUp(table, BigInt(2 * key + 1), scopeOf(name));
  }

  /** Returns a table with the saved content. */
  reloaded(): ReceiptTable {
    const saved = this.table.save(logIndex(this.index));
    const table = new ReceiptTable(clock, 100_000);
    table.restore(saved, saved.index, saved.index);
    return table;
  }
}

test.for([["a"], [""], ["a", "b", "c", "d", "e", "f"]])(
  "databases that flood the receipt table lose their own records, and the others keep their proof (%#)",
  (floods) => {
    const tenants = new Tenants();
    tenants.write("quiet", 1);
    for (let round = 0; round < 20; round++) for (const name of floods) tenants.flood(name, 100);
    for (const table of [tenants.table, tenants.reloaded()]) {
      expect(tenants.lookUp("quiet", 1, table).record).toMatchObject({ seq: 1 });
      expect(tenants.lookUp("quiet", 2, table)).toEqual({ record: undefined, forgottenIndex: 0 });
      for (const name of floods) expect(tenants.lookUp(name, 2, table).forgottenIndex).toBeGreaterThan(1000);
    }
  },
);

test("a busy database keeps its recent idempotency records when many idle ones fill the table", () => {
  const tenants = new Tenants();
  for (let at = 0; at < 240; at++) tenants.write(`idle-${at}`, 1);
  tenants.flood("busy", 12);
  expect(tenants.lookUp("idle-0", 1).record).toBeUndefined();
  expect(tenants.lookUp("busy", 1).forgottenIndex).toBeLessThan(50);
});

test("a template that floods the receipt table doesn't affect the writes to its earlier copies", () => {
  const tenants = new Tenants();
  tenants.write("other", 1);
  tenants.rename("copy", "template");
  tenants.flood("template", 1000);
  expect(tenants.lookUp("copy", 1).forgottenIndex).toBe(2);
});

test("no write that has run counts as new after evictions, renames and restarts", () => {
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
        tenants.rename(`name-${step}`, database.name);
        database.name = `name-${step}`;
      } else tenants.table = tenants.reloaded();
      for (const table of step % 10 === 0 ? [tenants.table, tenants.reloaded()] : [tenants.table]) {
        const forgotten = databases.flatMap(({ name, writes }) =>
          [...writes].filter(([key, index]) => {
            const { record, forgottenIndex } = tenants.lookUp(name, key, table);
            return (
              !(record?.type === "receipt" && record.seq === index) &&
              (forgottenIndex < index || table.forgottenSeq < index)
            );
          }),
        );
        expect(forgotten, `seed ${seed}, step ${step}`).toEqual([]);
      }
    }
  }
});

test("a load's record survives a restart although later receipts have replaced all that came before it", () => {
  const table = new ReceiptTable(clock);
  log(table, 1, 1, 10);
  logRecord(table, 2, loadRecordOf("b"));
  log(table, 1, 3, 11);
  expect(lastLoad(restarted(table.save(logIndex(3)), 3), scopeOf("b"))).toBe(2);
});

test.each([
  ["a", ["a", "copy"]],
  ["", [""]],
  [null, ["", "a", "b", "copy", "new"]],
])("the evicted record of a load into %j affects the databases %j", (loaded, affected) => {
  for (const isRestarted of [false, true]) {
    const table = new ReceiptTable(clock, 4000);
    if (loaded === null) table.replaced(logIndex(5));
    else logRecord(table, 5, loadRecordOf(loaded));
    if (isRestarted) table.restore(table.save(logIndex(5)), logIndex(5), logIndex(5));
    logRecord(table, 6, renameRecordOf("copy", "a"));
    for (let index = 7; index <= 30; index++) logRecord(table, index, renameRecordOf("new", "new"));
    for (const one of [table, restarted(table.save(logIndex(30)), 30)]) {
      const names = ["", "a", "b", "copy", "new"];
      expect(names.filter((name) => lookUp(one, 1n, scopeOf(name)).forgottenIndex > 0)).toEqual(affected);
      if (loaded !== null) expect(names.filter((name) => wasLoaded(one, scopeOf(name)))).toEqual(affected);
      expect(one.hasReceipts).toBe(false);
    }
  }
});
