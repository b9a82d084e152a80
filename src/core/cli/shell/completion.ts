import type { Completed } from "../../ports/mod.ts";
import { codeOf, quotedName, tokensOf, unquoted } from "../../sql/words/mod.ts";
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
const tableFollows = /\b(?:from|join|into|update|table|view)(?: \w+ [.,])*$/;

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
    if (name !== undefined) {
      const { argument = "", choices } = commands[name.toLowerCase()] ?? {};
      if (choices === undefined) return matching(word, this.#argumentsOf(argument, word));
      return matching(word.slice(word.lastIndexOf(" ") + 1), await choices(this.#session, word).catch(() => []));
    }
    if (/^\.\w*$/.test(line))
      return matching(
        line,
        Object.keys(commands).map((command) => `.${command}`),
      );
    // The added letter becomes part of the last token if that is a word, or is still open.
    const last = tokensOf(`${line}_`, true).at(-1);
    const typed = line.slice(last?.start);
    return last?.type === "word" || typed.startsWith('"') ? this.#suggestSql(line, typed) : { word: "", words: [] };
  }

  async #suggestSql(line: string, word: string): Promise<Completed> {
    const before = line.slice(0, line.length - word.length);
    const [qualifier, dot] = tokensOf(before).slice(-2);
    const table = dot?.text === "." && qualifier !== undefined ? unquoted(qualifier).toLowerCase() : undefined;
    const isTable = tableFollows.test(codeOf(before));
    if (word === "" && table === undefined && !isTable) return { word, words: [] };
    this.#names ??= await this.#readNames();
    const hasQuote = word.startsWith('"');
    const listed = (names: readonly Name[]): readonly string[] => names.map(({ name }) => written(name, hasQuote));
    if (table !== undefined) {
      const columns = this.#names.filter((column) => column.table?.toLowerCase() === table);
      return matching(word, listed(columns));
    }
    if (isTable) return matching(word, listed(this.#names.filter((one) => one.table === null)));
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
