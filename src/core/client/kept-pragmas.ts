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

  /** Follows a database that was renamed, or dropped if `newName` is missing. */
  move(name: string, newName?: string): void {
    const values = this.#values.get(name);
    this.#values.delete(name);
    if (values !== undefined && newName !== undefined) this.#values.set(newName, values);
  }

  /** Runs SQL through `send`, and keeps its settings if it has nothing but PRAGMAs. Otherwise they end with the call. */
  run<T>(sql: string, link: Link, database: string | undefined, send: (sql: string) => Promise<T>): Promise<T> {
    const texts = hasPragma(sql) ? statementRanges(sql).map((range) => sql.slice(...range)) : [];
    const statements = texts.map((text) => readStatement(encoder.encode(text)));
    const names = statements.map((words) =>
      words.type === "pragma" && words.argument !== null && lastingPragmas.includes(words.name) ? words.name : null,
    );
    if (statements.some(({ type }) => type !== "pragma") || names.every((name) => name === null)) return send(sql);
    // A node would warn about them, and 0.2.0 refuses them. SQLite ignores the unknown PRAGMA that takes their place.
    return send(texts.map((text, at) => (names[at] === null ? text : "PRAGMA kept")).join(";")).then(async (result) => {
      const kept = texts.filter((_, at) => names[at] !== null);
      const requests = [...kept.map((text) => encodeExecution(text, [], false)), readBack];
      // SQLite judges their syntax and their values.
      const { results } = await link.send<{ results: PipelineResponse["results"][0][] }>({ requests }, null);
      const read = results.map((outcome) => resultOf({ baton: null, results: [outcome] })).at(-1);
      const values = { ...this.#values.get(database ?? "") };
      for (const name of names) if (name !== null) values[name] = read !== undefined && rowsOf(read)[0]?.[name] === 1;
      this.#values.set(database ?? "", values);
      return result;
    });
  }
}
