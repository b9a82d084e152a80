/** sql/words: what the keywords of an SQL text tell, without SQLite. */
export { isBlankFrom, isSpace, skipBlanks } from "./blanks.ts";
export { quotedName } from "./quoted-name.ts";
export {
  insertsRows,
  isOn,
  readStatement,
  type StatementWords,
  statementEnd,
  type TableChange,
} from "./statement-words.ts";
export { readTransactionVerb, type TransactionMode, type TransactionVerb } from "./transaction-verb.ts";
export { WordReader } from "./word-reader.ts";
