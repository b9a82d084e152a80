import { WordReader } from "./word-reader.ts";

const modes = ["deferred", "immediate", "exclusive", "readonly", "concurrent", "parallel"] as const;
const verbs = ["begin", "commit", "end", "rollback"] as const;

/** Mode in which a transaction begins. The first three are SQLite's, the next two libSQL's, and the last is quolite's. */
export type TransactionMode = (typeof modes)[number];

/** Whether transactions of this mode write without the lock, and are validated at their COMMIT. */
export const isOptimistic = (mode: TransactionMode | null): boolean => mode === "concurrent" || mode === "parallel";

/** A BEGIN as it is written. `sql/request/transaction-terms.ts` knows what it means. */
export interface BeginVerb {
  readonly type: "begin";
  readonly keyword: TransactionMode | null;
  /** In lower case. */
  readonly name: string | null;
  readonly end: number;
}

/** A statement that begins or ends a transaction, with the position behind it. */
export type TransactionVerb = BeginVerb | { readonly type: "commit" | "rollback"; readonly end: number };

/**
 * Reads a plain BEGIN, COMMIT or ROLLBACK at `from`. Returns null for all other statements, and so for those that only
 * SQLite can judge, such as `ROLLBACK TO`.
 */
export function readTransactionVerb(sql: Uint8Array, from = 0): TransactionVerb | null {
  const words = new WordReader(sql, from);
  const verb = words.takeOneOf(verbs);
  if (verb === null) return null;
  const keyword = verb === "begin" ? words.takeOneOf(modes) : null;
  const name = words.take("transaction") ? words.name() : null;
  if (!words.isAtEnd || name === "to") return null;
  const end = Math.min(sql.length, words.at + 1);
  if (verb === "begin") return { type: verb, keyword, name, end };
  return { type: verb === "rollback" ? verb : "commit", end };
}

/** The meaning of a statement by its keywords. It tells where the statement runs best, and SQLite has the last word. */
export type StatementWords =
  /** `temporary`: creates something that lasts as long as its connection. `other`: only SQLite can tell. */
  | {
      readonly type: "read" | "write" | "temporary" | "other" | "nothing";
      readonly table?: TableChange;
      readonly changesSchema?: true;
    }
  | TransactionVerb
  /** Names are in lower case. */
  | { readonly type: "savepoint" | "release"; readonly name: string }
  /** `argument` is null if there is none, and empty if it is no word, number or quoted name. */
  | { readonly type: "pragma"; readonly name: string; readonly argument: string | null };

/** Marks CREATE TABLE and DROP TABLE. `ensure`: CREATE TABLE IF NOT EXISTS. */
export type TableChange = "create" | "ensure" | "drop";

const rowVerbs = ["select", "insert", "update", "delete", "replace", "values"] as const;
const temporaryWords = ["temp", "temporary"] as const;
const objectWords = ["table", "view", "trigger", "index"] as const;
const read: StatementWords = { type: "read" };
const write: StatementWords = { type: "write" };
const definition = { type: "write", changesSchema: true } as const;
const other: StatementWords = { type: "other" };

/** Reads the first statement at or after `from`. It looks at no more of the text than it needs. */
export function readStatement(sql: Uint8Array, from = 0): StatementWords {
  const words = new WordReader(sql, from);
  if (words.isAtEnd) return { type: "nothing" };
  const verb = rowVerb(words);
  if (verb !== null) return verb === "select" || verb === "values" ? read : write;
  if (words.take("create")) return readCreate(words);
  if (words.take("drop")) return words.take("table") ? { ...definition, table: "drop" } : definition;
  if (words.take("alter")) return definition;
  if (words.take("savepoint")) return named("savepoint", words.name());
  if (words.take("release")) {
    words.take("savepoint");
    return named("release", words.name());
  }
  if (!words.take("pragma")) return readTransactionVerb(sql, from) ?? other;
  const first = words.name();
  const name = words.takeSign(".") ? words.name() : first;
  if (name === null) return other;
  if (words.isAtEnd) return { type: "pragma", name, argument: null };
  words.skip();
  return { type: "pragma", name, argument: words.name() ?? "" };
}

/** Returns whether SQLite takes the argument of a PRAGMA for true. */
export const isOn = (argument: string): boolean => /^(?:on|yes|true)$|^0*[1-9]/i.test(argument);

/** Reads what follows a CREATE. An object is temporary with the word TEMP, or with a name in the schema `temp`. */
function readCreate(words: WordReader): StatementWords {
  if (words.takeOneOf(temporaryWords) !== null) return { type: "temporary" };
  if (!words.take("virtual")) words.take("unique");
  const object = words.takeOneOf(objectWords);
  const mayExist = words.take("if") && words.take("not") && words.take("exists");
  if (words.take("temp") && words.takeSign(".")) return { type: "temporary" };
  return object === "table" ? { ...definition, table: mayExist ? "ensure" : "create" } : definition;
}

const named = (type: "savepoint" | "release", name: string | null): StatementWords =>
  name === null ? other : { type, name };

/** Returns whether a statement is an INSERT or REPLACE, also behind a WITH. */
export function insertsRows(sql: Uint8Array): boolean {
  const verb = rowVerb(new WordReader(sql));
  return verb === "insert" || verb === "replace";
}

/** Reads the verb of a statement that reads or changes rows. Behind a WITH it follows a closing bracket. */
function rowVerb(words: WordReader): (typeof rowVerbs)[number] | null {
  if (!words.take("with")) return words.takeOneOf(rowVerbs);
  for (let depth = 0; !words.isAtEnd;) {
    if (words.takeSign("(")) depth++;
    else if (!words.takeSign(")")) words.skip();
    else if (--depth === 0) {
      const verb = words.takeOneOf(rowVerbs);
      if (verb !== null) return verb;
    }
  }
  return null;
}

/** Returns whether any statement of a text is a COMMIT or ROLLBACK that no BEGIN follows. */
export function endsTransaction(sql: Uint8Array): boolean {
  let last: TransactionVerb | null = null;
  for (let from = 0; from < sql.length; from = statementEnd(sql, from)) last = readTransactionVerb(sql, from) ?? last;
  return last !== null && last.type !== "begin";
}

/** Returns the position behind the first statement at or after `from`, and behind its semicolon. */
export function statementEnd(sql: Uint8Array, from: number): number {
  const words = new WordReader(sql, from);
  if (words.take("explain") && words.take("query")) words.take("plan");
  const isCreate = words.take("create");
  if (isCreate) words.takeOneOf(temporaryWords);
  // The body of a trigger has semicolons of its own, and END follows the last one.
  let isInTrigger = isCreate && words.take("trigger");
  for (;;) {
    while (!words.isAtEnd) words.skip();
    if (!isInTrigger || !words.takeSign(";")) return Math.min(sql.length, words.at + 1);
    isInTrigger = !words.take("end");
  }
}
