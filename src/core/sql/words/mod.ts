/** sql/words: tokenizes SQL and classifies statements by their keywords, without SQLite. */

export { codeOf, isComment, isOpenTrigger, quotations, quotedName, statementRanges, tokens } from "./sql-text.ts";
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
export { isBlankFrom, isSpace, WordReader } from "./word-reader.ts";
