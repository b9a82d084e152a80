import { readScript, withLineFeeds } from "../shell/mod.ts";
import { conventions } from "./conventions.ts";
import { isFlyway, isSqlFile, seeminglyUndone } from "./file-names.ts";
import { type Layout, layoutOf, type Reader, sqlFilesBelow } from "./layouts.ts";
import { linesWithSql, type UpSection, upSection } from "./sections.ts";
import { mayUndo } from "./undoing.ts";

export interface DirectoryStep {
  /** The file's path, relative to the directory. */
  readonly name: string;
  /** The part of the file that applies the step, on its original lines. */
  readonly sql: string;
  /** Whether new files may sort before this one after it has run. */
  readonly isUnordered?: boolean;
  /** The time in Drizzle's journal. */
  readonly createdMs?: number | undefined;
  /** Why the file can't run. That only matters while the step is pending. */
  readonly refusal?: string;
}

export interface Directory {
  readonly steps: readonly DirectoryStep[];
  readonly warnings: readonly string[];
}

/** Reads the steps of a migration from a directory, in order. Throws an error for the user. */
export function readDirectory(files: Reader, dir: string): Directory {
  const layout = layoutOf(files, dir);
  const skipped = skippedFileWarnings(sqlFilesBelow(files, dir), layout);
  if (layout.names.length === 0)
    throw new Error(
      [`expected NAME.sql, NAME/migration.sql or NAME/up.sql in ${dir}, found none`, ...skipped].join("; "),
    );
  const read = layout.names
    .map((name) => readStepFile(files, dir, name))
    .map((file, _, all) => withNameChecked(file, all));
  const usesFlyway = isFlyway(layout.names);
  const skipReasons = skipReasonsOf(read, usesFlyway);
  const steps: DirectoryStep[] = [];
  const warnings = (layout.presumedUndo ?? []).flatMap((name) => presumedUndoWarning(files, dir, name) ?? []);
  for (const { name, sql, refusal, warnings: ownWarnings = [] } of read) {
    if (skipReasons.has(name)) {
      warnings.push(`${name} is skipped, because ${skipReasons.get(name)}`);
      continue;
    }
    for (const warning of ownWarnings) warnings.push(`${name}: ${warning}`);
    // Flyway's substitution can be turned off, so the text may be meant as it is.
    const placeholder = usesFlyway ? /\$\{[\w:.-]+\}/.exec(sql) : null;
    if (placeholder) warnings.push(`${name}: Flyway's placeholder ${placeholder[0]} is not substituted`);
    const isUnordered = usesFlyway && conventions.flyway.repeatedFile.test(name);
    const createdMs = layout.createdMs?.get(name);
    steps.push({ name, sql, createdMs, ...(isUnordered && { isUnordered }), ...(refusal && { refusal }) });
  }
  return { steps, warnings: [...warnings, ...skipped] };
}

interface StepFile extends Partial<UpSection> {
  readonly name: string;
  readonly sql: string;
}

function readStepFile(files: Reader, dir: string, name: string): StepFile {
  if (!isSqlFile(name)) return { name, sql: "", refusal: "this step is a program: replace it with a SQL file" };
  const script = readScript(files, `${dir}/${name}`);
  if (script === null) throw new Error(`${dir}/${name} is missing`);
  if (!script.ok) return { name, sql: "", refusal: script.error };
  // SQLite doesn't end a comment at a lone CR.
  return { ...upSection(script.value.includes("\n") ? script.value : withLineFeeds(script.value)), name };
}

function presumedUndoWarning(files: Reader, dir: string, name: string): string | null {
  const script = readScript(files, `${dir}/${name}`);
  const lines = linesWithSql(withLineFeeds(script?.ok ? script.value : ""), 0);
  if (lines === null) return null;
  const cure = "end its name with .down.sql if it does, or else give it a number and a name of its own";
  return `${name} is skipped (${lines}), because its name suggests that it undoes a step: ${cure}`;
}

/** Refuses a file if both its name and its SQL suggest that it undoes another, and warns if only its name does. */
function withNameChecked(file: StepFile, all: readonly StepFile[]): StepFile {
  const suspects = seeminglyUndone(
    file.name,
    all.map(({ name }) => name),
  );
  if (suspects.length === 0) return file;
  const cure = "end its name with .down.sql, or give it a number of its own";
  const undone = all.find(({ name, sql }) => suspects.includes(name) && mayUndo(file.sql, sql));
  if (undone) return { ...file, refusal: `this file seems to undo ${undone.name}: ${cure}` };
  const warning = `this file runs as a step, although its name suggests that it undoes ${suspects[0]}: ${cure}`;
  return { ...file, warnings: [...(file.warnings ?? []), warning] };
}

/** Returns why hooks and snapshots are no steps, by their names. A snapshot only runs if the steps that it sums up are gone. */
function skipReasonsOf(read: readonly StepFile[], usesFlyway: boolean): ReadonlyMap<string, string> {
  const { flyway, atlas } = conventions;
  const used = [...new Set(read.map(({ convention }) => convention)), usesFlyway ? flyway : undefined];
  const isSnapshot = ({ name, sql }: StepFile): boolean =>
    usesFlyway ? flyway.snapshot.test(name) : atlas.snapshot.test(sql);
  const firstOrdinary = read.findIndex((file) => !isSnapshot(file));
  const start = firstOrdinary < 0 ? read.at(-1) : read[firstOrdinary - 1];
  const reasons = new Map<string, string>();
  for (const file of read) {
    const owner = used.find((convention) => convention?.hookFile?.test(file.name));
    if (owner && !owner.repeatedFile?.test(file.name)) reasons.set(file.name, `${owner.tool} doesn't run it as a step`);
    if (isSnapshot(file) && file !== start) reasons.set(file.name, "it sums up steps that other files apply");
  }
  return reasons;
}

/** Returns one warning for each stray file, and one for each subdirectory with such files. */
function skippedFileWarnings(
  paths: readonly string[],
  { names, skipReason, presumedUndo = [] }: Layout,
): readonly string[] {
  const known = new Set([...names, ...presumedUndo]);
  const groups = Map.groupBy(
    paths.filter((path) => !known.has(path)),
    (path) => path.split("/")[0],
  );
  return [...groups].map(([top, [first, ...others]]) => {
    const more = others.length === 0 ? "" : ` (like ${others.length} more in ${top})`;
    return `${first} is skipped${more}, because ${skipReason}`;
  });
}
