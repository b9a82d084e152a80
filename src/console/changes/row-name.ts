import { lineOf } from "../parts/wording.ts";
import type { Change } from "../sql/changes.ts";
import { tableNamed } from "../state/schema.ts";

const keyLengthMax = 48;

/** Returns the rowid of a changed row, or its primary key if it has no rowid. */
export function rowName({ table, before, after = before, new_row_id, old_row_id }: Change): string {
  const known = tableNamed(table);
  const keys =
    known?.rowid === null
      ? known.columns.filter(({ isKey }) => isKey).map(({ name }) => after?.[name])
      : [new_row_id ?? old_row_id];
  return keys.flatMap((key) => (key == null ? [] : [lineOf(key, keyLengthMax)])).join(", ");
}
