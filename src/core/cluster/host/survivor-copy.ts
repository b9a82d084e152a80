import { dataPaths, present } from "../../base/mod.ts";
import { type Files, replaceText } from "../../ports/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

const chunkBytes = 1024 * 1024;

/** Durably saves the database of a survivor that is about to get the recovered cluster's. Resolves to the path of the SQLite file. */
export const saveSurvivorCopy = (snapshots: SnapshotServer, files: Files, dataDir: string): Promise<string> =>
  saveDatabase(snapshots, files, dataDir, "before-recovery", (checksum) => `-${checksum.toString(16)}`);

/** Durably saves this node's database as an SQLite file, in place of any with the same name. Resolves to its path. */
export async function saveDatabase(
  snapshots: SnapshotServer,
  files: Files,
  dataDir: string,
  name: string,
  suffixOf: (checksum: bigint) => string = () => "",
): Promise<string> {
  const scratch = `${dataDir}/${name}.new`;
  const snapshot = present(snapshots.open(), "a snapshot is available");
  const { pageCount, pageSize, checksum } = snapshot;
  const path = `${dataDir}/${name}${suffixOf(checksum)}.sqlite`;
  const file = files.open(scratch, "create");
  try {
    file.truncate(0);
    for (let saved = 0; saved < pageCount; saved += chunkBytes / pageSize) {
      const length = Math.min(chunkBytes / pageSize, pageCount - saved);
      const pages = await snapshot.read(Uint32Array.from({ length }, (_, at) => saved + at + 1));
      file.writeAt(present(pages, "the snapshot is still open"), saved * pageSize);
      // One sync at the end would block the node for long.
      file.dataSync();
    }
    files.rename(scratch, path);
    files.syncDir(dataDir);
    return path;
  } finally {
    snapshot.release();
    file.close();
    files.remove(scratch);
  }
}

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
  const dirs = [dataPaths.logDir(dataDir), dataPaths.changesDir(dataDir), dataDir];
  for (const dir of dirs.filter((path) => files.exists(path))) {
    const isData = (name: string): boolean => dir !== dataDir || dataPaths.dataFiles.includes(name);
    for (const name of files.list(dir).filter(isData)) files.remove(`${dir}/${name}`);
    files.syncDir(dir);
  }
  files.remove(markOf(dataDir));
  files.syncDir(`${dataDir}/raft`);
}
