import type { Completed } from "../../ports/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import { userSchema } from "./command.ts";
import { commandsOf } from "./commands.ts";
import type { Session } from "./session.ts";
import { goText } from "./verbatim-json.ts";

const keywords =
  "ALTER ANALYZE AND AS ASC BEGIN BETWEEN BY CASE COLLATE COLUMN COMMIT CONSTRAINT CREATE CROSS DEFAULT DELETE DESC DISTINCT DROP ELSE END EXISTS EXPLAIN FOREIGN FROM GROUP HAVING IN INDEX INNER INSERT INTO IS JOIN KEY LEFT LIKE LIMIT NOT NULL OFFSET ON OR ORDER OUTER PRAGMA PRIMARY QUERY PLAN REFERENCES RETURNING ROLLBACK SELECT SET TABLE TEXT THEN TRANSACTION TRIGGER UNION UNIQUE UPDATE USING VACUUM VALUES VIEW VIRTUAL WHEN WHERE WITH".split(
    " ",
  );
/** Tables and views, then the columns with their tables. */
const namesSql = `SELECT name, NULL FROM ${userSchema} WHERE type IN ('table', 'view') UNION ALL
SELECT c.name, m.name FROM ${userSchema} m, pragma_table_info(m.name) c WHERE m.type IN ('table', 'view')`;
/** Completion must not make anybody wait. */
const namesMax = 5_000;
/** A name as SQL allows it without quotes, at the end of a line. */
const lastWord = /[\w$\u0080-\uffff]*$/;
/** A name whose quotes are still open, at the end of a line. */
const openName = /^(?:[^'"]|'[^']*'|"[^"]*")*("[^"]*)$/;
const tableFollows = /\b(?:from|join|into|update|table|view)\s+[^\s(]*$/i;

interface Name {
  readonly name: string;
  /** The table that has this column. Null: the name is a table's. */
  readonly table: string | null;
}

/** Suggests commands and their arguments, keywords, and the names of tables and columns. */
export class Completion {
  readonly #session: Session;
  #names: readonly Name[] | null = null;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Forgets the names: a statement may have changed the schema. */
  reset(): void {
    this.#names = null;
  }

  async suggest(line: string): Promise<Completed> {
    const commands = commandsOf(this.#session);
    const [, name, word = ""] = /^\.(\w+) (.*)$/.exec(line) ?? [];
    if (name !== undefined)
      return matching(word, this.#argumentsOf(commands[name.toLowerCase()]?.argument ?? "", word));
    if (/^\.\w*$/.test(line))
      return matching(
        line,
        Object.keys(commands).map((command) => `.${command}`),
      );
    return this.#suggestSql(line, openName.exec(line)?.[1] ?? lastWord.exec(line)?.[0] ?? "");
  }

  async #suggestSql(line: string, word: string): Promise<Completed> {
    const before = line.slice(0, line.length - word.length);
    const table = /([\w$\u0080-\uffff]+)\.$/.exec(before)?.[1]?.toLowerCase();
    if (word === "" && table === undefined && !tableFollows.test(before)) return { word, words: [] };
    this.#names ??= await this.#readNames();
    const hasQuote = word.startsWith('"');
    const listed = (names: readonly Name[]): readonly string[] => names.map(({ name }) => written(name, hasQuote));
    if (table !== undefined) {
      const columns = this.#names.filter((column) => column.table?.toLowerCase() === table);
      return matching(word, listed(columns));
    }
    if (tableFollows.test(before)) return matching(word, listed(this.#names.filter((one) => one.table === null)));
    if (hasQuote) return matching(word, listed(this.#names));
    const isLower = word === word.toLowerCase();
    return matching(word, [...listed(this.#names), ...keywords.map((one) => (isLower ? one.toLowerCase() : one))]);
  }

  async #readNames(): Promise<readonly Name[]> {
    try {
      const { values } = await this.#session.query(`${namesSql} LIMIT ${namesMax}`);
      return values.map(([name = null, table = null]) => ({
        name: goText(name),
        table: table === null ? null : goText(table),
      }));
    } catch {
      // Without an answer there are still the keywords.
      return [];
    }
  }

  /** Returns the choices of a command, such as `[on|off]`, or the files in the directory that `word` names. */
  #argumentsOf(argument: string, word: string): readonly string[] {
    const { files, environment } = this.#session;
    if (!argument.includes("FILE")) return /^\[([a-z|]+)\]$/.exec(argument)?.[1]?.split("|") ?? [];
    const dir = word.replace(environment.os === "windows" ? /[^\\/:]*$/ : /[^/]*$/, "");
    try {
      return files.list(dir === "" ? "." : dir.replace(/(?<=[^:])\/$/, "")).map((name) => dir + name);
    } catch {
      return [];
    }
  }
}

/** Returns a name as SQL needs it. */
const written = (name: string, hasQuote: boolean): string =>
  !hasQuote && /^[a-z_\u0080-\uffff][\w$\u0080-\uffff]*$/i.test(name) ? name : quotedName(name);

function matching(word: string, names: readonly string[]): Completed {
  const bare = (text: string): string => text.replace(/^"/, "").toLowerCase();
  return { word, words: [...new Set(names)].filter((name) => bare(name).startsWith(bare(word))) };
}
