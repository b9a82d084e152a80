import { dataPaths, type LogIndex } from "../../base/mod.ts";
import { FileError, type Files } from "../../ports/mod.ts";

/** A copy of the data that the node has given up. */
export interface SavedCopy {
  /** The name of a SQLite file or of a directory, in the data directory. */
  readonly name: string;
  readonly cause: dataPaths.SaveCause;
  /** The files that hold its data, relative to the data directory. Empty if they can't be listed. */
  readonly paths: readonly string[];
}

const causes = Object.keys(dataPaths.savedNames) as readonly dataPaths.SaveCause[];

/** Leaves out the directories that have no data any more. Throws FileError if `dataDir` itself can't be listed. */
export function listSavedCopies(files: Files, dataDir: string): readonly SavedCopy[] {
  const isFileName = (name: string): boolean => name.endsWith(".sqlite");
  const names = [
    ...files.list(dataDir).filter(isFileName),
    ...files.list(dataDir, "directories").filter((name) => !isFileName(name)),
  ];
  return names.flatMap((name) => {
    const cause = causes.find((one) => dataPaths.savedNames[one].test(name));
    if (cause === undefined) return [];
    const paths = isFileName(name) ? [name] : pathsBelow(files, dataDir, name);
    return paths?.length === 0 ? [] : [{ name, cause, paths: paths ?? [] }];
  });
}

/** Returns null for a directory that can't be listed, as when another user has run `quolite repair`. */
function pathsBelow(files: Files, dataDir: string, name: string): readonly string[] | null {
  try {
    return dataPaths.directoriesWith(["log", "checkpoint"]).flatMap((directory) => {
      const path = dataPaths.pathOf(name, directory);
      const known = files.list(`${dataDir}/${path}`).filter((file) => dataPaths.kindOf(directory, file) !== null);
      return known.map((file) => `${path}/${file}`);
    });
  } catch (error) {
    if (error instanceof FileError) return null;
    throw error;
  }
}

/** Work on saved copies for the background thread (`CopyEraser`). */
export type CopyTask =
  /** Compares the catalogs of these SQLite files with that of the last checkpoint. */
  | { readonly type: "compare"; readonly names: readonly string[] }
  /** Begins to take databases out of a file. Send `continue` for as long as the reply is `unfinished`. */
  | { readonly type: "rewrite"; readonly name: string; readonly stamp: string; readonly databases: readonly string[] }
  | { readonly type: "continue" };

export type CopyReply =
  | { readonly type: "compared"; readonly comparison: CopyComparison }
  | { readonly type: "unfinished" | "done" }
  /** After `failed`, a later attempt may succeed. */
  | { readonly type: "corrupt" | "disk-full" | "failed"; readonly reason: string };

export interface CopyComparison {
  /** The last entry in the checkpoint. */
  readonly index: LogIndex;
  readonly copies: readonly CopyFindings[];
}

export type CopyFindings =
  | { readonly type: "unreadable"; readonly name: string; readonly reason: string }
  | {
      readonly type: "read";
      readonly name: string;
      /** Tells this file from a later one with the same name. */
      readonly stamp: string;
      readonly sizeBytes: number;
      /** The names that it has for databases which the cluster has dropped. */
      readonly dropped: readonly string[];
      /** The names of its databases that the cluster lacks without a record of their drop. */
      readonly unknown: readonly string[];
      /** Whether it still has pages of databases that were dropped before it was saved. */
      readonly isErasing: boolean;
    };
