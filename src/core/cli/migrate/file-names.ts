/** What the names of files tell: their order, and which of them undo others. */

export const flyway = {
  /** Names with a version of several parts, by which they are ordered. */
  versioned: /^[VB](\d+(?:[._]\d+)*)(?:__|\.sql$)/i,
  /** A file that sums up all earlier steps. */
  snapshot: /^B\d+(?:[._]\d+)*__/,
  /** Files that Flyway runs repeatedly, after all others. We run them once. */
  repeated: /^R__|^afterMigrate(?:Applied)?(?:__|\.sql$)/,
  callback: /^(?:(?:before|after)[A-Z][A-Za-z]+|createSchema)(?:__|\.sql$)/,
} as const;

/** The files in which tools keep the SQL that undoes a step, by their names in lower case. */
const undoFiles = {
  diesel: /^down\.sql$/,
  golangMigrate: /\.down\.sql$/,
  postgrator: /^\d+\.undo\.|\.undo\.sql$/,
  yoyo: /(?:^|\.)rollback\.sql$/,
  flyway: /^u\d+(?:[._]\d+)*(?:__|\.sql$)/,
} as const;

export const baseName = (path: string): string => path.slice(path.lastIndexOf("/") + 1);

/** Returns whether a file has SQL, and no tool's name for SQL that undoes a step. */
export const isForwardSql = (name: string): boolean =>
  /^[^.].*\.sql$/i.test(name) && !Object.values(undoFiles).some((pattern) => pattern.test(name.toLowerCase()));

export const isFlyway = (names: readonly string[]): boolean =>
  names.some((name) => /^V.*__/i.test(name) && flyway.versioned.test(name));

/** Sorts by a key, with `2` before `10`. */
export function sortedByNumbers(names: readonly string[], keyOf: (name: string) => string): readonly string[] {
  const padded = (name: string): string => keyOf(name).replace(/\d+/g, (digits) => digits.padStart(32, "0"));
  return names.toSorted((a, b) => (padded(a) < padded(b) ? -1 : 1));
}

/** Puts `V1` before `V1.1` and `V1_2`, a snapshot after the step of its version, and repeated files last. */
export function flywayKey(path: string): string {
  const name = baseName(path);
  // Flyway reads an underscore in a description as a space.
  if (flyway.repeated.test(name)) return `\uffff${name.replace(/\.sql$/i, "").replaceAll("_", " ")}`;
  const version = flyway.versioned.exec(name)?.[1]?.replaceAll("_", ".");
  if (version === undefined) return name;
  return flyway.snapshot.test(name) ? `V${version} ~` : `${name[0]}${version} ${name}`;
}

/** Writes a leading date and its time as 14 digits, whatever separates their parts. */
export const timestampKey = (name: string): string =>
  name.replace(/^(?:19|20)\d\d(?:[-_]?\d\d){2}(?:(?:[-_T]?\d\d){2,3})?(?!\d)/, (date) =>
    date.replace(/\D/g, "").padEnd(14, "0"),
  );

const upWord = /^(?:up|do|upgrade|forward|apply)$/;
const undoWord = /^(?:down|downgrade|rollback|undo|revert|reverse)$/;

const wordsOf = (name: string): readonly string[] =>
  name.match(/\p{Lu}?\p{Ll}+|\p{L}+/gu)?.map((word) => word.toLowerCase()) ?? [];
/** `U1_notes.sql` is a near miss of Flyway's name. */
const suggestsUndo = (name: string): boolean => /^u\d/i.test(name) || wordsOf(name).some((word) => undoWord.test(word));

/** What a step shares with the file that undoes it: its number, or else its other words. */
const subjectOf = (name: string): string =>
  /0*(\d+(?:[-_.]\d+)*)/.exec(name)?.[1] ??
  wordsOf(name)
    .filter((word) => !upWord.test(word) && !undoWord.test(word))
    .join(" ");

/** Maps each file that may undo another to that one. `2_rollback.sql` may undo `2_notes.sql`, but `3_revert_prices.sql` alone is a step. */
export function possibleUndos(names: readonly string[]): ReadonlyMap<string, string> {
  const numbered = names.find((name) => /\d/.test(name));
  const undone = new Map<string, string>();
  // Without a number, `undo_all.sql` would run after all the steps.
  for (const name of names)
    if (numbered !== undefined && !/\d/.test(name) && undoWord.test(wordsOf(name)[0] ?? "")) undone.set(name, numbered);
  for (const group of Map.groupBy(names, subjectOf).values()) {
    const step = group.find((name) => !suggestsUndo(name)) ?? group[0];
    for (const name of group) if (step !== undefined && name !== step && suggestsUndo(name)) undone.set(name, step);
  }
  return undone;
}
