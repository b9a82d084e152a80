/** tabular/writing: values and rows as CSV, JSON and SQL text. The console uses it, too. */
export { quotedField, unguarded } from "../../base/text/mod.ts";
export {
  csvLine,
  csvParts,
  distinctNames,
  jsonObjects,
  jsonParts,
  tabbed,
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
