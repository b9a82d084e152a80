import { expect, test, vi } from "vitest";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { RowArchive } from "../../../../src/core/storage/archive/row-archive.ts";
import { eraseDropped } from "../../../../src/core/storage/archive/row-eraser.ts";
import { type ResetReason, RowDecoder, RowEncoder } from "../../../../src/core/storage/rows/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
import { dir, hasher } from "../files/storage-fixture.ts";

const table = {
  name: "t",
  hasRowIds: false,
  isInternal: false,
  columns: [{ name: "v", isVirtual: false, isReal: false, keyPosition: 1 }],
};
const options = () => ({ files: new FaultyFiles(), dir, hasher, log: () => undefined });

/** Adds an entry. A change is a database, empty for the first one, and a reset or the number that it inserts. */
function append(archive: RowArchive, entry: string): void {
  const encoder = new RowEncoder();
  encoder.begin();
  encoder.table(0, table);
  for (const [database = "", change] of entry.split(" ").map((one) => one.split(":"))) {
    encoder.database(database);
    if (Number.isNaN(Number(change))) encoder.reset(change as ResetReason);
    else {
      encoder.change(18, 0);
      encoder.integer(Number(change));
    }
  }
  const index = logIndex(archive.through + 1);
  archive.append({ type: "rows", index, timeMs: 1, firstRow: 0, rowCount: null, changes: encoder.bytes });
}

function entriesOf(archive: RowArchive): string[] {
  const entries: string[] = [];
  for (const file of archive.files)
    archive.visit(file, ({ type, changes }) => {
      const [decoder, found] = [new RowDecoder(changes), [] as string[]];
      for (let change = decoder.next(); change !== null; change = decoder.next()) {
        const [value] = "after" in change ? (change.after ?? []) : [];
        const what = change.type === "reset" ? change.reason : value?.type === "integer" && value.value;
        found.push(decoder.database === "?" ? "?" : `${decoder.database ?? ""}:${what}`);
      }
      if (type === "rows") entries.push(found.join(" "));
    });
  return entries;
}

test("erasing a dropped database blanks only its rows in the change archive, even across renames, and moves no others", () => {
  const place = options();
  const archive = RowArchive.create(place, logIndex(0));
  const cases = [
    ["a:1 :2 b:3 c:4 d:5", "? :2 b:3 ? ?"],
    ["b:dropped b:dropped moved:created c:dropped c:dropped e:created"],
    ["moved:6 e:7 a:8", "moved:6 ? ?"],
    ["a:dropped a:created d:dropped b:created"],
    ["a:9 b:10", "a:9 ?"],
    ["e:dropped b:dropped"],
  ];
  for (const [entry = ""] of cases) append(archive, entry);
  // A second erasure encounters the placeholders that the first one left.
  for (const _ of [1, 2]) Array.from(eraseDropped(archive));
  append(archive, "a:11");
  archive.sync();
  const expected = [...cases.map((one) => one.at(-1)), "a:11"];
  expect([entriesOf(archive), entriesOf(RowArchive.open(place) ?? archive)]).toEqual([expected, expected]);
});

test("erasing dropped databases discards archived row changes before a gap, because the gap may hide a drop", () => {
  const archive = RowArchive.create(options(), logIndex(0));
  append(archive, "a:1");
  archive.skip(logIndex(9));
  append(archive, "b:2");
  Array.from(eraseDropped(archive));
  expect([archive.after, entriesOf(archive)]).toEqual([9, ["b:2"]]);
});

test("erasing one row from a change archive of the default size rewrites less than 3 MB", () => {
  const place = options();
  const archive = RowArchive.create(place, logIndex(0));
  append(archive, "gone:1");
  const encoder = new RowEncoder();
  encoder.begin();
  encoder.table(0, table);
  encoder.change(18, 0);
  encoder.blob(new Uint8Array(500_000), 0, 500_000);
  while (archive.sizeBytes < 6e6) {
    const index = logIndex(archive.through + 1);
    archive.append({ type: "rows", index, timeMs: 1, firstRow: 0, rowCount: null, changes: encoder.bytes });
    archive.roll(256 * 1024 * 1024);
  }
  append(archive, "gone:dropped");
  archive.sync();
  const writes = vi.spyOn(place.files, "write");
  Array.from(eraseDropped(archive));
  expect(entriesOf(archive)[0]).toBe("?");
  expect(writes.mock.calls.reduce((sum, [, , bytes]) => sum + bytes.length, 0)).toBeLessThan(3e6);
});
