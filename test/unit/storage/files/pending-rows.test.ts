import { expect, test } from "vitest";
import { PendingRows } from "../../../../src/core/storage/files/pending-rows.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

const table = (name: string) => ({ name, hasRowIds: true, isInternal: false, columns: [] });

/** Returns all bytes, read in chunks. */
function bytesOf(rows: PendingRows, pieceBytes = 7): number[] {
  const found: number[] = [];
  for (let at = 0; at < rows.bytes; at += pieceBytes) {
    const piece = new Uint8Array(Math.min(pieceBytes, rows.bytes - at));
    rows.read(at, piece);
    found.push(...piece);
  }
  return found;
}

function add(rows: PendingRows, ...values: readonly number[]): void {
  for (const value of values) {
    rows.encoder.integer(value);
    rows.ended();
  }
}

test.each([1024, 0])(
  "change capture discards the row changes after a savepoint on ROLLBACK TO, with a memory buffer of %i bytes",
  (memoryBytes) => {
    const rows = new PendingRows(new FaultyFiles(), "rows", memoryBytes);
    expect([rows.isOn, rows.bytes]).toEqual([false, 0]);
    rows.capture(true);
    expect(bytesOf(rows)).toEqual([1]);
    const [a, b] = [table("a"), table("b")];
    expect(rows.numberOf(a)).toBe(0);
    add(rows, 1);
    rows.savepoint(-1);
    rows.savepoint(0);
    add(rows, 2);
    rows.savepoint(1);
    expect([rows.numberOf(b), rows.numberOf(a), rows.numberOf(b)]).toEqual([1, 0, 1]);
    add(rows, 3);
    rows.rollbackTo(1);
    // The table's description was rolled back, too.
    expect(rows.numberOf(b)).toBe(1);
    add(rows, 4);
    rows.rollbackTo(0);
    add(rows, 5);
    const tableA = [1, 0, 0, 1, 0x61, 0];
    expect(bytesOf(rows)).toEqual([1, ...tableA, 1, 2, 1, 10]);
    rows.commit();
    add(rows, 6);
    rows.rollbackTo(1);
    expect(bytesOf(rows).slice(-2)).toEqual([1, 10]);
    add(rows, 7);
    rows.rollback();
    expect(bytesOf(rows).slice(-2)).toEqual([1, 10]);
    rows.clear();
    expect(bytesOf(rows)).toEqual([1]);
    rows.capture(false);
    expect(rows.bytes).toBe(0);
  },
);

test("on a full disk, change capture marks its pending row changes as incomplete until they are discarded", () => {
  const files = new FaultyFiles();
  const rows = new PendingRows(files, "rows", 4);
  rows.capture(true);
  files.roomBytes = 4;
  add(rows, 1, 2, 3, 4, 5, 6);
  expect(rows.fault).toContain("no room for the changed rows");
  rows.rollback();
  expect([rows.fault, rows.bytes]).toEqual([null, 1]);
  add(rows, 1, 2, 3);
  rows.commit();
  rows.rollback();
  expect(rows.fault).not.toBeNull();
  rows.clear();
  expect([rows.fault, rows.bytes]).toEqual([null, 1]);
});

test.each([0, 4])(
  "the changes after a rollback are whole, although the disk had room for only %i bytes",
  (roomBytes) => {
    const files = new FaultyFiles();
    const rows = new PendingRows(files, "rows", 4);
    const expected = new PendingRows(new FaultyFiles(), "rows", 4);
    for (const one of [rows, expected]) one.capture(true);
    files.roomBytes = roomBytes;
    add(rows, 1, 2, 3, 4, 5, 6);
    rows.rollback();
    files.roomBytes = Number.POSITIVE_INFINITY;
    for (const one of [rows, expected]) add(one, 7, 8, 9);
    expect(bytesOf(rows)).toEqual(bytesOf(expected));
  },
);

test("closing the change capture buffer frees its memory, although a pooled connection keeps the object alive", () => {
  const rows = new PendingRows(new FaultyFiles(), "rows", 1 << 24);
  rows.capture(true);
  rows.encoder.copy(new Uint8Array(1 << 22));
  rows.close();
  expect(rows.encoder.bytes.buffer.byteLength).toBeLessThan(1 << 20);
  expect(rows.bytes).toBe(1);
});
