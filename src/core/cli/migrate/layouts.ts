/** Finds the files of a directory that may be steps: in a journal, one in each subdirectory, or side by side. */
import { messageOf } from "../../base/mod.ts";
import { FileError, type Files, readText } from "../../ports/mod.ts";
import {
  baseName,
  flyway,
  flywayKey,
  isFlyway,
  isForwardSql,
  possibleUndos,
  sortedByNumbers,
  timestampKey,
} from "./file-names.ts";

export type Reader = Pick<Files, "exists" | "list" | "open">;

export interface StepFile {
  /** The file's path, relative to the directory. */
  readonly name: string;
  /** Why the file can't run. That only matters while the step is pending. */
  readonly refusal?: string | undefined;
}

/** Steps that are programs, by their name and by what they must contain. */
const programs: Readonly<Record<string, { readonly name: RegExp; readonly text?: RegExp }>> = {
  flyway: { name: /^V\d[\d._]*__.*\.(?:java|kt|scala|py|sh|bash|ps1|bat|cmd)$/ },
  goose: { name: /^\d+_.*(?<!_test)\.go$/, text: /\bgoose\b/ },
  postgrator: { name: /^\d+\.do\.(?:.*\.)?[cm]?js$/ },
  yoyo: { name: /^\d.*\.py$/, text: /\byoyo\b/ },
};

const prismaFile = "migration.sql";
const dieselFile = "up.sql";
const journalName = "meta/_journal.json";
const searchDepthMax = 8;
const setAside = "or else move it into a folder named archive";

const isNumbered = (name: string): boolean => /^v?\d/i.test(name);

const subdirectories = (files: Reader, dir: string): readonly string[] =>
  files.list(dir, "directories").filter((name) => !/^(?:\.|(?:node_modules|_?archived?)$)/i.test(name));

/** Returns the files in the order in which they run. */
export function stepFilesOf(files: Reader, dir: string): readonly StepFile[] {
  const names = fileNames(files, dir);
  const paths = sqlFilesBelow(files, dir);
  return (
    journalLayout(files, dir, paths) ??
    nestedLayout(files, dir, paths) ??
    flatLayout([...paths, ...names.filter((name) => isProgram(files, dir, name))])
  );
}

function fileNames(files: Reader, dir: string): readonly string[] {
  if (!files.exists(dir)) throw new Error(`the directory ${dir} does not exist`);
  try {
    return files.list(dir);
  } catch (error) {
    if (!(error instanceof FileError) || error.code !== "ENOTDIR") throw error;
    throw new Error(`expected a directory, but ${dir} is a file: pass the directory that has all the steps`);
  }
}

const isProgram = (files: Reader, dir: string, name: string): boolean =>
  Object.values(programs).some(
    (program) => program.name.test(name) && (program.text?.test(readText(files, `${dir}/${name}`) ?? "") ?? true),
  );

/** Returns the relative paths of the SQL files in and below a directory, except for those that undo a step. */
function sqlFilesBelow(files: Reader, dir: string, depth = 0): readonly string[] {
  if (depth > searchDepthMax) return [];
  try {
    const deeper = subdirectories(files, dir).flatMap((name) =>
      sqlFilesBelow(files, `${dir}/${name}`, depth + 1).map((path) => `${name}/${path}`),
    );
    return [...files.list(dir).filter(isForwardSql), ...deeper];
  } catch (error) {
    // A subdirectory that we may not read, such as `lost+found`, must not stop a deployment.
    if (error instanceof FileError) return [];
    throw error;
  }
}

/** Returns a file that is numbered like a step, but is not among the steps. */
function strayOf(paths: readonly string[], steps: readonly StepFile[]): string | undefined {
  const names = new Set(steps.map(({ name }) => name));
  return paths.find((path) => isNumbered(baseName(path)) && !names.has(path));
}

function journalLayout(files: Reader, dir: string, paths: readonly string[]): readonly StepFile[] | null {
  const journal = readText(files, `${dir}/${journalName}`);
  if (journal === null) return null;
  let steps: readonly StepFile[];
  try {
    const entries: readonly { readonly tag: string }[] = JSON.parse(journal).entries;
    steps = entries.map(({ tag }) => ({ name: `${tag}.sql` }));
  } catch (error) {
    throw new Error(`expected Drizzle's list of entries in ${dir}/${journalName}: ${messageOf(error)}`);
  }
  const stray = strayOf(paths, steps);
  if (stray === undefined) return steps;
  throw new Error(`${journalName} doesn't list ${dir}/${stray}: add it to the journal if it is a step, ${setAside}`);
}

function nestedLayout(files: Reader, dir: string, paths: readonly string[]): readonly StepFile[] | null {
  const all = subdirectories(files, dir);
  const has = (name: string, file: string): boolean => files.exists(`${dir}/${name}/${file}`);
  // Beside SQL files, something like `old/up.sql` doesn't decide the layout.
  const telling = paths.every((path) => path.includes("/")) ? all : all.filter(isNumbered);
  const file = [prismaFile, dieselFile].find((file) => telling.some((name) => has(name, file)));
  if (file === undefined) return null;
  // A numbered directory without its file is a step that got lost.
  const names = all.filter((name) => isNumbered(name) || has(name, file));
  // Prisma orders its directories as text.
  const ordered = file === prismaFile ? names : sortedByNumbers(names, timestampKey);
  const steps = ordered.map((name) => ({ name: `${name}/${file}` }));
  const stray = strayOf(paths, steps);
  if (stray === undefined) return steps;
  throw new Error(
    `expected only steps like NAME/${file} in ${dir}, found ${stray}: give it such a name if it is a step, ${setAside}`,
  );
}

/** A file that may be a step takes its place among the steps, so that a database that has recorded it goes on. */
function flatLayout(paths: readonly string[]): readonly StepFile[] {
  const usesFlyway = isFlyway(paths.map(baseName));
  const isNamedLikeStep = (path: string): boolean =>
    usesFlyway
      ? [flyway.versioned, flyway.repeated].some((pattern) => pattern.test(baseName(path)))
      : /(?<![a-z\d])v?\d/i.test(path);
  const undone = possibleUndos(paths.filter((path) => !path.includes("/")));
  const refusalOf = (name: string): string | undefined => {
    if (name.includes("/"))
      return `steps in a subdirectory don't run: move this file beside the others if it is a step, ${setAside}`;
    if (!undone.has(name)) return undefined;
    return `its name suggests that this file undoes ${undone.get(name)}: end the name with .down.sql if it does, or else give it a number of its own`;
  };
  const names = paths.filter((path) => !path.includes("/") || isNamedLikeStep(path));
  return sortedByNumbers(names, usesFlyway ? flywayKey : baseName).map((name) => ({ name, refusal: refusalOf(name) }));
}
