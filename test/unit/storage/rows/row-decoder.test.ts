import {
  array,
  assert,
  bigInt,
  boolean,
  constant,
  constantFrom,
  double,
  integer,
  nat,
  oneof,
  property,
  record,
  string,
  tuple,
  uint8Array,
} from "fast-check";
import { describe, expect, test } from "vitest";
import { RecordKind, RowDecoder, RowEncoder, type RowValue } from "../../../../src/core/storage/rows/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";

const wide = bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map((value) =>
  Number.isSafeInteger(Number(value)) ? Number(value) : value,
);
const whole = oneof(
  integer(),
  wide,
  constantFrom(2 ** 48, -(2 ** 48), Number.MAX_SAFE_INTEGER, Number.MIN_SAFE_INTEGER),
);
const value = oneof(
  record({ type: constant("integer" as const), value: whole }),
  record({ type: constant("real" as const), value: double({ noNaN: true }) }),
  record({ type: constantFrom("text" as const, "blob" as const), bytes: uint8Array({ maxLength: 40 }) }),
  constant({ type: "null" as const }),
);
const table = record({
  name: string({ unit: anyCharacter }),
  hasRowIds: boolean(),
  isInternal: boolean(),
  columns: array(record({ name: string(), isVirtual: boolean(), isReal: constant(false), keyPosition: nat(300) }), {
    maxLength: 5,
  }),
});
const values = array(value, { minLength: 5, maxLength: 5 });
/** Tables with their rows, which have more values than any table has columns. */
const changedTables = array(
  tuple(
    table,
    array(
      record({
        type: constantFrom("insert" as const, "update" as const, "delete" as const),
        oldRowId: whole,
        newRowId: whole,
        before: values,
        after: values,
      }),
    ),
  ),
  { maxLength: 4 },
);

function write(encoder: RowEncoder, value: RowValue): void {
  if (value.type === "integer") encoder.integer(value.value);
  else if (value.type === "real") encoder.real(value.value);
  else if (value.type === "null") encoder.null();
  else encoder[value.type](value.bytes, 0, value.bytes.length);
}

/** Writes the values before and after, as the writer of the database does. */
function writeBoth(encoder: RowEncoder, before: readonly RowValue[], after: readonly RowValue[]): void {
  const ends = before.map((value) => {
    const from = encoder.length;
    write(encoder, value);
    return [from, encoder.length] as const;
  });
  for (const [nth, value] of after.entries()) {
    const from = encoder.length;
    write(encoder, value);
    const [oldFrom, oldEnd] = ends[nth] ?? [0, 0];
    encoder.shorten(from, oldFrom, oldEnd);
  }
}

/** Returns all changes, and the reason for an early end. */
function decode(bytes: Uint8Array): { readonly changes: readonly unknown[]; readonly fault: string | null } {
  const decoder = new RowDecoder(bytes);
  const changes: unknown[] = [];
  for (let change = decoder.next(); change !== null; change = decoder.next()) changes.push(change);
  return { changes, fault: decoder.fault };
}

describe("the row change decoder", () => {
  test("row changes round-trip through the encoder and the decoder", async () => {
    await assert(
      property(changedTables, string(), (tables, sql) => {
        const encoder = new RowEncoder();
        encoder.begin();
        const expected: unknown[] = [];
        for (const [number, [table, rows]] of tables.entries()) {
          encoder.table(number * 150, table);
          for (const row of rows) {
            const stored = table.columns.filter(({ isVirtual }) => !isVirtual).length;
            const before = row.type === "insert" ? null : row.before.slice(0, stored);
            const after = row.type === "delete" ? null : row.after.slice(0, stored);
            const oldRowId = table.hasRowIds && before !== null ? row.oldRowId : 0;
            const newRowId = table.hasRowIds && after !== null ? row.newRowId : 0;
            encoder.change(RecordKind[row.type], number * 150);
            if (table.hasRowIds && before !== null) encoder.rowId(oldRowId);
            if (table.hasRowIds && after !== null) encoder.rowId(newRowId);
            writeBoth(encoder, before ?? [], after ?? []);
            expected.push({ type: row.type, table, oldRowId, newRowId, before, after });
          }
        }
        encoder.sql(sql);
        expected.push({ type: "sql", text: new TextEncoder().encode(sql) });
        expect(decode(encoder.bytes)).toEqual({ changes: expected, fault: null });
      }),
    );
  });

  test("the row change decoder converts integers in REAL columns to reals", () => {
    const encoder = new RowEncoder();
    encoder.begin();
    const columns = [{ name: "price", isVirtual: false, isReal: true, keyPosition: 0 }];
    encoder.table(0, { name: "t", hasRowIds: false, isInternal: false, columns });
    encoder.change(RecordKind.insert, 0);
    encoder.integer(7);
    expect(decode(encoder.bytes).changes).toMatchObject([{ after: [{ type: "real", value: 7 }] }]);
  });

  test.each([
    ["0212", "they have an unknown format"],
    ["0107", "there is no record 7"],
    ["011201", "a table is not described"],
    ["0101000001740100000012000006", "there is no old value"],
    ["0102ffffffffffff", "a number is too long"],
    ["01020561", "they end early"],
  ])("the row change decoder rejects the bytes %s because %s", (hex, reason) => {
    const { fault } = decode(Uint8Array.from(hex.match(/../g) ?? [], (byte) => Number.parseInt(byte, 16)));
    expect(fault).toBe(`row changes can't be read: ${reason}`);
  });
});
