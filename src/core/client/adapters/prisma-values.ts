import type { SqlInput } from "../../sql/extensions/mod.ts";
import { bytesOfBase64 } from "../../sql/results/mod.ts";
import { decodeValue, encodeValue, type HranaResult, type HranaValue } from "../mod.ts";

/** Prisma's codes for column types. */
const types = {
  int32: 0,
  int64: 1,
  float: 2,
  double: 3,
  numeric: 4,
  boolean: 5,
  text: 7,
  date: 8,
  time: 9,
  dateTime: 10,
  json: 11,
  bytes: 13,
  number: 128,
} as const;

const declaredTypes: readonly (readonly [RegExp, number])[] = [
  [/^(?:BIGINT|UNSIGNED BIG INT|INT8)$/i, types.int64],
  [/^(?:(?:TINY|SMALL|MEDIUM)?INT|INTEGER|INT2|SERIAL)$/i, types.int32],
  [/^FLOAT$/i, types.float],
  [/^(?:REAL|DOUBLE|NUMERIC)\b/i, types.double],
  [/^DECIMAL\b/i, types.numeric],
  [/^BOOLEAN$/i, types.boolean],
  [/^(?:DATETIME|TIMESTAMP)$/i, types.dateTime],
  [/^DATE$/i, types.date],
  [/^TIME$/i, types.time],
  [/^JSONB$/i, types.json],
  [/^BLOB$/i, types.bytes],
  [/CHAR|CLOB|TEXT/i, types.text],
];

const storedTypes = {
  null: types.int32,
  integer: types.int64,
  float: types.number,
  text: types.text,
  blob: types.bytes,
};

/** Converts a result to Prisma's format. */
export function resultSetOf({ cols, rows }: HranaResult): object {
  const columns = cols.map(({ decltype = null }, position) => {
    const [, declared] = declaredTypes.find(([pattern]) => pattern.test(decltype ?? "")) ?? [];
    const type = declared ?? typeOfValues(rows.map((row) => row[position]?.type ?? "null"));
    // SQLite stores a string of digits as an integer if it doesn't know the column's type, such as JSONB or UUID.
    const isText = type === types.text || type === types.json || (type === types.int64 && Boolean(decltype));
    return { type, isText };
  });
  return {
    columnNames: cols.map(({ name }) => name),
    columnTypes: columns.map(({ type }) => type),
    rows: rows.map((row) => row.map((value, position) => outputOf(value, columns[position]))),
  };
}

/** Infers a column's type from its values. Prisma would truncate fractions in a column that it takes for integers. */
function typeOfValues(stored: readonly HranaValue["type"][]): number {
  const first = stored.find((type) => type !== "null") ?? "null";
  return storedTypes[first === "integer" && stored.includes("float") ? "float" : first];
}

function outputOf(value: HranaValue, column?: { readonly type: number; readonly isText: boolean }): unknown {
  const decoded = decodeValue(value);
  if (typeof decoded !== "number" && typeof decoded !== "bigint") return decoded;
  if (column?.type === types.dateTime) return new Date(Number(decoded)).toISOString();
  if (typeof decoded === "bigint" || column?.isText === true) return String(decoded);
  return column?.type === types.int32 || column?.type === types.int64 ? Math.trunc(decoded) : decoded;
}

/** The storage format of dates. Prisma's adapters use `iso8601`; its engine up to version 6 used `unixepoch-ms`. */
export type TimestampFormat = "iso8601" | "unixepoch-ms";

/** Converts a Prisma value for SQLite. `position` is its index among the statement's values. */
export function inputOf(
  value: SqlInput | Date,
  position: number,
  scalarType: string | undefined,
  format: TimestampFormat,
): HranaValue {
  const encoded = encodeValue(convert(value, scalarType, format), position);
  // A decimal such as 10.00 would be bound as an integer, and so be subject to integer division.
  const isReal = encoded.type === "integer" && typeof value === "string" && scalarType === "decimal";
  return isReal ? { type: "float", value: Number(value) } : encoded;
}

function convert(value: SqlInput | Date, scalarType: string | undefined, format: TimestampFormat): SqlInput {
  if (value instanceof Date) return format === "iso8601" ? value.toISOString().replace("Z", "+00:00") : value.getTime();
  if (typeof value !== "string") return value;
  switch (scalarType) {
    case "datetime":
      return convert(new Date(value), scalarType, format);
    case "int":
    case "bigint":
      return BigInt(value);
    case "float":
    case "decimal":
      return Number(value);
    case "bytes":
      return bytesOfBase64(value);
    default:
      return value;
  }
}
