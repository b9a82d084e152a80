import { quotedName } from "./sql-text.ts";
import { readTableStatement } from "./table-statement.ts";
import { WordReader } from "./word-reader.ts";

/** The columns that an INSERT without a list of columns fills, and the INTEGER PRIMARY KEY among them. ASCII is in lower case. */
export interface InsertColumns {
  readonly columns: readonly string[];
  readonly key: string | null;
  /** SQLite computes the IDs of several rows before it calls such a trigger, which would then see them instead of -1. */
  readonly hasBeforeTrigger: boolean;
}

/** A rewritten `INSERT … VALUES`. */
interface RewrittenInsert {
  readonly pieces: readonly Uint8Array[];
  readonly rowCount: number;
  /** True for `OR IGNORE` and upserts. */
  readonly maySkipRows: boolean;
}

const rowIdNames = ["rowid", "_rowid_", "oid"];
const encoder = new TextEncoder();

/** Reads an INSERT or REPLACE up to its columns, and returns the name of its table. Returns null for other statements. */
export function insertedTable(words: WordReader): string | null {
  const statement = readTableStatement(words);
  if (statement?.verb !== "insert") return null;
  if (words.take("as")) words.skip();
  return statement.table;
}

/**
 * Rewrites a valid `INSERT … VALUES` so that each row's ID passes through the SQL function `call`, as NULL if the row has none.
 * Parameters keep their numbers. Returns null for other forms, such as `INSERT … SELECT`.
 */
export function withRowIds(sql: Uint8Array, table: InsertColumns, call: string): RewrittenInsert | null {
  const { columns, key, hasBeforeTrigger } = table;
  const words = new WordReader(sql);
  if (insertedTable(words) === null) return null;
  const pieces: Uint8Array[] = [];
  let copied = 0;
  let rowCount = 0;
  const splice = (start: number, text: string, end = start): void => {
    pieces.push(sql.subarray(copied, start), encoder.encode(text));
    copied = end;
  };
  const listStart = words.at;
  const list = readList(words);
  const names = list?.map(([start]) => new WordReader(sql, start).name() ?? "") ?? columns;
  const isKey = (name: string): boolean => name === key || (rowIdNames.includes(name) && !columns.includes(name));
  const place = names.findIndex(isKey);
  const keyName = quotedName(key ?? "_rowid_");
  if (words.take("default") && words.take("values")) {
    splice(listStart, `(${keyName}) VALUES (${call}(NULL)) `, words.at);
    rowCount++;
  } else if (words.take("values") && place === names.findLastIndex(isKey)) {
    if (place < 0 && list === null) splice(listStart, `(${columns.map(quotedName)}, ${keyName}) `);
    else if (place < 0) splice(list?.at(-1)?.[1] ?? 0, `, ${keyName}`);
    do {
      const [start, end] = readList(words)?.at(place) ?? [];
      if (start === undefined || end === undefined) return null;
      if (place >= 0) splice(start, `${call}(`);
      splice(end, place < 0 ? `, ${call}(NULL)` : ")");
      rowCount++;
    } while (!hasBeforeTrigger && words.takeSign(","));
  } else return null;
  const isUpsert = words.take("on");
  if (!isUpsert && !words.isAtEnd && !words.take("returning")) return null;
  return { pieces: [...pieces, sql.subarray(copied)], rowCount, maySkipRows: isUpsert || isOrIgnore(sql) };
}

function isOrIgnore(sql: Uint8Array): boolean {
  const words = new WordReader(sql);
  return words.take("insert") && words.take("or") && words.take("ignore");
}

/** Reads a list in parentheses, and returns the offsets of its items. Returns null if no list follows. */
function readList(words: WordReader): (readonly [start: number, end: number])[] | null {
  if (!words.takeSign("(")) return null;
  const items: [number, number][] = [];
  for (let depth = 1, start = words.at; !words.isAtEnd;) {
    const end = words.at;
    if (words.takeSign("(")) depth++;
    else if (words.takeSign(")")) {
      if (--depth === 0) return [...items, [start, end]];
    } else if (depth === 1 && words.takeSign(",")) {
      items.push([start, end]);
      start = words.at;
    } else words.skip();
  }
  return null;
}
