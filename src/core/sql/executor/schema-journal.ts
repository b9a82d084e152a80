import type { SqlStatement } from "../sqlite/mod.ts";
import { addSchemaStatement, type SchemaStatement, summarize } from "../statistics/mod.ts";
import { readStatement, WordReader } from "../words/mod.ts";
import type { RunContext } from "./run-context.ts";

/** Returns whether a statement is a CREATE, ALTER or DROP. */
export function isDefinition(statement: SqlStatement, sql: Uint8Array): boolean {
  if (statement.readonly || statement.countsChanges) return false;
  const words = readStatement(sql);
  return words.type === "write" && words.changesSchema === true;
}

function destroysData(sql: Uint8Array): boolean {
  const words = new WordReader(sql);
  if (words.take("drop")) return words.take("table");
  if (!words.take("alter")) return false;
  for (; !words.isAtEnd; words.skip()) if (words.take("drop")) return true;
  return false;
}

/** The schema changes of one transaction, from the first of them on, for the audit log. It forgets those that are rolled back. */
export class SchemaJournal {
  readonly statements: SchemaStatement[] = [];
  /** A savepoint that is not listed precedes all changes. */
  readonly #savepoints: { readonly name: string; readonly length: number }[] = [];

  add({ connection, batchIndex }: RunContext, { writtenAlias }: SqlStatement, sql: Uint8Array, beganMs: number): void {
    const attached = writtenAlias === null ? undefined : connection.attached.get(writtenAlias);
    addSchemaStatement(this.statements, {
      sql: summarize(sql, { resultTables: () => [], hasColumn: (table, name) => connection.hasColumn(table, name) }),
      kind: destroysData(sql) ? "drop" : "change",
      db: attached ?? connection.tenant?.name ?? null,
      part: batchIndex,
      beganMs,
      more: 0,
    });
  }

  /** Follows a successful statement that controls the transaction. */
  follow(sql: Uint8Array): void {
    const statement = readStatement(sql);
    const words = new WordReader(sql);
    if (statement.type === "savepoint") this.#savepoints.push({ name: statement.name, length: this.statements.length });
    else if (statement.type === "release") this.#savepoints.length = Math.max(0, this.#placeOf(statement.name));
    else if (words.take("rollback")) {
      while (!words.isAtEnd && !words.take("to")) words.skip();
      words.take("savepoint");
      this.#savepoints.length = this.#placeOf(words.name()) + 1;
      this.statements.length = this.#savepoints.at(-1)?.length ?? 0;
    }
  }

  #placeOf(name: string | null): number {
    return this.#savepoints.findLastIndex((savepoint) => savepoint.name === name);
  }
}
