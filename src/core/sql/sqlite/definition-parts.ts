/**
 * Turns a CREATE or an ALTER TABLE into statements whose compilation resolves all of its names, so that they can be checked for unknown
 * names in double quotes. SQLite itself resolves the names of a view, a trigger or an added column only when they are used, and by then
 * they are part of the schema, which is not judged. The statements never run, and their other errors mean nothing.
 */
import { joinBytes } from "../../base/mod.ts";
import { qualifiedName, quotedName, quotedText, WordReader } from "../words/mod.ts";

const encoder = new TextEncoder();
const openingParenthesis = 0x28;

/** Returns whether a query for the schema finds a row. */
type HasRow = (query: string) => boolean;

const joined = (...pieces: readonly (string | Uint8Array)[]): Uint8Array =>
  joinBytes(pieces.map((piece) => (typeof piece === "string" ? encoder.encode(piece) : piece)));

/** `sql` is one valid statement. */
export function* partsToCheck(sql: Uint8Array, hasRow: HasRow): Generator<Uint8Array> {
  const words = new WordReader(sql);
  if (words.take("alter")) yield* addedExpressions(sql, words);
  if (!words.take("create")) return;
  const isTemporary = words.takeOneOf(["temp", "temporary"]) !== null;
  words.take("unique");
  const type = words.takeOneOf(["table", "index", "view", "trigger"]);
  const mayExist = words.take("if") && words.take("not") && words.take("exists");
  const [given, name] = qualifiedName(words);
  const schema = isTemporary ? "temp" : given;
  if (type === "index" || (type === "table" && !words.take("as"))) yield sql;
  // In an attached database, the names in a view or a trigger would mean other tables than in a statement of their own.
  else if (type === null || (type !== "table" && schema !== "main" && schema !== "temp")) return;
  else if (type === "trigger") yield* triggerStatements(sql, words);
  else if (!mayExist || !hasRow(objectQuery(schema, name))) {
    while (type === "view" && !words.isAtEnd && !words.take("as")) words.skip();
    yield sql.subarray(words.at);
  }
}

const objectQuery = (schema: string, name: string): string =>
  `SELECT 1 FROM ${quotedName(schema)}.sqlite_schema WHERE name = ${quotedText(name)} COLLATE NOCASE`;

/** Yields a query for each CHECK constraint and generated value. */
function* addedExpressions(sql: Uint8Array, words: WordReader): Generator<Uint8Array> {
  words.take("table");
  const table = qualifiedName(words).map(quotedName).join(".");
  const addsColumn = words.take("add") && new WordReader(sql, words.at).takeOneOf(["constraint", "check"]) === null;
  words.take("column");
  const newColumn = addsColumn ? `, (SELECT NULL AS ${quotedName(words.name() ?? "")})` : "";
  while (!words.isAtEnd) {
    if (words.takeOneOf(["check", "as"]) === null) words.skip();
    else if (sql[words.at] === openingParenthesis)
      yield joined("SELECT ", takeGroup(sql, words), ` FROM ${table}${newColumn}`);
  }
}

function takeGroup(sql: Uint8Array, words: WordReader): Uint8Array {
  const start = words.at;
  let depth = 0;
  do {
    if (words.takeSign("(")) depth++;
    else if (words.takeSign(")")) depth--;
    else words.skip();
  } while (depth > 0 && !words.isAtEnd);
  return sql.subarray(start, words.at);
}

/** Yields the condition as a query, and each statement of the body. */
function* triggerStatements(sql: Uint8Array, words: WordReader): Generator<Uint8Array> {
  while (!words.isAtEnd && !words.take("on")) words.skip();
  qualifiedName(words);
  while (words.takeOneOf(["for", "each", "row"]) !== null);
  if (words.take("when")) yield joined("SELECT ", takeStandalone(sql, words, "begin"));
  words.take("begin");
  while (!words.isAtEnd && !words.take("end")) {
    yield takeStandalone(sql, words, null);
    words.takeSign(";");
  }
}

/** Reads up to a semicolon or `endWord`. Replaces what only a trigger may have: the columns of NEW and OLD, and RAISE. */
function takeStandalone(sql: Uint8Array, words: WordReader, endWord: string | null): Uint8Array {
  const pieces: Uint8Array[] = [];
  let copied = words.at;
  let start = words.at;
  for (; !words.isAtEnd && (endWord === null || !words.take(endWord)); start = words.at) {
    const name = words.name();
    const isRowColumn = (name === "new" || name === "old") && words.takeSign(".");
    const isRaise = name === "raise" && words.takeSign("(");
    if (name === null || isRowColumn || isRaise) words.skip();
    if (!isRowColumn && !isRaise) continue;
    pieces.push(joined(sql.subarray(copied, start), isRaise ? " coalesce(NULL, NULL " : " NULL "));
    copied = words.at;
  }
  return joinBytes([...pieces, sql.subarray(copied, start)]);
}
