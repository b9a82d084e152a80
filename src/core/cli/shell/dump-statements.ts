/** Recognizes dumps, and those of their statements that only `/db/load` runs correctly. */
import {
  codeOf,
  firstWord,
  readTableStatement,
  readTransactionVerb,
  type TableStatement,
  WordReader,
} from "../../sql/words/mod.ts";
import { isWrite, statementsOf } from "./statement-text.ts";

/** A hidden table that may exist already, as `sqlite3` lists it. */
const hiddenTable = /^create table quolite_migrations \(/;
const dumped = /^(?:pragma writable_schema|insert .* values .*[(,] (?:- )?inf [,)])/;
const encoder = new TextEncoder();

/** Returns the beginning of a statement on one of SQLite's own tables, or null for any other. */
function onOwnTable(text: string): TableStatement | null {
  const statement = /sqlite_/i.test(text) ? readTableStatement(new WordReader(encoder.encode(text))) : null;
  return statement?.table.startsWith("sqlite_") ? statement : null;
}

/** Whether it fills one of SQLite's tables, or drops the one that no other request may drop. */
function replacesOwnRows(text: string): boolean {
  const statement = onOwnTable(text);
  return statement?.verb === "insert" || (statement?.verb === "drop" && statement.table === "sqlite_sequence");
}

export const definesOwnTable = (text: string, code: string): boolean =>
  hiddenTable.test(code) || onOwnTable(text)?.verb === "create";

/** Whether a transaction with this statement is a dump. */
export const needsLoad = (text: string, code: string): boolean =>
  definesOwnTable(text, code) || dumped.test(code) || (/^(?:drop|insert into) /.test(code) && replacesOwnRows(text));

const definition = /^(?:create (?!table (?:if not exists )?\S+ as )|analyze |commit\b)/;
const values = /^insert (?:or \w+ )?into (?!.*\bselect\b)/;

/**
 * Whether a transaction is a dump, whose rows come in any order and whose definitions may have strings in double quotes. A dump only
 * creates and fills tables. Unlike a script that does the same, it turns foreign keys off first, or quotes the table of each row as Python does.
 */
export function isWrittenByTool(
  texts: readonly string[],
  codes: readonly string[],
  areForeignKeysOff: boolean,
): boolean {
  if (codes[0] !== "begin transaction" || !codes.some((code) => code.startsWith("create table "))) return false;
  return codes.slice(1).every((code, at) => {
    const text = texts[at + 1] ?? "";
    if (values.test(code)) return areForeignKeysOff || text.startsWith('INSERT INTO "');
    if (code.startsWith("drop table if exists ")) return areForeignKeysOff;
    return definition.test(code) || onOwnTable(text) !== null;
  });
}

/** Any request may insert these rows, which the dump of any database with a large table has. */
export function insertsStatistics(text: string): boolean {
  const statement = onOwnTable(text);
  return statement?.verb === "insert" && statement.table === "sqlite_stat1";
}

const adminerHeader = /^-- Adminer /;
const d1Header = "PRAGMA defer_foreign_keys=TRUE;";

/** Whether a loose dump may begin with this statement or comment, so that it has to be read to its end before it runs. */
export const mayBeginDump = (text: string): boolean =>
  adminerHeader.test(text) || text === d1Header || (onOwnTable(text)?.verb === "drop" && replacesOwnRows(text));

/**
 * Whether a file is a dump without a transaction, whose foreign keys and counters only come out right if one load sees all of it. It comes from
 * Adminer or D1, or replaces the rows of SQLite's own tables. A file that has commands or queries, or that leaves a transaction open, is a script
 * instead. So is one that only inserts counters, which is how people choose a table's first ID.
 */
export function isLooseDump(texts: readonly string[]): boolean {
  const [first = "", second = ""] = texts;
  let isLoose = adminerHeader.test(first) || (first === d1Header && second.startsWith("CREATE TABLE "));
  if (!isLoose && !texts.some((text) => /sqlite_/i.test(text))) return false;
  const statements = texts.flatMap(statementsOf);
  const own = statements.flatMap((text) => onOwnTable(text) ?? []);
  if (!isLoose && own.every(({ verb, table }) => table === "sqlite_sequence" && verb !== "create" && verb !== "drop"))
    return false;
  let isInTransaction = false;
  for (const text of statements) {
    if (isWrite(text)) isLoose ||= !isInTransaction && replacesOwnRows(text);
    else if (firstWord(text) !== "analyze" && !/^pragma .*=/.test(codeOf(text))) {
      const verb = readTransactionVerb(encoder.encode(text));
      if (verb === null) return false;
      isInTransaction = verb.type === "begin";
    }
  }
  return isLoose && !isInTransaction;
}
