/**
 * In a named database, each request begins with SQLite's counters at 0, but a script's statements are spread over several requests. So
 * the shell remembers the last row ID that a node has reported, and lets `last_insert_rowid()` fall back on it in later writes.
 */
import { codeOf, tokensOf, wordOf } from "../../sql/words/mod.ts";
import { changesRows, statementsOf } from "./statement-text.ts";
import { digitsOf, isObject, type Json } from "./verbatim-json.ts";

/** Spares almost all statements from being split into tokens. */
const mayReadRowId = (sql: string): boolean => sql.toLowerCase().includes("last_insert_rowid");

const changesRefusal =
  "changes() and total_changes() start at 0 in each request to a named database, so this write was not run. " +
  "Put it between BEGIN and COMMIT with the write that it refers to";

function withFallback(statement: string, rowId: string): string {
  const tokens = tokensOf(statement);
  let text = "";
  let copied = 0;
  for (const [at, token] of tokens.entries()) {
    const closing = tokens[at + 2];
    if (wordOf(token) !== "last_insert_rowid" || tokens[at + 1]?.text !== "(" || closing?.text !== ")") continue;
    text += `${statement.slice(copied, token.start)}coalesce(nullif(last_insert_rowid(), 0), ${rowId})`;
    copied = closing.end;
  }
  return text + statement.slice(copied);
}

export class CarriedRowId {
  /** Null after an insert with `RETURNING`, whose result has no row ID. */
  #rowId: string | null = "0";

  /** Returns the texts of a request as they are to be sent. Definitions of triggers and defaults stay as they are. Throws if that can't work. */
  carryInto(texts: readonly string[]): readonly string[] {
    const firstWrite = codeOf(texts.flatMap(statementsOf).find(changesRows) ?? "");
    if (/\b(?:total_)?changes \( \)/.test(firstWrite)) throw new Error(changesRefusal);
    const rowId = this.#rowId;
    if (rowId === null || rowId === "0") return texts;
    const carried = (statement: string): string =>
      changesRows(statement) ? withFallback(statement, rowId) : statement;
    // A statement may end with a comment.
    return texts.map((text) => (mayReadRowId(text) ? statementsOf(text).map(carried).join("\n;") : text));
  }

  noteResult(result: Json, text: string): void {
    const hasRows = isObject(result) && result.columns !== undefined;
    const isReturningInsert = hasRows && changesRows(text) && codeOf(text).includes(" into ");
    this.#rowId = digitsOf(result, "last_insert_id") ?? (isReturningInsert ? null : this.#rowId);
  }
}
