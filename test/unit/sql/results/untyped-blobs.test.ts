import { isUtf8 } from "node:buffer";
import { afterAll, expect, onTestFinished, test, vi } from "vitest";
import { StatementRunner } from "../../../../src/core/sql/executor/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../../src/core/sql/results/mod.ts";
import { Rng } from "../../../support/rng.ts";
import { bodyOf, type Options, show, startSqlite, TestDatabase } from "../executor/database.ts";

const database = new TestDatabase(await startSqlite());
afterAll(() => database.close());

type Value = Buffer | string | number | null;

const blobs = ["", "41", "00", "efbbbf41", "223c5c0a", "e280a8", "f09f9880", "ff", "eda080", "41c3"].map((hex) =>
  Buffer.from(hex, "hex"),
);
const literalOf = (value: Value): string =>
  Buffer.isBuffer(value) ? `x'${value.toString("hex")}'` : typeof value === "string" ? `'${value}'` : String(value);

/** Returns the type, if the column begins with a BLOB, and the values that the manual promises for an untyped column. */
function expectedOf(column: readonly Value[], { blobArray }: Options) {
  const isBinary =
    column.some((value) => Buffer.isBuffer(value) && !isUtf8(value)) &&
    !column.some((value) => typeof value === "string");
  const values = column.map((value) => {
    if (!Buffer.isBuffer(value)) return value;
    if (!isBinary && isUtf8(value)) return value.toString();
    return blobArray ? [...value] : value.toString("base64");
  });
  return { isBlob: isBinary && Buffer.isBuffer(column[0]), values };
}

test("random untyped columns are encoded identically when streamed, buffered, after an error and from RETURNING", () => {
  const rng = new Rng(1, "untyped columns");
  database.execute(["CREATE TABLE t(a, b, c)"]);
  for (let round = 0; round < 200; round++) {
    const options = { pretty: rng.chance(0.5), blobArray: rng.chance(0.5), associative: rng.chance(0.5) };
    const length = 1 + rng.below(6);
    const draw = (): Value => (rng.chance(0.8) ? (blobs[rng.below(blobs.length)] ?? null) : rng.pick([null, 7, "A"]));
    const columns = [0, 1, 2].map(() => Array.from({ length }, draw));
    const rows = Array.from({ length }, (_, row) => `(${columns.map((column) => literalOf(column[row] ?? null))})`);
    const insert = `INSERT INTO t VALUES ${rows} RETURNING *`;
    const [, returned] = JSON.parse(database.write("request", ["DELETE FROM t", insert], options)).results;
    const body = bodyOf(["VALUES(x'41', x'ff'), (x'41', json('{'))", "SELECT * FROM t", "SELECT * FROM t"]);
    const answer = database.read("query", body, options, 1);
    expect(answer).toBe(database.read("query", body, options));
    const [failed, ...results] = JSON.parse(answer).results;
    expect(failed.error).toContain("malformed JSON");
    for (const result of [...results, returned]) {
      const found = Object.values(result.types).map((type, column) => ({
        isBlob: type === "blob",
        values: (result.rows ?? result.values).map((row: object) => Object.values(row)[column]),
      }));
      expect(found, insert).toEqual(columns.map((column) => expectedOf(column, options)));
    }
  }
});

test("a large BLOB of zeros counts against the result limit as base64, not as an escaped string", () => {
  const runner = new StatementRunner(database.writer, database.clock, 4_000_000);
  const body = bodyOf(["VALUES(x'ff'), (zeroblob(2000000))"]);
  const answer = runner.runWrite(kinds.request.json, body, plainOptions, "alone", { stopReason: () => null });
  const [result] = JSON.parse(show(answer)).results;
  expect([result.error, result.types, result.values?.[1][0].length]).toEqual([undefined, ["blob"], 2_666_668]);
});

test.each(["printf('%.8000000c', 'a')", "zeroblob(8000000)", "unhex(printf('%.16000000c', 'f'))"])(
  "re-encoding a column as base64 doesn't copy the large value %s outside the memory budget",
  (large) => {
    const slice = vi.spyOn(Uint8Array.prototype, "slice");
    onTestFinished(() => slice.mockRestore());
    const [result] = JSON.parse(database.query([`VALUES(x'41', NULL), (x'ff', ${large})`])).results;
    expect([result.types[0], result.values[0][0]]).toEqual(["blob", "QQ=="]);
    expect(Math.max(...slice.mock.results.map(({ value }) => value.length))).toBeLessThan(2_000_000);
  },
);
