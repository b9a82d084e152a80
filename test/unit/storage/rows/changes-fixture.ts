import * as fc from "fast-check";
import { joinBytes } from "../../../../src/core/base/mod.ts";
import { type ChangedTable, RecordKind, RowEncoder } from "../../../../src/core/storage/rows/mod.ts";

/** A change in its encoded form, and the description of its table, if it has one. */
export interface EncodedChange {
  readonly number: number | null;
  readonly description: Uint8Array;
  readonly bytes: Uint8Array;
}

type Value = number | bigint | string | Uint8Array | null;

const encoded = (write: (encoder: RowEncoder) => void): Uint8Array => {
  const encoder = new RowEncoder();
  write(encoder);
  return encoder.bytes.slice();
};

const table = (number: number, hasRowIds: boolean, columnCount: number): ChangedTable => ({
  name: `t${number}`,
  hasRowIds,
  isInternal: false,
  columns: Array.from({ length: columnCount }, (_, at) => ({
    name: `c${at}`,
    isVirtual: at % 4 === 3,
    isReal: at === 1,
    keyPosition: at === 0 ? 1 : 0,
  })),
});

function put(encoder: RowEncoder, value: Value): void {
  if (value === null) encoder.null();
  else if (typeof value === "string") {
    const utf8 = new TextEncoder().encode(value);
    encoder.text(utf8, 0, utf8.length);
  } else if (value instanceof Uint8Array) encoder.blob(value, 0, value.length);
  else if (typeof value === "bigint" || Number.isInteger(value)) encoder.integer(value);
  else encoder.real(value);
}

const value: fc.Arbitrary<Value> = fc.oneof(
  fc.integer(),
  fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
  fc.double({ noNaN: true }),
  fc.string({ maxLength: 200 }),
  fc.uint8Array({ maxLength: 300 }),
  fc.constant(null),
);

/** Changes of a transaction in which table 1 gets a new column after the first half. */
export const changes: fc.Arbitrary<readonly EncodedChange[]> = fc
  .array(
    fc.record({
      kind: fc.constantFrom(RecordKind.insert, RecordKind.delete, RecordKind.update, RecordKind.sql),
      number: fc.integer({ min: 0, max: 3 }),
      values: fc.array(value, { minLength: 12, maxLength: 12 }),
      rowId: fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
    }),
    { maxLength: 40 },
  )
  .map((rows) =>
    rows.map(({ kind, number, values, rowId }, nth) => {
      if (kind === RecordKind.sql)
        return { number: null, description: new Uint8Array(0), bytes: encoded((to) => to.sql(`DROP TABLE t${nth}`)) };
      const isLate = number === 1 && nth >= rows.length / 2;
      const shape = table(number, number !== 2, 2 + number + (isLate ? 1 : 0));
      const valueCount = shape.columns.filter(({ isVirtual }) => !isVirtual).length;
      const images = kind === RecordKind.update ? 2 : 1;
      const bytes = encoded((to) => {
        to.change(kind, number);
        if (shape.hasRowIds) for (let image = 0; image < images; image++) to.rowId(rowId);
        for (const one of values.slice(0, images * valueCount)) put(to, one);
      });
      return { number, description: encoded((to) => to.table(number, shape)), bytes };
    }),
  );

/** Returns an INSERT of a blob. */
export function blobChange(rowId: number, sizeBytes: number): EncodedChange {
  const bytes = encoded((to) => {
    to.change(RecordKind.insert, 9);
    to.rowId(rowId);
    to.blob(new Uint8Array(sizeBytes).fill(rowId), 0, sizeBytes);
  });
  return { number: 9, description: encoded((to) => to.table(9, table(9, true, 1))), bytes };
}

/** Returns the stream of these changes, in which each table is described before its first use. */
export function streamOf(all: readonly EncodedChange[]): Uint8Array<ArrayBuffer> {
  const parts: Uint8Array[] = [encoded((to) => to.begin())];
  const described = new Map<number, Uint8Array>();
  for (const { number, description, bytes } of all) {
    if (number !== null && Buffer.compare(described.get(number) ?? new Uint8Array(0), description) !== 0) {
      parts.push(description);
      described.set(number, description);
    }
    parts.push(bytes);
  }
  return joinBytes(parts);
}
