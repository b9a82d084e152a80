/** sql/words: tokenizes SQL and classifies statements by their keywords, without SQLite. */

export { foldCase } from "../../base/names/mod.ts";
export { withExplainArguments } from "./explain-arguments.ts";
export { parameterizeInsert } from "./insert-literals.ts";
export { type InsertColumns, insertedTable, withRowIds } from "./insert-values.ts";
export { placeholderCount } from "./placeholders.ts";
export { failFunction, RebuildGuard } from "./rebuild-guard.ts";
export {
  hasAutoincrement,
  quotedName,
  quotedText,
  statementRanges,
  terminated,
  wholeSchema,
} from "./sql-text.ts";
export { type Change, changesOf, isWrite, type Write } from "./statement-changes.ts";
export { type StatementEffect, scriptEffect, statementEffect, storesNoData } from "./statement-effect.ts";
export { type StatementKind, statementKind } from "./statement-kind.ts";
export { templateOf } from "./statement-template.ts";
export {
  type BeginVerb,
  endsTransaction,
  insertsRows,
  isOn,
  isOptimistic,
  readStatement,
  readTransactionVerb,
  type StatementWords,
  statementEnd,
  type TableChange,
  type TransactionMode,
  type TransactionVerb,
} from "./statement-words.ts";
export {
  isOnSqliteTable,
  qualifiedName,
  readDefinitionChange,
  readTableStatement,
  type TableStatement,
} from "./table-statement.ts";
export {
  beginsWith,
  codeOf,
  eachToken,
  firstWord,
  nameOf,
  replaceTokens,
  semicolonAt,
  type Token,
  tokenAt,
  tokensOf,
  unquoted,
  wordFinder,
  wordOf,
} from "./tokens.ts";
export { builtInModules, contentOf, innerEndings, isBuiltIn, isDerived, moduleOf } from "./virtual-table.ts";
export { IndexedLiterals, indexBytesMax, type ParameterizedSql, parameterizeSelect } from "./where-literals.ts";
export { endsAt, isBlankFrom, isSpace, WordReader } from "./word-reader.ts";
