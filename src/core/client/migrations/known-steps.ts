/** Turns the steps that a caller gives into those that a plan is made of. */
import { failure, type MigrationStep } from "../calls/mod.ts";
import { type Comment, type Direction, scriptOf, toolDirection, upSection, withoutDown } from "./markers.ts";
import { hashOfTokens } from "./record.ts";
import { withSemicolons } from "./steps.ts";

export interface KnownStep {
  /** Its position among the given steps, counted from 1. */
  readonly number: number;
  readonly name: string | null;
  /** The SQL that applies it, on its original lines. */
  readonly sql: string;
  /** The hash with which it is recorded. */
  readonly hash: string;
  /** Returns whether a recorded hash stands for this step, unedited. */
  matches(hash: string): boolean;
  /** False if its text is unknown, so that only its name identifies it. */
  readonly isReadable: boolean;
  /** Whether new steps may be placed before it. */
  readonly isUnordered?: boolean | undefined;
  /** Why it can't run. */
  readonly refusal?: string | undefined;
}

/** A step as `quolite migrate` gives it. The library's callers give only a name and the whole text of a file. */
interface GivenStep extends Partial<Pick<KnownStep, "isReadable" | "isUnordered" | "refusal">> {
  readonly name: string | null;
  readonly sql: string;
  /** Whether Flyway would substitute `${…}` in it. */
  readonly hasPlaceholders?: boolean;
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
    return knownStep(step, at + 1);
  });
}

const hashOf = (sql: string): string => hashOfTokens(withSemicolons(sql));

function knownStep(step: GivenStep, number: number): KnownStep {
  const { isReadable = true } = step;
  const { sql, refusal } = upSection(step.sql, step.hasPlaceholders);
  const hash = hashOf(sql);
  let earlier: readonly string[] | undefined;
  const matches = (recorded: string): boolean => {
    if (!isReadable || recorded === hash) return isReadable;
    earlier ??= earlierHashes(step.sql);
    return earlier.includes(recorded);
  };
  return { ...step, number, sql, hash, matches, isReadable, refusal: step.refusal ?? refusal };
}

/** The comments at which releases up to 0.8.0 may have cut a file, such as `-- == UP ==`, `-- Down: drop it` or `-- Rollback`. */
const upHeading = /^\W+(?:migrat(?:e|ion):? )?up(?: migration| script)?(?:\W*$|\s*[:(]| - )/;
const downHeading =
  /^\W+(?:migrat(?:e|ion):? )?(?:down(?: migration| script)?(?:\W*$|\s*[:(]| [-/] )|(?:rollback|undo|revert|downgrade)(?: migration| script| sql)?\W*$)/;
/** Only so many headings are tried as the first cut, which keeps the time linear. */
const firstCutsMax = 16;

function headingDirection(comment: Comment): Direction | undefined {
  if (comment.beginsLine && downHeading.test(comment.lowerCase)) return "down";
  return comment.beginsLine && upHeading.test(comment.lowerCase) ? "up" : toolDirection(comment);
}

/**
 * Returns the hashes that releases up to 0.8.0 can have recorded for this file, even if it has been marked since. They ran all of it, or judged
 * from the SQL at which heading its down sections begin. So each heading is tried, and an edit above it still changes every hash.
 */
function earlierHashes(file: string): readonly string[] {
  const script = scriptOf(file);
  const headings = script.comments.flatMap((comment) => {
    const direction = headingDirection(comment);
    return direction === undefined ? [] : [[comment, direction] as const];
  });
  const firstCuts = headings.flatMap(([, direction], at) => (direction === "down" ? at : [])).slice(0, firstCutsMax);
  const cutFrom = (first: number): string => {
    // The statement above a heading may lack its semicolon, but later comments within statements were no headings.
    const markers = headings.slice(first).filter(([{ isInStatement }], at) => at === 0 || !isInStatement);
    return withoutDown(script, new Map(markers));
  };
  return [file, ...firstCuts.map(cutFrom)].map(hashOf);
}
