import type { NodeHost } from "../../cluster/host/mod.ts";
import { asOwnSql } from "../../sql/results/mod.ts";

/**
 * Reads one of this node's internal tables on the main thread, because clients' reads can occupy every reader thread. The table counts as
 * empty until its first row creates it. Returns null if the main thread can't read now.
 */
export async function urgentRows<Row>(
  { shortReads }: Pick<NodeHost, "shortReads">,
  table: string,
  sql: string,
  values: readonly string[],
): Promise<readonly Row[] | null> {
  const rows: unknown = await shortReads.urgentQuery(asOwnSql(sql), values);
  if (rows !== null) return rows as readonly Row[];
  const columns = await shortReads.urgentQuery(asOwnSql(`SELECT 1 FROM pragma_table_info('${table}')`), []);
  return columns?.length === 0 ? [] : null;
}
