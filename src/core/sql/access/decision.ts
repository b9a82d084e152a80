/**
 * A token needs rights for what its own SQL does, including the views that it uses. It needs none for what the schema's triggers and
 * foreign keys do in response, because an administrator has written those.
 *
 * Two sources tell what a statement does. SQLite's authorizer reports the writes, but misses some reads (USING, NATURAL, the copying of a
 * whole table) and the deletions of REPLACE. The bytecode shows these. Both also contain the work of foreign keys, which the text
 * tells apart: a write changes only its target, it can read another table only through a subquery, `IN table` or FROM, and only if the name is in
 * its text or in that of its views. A plain INSERT reads nothing.
 *
 * A rule that takes an action away from `*` protects nothing if its name is misspelled, or its table was renamed. Any table without a rule
 * could then be the one that was meant, so `*` doesn't grant that action until the name exists.
 *
 * Each function returns the reason for a refusal, or null. All names are case-folded.
 *
 * A name that occurs in the text by coincidence can only cause a refusal. Modules keep their own statements prepared across users, so the
 * decision uses their definitions instead: reading a shadow table needs the right to its virtual table, and reading an FTS5 index or
 * vocabulary needs the right to its source.
 */
import { type TableAction, type TableRights, tableActions } from "../../base/mod.ts";
import { pragmaRefusal } from "./pragmas.ts";
import type { Relations } from "./relations.ts";
import type { StatementShape } from "./statement-shape.ts";

export interface Access {
  readonly table: string;
  readonly action: TableAction;
}

/** What a compiled statement does, apart from its triggers. */
export interface Program {
  readonly accesses: readonly Access[];
  readonly functions: ReadonlySet<string>;
  /** See `Relations.namedIn`. */
  readonly named: ReadonlySet<string>;
}

const schemaTable = /^sqlite_(?:temp_)?(?:master|schema)$/;
/** Table-valued functions that read no table, or only through statements that `nestedRefusal` sees at each call. */
const openFunction = /^(?:jsonb?_(?:each|tree)|vector_top_k)$/;
/** Writing to them would disturb other clients, so that takes a rule of their own. */
const coordinationTables = ["quolite_migrations", "quolite_leases"];
const verbs = { read: "read", insert: "insert into", update: "update", delete: "delete from" } as const;

const mayNot = (what: string): string => `not authorized: this token may not ${what}`;
const denial = ({ table, action }: Access): string => mayNot(`${verbs[action]} table ${table}`);

export const schemaRefusal = (name: string | null): string =>
  mayNot(name === null ? "change the schema" : `change the schema of ${name}`);

export const verbRefusal = (verb: string): string =>
  mayNot(`run ${verb.toUpperCase()}, because it is limited to the rows of tables`);

/** Decides about a statement that reads or changes rows. */
export function statementRefusal(
  rights: TableRights,
  relations: Relations,
  shape: StatementShape,
  program: Program,
): string | null {
  // It reads the shadow tables of any R-tree.
  if (program.functions.has("rtreecheck")) return mayNot("call rtreecheck");
  const isWrite = program.accesses.some(({ action }) => action !== "read");
  // Unless SQLite confirms the target, everything counts as the statement's own work.
  const target = program.accesses.find(({ table, action }) => action !== "read" && table === shape.target)?.table;
  const isOwn = ({ table, action }: Access): boolean => {
    if (target === undefined) return true;
    if (action !== "read") return table === target;
    if (shape.isPlainInsert) return false;
    if (!relations.has(table)) return true;
    return shape.mayReadOthers || relations.isView(target) ? program.named.has(table) : table === target;
  };
  const accesses = program.accesses.filter(isOwn);
  // The index is only known when the search runs, and a refusal then could leave the rows that were written before it.
  if (isWrite && accesses.some(({ table }) => table === "vector_top_k"))
    for (const table of relations.withVectorIndex) accesses.push({ table, action: "read" });
  for (const access of accesses) {
    for (const action of neededActions(relations, shape, access)) {
      const refusal = accessRefusal(rights, relations, { table: access.table, action });
      if (refusal !== null) return refusal;
    }
  }
  return null;
}

function neededActions(relations: Relations, shape: StatementShape, { table, action }: Access): readonly TableAction[] {
  if (action === "read") return [action];
  // This is how FTS5 takes commands, such as 'delete-all' and 'rebuild'.
  if (shape.listsTableAsColumn && relations.isVirtual(table)) return tableActions;
  const needed: TableAction[] = [action];
  if (shape.replaces) needed.push("delete");
  if (shape.returns || action !== "insert") needed.push("read");
  return needed;
}

/**
 * Decides about the SQL that a module or a function runs while a statement is running. Modules keep their statements for shadow tables
 * prepared across users, so these are governed by the right to the virtual table, which `statementRefusal` has checked.
 */
export function nestedRefusal(rights: TableRights, relations: Relations, access: Access): string | null {
  const { table, action } = access;
  // A module declares its columns when it is first used, and an R-tree also looks up its size.
  const isSetup = schemaTable.test(table) || (table === "sqlite_stat1" && action === "read");
  // An R-tree prepares a query of itself to name the column of a violated constraint.
  const isOwnQuery = action === "read" && relations.isInSchema(table) && relations.isVirtual(table);
  return isSetup || isOwnQuery || relations.isShadow(table) ? null : accessRefusal(rights, relations, access);
}

function accessRefusal(rights: TableRights, relations: Relations, access: Access): string | null {
  const { table, action } = access;
  if (action !== "read") return ruleRefusal(rights, relations, access);
  if (!relations.isInSchema(table)) {
    if (schemaTable.test(table) || openFunction.test(table)) return null;
    if (table.startsWith("pragma_")) return pragmaRefusal(table.slice("pragma_".length), null);
  }
  for (const revealed of relations.revealedBy(table)) {
    const refusal = ruleRefusal(rights, relations, { table: revealed, action });
    if (refusal !== null) return refusal;
  }
  return null;
}

function ruleRefusal(rights: TableRights, relations: Relations, access: Access): string | null {
  if (!isGranted(rights, relations, access)) return denial(access);
  if (rights.named.has(access.table) || relations.isShadow(access.table)) return null;
  for (const [name, actions] of rights.named) {
    // The coordination tables are created on first use.
    if (!actions.has(access.action) && !relations.has(name) && !coordinationTables.includes(name))
      return `${denial(access)}, because its rules make an exception to "*" for the table ${name}, which doesn't exist: create that table, or replace the token if the name is misspelled or has changed`;
  }
  return null;
}

function isGranted(rights: TableRights, relations: Relations, { table, action }: Access): boolean {
  // Statistics, sequences and pages tell about every table, and quolite's own tables hold the tokens and all tenants.
  if (table.startsWith("sqlite_") || table === "dbstat") return false;
  const own = rights.named.get(table);
  // `revealedBy` adds its virtual table.
  if (relations.isShadow(table)) return action === "read" && own?.has(action) !== false;
  if (own !== undefined) return own.has(action);
  return rights.others.has(action) && (action === "read" || !coordinationTables.includes(table));
}
