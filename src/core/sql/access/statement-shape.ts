import { WordReader } from "../words/mod.ts";

/** What the keywords of a valid statement tell. An EXPLAIN has the shape of the statement that it explains. */
export interface StatementShape {
  /** The first keyword, and its offset. */
  readonly verb: string;
  readonly start: number;
  /** `control` is for transactions and PRAGMAs. */
  readonly subject: "rows" | "control" | "other";
  /** The table or view that a write changes, otherwise null. */
  readonly target: string | null;
  /** False if it has no subquery, `IN table` or UPDATE … FROM, so that a write can refer to no table but its target. */
  readonly mayReadOthers: boolean;
  /** True for INSERT … VALUES without a subquery, `IN table`, DO UPDATE or RETURNING, which has no way to read a table. */
  readonly isPlainInsert: boolean;
  readonly replaces: boolean;
  readonly returns: boolean;
  /** True for `INSERT INTO t(t, …)`. */
  readonly listsTableAsColumn: boolean;
}

const rowVerbs = ["select", "values", "with", "insert", "replace", "update", "delete"];
const controlVerbs = ["begin", "commit", "end", "rollback", "savepoint", "release", "pragma"];
const readingWords = ["select", "in", "update", "returning"];
const notedWords = [...readingWords, "replace", "into", "from", "delete", "distinct"];

export function shapeOf(sql: Uint8Array): StatementShape {
  const words = new WordReader(sql);
  if (words.take("explain") && words.take("query")) words.take("plan");
  const start = words.at;
  const verb = new WordReader(sql, start).name() ?? "";
  const found = new Set<string | null>();
  let replaces = false;
  let listsTableAsColumn = false;
  for (let previous: string | null = null; !words.isAtEnd;) {
    const word = nextWord(words);
    if (word === "into") {
      replaces ||= previous === "replace";
      listsTableAsColumn ||= isAmongItsColumns(new WordReader(sql, words.at));
    } else if (word === "update") replaces ||= words.take("or") && words.take("replace");
    found.add(word);
    previous = word;
  }
  return {
    verb,
    start,
    subject: subjectOf(verb),
    target: targetOf(new WordReader(sql, start)),
    mayReadOthers: found.has("select") || found.has("in") || (found.has("from") && !found.has("delete")),
    isPlainInsert: found.has("into") && !readingWords.some((word) => found.has(word)),
    replaces,
    returns: found.has("returning"),
    listsTableAsColumn,
  };
}

/** Consumes a token, and returns it if it is a noted keyword. Before a bracket, IN reads nothing, because a subquery has its own SELECT. */
function nextWord(words: WordReader): string | null {
  const word = words.takeOneOf(notedWords);
  if (word === null) words.skip();
  // The FROM of IS DISTINCT FROM is part of an operator.
  if (word === "distinct") words.take("from");
  return word === "in" && words.takeSign("(") ? null : word;
}

function subjectOf(verb: string): StatementShape["subject"] {
  if (rowVerbs.includes(verb)) return "rows";
  return controlVerbs.includes(verb) ? "control" : "other";
}

/** These keywords are reserved, and a WITH clause can't contain them, so the first one belongs to the statement itself. */
function targetOf(words: WordReader): string | null {
  for (; !words.isAtEnd; words.skip()) {
    if (words.takeOneOf(["into", "update", "delete"]) === null) continue;
    if (words.take("or")) words.skip();
    words.take("from");
    return readTable(words);
  }
  return null;
}

function readTable(words: WordReader): string | null {
  const first = words.name();
  return words.takeSign(".") ? words.name() : first;
}

/** Reads what follows INTO. */
function isAmongItsColumns(words: WordReader): boolean {
  const table = readTable(words);
  if (words.take("as")) words.skip();
  for (let hasMore = words.takeSign("("); hasMore; hasMore = words.takeSign(","))
    if (words.name() === table) return true;
  return false;
}
