/** Turns the steps that a caller gives into those that a plan is made of. */
import { failure, type MigrationStep } from "../calls/mod.ts";
import { hashOfTokens } from "./record.ts";
import { withSemicolons } from "./steps.ts";

export interface KnownStep {
  /** Its position among the given steps, counted from 1. */
  readonly number: number;
  readonly name: string | null;
  readonly sql: string;
  /** The hash with which it is recorded. */
  readonly hash: string;
  /** Returns whether a recorded hash stands for this step, unedited. */
  matches(hash: string): boolean;
  /** False if its text is unknown, so that only its name identifies it. */
  readonly isReadable: boolean;
  /** Whether new steps may be placed before it. */
  readonly isUnordered?: boolean | undefined;
  /** The time in Drizzle's journal. */
  readonly createdMs?: number | undefined;
  /** Why it can't run. */
  readonly refusal?: string | undefined;
}

export const labelOf = ({ name, number }: KnownStep): string => name ?? `step ${number}`;

export function knownSteps(steps: readonly MigrationStep[]): readonly KnownStep[] {
  const expected = "the steps must be an array of strings with SQL, or of { name, sql } with different names";
  if (!Array.isArray(steps)) throw failure("ARGS_INVALID", expected);
  const names = new Set<string | null>();
  return Array.from(steps, (given: MigrationStep, at) => {
    const step = typeof given === "string" ? { name: null, sql: given } : { ...given };
    const hasOwnName = typeof step.name === "string" && /^[^\0]+$/.test(step.name) && !names.has(step.name);
    if (typeof given !== "string" && !(hasOwnName && typeof step.sql === "string"))
      throw failure("ARGS_INVALID", expected);
    names.add(step.name);
    const hash = hashOfTokens(withSemicolons(step.sql));
    return { isReadable: true, ...step, number: at + 1, hash, matches: (recorded: string) => recorded === hash };
  });
}
