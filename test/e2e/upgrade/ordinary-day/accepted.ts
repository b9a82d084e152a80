import type { AcceptedDifference } from "./comparison.ts";

/** Deliberate differences from the last release. Keep each pattern narrow, so that it hides nothing else. */
export const accepted: readonly AcceptedDifference[] = [
  {
    pattern:
      /^dump of the default database at night, other statements: gained 1 \(-- This dump has only the default database/,
    reason: "A dump of the default database says that it lacks the named ones.",
  },
];
