import { keepLeases, leasesIn, noLeases } from "../../sql/dump/mod.ts";
import type { SqlConnection } from "../../sql/sqlite/mod.ts";
import { DatabasePages, type DatabaseRows, openOrUnusable, orUnusable } from "../databases/mod.ts";

export type PagesOpener = { openOther(limitMs: number, pages: DatabasePages): SqlConnection };
/** Limits a tenant's triggers and cascades. */
const limitMs = 5_000;

/** Reads a named database's leases. The result writes them into its replacement, or returns an error and changes nothing. */
export function leaseCarrier(
  opener: PagesOpener,
  from: DatabaseRows,
  name: string,
): (to: DatabaseRows) => string | null {
  const using = <T>(rows: DatabaseRows, hasLimits: boolean, use: (connection: SqlConnection) => T): T | null => {
    const database = rows.find(name);
    if (database === null) return null;
    const limits = hasLimits ? database.limits : {};
    const pages = new DatabasePages(rows, { ...database, limits });
    const connection = openOrUnusable(() => opener.openOther(Math.min(limitMs, limits.timeoutMs || limitMs), pages));
    try {
      const result = use(connection);
      connection.transientErrors.requireReported();
      return result;
    } finally {
      connection.close();
      pages.clearTrunks();
    }
  };
  // A load must remain the cure for a damaged database.
  const kept = orUnusable(
    () => using(from, false, leasesIn) ?? noLeases,
    () => noLeases,
  );
  const attempt = (to: DatabaseRows, hasActions: boolean): string | null => {
    to.run("SAVEPOINT leases");
    // The tenant's limits apply to its triggers and cascades, but a database at its quota must keep its leases too.
    const fault = orUnusable(
      () => using(to, hasActions, (connection) => keepLeases(connection, kept, hasActions)),
      String,
    );
    if (fault !== null) to.run("ROLLBACK TO leases");
    to.run("RELEASE leases");
    return fault;
  };
  return (to) => attempt(to, true) && attempt(to, false);
}
