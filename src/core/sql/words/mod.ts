/** sql/words: what the keywords of an SQL text tell, without SQLite. */

export { quotedName } from "./quoted-name.ts";
export {
  insertsRows,
  isOn,
  readStatement,
  readTransactionVerb,
  type StatementWords,
  statementEnd,
  type TableChange,
  type TransactionMode,
  type TransactionVerb,
} from "./statement-words.ts";
export { isBlankFrom, isSpace, skipBlanks, WordReader } from "./word-reader.ts";
