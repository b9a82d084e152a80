import { eachToken, type Token, wordOf } from "./tokens.ts";
import type { WordReader } from "./word-reader.ts";

const verbs = ["insert", "replace", "update", "delete", "create", "drop", "alter"] as const;

/** The beginning of a statement that defines a table or changes its rows. Names are in lower case. */
export interface TableStatement {
  /** A REPLACE counts as an INSERT. */
  readonly verb: Exclude<(typeof verbs)[number], "replace">;
  readonly schema: string;
  readonly table: string;
}

/** Reads a name with its schema, which defaults to `main`. */
export function qualifiedName(words: WordReader): readonly [schema: string, name: string] {
  const first = words.name() ?? "";
  return words.takeSign(".") ? [first, words.name() ?? ""] : ["main", first];
}

/** Reads a statement up to the name of its table. Returns null for other statements, and reads nothing of those with another verb. */
export function readTableStatement(words: WordReader): TableStatement | null {
  const verb = words.takeOneOf(verbs);
  if (verb === null) return null;
  const isTemporary = verb === "create" && words.takeOneOf(["temp", "temporary"]) !== null;
  if (verb === "create") words.take("virtual");
  if (verb === "create" || verb === "drop" || verb === "alter") {
    if (!words.take("table")) return null;
    while (words.takeOneOf(["if", "not", "exists"]) !== null);
  } else {
    if (words.take("or")) words.skip();
    words.takeOneOf(["into", "from"]);
  }
  const [schema, table] = qualifiedName(words);
  return { verb: verb === "replace" ? "insert" : verb, schema: isTemporary ? "temp" : schema, table };
}

/** A `DROP TABLE` or an `ALTER TABLE`, with its names as they are written. */
export type TableDefinitionChange =
  | { readonly type: "drop" | "alter"; readonly table: Token }
  | { readonly type: "rename"; readonly table: Token; readonly newName: Token };

/** The length of `ALTER TABLE main.a RENAME TO b`. */
const renameTokens = 8;

/** Reads a statement that SQLite has accepted. Returns null unless it drops or alters a table. */
export function readDefinitionChange(sql: string): TableDefinitionChange | null {
  const tokens: Token[] = [];
  for (const token of eachToken(sql)) if (token.text !== ";" && tokens.push(token) === renameTokens) break;
  const words = tokens.map(wordOf);
  const [verb, kind] = words;
  if ((verb !== "drop" && verb !== "alter") || kind !== "table") return null;
  let at = words[2] === "if" && words[3] === "exists" ? 4 : 2;
  if (words[at + 1] === ".") at += 2;
  const table = tokens[at];
  const newName = words[at + 1] === "rename" && words[at + 2] === "to" ? tokens[at + 3] : undefined;
  if (table === undefined) return null;
  return newName === undefined ? { type: verb, table } : { type: "rename", table, newName };
}

/** Whether it names the table of AUTOINCREMENT counters or one of statistics, which dumps treat like the user's tables. */
export const isOnSqliteTable = ({ schema, table }: TableStatement): boolean =>
  schema === "main" && /^sqlite_(?:sequence|stat[1-4])$/.test(table);
