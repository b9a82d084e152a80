/**
 * drizzle-kit rebuilds a table with `INSERT INTO __new_t(…) SELECT "a", "b" FROM t`, and may select a column that the old table lacks. For
 * rqlite's clients, SQLite reads such a name as a string, which would replace the column's value in every row.
 *
 * So this one statement runs with the selected names in backticks, which are never strings. Each name that SQLite then can't find becomes a
 * call of a function that fails. The statement thus fails only when it evaluates the name, and keeps working on an empty table.
 */
import { quotedText } from "./sql-text.ts";
import { WordReader } from "./word-reader.ts";

/** The SQL function that fails with its argument as the message. */
export const failFunction = "sqlite_fail";

/** SQLite reports one missing name each time it compiles. After this much SQL, the statement fails even if it has no rows. */
const compiledBytesMax = 16 * 1024 * 1024;
/** Far more than the 2,000 columns that a table can have, so a statement with more is not drizzle-kit's. */
const namesMax = 10_000;
const afterResults = ["from", "where", "group", "order", "limit", "on", "returning"];
const doubleQuote = 0x22;

/** A name in double quotes, with the offsets of its token and the SQL that runs in its place. */
interface SelectedName {
  readonly name: string;
  readonly start: number;
  readonly end: number;
  replacement: Uint8Array;
}

/** Rewrites one INSERT into a `__new_` table, until SQLite finds all of its names. */
export class RebuildGuard {
  readonly #sql: Uint8Array;
  readonly #names: readonly SelectedName[];
  /** The names by their offsets in the latest result of `pieces`. */
  readonly #byOffset = new Map<number, SelectedName>();
  #compiledBytes = 0;

  constructor(sql: Uint8Array) {
    this.#sql = sql;
    this.#names = selectedNames(sql);
  }

  get isNeeded(): boolean {
    return this.#names.length > 0 && this.#names.length <= namesMax;
  }

  /** Returns the pieces of the SQL to prepare next. */
  pieces(): readonly Uint8Array[] {
    const pieces: Uint8Array[] = [];
    let copied = 0;
    let addedBytes = 0;
    this.#byOffset.clear();
    for (const name of this.#names) {
      pieces.push(this.#sql.subarray(copied, name.start), name.replacement);
      this.#byOffset.set(name.start + addedBytes, name);
      addedBytes += name.replacement.length - (name.end - name.start);
      copied = name.end;
    }
    this.#compiledBytes += this.#sql.length + addedBytes;
    return [...pieces, this.#sql.subarray(copied)];
  }

  /** Takes SQLite's error for that SQL, and postpones it until a row needs the name. Returns false if the error stands. */
  postpone(message: string, offset: number): boolean {
    const missing = this.#byOffset.get(offset);
    if (missing === undefined || message !== `no such column: ${missing.name}`) return false;
    const refusal =
      `${message}. This table rebuild would fill a column with the text ${quotedText(missing.name)}. ` +
      "Select the column's old name if it was renamed, leave a new column out of the INSERT, or put a string in single quotes. " +
      "With drizzle-kit push, drop the __new_ table, and add or rename the column in a push of its own";
    missing.replacement = new TextEncoder().encode(` ${failFunction}(${quotedText(refusal)})`);
    return this.#compiledBytes <= compiledBytesMax;
  }
}

/** Returns the double-quoted names in the result columns of each SELECT. A string in a condition is only compared, so it stays. */
function selectedNames(sql: Uint8Array): readonly SelectedName[] {
  const names: SelectedName[] = [];
  const outer: boolean[] = [];
  let isResult = false;
  for (const words = new WordReader(sql); !words.isAtEnd && names.length <= namesMax;) {
    if (words.take("select")) isResult = true;
    else if (words.take("distinct")) words.take("from");
    else if (words.takeOneOf(afterResults) !== null) isResult = false;
    else if (words.takeSign("(")) outer.push(isResult);
    else if (words.take("when")) {
      outer.push(isResult);
      isResult = false;
    } else if (words.takeSign(")") || words.take("then")) isResult = outer.pop() === true;
    else if (isResult && sql[words.at] === doubleQuote) names.push(readName(sql, words));
    else words.skip();
  }
  return names;
}

function readName(sql: Uint8Array, words: WordReader): SelectedName {
  const start = words.at;
  const end = words.skip();
  const name = new TextDecoder().decode(sql.subarray(start, end)).slice(1, -1).replaceAll('""', '"');
  return { name, start, end, replacement: new TextEncoder().encode(`\`${name.replaceAll("`", "``")}\``) };
}
