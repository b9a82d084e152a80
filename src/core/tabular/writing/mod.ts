/** tabular/writing: values and rows as CSV, JSON and SQL text. The console uses it, too. */
export {
  csvLine,
  csvParts,
  distinctNames,
  jsonObjects,
  jsonParts,
  quotedField,
  tabbed,
  unguarded,
} from "./export-text.ts";
export { literal, quoted, tableNameOf } from "./quoting.ts";
export {
  affinityOf,
  type BlobValue,
  bytesOf,
  cutBytes,
  isBlob,
  isNumber,
  parseExact,
  type Row,
  textOf,
  type Value,
} from "./values.ts";
