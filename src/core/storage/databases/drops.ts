/** Writes the record of drops, which `sql/request/drop-record.ts` describes. */
import { nameHash } from "../../sql/request/mod.ts";
import type { DatabaseRows } from "./database-rows.ts";

/** Records that a name is free. `identity` is that of the dropped database, or 0 for a rename. */
export function recordVacated(rows: DatabaseRows, name: string, identity: number): void {
  rows.ensureTable("sqlite_drops");
  const sql = `INSERT INTO sqlite_drops VALUES(?1, ?2, CAST(round(unixepoch('subsec') * 1000) AS INTEGER))
    ON CONFLICT DO UPDATE SET time = max(time, excluded.time)`;
  rows.run(sql, nameHash(name), identity);
}
