import type { AcceptedDifference } from "./comparison.ts";

/** Deliberate differences from the last release. Keep each pattern narrow, so that it hides nothing else. */
export const accepted: readonly AcceptedDifference[] = [];
