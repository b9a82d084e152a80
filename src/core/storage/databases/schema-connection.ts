import type { StatementRunner } from "../../sql/executor/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import type { DatabasePages } from "./database-pages.ts";
import type { StoredDatabase } from "./database-rows.ts";
import type { SchemaPages } from "./schema-pages.ts";
import type { StoredSchema } from "./stored-schema.ts";

/** A connection to named databases, with the schema that it has parsed. */
export interface SchemaConnection {
  readonly connection: SqlConnection;
  readonly runner: StatementRunner;
  readonly pages: DatabasePages;
  /** The name of the database that used it last, and the handler of its ATTACH. SQLite's callbacks read both. */
  readonly user: { name: string; attach: (name: string) => DatabasePages | string };
  database: StoredDatabase;
  /** See `layoutOf`. */
  layout: string;
  /** Null if the schema can't be compared with others. */
  schema: StoredSchema | null;
  /** Made when a schema is used for the second time. */
  copy: SchemaPages | null;
  /** False if the next database that needs a connection may overwrite the schema. */
  isAdmitted: boolean;
}

/** A database that needs a connection. */
export interface Target {
  readonly name: string;
  readonly database: StoredDatabase;
  readonly schema: StoredSchema | null;
}

/** Whether the connection's parsed schema and prepared statements are valid for the target. */
export const fits = (opened: SchemaConnection, target: Target): boolean =>
  target.schema?.equals(opened.schema) === true && (isSameDatabase(opened, target) || !mayHoldContent(opened));

/** Whether the connection's parsed schema differs from the target's at most in root pages and statistics. */
export const isRelated = (opened: SchemaConnection, { schema }: Target): boolean =>
  !mayHoldContent(opened) && schema?.hasDefinitionsOf(opened.schema) === true;

/** Gives a related connection the target's root pages and statistics. Returns false if the schema has to be parsed instead. */
export function relocate(opened: SchemaConnection, target: Target): boolean {
  if (opened.schema === null || target.schema === null || !isRelated(opened, target)) return false;
  return opened.connection.schema.relocate(opened.schema, target.schema);
}

const isSameDatabase = (opened: SchemaConnection, { name, database }: Target): boolean =>
  name === opened.user.name && database.id === opened.database.id && database.identity === opened.database.identity;

/** Whether SQLite may keep more with the parsed schema than `StoredSchema` has: a virtual table's settings, or uncommitted statistics. */
function mayHoldContent({ connection, schema }: SchemaConnection): boolean {
  if (schema === null) return true;
  const { hasVirtualTables, hasViews, hasStatistics } = schema.definitions;
  // The authorizer can't tell when a view opens its virtual tables to find its columns, or when an extension's table is opened.
  if (hasVirtualTables && (hasViews || connection.hasCompiledExtensions)) return true;
  return (hasVirtualTables || hasStatistics) && connection.mayHoldContent;
}
