/** sql/placement: points a parsed schema at another database with the same definitions, without parsing it again. */
export { ParsedTrees, type Placement } from "./parsed-trees.ts";
export type { StatisticsRow } from "./row-estimates.ts";
