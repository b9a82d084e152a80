/** tabular/reading: tables in CSV, NDJSON and Excel files, and the rules for their values; loaded only for an import. */
export { type ColumnType, columnTypes } from "./column-types.ts";
export { separators } from "./csv.ts";
export { startOf } from "./decoding.ts";
export { type FileBytes, InvalidFileError, textIn, type Work } from "./lines.ts";
export type { DecimalMark } from "./numbers.ts";
export { addedKey, creationOf, fieldSql, insertOf, type Plan, planFor, rowsOf, type TableColumn } from "./plan.ts";
export { type Choices, isWorkbook, type Reading, readingOf, type Source, sourceOf, survey } from "./reading.ts";
