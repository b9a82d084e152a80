import type { AcceptedDifference } from "./comparison.ts";

/** Deliberate differences from the last release. Keep each pattern narrow, so that it hides nothing else. */
export const accepted: readonly AcceptedDifference[] = [
  {
    pattern: /^dump of (the default database|shop-0) at night, sqlite_(master|stat1): lost (?!.*gained)/,
    reason: "A database without a table of 10,000 rows gets no automatic statistics.",
  },
  {
    pattern: /^dump of shop-1 at night, sqlite_stat1: lost 4 (?!.*gained)/,
    reason: "Only the large table gets automatic statistics, and the four small ones don't.",
  },
];
