/**
 * Reads from a statement's tokens what it changes, as far as that matters to migrations. Names are in lower case and
 * have no schema. The result for invalid SQL is arbitrary, because SQLite will refuse the statement.
 */
import { nameOf, type Token, tokensOf, wordOf } from "./tokens.ts";

export interface Write {
  readonly type: "insert" | "update" | "delete";
  readonly table: string;
  /** The column that an update sets. Null stands for all columns. */
  readonly column: string | null;
  /** Whether a conflict deletes the other row. */
  readonly replaces: boolean;
}

/** A foreign key with an action, which writes to its own table or refuses the change. */
interface Action {
  readonly type: "action";
  readonly table: string;
  readonly parent: string;
  /** Empty for the parent's primary key. */
  readonly parentColumns: readonly string[];
  readonly event: string;
  readonly effect: "update" | "delete" | "restrict";
}

export type Change =
  | Write
  | Action
  | { readonly type: "trigger"; readonly table: string; readonly event: string; readonly writes: readonly Write[] }
  /** `ensure` is CREATE IF NOT EXISTS, `replacing` is ON CONFLICT REPLACE, and `empty-key` adds a foreign key that is all NULL. */
  | { readonly type: "create" | "ensure" | "drop" | "replacing" | "empty-key"; readonly table: string }
  | {
      readonly type: "alter-column" | "unique";
      readonly table: string;
      readonly column: string;
      readonly index?: string;
    }
  | { readonly type: "drop-index"; readonly index: string }
  /** `copy` is INSERT INTO … SELECT … FROM. */
  | { readonly type: "rename" | "rename-column" | "copy"; readonly from: string; readonly to: string };

export const isWrite = (change: Change): change is Write => "replaces" in change;

/** A cursor over tokens. */
class Reader {
  readonly #tokens: readonly Token[];
  #at = 0;

  constructor(tokens: readonly Token[]) {
    this.#tokens = tokens;
  }

  /** Returns `wordOf` a token, or "" beyond the end. */
  peek(offset = 0): string {
    const token = this.#tokens[this.#at + offset];
    return token === undefined ? "" : wordOf(token);
  }

  /** Skips these words if all of them follow. */
  take(...words: readonly string[]): boolean {
    const follows = words.every((word, offset) => this.peek(offset) === word);
    if (follows) this.#at += words.length;
    return follows;
  }

  name(): string {
    const name = nameOf(this.#tokens[this.#at++]);
    return this.take(".") ? this.name() : name;
  }

  /** Returns the first name of each item, if a list in brackets follows. */
  names(): string[] {
    const names: string[] = [];
    for (let hasMore = this.take("("); hasMore; hasMore = this.seek(",", ")") === ",")
      names.push(...(this.peek() === "(" ? this.names() : [this.name()]));
    return names;
  }

  /** Moves behind the next of these words that is outside of brackets, and returns it, or "" if there is none. */
  seek(...words: readonly string[]): string {
    for (let depth = 0; this.#at < this.#tokens.length;) {
      const word = this.peek();
      this.#at++;
      if (depth <= 0 && words.includes(word)) return word;
      if (word === "(") depth++;
      if (word === ")") depth--;
    }
    return "";
  }

  /** Returns a reader behind each later occurrence of these words, at any depth. */
  after(...words: readonly string[]): Reader[] {
    const readers: Reader[] = [];
    for (let at = this.#at; at < this.#tokens.length; at++) {
      if (this.peek(at - this.#at) !== words[0]) continue;
      const reader = new Reader(this.#tokens);
      reader.#at = at;
      if (reader.take(...words)) readers.push(reader);
    }
    return readers;
  }

  has(...words: readonly string[]): boolean {
    return this.after(...words).length > 0;
  }
}

/** Returns the columns of all SET clauses up to the end of the statement. */
function assignedColumns(reader: Reader): string[] {
  const columns: string[] = [];
  for (let word = reader.seek("set", ";"); word === "set" || word === ","; word = reader.seek("set", ",", ";")) {
    const names = reader.peek() === "(" ? reader.names() : [reader.name()];
    if (reader.take("=")) columns.push(...names);
  }
  return columns;
}

/** Reads one statement, including its semicolon. */
function readWrites(reader: Reader): Write[] {
  // REPLACE is also a valid name, so an insert is recognized by its INTO.
  const verb = reader.seek("into", "update", "delete", ";");
  if (verb === "" || verb === ";") return [];
  const conflict = reader.take("or") ? reader.name() : "";
  const replaces = (verb === "into" ? reader.peek(-2) : conflict) === "replace";
  reader.take("from");
  const table = reader.name();
  const writes = assignedColumns(reader).map((column): Write => ({ type: "update", table, column, replaces }));
  if (verb !== "update") writes.push({ type: verb === "into" ? "insert" : "delete", table, column: null, replaces });
  return writes;
}

/** Reads what follows REFERENCES. */
function readActions(reader: Reader, table: string): Action[] {
  const parent = reader.name();
  const parentColumns = reader.names();
  const actions: Action[] = [];
  while (reader.seek("on", "references", ",", ")") === "on") {
    const event = reader.name();
    const action = { type: "action", table, parent, parentColumns, event } as const;
    if (reader.take("restrict")) actions.push({ ...action, effect: "restrict" });
    else if (reader.take("cascade")) actions.push({ ...action, effect: event === "delete" ? "delete" : "update" });
    else if (reader.take("set")) actions.push({ ...action, effect: "update" });
  }
  return actions;
}

function readConstraints(reader: Reader, table: string): Change[] {
  const actions = reader.after("references").flatMap((key) => readActions(key, table));
  return reader.has("conflict", "replace") ? [...actions, { type: "replacing", table }] : actions;
}

function readTrigger(reader: Reader): Change {
  const event = reader.seek("insert", "update", "delete");
  reader.seek("on");
  const table = reader.name();
  const writes: Write[] = [];
  while (reader.peek() !== "") writes.push(...readWrites(reader));
  return { type: "trigger", table, event, writes };
}

function readCreate(reader: Reader): Change[] {
  const kind = reader.seek("table", "view", "trigger", "unique", "index");
  if (kind === "index") return [];
  if (kind === "trigger") return [readTrigger(reader)];
  reader.take("index");
  const type = reader.take("if", "not", "exists") ? "ensure" : "create";
  const name = reader.name();
  if (kind !== "unique") return [{ type, table: name }, ...readConstraints(reader, name)];
  reader.take("on");
  const table = reader.name();
  return reader.names().map((column) => ({ type: "unique", table, column, index: name }));
}

function readAlter(reader: Reader): Change[] {
  const table = reader.name();
  if (reader.take("rename", "to")) return [{ type: "rename", from: table, to: reader.name() }];
  const verb = reader.name();
  reader.take("column");
  const column = reader.name();
  if (verb === "rename" && reader.take("to")) return [{ type: "rename-column", from: column, to: reader.name() }];
  const changes = readConstraints(reader, table);
  const hasValues = reader.has("as") || reader.after("default").some((value) => !value.take("null"));
  if (verb === "add" && !reader.has("references")) return changes;
  return [
    ...changes,
    verb === "add" && !hasValues ? { type: "empty-key", table } : { type: "alter-column", table, column },
  ];
}

function readDrop(reader: Reader): Change[] {
  const kind = reader.name();
  reader.take("if", "exists");
  if (kind === "index") return [{ type: "drop-index", index: reader.name() }];
  return kind === "table" ? [{ type: "drop", table: reader.name() }] : [];
}

export function changesOf(sql: string): Change[] {
  const reader = new Reader(tokensOf(sql));
  if (reader.take("create")) return readCreate(reader);
  if (reader.take("alter", "table")) return readAlter(reader);
  if (reader.take("drop")) return readDrop(reader);
  if (reader.take("pragma") || reader.take("explain")) return [];
  const sources = reader.after("from").map((source) => source.name());
  const writes = readWrites(reader);
  const to = writes.find(({ type }) => type === "insert")?.table;
  return to === undefined ? writes : [...writes, ...sources.map((from): Change => ({ type: "copy", from, to }))];
}
