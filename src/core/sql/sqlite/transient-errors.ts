/**
 * The rule for limits and shortages: **a transient error reaches the client, or else its request is undone.**
 *
 * Any SQL can run into a time limit, a quota, a full disk or a lack of memory. Even a read can, because it may spill changed pages from the
 * cache, and SQLite may then roll back the whole transaction. quolite runs SQL of its own all around a client's statements, and often has a
 * fallback for a query that fails. After a transient error, such a fallback is a guess, and the next statement might run in autocommit.
 *
 * So the connection notes each such error, whoever has run the SQL, until the executor has passed it on. Meanwhile no statement of a client
 * begins. If the error is still there where a statement, a commit or a request would succeed, the request fails or runs again instead.
 *
 * In a group, the request runs again alone, because its neighbors may have caused the shortage. Cleanup that must not fail uses
 * `mustRun`, which gives up the connection if it does, and the linter rejects SQL whose result is dropped.
 */
import { isTransientCode, outOfMemory, ResultCode, UnusableConnection } from "../bindings/mod.ts";
import type { SqlError, TransientErrors } from "./api.ts";

export const noMemory: SqlError = { code: ResultCode.noMemory, message: outOfMemory };

export class NotedErrors implements TransientErrors {
  unreported: SqlError | null = null;
  /** Null on a connection that commits nothing. */
  #watched: "all" | "shortages" | null = null;

  watch(kinds: "all" | "shortages" = "all"): void {
    this.#watched = kinds;
    this.unreported = null;
  }

  note(error: SqlError): void {
    const isWatched = this.#watched === "all" || (this.#watched !== null && error.code !== ResultCode.interrupt);
    if (isWatched && isTransientCode(error.code)) this.unreported ??= error;
  }

  reported(): void {
    this.unreported = null;
  }

  requireReported(): void {
    const error = this.unreported;
    if (error !== null) throw new UnusableConnection(error.code, error.message);
  }
}
