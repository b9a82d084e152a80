/**
 * Decides which statements of a SQL string run on rqlite's routes.
 *
 * If a string returns rows, rqlite runs only its last statement. It also takes a comment or an extra semicolon at the end for an empty last
 * statement. Both would lose writes silently, so a string that takes part in a write runs in full, and ends with its last real statement.
 * Other strings keep rqlite's answers, on which clients may rely, except that empty statements don't hide their rows.
 *
 * A string without a write takes part in another string's write if it begins or ends the transaction around it. A BEGIN that nothing ends,
 * or a COMMIT outside a transaction, could only make the request fail, so it is skipped as in rqlite.
 */

import type { RequestKind } from "../kinds/mod.ts";
import type { Statements } from "../request/mod.ts";
import type { SqlStatement } from "../sqlite/mod.ts";
import {
  endsAt,
  isBlankFrom,
  isSpace,
  readStatement,
  type StatementEffect,
  scriptEffect,
  statementEffect,
  statementEnd,
  statementKind,
  storesNoData,
} from "../words/mod.ts";
import { isWrite } from "./scope.ts";

const semicolon = 0x3b;

/** A statement's place in a request: the index of its string, and its offset there. */
interface Place {
  readonly index: number;
  readonly from: number;
}

interface RequestFacts {
  readonly hasWrite: boolean;
  /** The last COMMIT, ROLLBACK or RELEASE, or a place before the first string. */
  readonly lastEnding: Place;
}

/** The rules for one request. A string with a single statement and nothing after it is never scanned. */
export class StringRules {
  readonly #requestKind: RequestKind;
  readonly #statements: Statements;
  /** Null until they are needed. */
  #facts: RequestFacts | null = null;
  /** The index of the current string, and its effect once that is needed. */
  #index = -1;
  #effect: StatementEffect | null = null;

  constructor(requestKind: RequestKind, statements: Statements) {
    this.#requestKind = requestKind;
    this.#statements = statements;
  }

  /** Call before each string of the request, also an empty one. */
  nextString(): void {
    this.#index++;
    this.#effect = null;
  }

  /** Returns whether the statement from `from` to `tail` provides the string's entry. */
  isLast(sql: Uint8Array, from: number, tail: number, isForRows: boolean): boolean {
    if (isBlankFrom(sql, tail)) return true;
    if (this.#requestKind.isLoad || !endsAt(sql, tail)) return false;
    return (isForRows && !isHiddenBySemicolons(sql, from, tail)) || this.#runsInFull(sql);
  }

  /** Returns whether a string that returns rows skips the statement at `from`, which is not its last. */
  skips(statement: SqlStatement, sql: Uint8Array, from: number, isAutocommit: boolean): boolean {
    if (storesNoData(sql, from)) return !this.#runsInFull(sql);
    // SQLite calls BEGIN IMMEDIATE a write, but that stores nothing.
    if (statement.kind === "transaction") return !this.#runsInFull(sql) || this.#isUnpaired(sql, from, isAutocommit);
    // A write runs even in a query, so that SQLite rejects it.
    return statementEffect(sql, from) !== "write" && !isWrite(statement) && !this.#runsInFull(sql);
  }

  /** A string takes part in a write if it contains one, or if it has a statement such as COMMIT and another string writes. */
  #runsInFull(sql: Uint8Array): boolean {
    if (this.#requestKind.isReadOnly) return false;
    this.#effect ??= scriptEffect(sql);
    return this.#effect === "write" || (this.#effect === "connection" && this.#request.hasWrite);
  }

  /** Returns whether a string without a write begins a transaction that nothing ends, or ends one that has not begun. */
  #isUnpaired(sql: Uint8Array, from: number, isAutocommit: boolean): boolean {
    if (this.#effect === "write") return false;
    if (isEnding(sql, from)) return isAutocommit;
    const { lastEnding } = this.#request;
    return lastEnding.index < this.#index || (lastEnding.index === this.#index && lastEnding.from < from);
  }

  get #request(): RequestFacts {
    this.#facts ??= factsOf(this.#statements);
    return this.#facts;
  }
}

/** `BEGIN;;` has no rows to hide, and running it would fail reads that rqlite accepts. */
const isHiddenBySemicolons = (sql: Uint8Array, from: number, tail: number): boolean =>
  statementKind(sql, from) === "transaction" && sql.subarray(tail).every((byte) => byte === semicolon || isSpace(byte));

function isEnding(sql: Uint8Array, from: number): boolean {
  if (statementKind(sql, from) !== "transaction") return false;
  const { type } = readStatement(sql, from);
  return type !== "begin" && type !== "savepoint";
}

function factsOf(statements: Statements): RequestFacts {
  let hasWrite = false;
  let lastEnding: Place = { index: -1, from: 0 };
  let index = 0;
  for (const { sql } of statements) {
    for (let from = 0; from < sql.length; from = statementEnd(sql, from)) {
      hasWrite ||= statementEffect(sql, from) === "write";
      if (isEnding(sql, from)) lastEnding = { index, from };
    }
    index++;
  }
  return { hasWrite, lastEnding };
}
