import type { FileHandle } from "./files.ts";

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

/** Writes users' files. Symbolic links are followed, and an existing file keeps its mode and owner. All calls throw `FileError`. */
export interface Outputs {
  /** Empties a file at once, so that it can be read while it grows. */
  overwrite(path: string): Output;
  /** Leaves a file as it is until `finish`, and then writes into it, so that it stays the same file. */
  replace(path: string): Output;
  /** Puts a new file in a database's place, even if that is read-only or a symbolic link. Other hard links and open readers keep the old one. */
  replaceDatabase(path: string): DatabaseOutput;
  /** Creates a private temporary file where the replacement of `path` is built. */
  scratch(path: string): Pick<DatabaseOutput, "handle" | "close">;
}
