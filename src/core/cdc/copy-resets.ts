/**
 * A webhook gets only row changes, but a mirror also goes out of date when tables or databases change as a whole. Such a change is sent as
 * a reset, which names what the receiver has to drop or read again. A rename drops one name and creates another.
 */
import { waitingPrefix } from "../base/mod.ts";
import { readDefinitionChange, unquoted } from "../sql/words/mod.ts";
import type { ChangedTable, DatabaseReset, ResetReason, SchemaChange } from "../storage/rows/mod.ts";

export interface CopyReset {
  readonly reason: ResetReason | "altered";
  /** Absent if the reset concerns the whole database. */
  readonly table?: string;
}

export type TableFilter = (table: Pick<ChangedTable, "name" | "isInternal">) => boolean;

const decoder = new TextDecoder();

function tableResets(sql: string): readonly Required<CopyReset>[] {
  const change = readDefinitionChange(sql);
  if (change === null) return [];
  const table = unquoted(change.table);
  switch (change.type) {
    case "drop":
      return [{ reason: "dropped", table }];
    case "alter":
      return [{ reason: "altered", table }];
    case "rename":
      return [
        { reason: "dropped", table },
        { reason: "created", table: unquoted(change.newName) },
      ];
  }
}

/** Returns the resets for a change without rows, except for those of tables that the receiver doesn't get. */
export function resetsOf(change: SchemaChange | DatabaseReset, hasTable: TableFilter): readonly CopyReset[] {
  if (change.type === "reset") return [{ reason: change.reason }];
  return tableResets(decoder.decode(change.text)).filter(
    ({ table: name }) => !name.startsWith(waitingPrefix) && hasTable({ name, isInternal: name.startsWith("sqlite_") }),
  );
}
