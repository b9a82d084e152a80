/** Finds the files of a directory that may be steps: in a journal, one in each subdirectory, or side by side. */
import { messageOf } from "../../base/mod.ts";
import { FileError, type Files, readText } from "../../ports/mod.ts";
import { allConventions, conventions } from "./conventions.ts";
import {
  flywayKey,
  isCertainUndo,
  isFlyway,
  isMarkedAsUndo,
  isSqlFile,
  sortedByNumbers,
  timestampKey,
  undoFiles,
} from "./file-names.ts";
import { onlyAdds } from "./undoing.ts";

export type Reader = Pick<Files, "exists" | "list" | "open">;

export interface Layout {
  /** Paths relative to the directory, in order. */
  readonly names: readonly string[];
  /** Completes "is skipped, because" for any other SQL file. */
  readonly skipReason: string;
  /** The files that are left out only because their names suggest that they undo a step. */
  readonly presumedUndo?: readonly string[];
  /** The time by which Drizzle knows each file. */
  readonly createdMs?: ReadonlyMap<string, number>;
}

const { prisma, diesel } = conventions;
const journalName = "meta/_journal.json";
const searchDepthMax = 4;

const isNumbered = (name: string): boolean => /^v?\d/i.test(name);

const subdirectories = (files: Reader, dir: string): readonly string[] =>
  files.list(dir, "directories").filter((name) => !name.startsWith(".") && name !== "node_modules");

export function layoutOf(files: Reader, dir: string): Layout {
  const names = fileNames(files, dir);
  return (
    journalLayout(files, dir) ?? nestedLayout(files, dir, names.filter(isSqlFile)) ?? flatLayout(files, dir, names)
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

function journalLayout(files: Reader, dir: string): Layout | null {
  const journal = readText(files, `${dir}/${journalName}`);
  if (journal === null) return null;
  try {
    const entries: readonly { readonly tag: string; readonly when: number }[] = JSON.parse(journal).entries;
    const createdMs = new Map(entries.map(({ tag, when }) => [`${tag}.sql`, when]));
    return { names: entries.map(({ tag }) => `${tag}.sql`), createdMs, skipReason: `${journalName} doesn't list it` };
  } catch (error) {
    throw new Error(`expected Drizzle's list of entries in ${dir}/${journalName}: ${messageOf(error)}`);
  }
}

function nestedLayout(files: Reader, dir: string, strays: readonly string[]): Layout | null {
  const all = subdirectories(files, dir);
  const has = (name: string, file: string): boolean => files.exists(`${dir}/${name}/${file}`);
  // Beside SQL files, something like `old/up.sql` doesn't decide the layout.
  const telling = strays.length === 0 ? all : all.filter(isNumbered);
  const file = [prisma.nestedFile, diesel.nestedFile].find((file) => telling.some((name) => has(name, file)));
  if (file === undefined) return null;
  // A numbered directory without its file is a step that got lost.
  const steps = all.filter((name) => isNumbered(name) || has(name, file));
  // The tools that generate such directories ignore stray files. In a home-made one, a numbered file is probably a step.
  const isGenerated =
    has(".", "migration_lock.toml") || steps.some((name) => /^[\d-]{14}/.test(name) || has(name, "snapshot.json"));
  const rival = isGenerated ? undefined : strays.find(isNumbered);
  if (rival !== undefined)
    throw new Error(
      `expected either NAME.sql or NAME/${file} in ${dir}, found both: move ${rival} into a subdirectory`,
    );
  // Prisma orders its directories as text.
  const ordered = file === prisma.nestedFile ? steps : sortedByNumbers(steps, timestampKey);
  return { names: ordered.map((name) => `${name}/${file}`), skipReason: `the steps are the files NAME/${file}` };
}

/** Returns whether a file like `1_thumbs_down.sql` is a step despite `1_thumbs_up.sql`. Neither undoes the other if both only add. */
function isSiblingStep(files: Reader, dir: string, name: string, scripts: readonly string[]): boolean {
  const adds = (script: string): boolean => onlyAdds(readText(files, `${dir}/${script}`) ?? "");
  if (isMarkedAsUndo(name) || !adds(name)) return false;
  return scripts.filter((other) => undoFiles([name, other]).has(name)).every(adds);
}

function flatLayout(files: Reader, dir: string, all: readonly string[]): Layout {
  const scripts = all.filter(isSqlFile);
  const undoing = new Set([...undoFiles(scripts)].filter((name) => !isSiblingStep(files, dir, name, scripts)));
  const isProgram = (name: string): boolean =>
    allConventions.some(
      ({ program }) =>
        program?.name.test(name) && (program.text?.test(readText(files, `${dir}/${name}`) ?? "") ?? true),
    );
  const names = all.filter((name) => (isSqlFile(name) ? !undoing.has(name) : isProgram(name)));
  return {
    names: sortedByNumbers(names, isFlyway(names) ? flywayKey : undefined),
    skipReason: "it is in a subdirectory",
    presumedUndo: [...undoing].filter((name) => !isCertainUndo(name, names)),
  };
}

/** Returns the relative paths of the SQL files in and below a directory, except for those that a tool marks as undoing a step. */
export function sqlFilesBelow(files: Reader, dir: string, depth = 0): readonly string[] {
  if (depth > searchDepthMax) return [];
  try {
    const names = files.list(dir).filter(isSqlFile);
    const deeper = subdirectories(files, dir).flatMap((name) =>
      sqlFilesBelow(files, `${dir}/${name}`, depth + 1).map((path) => `${name}/${path}`),
    );
    return [...names.filter((name) => !isCertainUndo(name, names)), ...deeper];
  } catch (error) {
    // A subdirectory that we may not read, such as `lost+found`, must not stop a deployment.
    if (error instanceof FileError) return [];
    throw error;
  }
}
