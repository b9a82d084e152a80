/**
 * One open file of SQLite's VFS. Reads and writes copy to and from WASM memory and return a SQLite result code. A
 * method may throw: SQLite receives an I/O error, and the statement's caller receives the exception.
 */
export interface VfsFile {
  /** Fills `length` bytes at pointer `into`. Bytes past the end of the file are zero, and the code is "short read". */
  read(into: number, length: number, offset: number): number;
  write(from: number, length: number, offset: number): number;
  truncate(sizeBytes: number): number;
  sizeBytes(): number;
  /** `level` is one of `SQLITE_LOCK_*`; 1 is SHARED. */
  lock?(level: number): void;
  /** `level` is the remaining lock: 0 (none) or 1 (SHARED). */
  unlock?(level: number): void;
  close?(): void;
}
