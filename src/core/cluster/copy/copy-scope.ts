/**
 * Keeps the data of different tenants apart on a guest, whose token may be replaced by one for another database.
 *
 * A directory holds either all databases of a cluster, or a single named one, which is then its default database. The file `raft/scope`
 * tells which, and is written before the first page of a single database arrives. The hub names the token's database when it admits the
 * guest, and the guest neither copies nor sends anything until the two agree.
 *
 * A token never deletes data, because the directory may have the only copy of some writes. With a token for other data, the guest keeps
 * what it has but serves none of it, because the device may have changed hands. The mark `raft/misfit` makes that last through restarts
 * without a hub, until a hub admits the guest for its own data again.
 */
import { type DatabaseIdentity, databaseIdentity, dataPaths } from "../../base/mod.ts";
import { type Files, readLenientText, replaceText } from "../../ports/mod.ts";
import { listSavedCopies } from "../../storage/work/mod.ts";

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

export type ScopeDecision = "follow" | "record" | "refuse";

export function decideScope({ held, granted, hasData }: ScopeFacts): ScopeDecision {
  if (held.type === "one-database") return granted !== null && granted === held.database ? "follow" : "refuse";
  if (granted === null) return "follow";
  return hasData() ? "refuse" : "record";
}

/** Only 0.8.0 has written this, when it moved a guest from one database to all. */
const allText = "all";
const recordOf = (dir: string): string => `${dir}/raft/scope`;
const misfitMarkOf = (dir: string): string => `${dir}/raft/misfit`;

/** Returns null if the directory has never been bound to one database. Throws FileError. */
export function readScope(files: Files, dir: string): CopyScope | null {
  const text = readLenientText(files, recordOf(dir))?.trim();
  if (text === undefined) return null;
  if (text === allText) return { type: "all-databases" };
  return { type: "one-database", database: /^-?\d{1,15}$/.test(text) ? databaseIdentity(Number(text)) : null };
}

/** Throws FileError. */
export function recordScope(files: Files, dir: string, database: DatabaseIdentity): void {
  replaceText(files, recordOf(dir), `${database}\n`, "synced");
}

/** Returns whether the last hub that admitted the guest named other data than it has. Throws FileError. */
export const isMarkedMisfit = (files: Files, dir: string): boolean => files.exists(misfitMarkOf(dir));

/** Throws FileError. */
export function markMisfit(files: Files, dir: string, isMisfit: boolean): void {
  if (isMisfit === isMarkedMisfit(files, dir)) return;
  if (isMisfit) replaceText(files, misfitMarkOf(dir), "", "synced");
  else {
    files.remove(misfitMarkOf(dir));
    files.syncDir(`${dir}/raft`);
  }
}

/** Returns whether a directory without a copy has pages all the same: saved copies, or the beginning of a download. Throws FileError. */
export function hasLeftovers(files: Files, dir: string): boolean {
  const hasPages = (name: string): boolean => name === dataPaths.fetchFile || dataPaths.kindOf("", name) === "image";
  return files.list(dir).some(hasPages) || listSavedCopies(files, dir).length > 0;
}
