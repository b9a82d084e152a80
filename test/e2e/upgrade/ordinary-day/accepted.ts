import type { AcceptedDifference } from "./comparison.ts";

/** Deliberate differences from the last release. Keep each pattern narrow, so that it hides nothing else. */
export const accepted: readonly AcceptedDifference[] = [
  {
    pattern: /^dump of the default database at night, sqlite_stat1: gained \d+ \(.*,NULL,'100'\)\)$/,
    reason: "The small tables of the default database get row counts.",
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
