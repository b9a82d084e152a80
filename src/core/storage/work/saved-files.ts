import { dataPaths, type LogIndex } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";

/** A copy of the data that the node has given up. */
export interface SavedCopy {
  /** The name of a SQLite file or of a directory, in the data directory. */
  readonly name: string;
  readonly cause: dataPaths.SaveCause;
  /** The files that hold its data, relative to the data directory. */
  readonly paths: readonly string[];
}

const causes = Object.keys(dataPaths.savedNames) as readonly dataPaths.SaveCause[];

/** Leaves out the directories that have no data any more. Throws FileError. */
export function listSavedCopies(files: Files, dataDir: string): readonly SavedCopy[] {
  const copiesAmong = (names: readonly string[], pathsOf: (name: string) => readonly string[]): SavedCopy[] =>
    names.flatMap((name) => {
      const cause = causes.find((one) => dataPaths.savedNames[one].test(name));
      return cause === undefined ? [] : [{ name, cause, paths: pathsOf(name) }];
    });
  const pathsBelow = (name: string): readonly string[] =>
    dataPaths.directoriesWith(["log", "checkpoint"]).flatMap((directory) => {
      const path = dataPaths.pathOf(name, directory);
      const known = files.list(`${dataDir}/${path}`).filter((file) => dataPaths.kindOf(directory, file) !== null);
      return known.map((file) => `${path}/${file}`);
    });
  return [
    ...copiesAmong(files.list(dataDir), (name) => [name]),
    ...copiesAmong(files.list(dataDir, "directories"), pathsBelow).filter(({ paths }) => paths.length > 0),
  ];
}

/** Work on saved copies for the background thread (`CopyEraser`). */
export type CopyTask =
  /** Compares the catalogs of these SQLite files with that of the last checkpoint. */
  | { readonly type: "compare"; readonly names: readonly string[] }
  /** Begins to take databases out of a file. Send `continue` for as long as the reply is `unfinished`. */
  | {
      readonly type: "rewrite";
      readonly name: string;
      readonly stamp: string;
      readonly databases: readonly string[];
      /** Whether the disk has room for a second file of its size. */
      readonly hasRoom: boolean;
    }
  | { readonly type: "continue" }
  | { readonly type: "delete"; readonly name: string; readonly form: "file" | "directory" };

export type CopyReply =
  | { readonly type: "compared"; readonly comparison: CopyComparison }
  | { readonly type: "unfinished" | "done" }
  /** `impossible`: the file is corrupt, or the disk is full. `failed`: a later attempt may succeed. */
  | { readonly type: "impossible" | "failed"; readonly reason: string };

export interface CopyComparison {
  /** The last entry in the checkpoint. */
  readonly index: LogIndex;
  /** `ClusterSettings.erasure` as of that entry. */
  readonly erasure: LogIndex | null;
  /** Whether a drop had not led to an erasure yet. */
  readonly isErasing: boolean;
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
      /** Its named databases that the checkpoint lacks. */
      readonly missing: readonly CatalogEntry[];
      /** Whether it still has pages of databases that were dropped before it was saved. */
      readonly isErasing: boolean;
    };

export interface CatalogEntry {
  readonly name: string;
  /** See `DatabaseIdentity`. */
  readonly identity: number;
}
