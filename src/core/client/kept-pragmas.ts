import { encodeBaton, type HranaStream, newStream } from "../sql/request/mod.ts";
import { lastingPragmas, turnedOn } from "../sql/results/mod.ts";
import { firstWord, readStatement, statementRanges, wordFinder } from "../sql/words/mod.ts";
import { encodeExecution, type PipelineResponse, resultOf, rowsOf } from "./calls/mod.ts";
import type { Link } from "./link.ts";

const encoder = new TextEncoder();
const hasPragma = wordFinder(["pragma"]);
const readsPragma = wordFinder(["pragma_legacy_alter_table", "pragma_recursive_triggers"], "name");
const readBack = encodeExecution(
  "SELECT 'a' NOT LIKE 'A' AS case_sensitive_like, * FROM pragma_legacy_alter_table, pragma_recursive_triggers",
  [],
  true,
);

/** Returns what a query string needs at its end to turn the PRAGMAs on. */
export const pragmasParameter = (settings: HranaStream["settings"]): string =>
  settings === newStream.settings ? "" : `&pragmas=${Object.keys(settings)}`;

/**
 * The PRAGMAs that an application sets once and expects to last. Nodes keep no state for a client, so each later request
 * carries them. A named database has those of the default database, unless it was given its own.
 */
export class KeptPragmas {
  /** By the database's name, which is empty for the default database. */
  readonly #values = new Map<string, Readonly<Record<string, boolean>>>();

  /** Returns those that are on. */
  of(database = ""): HranaStream["settings"] {
    if (this.#values.size === 0) return newStream.settings;
    const values = { ...this.#values.get(""), ...this.#values.get(database) };
    const names = lastingPragmas.filter((name) => values[name]);
    return names.length === 0 ? newStream.settings : turnedOn(names);
  }

  /** Returns the baton of a new stream with the PRAGMAs, or null if none matters. `sql` is the stream's only statement, if known. */
  batonOf(database?: string, sql = ""): string | null {
    const settings = this.of(database);
    if (settings === newStream.settings) return null;
    // The other two affect only writes, and a read without PRAGMAs is many times faster.
    const isUnaffected =
      !("case_sensitive_like" in settings) && firstWord(sql) === "select" && !hasPragma(sql) && !readsPragma(sql);
    return isUnaffected ? null : encodeBaton({ ...newStream, settings });
  }

  /** Returns the baton for several statements. Unlike on a driver's stream, even a read fails if `last_insert_rowid()` has no row. */
  callBatonOf(database?: string): string {
    const counters = { ...newStream.counters, rowIdFailsIn: "statements" } as const;
    return encodeBaton({ ...newStream, counters, settings: this.of(database) });
  }

  /** Follows a database that was renamed, or dropped if `newName` is missing. */
  move(name: string, newName?: string): void {
    const values = this.#values.get(name);
    this.#values.delete(name);
    if (values !== undefined && newName !== undefined) this.#values.set(newName, values);
  }

  /** Runs SQL through `send`, and keeps its settings if it has nothing but PRAGMAs. Otherwise they end with the call. */
  run<T>(sql: string, link: Link, database: string | undefined, send: (sql: string) => Promise<T>): Promise<T> {
    const statements = statementsOf(sql);
    if (statements.some(({ isPragma }) => !isPragma) || statements.every(({ name }) => name === null)) return send(sql);
    // A node would warn about them. SQLite ignores the unknown PRAGMA that takes their place.
    const others = statements.map(({ text, name }) => (name === null ? text : "PRAGMA kept"));
    return send(others.join(";")).then((result) => this.keep(sql, link, database).then(() => result));
  }

  /** Keeps the settings that a script makes, without running its other statements. */
  async keep(sql: string, link: Link, database = ""): Promise<void> {
    const kept = statementsOf(sql).filter(({ name }) => name !== null);
    if (kept.length === 0) return;
    const requests = [...kept.map(({ text }) => encodeExecution(text, [], false)), readBack];
    // SQLite judges their syntax and their values.
    const { results } = await link.send<{ results: PipelineResponse["results"][0][] }>({ requests }, null);
    const read = results.map((outcome) => resultOf({ baton: null, results: [outcome] })).at(-1);
    const values = { ...this.#values.get(database) };
    for (const { name } of kept) if (name !== null) values[name] = read !== undefined && rowsOf(read)[0]?.[name] === 1;
    this.#values.set(database, values);
  }
}

/** Splits a script if it has a PRAGMA. `name` is the lasting setting that a statement changes. */
function statementsOf(sql: string): readonly { text: string; isPragma: boolean; name: string | null }[] {
  return (hasPragma(sql) ? statementRanges(sql) : []).map((range) => {
    const text = sql.slice(...range);
    const words = readStatement(encoder.encode(text));
    const isPragma = words.type === "pragma";
    const isLasting = isPragma && words.argument !== null && lastingPragmas.includes(words.name);
    return { text, isPragma, name: isLasting ? words.name : null };
  });
}
