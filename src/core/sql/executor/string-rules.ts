/**
 * Decides which statements of a SQL string run on rqlite's routes.
 *
 * If a string returns rows, rqlite runs only its last statement. It also takes a comment or an extra semicolon at the end for an empty last
 * statement. Both would lose writes silently, so a string that takes part in a write runs in full, and ends with its last real statement.
 * Other strings keep rqlite's answers, on which clients may rely, except that a comment doesn't hide their rows.
 */
import type { Statements } from "../request/mod.ts";
import type { StatementEndpoint } from "../results/mod.ts";
import type { SqlStatement } from "../sqlite/mod.ts";
import { endsAt, isBlankFrom, isSpace, scriptEffect, statementEffect, storesNoData } from "../words/mod.ts";
import { isWrite } from "./scope.ts";

const semicolon = 0x3b;

/** The rules for one request. A string with a single statement and nothing after it is never scanned. */
export class StringRules {
  readonly #endpoint: StatementEndpoint;
  readonly #statements: Statements;
  /** Whether any string of the request has a write. Null until that is needed. */
  #hasWrite: boolean | null = null;
  /** The latest result of `#runsInFull`. */
  #known: { readonly sql: Uint8Array; readonly runsInFull: boolean } | null = null;

  constructor(endpoint: StatementEndpoint, statements: Statements) {
    this.#endpoint = endpoint;
    this.#statements = statements;
  }

  /** Returns whether the statement that ends at `tail` provides the string's entry. */
  isLast(sql: Uint8Array, tail: number, isForRows: boolean): boolean {
    if (isBlankFrom(sql, tail)) return true;
    if (this.#endpoint === "load" || !endsAt(sql, tail)) return false;
    const hasComment = sql.subarray(tail).some((byte) => byte !== semicolon && !isSpace(byte));
    return (isForRows && hasComment) || this.#runsInFull(sql);
  }

  /** Returns whether a string that returns rows skips the statement at `from`, which is not its last. */
  skips(statement: SqlStatement, sql: Uint8Array, from: number): boolean {
    if (storesNoData(sql, from)) return !this.#runsInFull(sql);
    // A write runs even in a query, so that SQLite rejects it. SQLite calls BEGIN IMMEDIATE a write too, but that stores nothing.
    if (statementEffect(sql, from) === "write" || (isWrite(statement) && statement.kind !== "transaction"))
      return false;
    return !this.#runsInFull(sql);
  }

  /** A string takes part in a write if it contains one, or if it has a statement such as COMMIT and another string writes. */
  #runsInFull(sql: Uint8Array): boolean {
    if (this.#endpoint === "query") return false;
    if (this.#known?.sql !== sql) {
      const effect = scriptEffect(sql);
      this.#known = { sql, runsInFull: effect === "write" || (effect === "connection" && this.#requestWrites()) };
    }
    return this.#known.runsInFull;
  }

  #requestWrites(): boolean {
    this.#hasWrite ??= containsWrite(this.#statements);
    return this.#hasWrite;
  }
}

function containsWrite(statements: Statements): boolean {
  for (const { sql } of statements) if (scriptEffect(sql) === "write") return true;
  return false;
}
