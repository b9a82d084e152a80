import { clearFiles, type Files, replaceText } from "../../ports/mod.ts";
import { saveDatabase } from "../copy/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

/** Durably saves the database of a survivor that is about to get the recovered cluster's. Resolves to the path of the SQLite file. */
export const saveSurvivorCopy = (snapshots: SnapshotServer, files: Files, dataDir: string): Promise<string> =>
  saveDatabase(snapshots, files, dataDir, "before-recovery", (checksum) => `-${checksum.toString(16)}`);

export const hasSurvivorCopy = (files: Files, dataDir: string): boolean =>
  files.list(dataDir).some((name) => name.startsWith("before-recovery-"));

export const supersededReason =
  "the recovered cluster lacks entries of this node, so this node has to start again and copy the leader's database";

const markOf = (dataDir: string): string => `${dataDir}/raft/superseded`;

export const isSuperseded = (files: Files, dataDir: string): boolean => files.exists(markOf(dataDir));

/** Makes the next start discard this node's data. Only the leader's snapshot can replace it, and that may end at an earlier index. */
export function markSuperseded(files: Files, dataDir: string): void {
  replaceText(files, markOf(dataDir), "", "synced");
}

/** Deletes the log and the database if they are marked. The node keeps its ID, term and vote. Throws FileError. */
export function discardSuperseded(files: Files, dataDir: string): void {
  if (!isSuperseded(files, dataDir)) return;
  clearFiles(files, dataDir, ["log", "spare", "checkpoint"], "delete");
  files.remove(markOf(dataDir));
  files.syncDir(`${dataDir}/raft`);
}
