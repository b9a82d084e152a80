import type { AcceptedDifference } from "./comparison.ts";

/** Deliberate differences from the last release. Keep each pattern narrow, so that it hides nothing else. */
export const accepted: readonly AcceptedDifference[] = [
  {
    pattern: /^dump of (?:shop-1|the default database) at night, sqlite_stat1: gained \d+ \(.*,NULL,'100'\)\)$/,
    reason: "Small tables get row counts, in the default database and in a tenant with a large table.",
  },
  {
    pattern: /^dump of the default database at night, sqlite_master: gained 1 \(ANALYZE "sqlite_master";\)$/,
    reason: "This statement creates the table of those row counts.",
  },
  {
    pattern: /^maintenance, bytes written: 1\d{4} instead of \d+$/,
    reason: "The first pass writes the default database's row counts.",
  },
];
