/**
 * Keeps the data of different tenants apart on a guest, whose token may be replaced by one for another database.
 *
 * A directory holds either all databases of a cluster, or a single named one, which is then its default database. The file `raft/scope`
 * tells which, and is written before the first page of a single database arrives. The hub names the token's database when it admits the
 * guest, and the guest neither copies nor sends anything until the two agree.
 *
 * If a guest of one database is given another, it deletes all that it has and starts over, because the device may be changing hands. A
 * directory with all databases is never deleted: it may be a fleet's last copy, and one wrong token must not destroy that.
 */
import { type DatabaseIdentity, databaseIdentity, dataPaths } from "../../base/mod.ts";
import { type Files, readText, replaceText } from "../../ports/mod.ts";
import { deleteData, listSavedCopies } from "../../storage/work/mod.ts";
import { markPaths } from "./marks.ts";

export type CopyScope =
  | { readonly type: "all-databases" }
  /** `database` is null if the record is damaged. */
  | { readonly type: "one-database"; readonly database: DatabaseIdentity | null };

export interface ScopeFacts {
  readonly held: CopyScope;
  /** The only database of the guest's token. Null if it is for all. */
  readonly granted: DatabaseIdentity | null;
  /** Whether the directory has any pages. Asked only if that matters, because it reads files. */
  hasData(): boolean;
}

export type ScopeDecision = "follow" | "record" | "start-over" | "refuse";

export function decideScope({ held, granted, hasData }: ScopeFacts): ScopeDecision {
  if (held.type === "one-database") return granted !== null && granted === held.database ? "follow" : "start-over";
  if (granted === null) return "follow";
  return hasData() ? "refuse" : "record";
}

export const isSameScope = (one: CopyScope, other: CopyScope): boolean =>
  one.type === "one-database" && other.type === "one-database"
    ? one.database === other.database
    : one.type === other.type;

const allText = "all";
const recordOf = (dir: string): string => `${dir}/raft/scope`;
const textOf = (database: DatabaseIdentity | null): string => `${database ?? allText}\n`;

/** Returns null if the directory has never been bound to one database. Throws FileError. */
export function readScope(files: Files, dir: string): CopyScope | null {
  const text = readText(files, recordOf(dir))?.trim();
  if (text === undefined) return null;
  if (text === allText) return { type: "all-databases" };
  return { type: "one-database", database: /^-?\d{1,15}$/.test(text) ? databaseIdentity(Number(text)) : null };
}

/** Throws FileError. */
export function recordScope(files: Files, dir: string, database: DatabaseIdentity | null): void {
  replaceText(files, recordOf(dir), textOf(database), "synced");
}

/** Makes the next start delete all data. The mark then becomes the record. Throws FileError. */
export function markReassigned(files: Files, dir: string, database: DatabaseIdentity | null): void {
  replaceText(files, markPaths.reassigned(dir), textOf(database), "synced");
}

/** Returns whether a directory without a copy has pages all the same: saved copies, or the beginning of a download. Throws FileError. */
export function hasLeftovers(files: Files, dir: string): boolean {
  const hasPages = (name: string): boolean => name === dataPaths.fetchFile || dataPaths.kindOf("", name) === "image";
  return files.list(dir).some(hasPages) || listSavedCopies(files, dir).length > 0;
}

/** Acts on the mark `reassigned`. The outbox stays, because the hub may not have its writes yet. Throws FileError. */
export function deleteFormerDatabase(files: Files, dir: string): void {
  deleteData(files, dir);
  for (const { name } of listSavedCopies(files, dir)) deleteData(files, `${dir}/${name}`);
  files.rename(markPaths.reassigned(dir), recordOf(dir));
  files.syncDir(`${dir}/raft`);
}
