import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { ResultCode } from "../../../../src/core/sql/bindings/codes.ts";
import { type Caller, Heap } from "../../../../src/core/sql/bindings/heap.ts";
import type { ScratchDisk } from "../../../../src/core/sql/bindings/mod.ts";
import { ScratchBudget, ScratchFile } from "../../../../src/core/sql/bindings/scratch-file.ts";
import type { WasmExports } from "../../../../src/core/sql/bindings/wasm-exports.ts";
import { database, refusal, rows, startSqlite } from "../sqlite/sqlite-fixture.ts";

const heapBytes = 400_000;
const chunkBytes = 64 * 1024;

/** Returns memory without WASM: files only copy bytes in it. */
function bareHeap(): Heap {
  const exports: Partial<WasmExports> = {};
  return new Heap(exports as WasmExports, { buffer: new ArrayBuffer(heapBytes), grow: () => 0 });
}

/** A disk in memory. Like in a file, there is nothing after its end. */
class DiskDouble implements ScratchDisk {
  static open = 0;
  #bytes = new Uint8Array(0);
  #sizeBytes = 0;
  constructor() {
    DiskDouble.open++;
  }
  readAt(into: Uint8Array, position: number): number {
    const part = this.#bytes.subarray(position, Math.min(position + into.length, this.#sizeBytes));
    into.set(part);
    return part.length;
  }
  writeAt(from: Uint8Array, position: number): boolean {
    const end = position + from.length;
    if (end > this.#bytes.length) this.#bytes = new Uint8Array(this.#bytes.buffer.transfer(2 * end));
    this.#bytes.set(from, position);
    this.#sizeBytes = Math.max(this.#sizeBytes, end);
    return true;
  }
  truncate(sizeBytes: number): void {
    this.#bytes.fill(0, sizeBytes);
    this.#sizeBytes = sizeBytes;
  }
  close(): void {
    DiskDouble.open--;
  }
}

const budgetOf = (bytesMax: number): ScratchBudget => new ScratchBudget({ scratchBytesMax: bytesMax });

type Step =
  | { readonly type: "write"; readonly offset: number; readonly length: number; readonly fill: number }
  | { readonly type: "read"; readonly offset: number; readonly length: number }
  | { readonly type: "truncate"; readonly size: number };

const offset = fc.oneof(
  fc.integer({ min: 0, max: 300_000 }),
  fc.integer({ min: -9, max: 9 }).map((near) => Math.max(0, 2 * chunkBytes + near)),
);
const length = fc.oneof(fc.integer({ min: 0, max: 20 }), fc.integer({ min: 0, max: 150_000 }));
const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ type: fc.constant("write" as const), offset, length, fill: fc.integer({ min: 1, max: 255 }) }),
  fc.record({ type: fc.constant("read" as const), offset, length }),
  fc.record({ type: fc.constant("truncate" as const), size: offset }),
);

test.each([0, 1, 3, 100])(
  "a scratch file with at most %i chunks in memory behaves like a byte array under random operations",
  async (chunks) => {
    const bounds = {
      scratchBytesMax: 10 * 1024 * 1024,
      scratchMemoryBytesMax: chunks * chunkBytes,
      openScratchDisk: () => new DiskDouble(),
    };
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 12 }), (steps) => {
        const heap = bareHeap();
        const budget = new ScratchBudget(bounds);
        const file = new ScratchFile(heap, budget);
        let model = new Uint8Array(0);
        for (const one of steps) {
          if (one.type === "write") {
            heap.bytes.fill(one.fill, 0, one.length);
            expect(file.write(0, one.length, one.offset)).toBe(ResultCode.ok);
            if (one.length > 0 || one.offset > model.length) {
              const grown = new Uint8Array(Math.max(model.length, one.offset + one.length));
              grown.set(model);
              model = grown;
            }
            model.fill(one.fill, one.offset, one.offset + one.length);
          } else if (one.type === "truncate") {
            expect(file.truncate(one.size)).toBe(ResultCode.ok);
            model = model.slice(0, one.size);
          } else {
            heap.bytes.fill(0xee, 0, one.length);
            const whole = one.length === 0 || one.offset + one.length <= model.length;
            expect(file.read(0, one.length, one.offset)).toBe(whole ? ResultCode.ok : ResultCode.ioErrorShortRead);
            const expected = new Uint8Array(one.length);
            expected.set(model.subarray(one.offset, one.offset + one.length));
            expect(Buffer.compare(heap.bytes.subarray(0, one.length), expected)).toBe(0);
          }
          expect(file.sizeBytes()).toBe(model.length);
        }
        file.close();
        expect(budget.space.heldBy(null)).toBe(0);
        expect(DiskDouble.open).toBe(0);
      }),
      { numRuns: 100 },
    );
  },
);

test("all scratch files share one budget, which truncating or closing a file releases", () => {
  const heap = bareHeap();
  const budget = budgetOf(3 * chunkBytes);
  const one = new ScratchFile(heap, budget);
  const other = new ScratchFile(heap, budget);
  expect(one.write(0, 100, 0)).toBe(ResultCode.ok);
  expect(other.write(0, 100, chunkBytes)).toBe(ResultCode.ok);
  expect(one.write(0, 100, chunkBytes - 50)).toBe(ResultCode.full);
  other.truncate(chunkBytes);
  expect(one.write(0, 100, chunkBytes - 50)).toBe(ResultCode.ok);
  one.close();
  other.close();
  expect(budget.space.heldBy(null)).toBe(0);
});

test("a journal that spilled to disk returns to memory after it is truncated", () => {
  const heap = bareHeap();
  const openScratchDisk = () => new DiskDouble();
  const budget = new ScratchBudget({
    scratchBytesMax: 10 * chunkBytes,
    scratchMemoryBytesMax: chunkBytes,
    openScratchDisk,
  });
  const sorter = new ScratchFile(heap, budget);
  const journal = new ScratchFile(heap, budget);
  sorter.write(0, 100, 0);
  journal.write(0, 100, 0);
  expect(DiskDouble.open).toBe(1);
  sorter.close();
  journal.truncate(0);
  expect(journal.write(0, 100, 0)).toBe(ResultCode.ok);
  expect(DiskDouble.open).toBe(0);
});

test("writing a scratch file returns SQLITE_FULL if no file can be opened on disk", () => {
  const budget = new ScratchBudget({
    scratchBytesMax: 10 * chunkBytes,
    scratchMemoryBytesMax: 0,
    openScratchDisk: () => null,
  });
  expect(new ScratchFile(bareHeap(), budget).write(0, 100, 0)).toBe(ResultCode.full);
});

describe("SQLite's own temporary files", () => {
  const series = (count: number) =>
    `WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x+1 FROM c LIMIT ${count}) SELECT x, hex(zeroblob(100)) AS y FROM c`;
  const small = { foreignKeys: false, cacheBytes: 256 * 1024 };

  test("sorts, DISTINCT and VACUUM spill to temporary files repeatedly without leaking the scratch budget", async () => {
    const sqlite = await startSqlite({ scratchBytesMax: 24 * 1024 * 1024 });
    const { writer } = database(sqlite, `CREATE TABLE t AS ${series(10_000)}`, small);
    for (let time = 0; time < 4; time += 1) {
      expect(rows(writer, `SELECT y, x FROM (${series(20_000)}) ORDER BY y, -x LIMIT 1`)[0]?.[1]).toBe(20_000);
      expect(rows(writer, `SELECT count(*) FROM (SELECT DISTINCT x, y FROM (${series(60_000)}))`)).toEqual([[60_000]]);
      rows(writer, "VACUUM");
    }
    expect(rows(writer, "PRAGMA integrity_check")).toEqual([["ok"]]);
  });

  test("abandoning an SQLite instance in mid-transaction closes its temporary files", async () => {
    const sqlite = await startSqlite({ openScratchDisk: () => new DiskDouble() });
    const { writer } = database(sqlite, `CREATE TABLE t AS ${series(60_000)}`, small);
    rows(writer, "BEGIN; UPDATE t SET y = hex(y)");
    expect(DiskDouble.open).toBeGreaterThan(0);
    sqlite.abandon();
    expect(DiskDouble.open).toBe(0);
  });

  test("a statement that exceeds the scratch budget fails with SQLITE_FULL, and the next statement works", async () => {
    const sqlite = await startSqlite({ scratchBytesMax: 1024 * 1024 });
    const { writer } = database(sqlite, `CREATE TABLE t AS ${series(40_000)}`, small);
    for (let time = 0; time < 2; time += 1) {
      for (const sql of [`SELECT x FROM (${series(60_000)}) ORDER BY y, -x`, "VACUUM"]) {
        expect(refusal(writer, sql)).toEqual({ code: 13, message: "database or disk is full" });
        writer.resetState();
        expect(rows(writer, "SELECT count(*), sum(length(y)) FROM t")).toEqual([[40_000, 8_000_000]]);
      }
    }
    expect(rows(writer, "PRAGMA integrity_check")).toEqual([["ok"]]);
    expect(rows(writer, `SELECT x FROM (${series(100)}) ORDER BY y, -x LIMIT 1`)).toEqual([[100]]);
  });
});

test("a database that has exhausted its temporary space doesn't prevent another database from using some", () => {
  const [heap, budget] = [bareHeap(), budgetOf(8 * chunkBytes)];
  const write = (name: string, chunks: number): number => {
    heap.running = { tenant: { name } } as Caller;
    return new ScratchFile(heap, budget).write(0, 1, chunks * chunkBytes - 1);
  };
  const { ok, full } = ResultCode;
  expect([write("greedy", 8), write("greedy", 1), write("neighbour", 2)]).toEqual([ok, full, ok]);
});
