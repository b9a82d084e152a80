import { durationWithin } from "../../sql/request/mod.ts";
import type { CommonOptions, ReadLevel } from "./database.ts";
import { failure } from "./failure.ts";

/** The checked options `level` and `freshness`. */
export interface Consistency {
  readonly level: ReadLevel;
  /** 0 means no limit. */
  readonly freshnessMs: number;
}

export const linearizable: Consistency = { level: "linearizable", freshnessMs: 0 };
/** Reads the node's copy, however old. */
export const anyCopy: Consistency = { level: "none", freshnessMs: 0 };

const levels: readonly ReadLevel[] = ["none", "weak", "linearizable", "strong", "auto"];
const freshnessRangeMs = { min: 1, max: 365 * 24 * 3_600_000 };

/** Throws if the options are invalid. */
export function consistencyOf({ level = "linearizable", freshness }: CommonOptions): Consistency {
  if (!levels.includes(level)) throw failure("OPEN_FAILED", `level must be one of ${levels.join(", ")}`);
  if (freshness === undefined) return { level, freshnessMs: 0 };
  if (level !== "none") throw failure("OPEN_FAILED", 'freshness needs level: "none"');
  const parsed = durationWithin("freshness", freshness, freshnessRangeMs);
  if (!parsed.ok) throw failure("OPEN_FAILED", parsed.error);
  return { level, freshnessMs: parsed.value };
}
