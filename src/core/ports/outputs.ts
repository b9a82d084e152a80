import { dataPaths } from "../base/mod.ts";
import type { FileHandle, Files } from "./files.ts";

/** A file, pipe or device that a user has named for a command's result. All calls throw `FileError`. */
export interface Output {
  /** Whether it is the standard output, where a message would end up among the data. */
  readonly isStdout: boolean;
  append(bytes: Uint8Array): void;
  /** Puts the complete contents in place, durably. A replacement that `isDatabase` also discards the old file's companions. */
  finish(isDatabase?: boolean): void;
  /** Discards an unfinished replacement. */
  close(): void;
}

export interface DatabaseOutput extends Output {
  /** The temporary file in which the database is built. */
  readonly handle: FileHandle;
}

/** Endings of files that SQLite would take for parts of a database. */
export const databaseCompanions = ["-wal", "-shm", "-journal"] as const;

/**
 * Writes users' files. Symbolic links are followed, a new file is private, and an existing one keeps its mode and, if possible, its
 * owner. A node's own files are refused. All calls throw `FileError`.
 */
export interface Outputs {
  /** Empties a file at once, so that it can be read while it grows. */
  overwrite(path: string): Output;
  /** Leaves a file as it is until `finish`, and then puts a new one in its place. Other hard links and open readers keep the old one. */
  replace(path: string): Output;
  /** Like `replace`, for a database, even if that is read-only or a symbolic link. */
  replaceDatabase(path: string): DatabaseOutput;
  /** Creates a private temporary file where the replacement of `path` is built. */
  scratch(path: string): Pick<DatabaseOutput, "handle" | "close">;
  /** Makes the standard output private if it is an empty file that all users may read, as `> FILE` creates it. */
  protectStdout(): void;
  /** Follows symbolic links. */
  targetOf(path: string): string;
}

/** Returns the kind of a file that belongs to a node's data directory, whether or not the node is running, or null for any other path. */
export function nodeFileKind(files: Pick<Files, "exists">, path: string): dataPaths.FileKind | null {
  const parts = path.split(/[/\\]/);
  // Some file systems ignore case.
  const name = parts.pop()?.toLowerCase() ?? "";
  const directory = dataPaths.directories.find((one) => one !== "" && one === parts.at(-1));
  const isNode = (dir: readonly string[]): boolean => files.exists([...dir, "raft/node.json"].join("/"));
  if (isNode(parts)) return dataPaths.kindOf("", name);
  return directory !== undefined && isNode(parts.slice(0, -1)) ? dataPaths.kindOf(directory, name) : null;
}
