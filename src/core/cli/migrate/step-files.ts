/** Reads the steps of a migration from a directory. The client cuts their down sections, as it does for the library's callers. */
import { readText } from "../../ports/mod.ts";
import { readScript, withLineFeeds } from "../shell/mod.ts";
import { baseName, flyway, isFlyway } from "./file-names.ts";
import { type Reader, type StepFile, stepFilesOf } from "./layouts.ts";

export interface DirectoryStep extends StepFile {
  /** The whole text of the file. */
  readonly sql: string;
  /** False if the file can't be decoded. */
  readonly isReadable?: boolean;
  /** Whether new files may sort before this one after it has run. */
  readonly isUnordered?: boolean;
  readonly hasPlaceholders?: boolean;
}

/** Returns the steps in order. Throws an error for the user. */
export function readDirectory(files: Reader, dir: string): readonly DirectoryStep[] {
  const all = stepFilesOf(files, dir).map((file) => readStep(files, dir, file));
  if (all.length === 0) throw new Error(`expected NAME.sql, NAME/migration.sql or NAME/up.sql in ${dir}, found none`);
  if (isFlyway(all.map(({ name }) => baseName(name))))
    return withoutSnapshots(all, ({ name }) => flyway.snapshot.test(baseName(name))).map((step) =>
      flywayStep(files, dir, step),
    );
  // MyBatis runs this file only with a command of its own.
  const usesMyBatis = all.some(({ sql }) => /^--\s*\/\/\s*@UNDO\b/im.test(sql));
  const steps = all.filter(({ name }) => !usesMyBatis || name !== "bootstrap.sql");
  return withDependenciesChecked(withoutSnapshots(steps, ({ sql }) => /^-- atlas:checkpoint\b/.test(sql)));
}

function readStep(files: Reader, dir: string, file: StepFile): DirectoryStep {
  if (!/\.sql$/i.test(file.name))
    return { ...file, sql: "", refusal: "this step is a program: replace it with a SQL file" };
  const script = readScript(files, `${dir}/${file.name}`);
  if (script === null) throw new Error(`${dir}/${file.name} is missing`);
  if (!script.ok) return { ...file, sql: "", isReadable: false, refusal: file.refusal ?? script.error };
  // SQLite doesn't end a comment at a lone CR.
  return { ...file, sql: script.value.includes("\n") ? script.value : withLineFeeds(script.value) };
}

/** A snapshot sums up all earlier steps, so it only runs if they are gone. */
function withoutSnapshots(
  steps: readonly DirectoryStep[],
  isSnapshot: (step: DirectoryStep) => boolean,
): readonly DirectoryStep[] {
  const firstOrdinary = steps.findIndex((step) => !isSnapshot(step));
  const start = firstOrdinary < 0 ? steps.at(-1) : steps[firstOrdinary - 1];
  return steps.filter((step) => step === start || !isSnapshot(step));
}

function flywayStep(files: Reader, dir: string, step: DirectoryStep): DirectoryStep {
  const isUnordered = flyway.repeated.test(baseName(step.name));
  if (!isUnordered && flyway.callback.test(step.name))
    throw new Error(
      `Flyway's callbacks don't run, but ${dir}/${step.name} is one: move its SQL into a step if it is needed, and remove the file`,
    );
  const settings = readText(files, `${dir}/${step.name}.conf`) ?? "";
  return { ...step, isUnordered, hasPlaceholders: !/^[ \t]*placeholderReplacement *= *false\b/m.test(settings) };
}

/** yoyo orders its steps by `-- depends:`, and we order them by name, so the two must agree. */
function withDependenciesChecked(steps: readonly DirectoryStep[]): readonly DirectoryStep[] {
  const positions = new Map(steps.map(({ name }, at) => [name.replace(/\.\w+$/, ""), at]));
  return steps.map((step, at) => {
    const dependencies = step.sql.match(/(?<=^-- ?depends:).*/gm)?.flatMap((line) => line.split(/\s+/));
    const later = dependencies?.find((stem) => (positions.get(stem) ?? at) > at);
    if (later === undefined) return step;
    return { ...step, refusal: `this step depends on ${later}, but its name sorts before that one: rename it` };
  });
}
