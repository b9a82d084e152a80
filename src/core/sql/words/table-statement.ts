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

/** Whether it names the table of AUTOINCREMENT counters or one of statistics, which dumps treat like the user's tables. */
export const isOnSqliteTable = ({ schema, table }: TableStatement): boolean =>
  schema === "main" && /^sqlite_(?:sequence|stat[1-4])$/.test(table);
