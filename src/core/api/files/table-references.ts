/** What the definition and the foreign keys of an existing table mean for an import into it. */
import { codeOf } from "../../sql/words/mod.ts";
import { literal } from "../../tabular/writing/mod.ts";
import { type ImportRequests, missingParent } from "./import-requests.ts";

export interface TableReferences {
  /** For each foreign key, a phrase that says how a row violates it. */
  readonly violations: readonly string[];
  /** True if the table refers to itself, and has no trigger that could write to another. Its rows may then come in any order. */
  readonly takesAnyOrder: boolean;
  /** True if the table declares `ON CONFLICT REPLACE`, and a replaced row would take rows that refer to it along. */
  readonly cascadesOnConflict: boolean;
  /** True if a row replaces an earlier one with the same key. */
  readonly replacesRows: boolean;
  /** SQLite doesn't count what the triggers of a view store. */
  readonly isView: boolean;
}

export const noReferences: TableReferences = {
  violations: [],
  takesAnyOrder: false,
  cascadesOnConflict: false,
  replacesRows: false,
  isView: false,
};

export async function referencesOf(table: string, requests: Pick<ImportRequests, "read">): Promise<TableReferences> {
  const name = literal(table);
  const rows = await requests.read(
    `SELECT iif(lower("table") = lower(${name}), 'own', 'other'), format('a value of %s has no row in %s', group_concat("from", ' and '), "table")
     FROM pragma_foreign_key_list(${name}) GROUP BY id
     UNION ALL SELECT type, sql FROM sqlite_schema WHERE type != 'index' AND lower(tbl_name) = lower(${name})`,
  );
  const keys = rows.filter(([kind]) => kind === "own" || kind === "other");
  const replaces = rows.some(([kind, sql = ""]) => kind === "table" && codeOf(sql).includes("conflict replace"));
  const actions = `SELECT s.name FROM sqlite_schema s, pragma_foreign_key_list(s.name) k
    WHERE s.type = 'table' AND lower(k."table") = lower(${name}) AND k.on_delete IN ('CASCADE', 'SET NULL', 'SET DEFAULT') LIMIT 1`;
  const cascadesOnConflict = replaces && (await requests.read(actions)).length > 0;
  return {
    violations: keys.map(([, violation = ""]) => violation),
    takesAnyOrder: keys.some(([kind]) => kind === "own") && !rows.some(([kind]) => kind === "trigger"),
    cascadesOnConflict,
    replacesRows: replaces && !cascadesOnConflict,
    isView: rows.some(([kind]) => kind === "view"),
  };
}

/** Adds the possible causes to SQLite's message for a missing parent, which names none. */
export const withCause = (message: string, { violations }: TableReferences): string =>
  message.endsWith(missingParent) && violations.length > 0
    ? `${message}: ${violations.join(", or ")}. Correct the file, or import the parent rows first`
    : message;
