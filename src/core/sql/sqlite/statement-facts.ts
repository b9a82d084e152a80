/**
 * What is known about a statement before it runs. SQLite reveals most of it only through the authorizer, while it compiles the statement.
 * Each compilation has its own `StatementFacts`, so that no other SQL on the connection can change them.
 */
import type { StatementKind } from "../words/mod.ts";
import type { TableUse } from "./quoted-names.ts";

/** A table that a statement changes, and the word for the change in SQLite's messages. */
export interface TableChange {
  readonly table: string;
  readonly verb: "modified" | "dropped" | "altered";
}

/** The authorizer's findings in one compilation. They stay empty for quolite's own SQL. */
export class StatementFacts {
  /** True if it sets a PRAGMA of the connection. */
  setsPragma = false;
  /** True if it selects, updates or deletes, also in a trigger. No other statement can depend on the order of rows. */
  searchesRows = false;
  /** True if it inserts, other than by a trigger. */
  insertsRows = false;
  checksIntegrity = false;
  callsChanges = false;
  /** True for an INSERT into a table for which `isRebuiltTable` holds. */
  rebuildsTable = false;
  /** True if it writes to a session's `temp` database, which the writer would refuse. */
  writesTemporary = false;
  /** See `SqlStatement.writtenAlias`. */
  writtenAlias: string | null = null;
  /** A query to run in place of a PRAGMA that the authorizer has turned into a no-op. */
  answer: string | null = null;
  /** The databases whose schema tables it reads; null for none. */
  listedDatabases: Set<string> | null = null;
  /** Its writes to tables that are named like shadow tables; null for none. */
  guardedChanges: readonly TableChange[] | null = null;
  /** Pointer to the name of the last table that it was seen to change. */
  lastChangedName = 0;
  /** Null unless the compilation has asked for it. Unlike the others, this fact is also collected for quolite's own SQL. */
  tableUse: TableUse | null = null;
}

/** What follows from the facts for the way in which a statement is run. */
export interface StatementTraits {
  readonly outsideTransaction: boolean;
  readonly changesSchema: boolean;
  /** False if each run needs its own compilation. */
  readonly isReusable: boolean;
}

/** A PRAGMA may take effect while it is compiled, so a cached one would do nothing. */
export const isReusableKind = (kind: StatementKind): boolean =>
  kind === "change" || kind === "with" || kind === "transaction" || kind === "other";

export function traitsOf(kind: StatementKind, isReadonly: boolean, facts: Readonly<StatementFacts>): StatementTraits {
  const changesSchema = kind === "other" && !isReadonly;
  return {
    outsideTransaction: kind === "transaction" || kind === "vacuum" || kind === "attach" || facts.setsPragma,
    changesSchema,
    // The guard of shadow tables, the schema filter and the refresh before an integrity check all act during a compilation.
    isReusable: isReusableKind(kind) && !changesSchema && facts.listedDatabases === null && !facts.checksIntegrity,
  };
}
