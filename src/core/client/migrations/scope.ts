/**
 * Finds the tables whose foreign keys a step can have broken.
 *
 * A key breaks only if its columns gain values in the child table, or lose values in the parent table. The client follows
 * each write through triggers, REPLACE and foreign key actions to list such columns, and SQL at the end of the step joins
 * that list with the keys that exist by then. The order of the statements is ignored: every trigger counts as present
 * throughout, and all names of a renamed table or column count as one. That can only add tables to check.
 */
import { type Change, changesOf, foldCase, isWrite, quotedText, type Write } from "../../sql/words/mod.ts";
import type { ParsedStep, StepStatement } from "./steps.ts";

/** A row of `schemaQuery`. */
export interface SchemaObject {
  /** Empty unless it is a table. */
  readonly name: string;
  /** Empty if the definition can't matter. */
  readonly sql: string;
  /** A JSON array of column names. */
  readonly primaryKey: string;
  readonly fingerprint: number;
}

const matters = `(type = 'trigger' OR sql LIKE 'CREATE UNIQUE%' OR sql LIKE '%conflict%replace%' OR sql LIKE '%references%')`;
/** Tells whether another client has changed the definitions between `schemaQuery` and the step. */
export const fingerprintQuery = `SELECT coalesce(sum(length(sql)), 0) FROM sqlite_schema WHERE ${matters}`;
export const primaryKeyQuery = (table: string): string =>
  `SELECT json_group_array(lower(name)) FROM temp.pragma_table_info(${table}, 'main') WHERE pk`;
export const schemaQuery = `SELECT iif(type = 'table', name, '') AS name, iif(${matters}, sql, '') AS sql,
  iif(rootpage, (${primaryKeyQuery("object.name")}), '[]') AS primaryKey, (${fingerprintQuery}) AS fingerprint
  FROM sqlite_schema AS object WHERE type = 'table' OR ${matters}`;

/** Returns whether the scope of a step depends on `schemaQuery`. */
export const needsSchema = ({ statements }: ParsedStep): boolean =>
  statements.some(({ changes }) =>
    changes.some((one) => isWrite(one) || one.type === "ensure" || one.type === "drop-index"),
  );

const rowIdNames = ["rowid", "oid", "_rowid_"];

/** Groups the names that one table or column has in the course of a step. */
class Aliases {
  readonly #groups = new Map<string, readonly string[]>();

  of(name: string): readonly string[] {
    return this.#groups.get(name) ?? [name];
  }

  join(one: string, other: string): void {
    const group = [...new Set([...this.of(one), ...this.of(other)])];
    for (const name of group) this.#groups.set(name, group);
  }
}

type Side = "child" | "parent";
const bothSides: readonly Side[] = ["child", "parent"];
const sidesOf: Record<Write["type"], readonly Side[]> = { insert: ["child"], update: bothSides, delete: ["parent"] };

export class StepScope {
  readonly tables = new Aliases();
  /** The names of the tables that the step drops or renames. */
  readonly removed = new Set<string>();
  /** The tables in which an update may change a primary key. */
  readonly renumbered = new Set<string>();
  /** The statements that ask for foreign keys and can set off an action that writes, each with the nearest cause of one. */
  readonly cascading = new Map<StepStatement, "replace" | "other">();
  /** The statements that ask for foreign keys, and can meet a RESTRICT. */
  readonly restricted = new Set<StepStatement>();
  /** The tables with a new key that has no values, so that only its definition can be wrong. */
  readonly withEmptyKey = new Set<string>();
  readonly #columns = new Aliases();
  /** Of the tables that exist before the step. */
  readonly #primaryKeys: ReadonlyMap<string, readonly string[]>;
  readonly #definitions: readonly Change[];
  /** Rows for a VALUES clause: side, table, and column or NULL. */
  readonly #touched = new Set<string>();

  constructor({ statements }: ParsedStep, schema: readonly SchemaObject[]) {
    const changes = statements.flatMap((statement) => statement.changes);
    this.#primaryKeys = new Map(schema.map(({ name, primaryKey }) => [foldCase(name), JSON.parse(primaryKey)]));
    this.#definitions = [
      ...schema.flatMap(({ sql }) => changesOf(sql)),
      ...changes.filter((one) => !isWrite(one) && one.type !== "copy"),
    ];
    this.#findAliases(changes);
    for (const change of changes) this.#touchDefinition(change);
    for (const statement of statements) this.#followWrites(statement);
  }

  /** Returns a query for the `name` of each table to check after the step, or null if there can be none. */
  suspectsQuery(): string | null {
    if (this.#touched.size === 0) return null;
    // A generated column (`hidden`) may depend on any other. A key without `to` refers to the primary key.
    return `SELECT DISTINCT child.name FROM sqlite_schema AS child
      CROSS JOIN temp.pragma_foreign_key_list(child.name, 'main') AS fk
      CROSS JOIN (SELECT column1 AS side, column2 AS tbl, column3 AS col FROM (VALUES ${[...this.#touched]}))
      WHERE child.type = 'table' AND tbl = lower(iif(side = 'child', child.name, fk."table"))
      AND (col ISNULL OR col = lower(iif(side = 'child', fk."from", fk."to")) OR EXISTS (
        SELECT 1 FROM temp.pragma_table_xinfo(tbl, 'main') AS info WHERE (hidden OR lower(info.name) = col)
        AND coalesce(lower(info.name) = lower(iif(side = 'child', fk."from", fk."to")), pk)))`;
  }

  #findAliases(changes: readonly Change[]): void {
    const created = new Set<string>();
    for (const change of changes) {
      if (change.type === "create" || change.type === "ensure") created.add(change.table);
      if (change.type === "drop") this.removed.add(change.table);
      if (change.type === "rename-column") this.#columns.join(change.from, change.to);
      if (change.type !== "rename") continue;
      this.removed.add(change.from);
      this.tables.join(change.from, change.to);
    }
    // Copying a table to a new one and dropping it amounts to a rename.
    for (const change of changes)
      if (change.type === "copy" && this.removed.has(change.from) && created.has(change.to))
        this.tables.join(change.from, change.to);
  }

  #touch(sides: readonly Side[], tables: readonly string[], column: string | null = null): void {
    const columns =
      column === null || rowIdNames.includes(column) ? ["NULL"] : this.#columns.of(column).map(quotedText);
    for (const side of sides)
      for (const table of tables)
        for (const name of columns) this.#touched.add(`('${side}',${quotedText(table)},${name})`);
  }

  #touchDefinition(change: Change): void {
    if (change.type === "rename") {
      // Keys follow a renamed parent, except with `legacy_alter_table`. Then they keep its old name, or follow a later rename.
      const names = this.tables.of(change.from);
      this.#touch(["parent"], names.length > 2 ? names : [change.from]);
    } else if (change.type === "drop-index") {
      for (const one of this.#definitions)
        if (one.type === "unique" && one.index === change.index)
          this.#touch(["parent"], this.tables.of(one.table), one.column);
    } else if (change.type === "alter-column") this.#touch(bothSides, this.tables.of(change.table), change.column);
    else if (change.type === "empty-key" && !this.removed.has(change.table)) this.withEmptyKey.add(change.table);
    else if ("table" in change && this.#redefinesTable(change.type, change.table))
      this.#touch(bothSides, this.tables.of(change.table));
  }

  #redefinesTable(type: Change["type"], table: string): boolean {
    if (type === "ensure") return !this.#primaryKeys.has(table) || this.removed.has(table);
    return type === "create" || type === "drop" || type === "empty-key";
  }

  #followWrites(statement: StepStatement): void {
    const pending = statement.changes.filter(isWrite);
    const seen = new Set<string>();
    // The list grows meanwhile, so the nearest consequences come first.
    for (const write of pending) {
      const id = JSON.stringify(write);
      if (seen.has(id)) continue;
      seen.add(id);
      this.#touch(sidesOf[write.type], this.tables.of(write.table), write.column);
      if (write.type === "update" && this.#mayChangePrimaryKey(write)) this.renumbered.add(write.table);
      if (statement.wantsForeignKeys) pending.push(...this.#followActions(statement, write));
      pending.push(...this.#consequencesOf(write));
    }
  }

  /** Returns the deletion by a REPLACE, and then the writes of triggers. */
  #consequencesOf({ type, table, replaces }: Write): Write[] {
    const names = this.tables.of(table);
    const own = this.#definitions.filter((one) => "table" in one && names.includes(one.table));
    // A statement's conflict clause overrides those in its triggers. A DELETE has none.
    const writes = own
      .flatMap((one) => (one.type === "trigger" && one.event === type ? one.writes : []))
      .map((write) => ({ ...write, replaces: write.type !== "delete" && (replaces || write.replaces) }));
    if (type !== "delete" && (replaces || own.some((one) => one.type === "replacing")))
      writes.unshift({ type: "delete", table, column: null, replaces: true });
    return writes;
  }

  #mayChangePrimaryKey({ table, column }: Write): boolean {
    const primaryKey = this.#primaryKeys.get(table) ?? [];
    if (column === null || primaryKey.length === 0 || this.removed.has(table)) return true;
    return this.#columns.of(column).some((name) => primaryKey.includes(name) || rowIdNames.includes(name));
  }

  /** Notes the actions that a write can set off, and returns their writes. */
  #followActions(statement: StepStatement, write: Write): Write[] {
    const { type, table } = write;
    const cause = type === "delete" && write.replaces ? "replace" : "other";
    const primaryKey = this.#primaryKeys.get(table) ?? [];
    return this.#definitions.flatMap((one) => {
      if (one.type !== "action" || !this.tables.of(table).includes(one.parent) || one.event !== type) return [];
      // A column outside the primary key may be generated from any other.
      if (!this.#mayChangePrimaryKey(write) && one.parentColumns.every((name) => primaryKey.includes(name))) return [];
      if (one.effect === "restrict") {
        if (!statement.defersForeignKeys) this.restricted.add(statement);
        return [];
      }
      if (!this.cascading.has(statement)) this.cascading.set(statement, cause);
      return { type: one.effect, table: one.table, column: null, replaces: false };
    });
  }
}
