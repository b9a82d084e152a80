import type { FileHandle } from "./files.ts";

/** A file, pipe or device that a user has named for a command's result. All calls throw `FileError`. */
export interface Output {
  /** Whether it is the standard output, where a message would end up among the data. */
  readonly isStdout: boolean;
  append(bytes: Uint8Array): void;
  /** Puts the complete contents in place, durably. */
  finish(): void;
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
  /** Leaves a file as it is until `finish`. */
  replace(path: string): Output;
  /** Like `replace`, but also removes the old database's companions, replaces a read-only file or a symbolic link itself, and leaves other hard links alone. */
  replaceDatabase(path: string): DatabaseOutput;
  /** Creates a private temporary file where the replacement of `path` is built. */
  scratch(path: string): Pick<DatabaseOutput, "handle" | "close">;
}
