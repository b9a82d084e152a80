/** Finds out whether a database file holds its whole database. Only the shell can, because a node sees none of the files beside it. */
import { type Files, nodeFileKind } from "../../ports/mod.ts";

/** A WAL of this size has no frames (sqlite.org/fileformat2.html §4.1). */
const walHeaderBytes = 32;

/** Returns null if the file is missing or too short. */
function byteAt(files: Files, path: string, position: number): number | null {
  if (!files.exists(path)) return null;
  using file = files.open(path, "read");
  const byte = new Uint8Array(1);
  return file.readAt(byte, position) === 0 ? null : (byte[0] ?? null);
}

/** Returns why the file at `path`, which is no symbolic link, may lack a part of its database, or null. Throws FileError. */
export function incompleteError(files: Files, path: string): string | null {
  if (nodeFileKind(files, path) === "checkpoint")
    return `${path} belongs to a node, whose log may have newer data. Take a backup of that node, or stop it and run quolite check -salvage FILE DIR`;
  const cure = `Load a copy made with: sqlite3 ${path} '.backup copy.sqlite'`;
  if (byteAt(files, `${path}-wal`, walHeaderBytes) !== null)
    return `${path} may lack the changes in ${path}-wal. ${cure}`;
  // A journal that SQLite keeps for reuse is empty, or its header is zeroed.
  const isHot = (byteAt(files, `${path}-journal`, 0) ?? 0) !== 0;
  return isHot ? `${path} may hold half of a transaction, which ${path}-journal would undo. ${cure}` : null;
}
