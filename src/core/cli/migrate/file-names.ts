/** What the names of the files in a flat directory tell: their order, and which of them undo others. */
import { allConventions, conventions, plainWords } from "./conventions.ts";

const { flyway } = conventions;

export const isSqlFile = (name: string): boolean => /^[^.].*\.sql$/i.test(name);

export const isFlyway = (names: readonly string[]): boolean =>
  names.some((name) => /^V.*__/i.test(name) && flyway.versionedFile.test(name));

/** Sorts by a key, with `2` before `10`. */
export function sortedByNumbers(names: readonly string[], keyOf = (name: string): string => name): readonly string[] {
  const padded = (name: string): string => keyOf(name).replace(/\d+/g, (digits) => digits.padStart(32, "0"));
  return names.toSorted((a, b) => (padded(a) < padded(b) ? -1 : 1));
}

/** Puts `V1` before `V1.1` and `V1_2`, a snapshot after the step of its version, and repeated files last. */
export function flywayKey(name: string): string {
  // Flyway reads an underscore in a description as a space.
  if (flyway.repeatedFile.test(name)) return `\uffff${name.replace(/\.sql$/i, "").replaceAll("_", " ")}`;
  const version = flyway.versionedFile.exec(name)?.[1]?.replaceAll("_", ".");
  if (version === undefined) return name;
  return flyway.snapshot.test(name) ? `V${version} ~` : `${name[0]}${version} ${name}`;
}

/** Writes a leading date and its time as 14 digits, whatever separates their parts. */
export const timestampKey = (name: string): string =>
  name.replace(/^(?:19|20)\d\d(?:[-_]?\d\d){2}(?:(?:[-_T]?\d\d){2,3})?(?!\d)/, (date) =>
    date.replace(/\D/g, "").padEnd(14, "0"),
  );

export const isMarkedAsUndo = (name: string): boolean =>
  allConventions.some(({ undoFile }) => undoFile?.test(name.toLowerCase()));

const numberOf = (name: string): string | undefined => /\d+(?:[-_.]\d+)*/.exec(name)?.[0];

/** Returns whether a file undoes a step by a tool's rule, rather than by our reading of its name. */
export const isCertainUndo = (name: string, steps: readonly string[]): boolean =>
  conventions.golangMigrate.undoFile.test(name) ||
  (/^U\d/.test(name) && steps.includes(`V${name.slice(1)}`)) ||
  (isMarkedAsUndo(name) && steps.some((step) => numberOf(step) === numberOf(name)));

const wordsOf = (name: string): readonly string[] =>
  name
    .slice(0, -".sql".length)
    .toLowerCase()
    .match(/\d+|\p{L}+/gu) ?? [];

/** Returns the name's words without one that matches, for each that does. */
function stemsOf(name: string, direction: RegExp): readonly string[] {
  const words = wordsOf(name);
  return words.flatMap((word, at) => (direction.test(word) ? words.toSpliced(at, 1).join(" ") : []));
}

/** Returns the files that undo a step. `3_scale_down.sql` only does so beside `3_scale_up.sql` or `3_scale.sql`. */
export function undoFiles(names: readonly string[]): ReadonlySet<string> {
  const upStems = new Set(names.flatMap((name) => stemsOf(name, plainWords.upInName)));
  const wholeNames = new Set(names.map((name) => wordsOf(name).join(" ")));
  // A word in the middle, as in `add_down_payment` beside `add_payment`, tells nothing.
  const extendsOther = (words: readonly string[]): boolean =>
    [0, -1].some(
      (at) => plainWords.downInName.test(words.at(at) ?? "") && wholeNames.has(words.toSpliced(at, 1).join(" ")),
    );
  const isUndo = (name: string): boolean =>
    isMarkedAsUndo(name) ||
    stemsOf(name, plainWords.downInName).some((stem) => upStems.has(stem)) ||
    extendsOther(wordsOf(name));
  return new Set(names.filter(isUndo));
}

/** Returns the steps that this file seems to undo by its name, as `2_rollback.sql` does `2_notes.sql`. */
export function seeminglyUndone(name: string, names: readonly string[]): readonly string[] {
  if (!/^(?:\d+[-_]down\.sql$|(?:rollback|undo|down)[-_]\d)|[-_](?:rollback|undo)\.sql$/.test(name.toLowerCase()))
    return [];
  return names.filter((other) => other !== name && numberOf(other) !== undefined && numberOf(other) === numberOf(name));
}
