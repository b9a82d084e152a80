/**
 * Keeps the transaction that a request on rqlite's routes begins with its own SQL from committing in part.
 *
 * An error doesn't stop such a request, and its client can't react before the COMMIT arrives. So, as in PostgreSQL, an error fails the
 * transaction: its further statements are refused, and its COMMIT rolls it back. Only a ROLLBACK TO repairs it, because that undoes the
 * stretch with the error in any case.
 *
 * SQLite can't tell where the transaction ends, because `OR ROLLBACK` may have ended it early, and because the rest of a failed string,
 * which may have its BEGIN or its COMMIT, never runs. This class therefore follows the keywords. In doubt it ends the transaction too late,
 * which only refuses more statements.
 */
import { readStatement, statementEnd, statementKind, WordReader } from "../words/mod.ts";

type State =
  | "sound"
  /** SQLite still has the transaction, with the savepoints that the SQL expects. */
  | "failed"
  /** It has been rolled back, and only waits for its end. */
  | "lost";

export class ScriptTransaction {
  #state: State = "sound";
  /** The savepoint that has begun the transaction. Null if a BEGIN has. */
  #savepoint: string | null = null;
  /** 0 outside of a transaction. Otherwise 1, plus the inner savepoints that have the name of the outermost. */
  #depth = 0;

  /** Returns whether the statement at `from` may run. */
  admits(sql: Uint8Array, from: number): boolean {
    if (this.#state === "sound") return true;
    const words = new WordReader(sql, from);
    return words.isAtEnd || (this.#state === "failed" && words.take("rollback"));
  }

  /** Call when a statement of the kind `transaction` has succeeded. `isOpen` tells whether SQLite has a transaction now. */
  ran(sql: Uint8Array, from: number, isOpen: boolean): void {
    this.#state = "sound";
    if (isOpen) this.#follow(sql, from);
    else this.#depth = 0;
  }

  /** Call when the statement at `from` has failed, and with it the rest of its string. Returns whether to roll back now. */
  failed(sql: Uint8Array, from: number, isOpen: boolean): boolean {
    let isLost = !isOpen;
    for (let at = from; at < sql.length; at = statementEnd(sql, at)) {
      if (statementKind(sql, at) !== "transaction") continue;
      this.#follow(sql, at);
      isLost = true;
    }
    if (this.#depth === 0) this.#state = "sound";
    else this.#state = isLost ? "lost" : "failed";
    return isLost;
  }

  #follow(sql: Uint8Array, from: number): void {
    const words = readStatement(sql, from);
    if (words.type === "commit" || words.type === "rollback") this.#depth = 0;
    else if (this.#depth > 0) {
      if (words.type === "savepoint" && words.name === this.#savepoint) this.#depth++;
      if (words.type === "release" && words.name === this.#savepoint) this.#depth--;
    } else if (new WordReader(sql, from).takeOneOf(["begin", "savepoint"]) !== null) {
      // Also one with a syntax error, whose statements would otherwise commit one by one.
      this.#savepoint = words.type === "savepoint" ? words.name : null;
      this.#depth = 1;
    }
  }
}
