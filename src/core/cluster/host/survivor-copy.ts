import { present } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

const chunkBytes = 1024 * 1024;

/** Durably saves the database of a survivor that is about to get the recovered cluster's. Resolves to the path of the SQLite file. */
export async function saveSurvivorCopy(snapshots: SnapshotServer, files: Files, dataFolder: string): Promise<string> {
  const scratch = `${dataFolder}/before-recovery.new`;
  const snapshot = present(snapshots.open(), "a snapshot is available");
  const { pageCount, pageSize, checksum } = snapshot;
  const path = `${dataFolder}/before-recovery-${checksum.toString(16)}.sqlite`;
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
    files.syncFolder(dataFolder);
    return path;
  } finally {
    snapshot.release();
    file.close();
    files.remove(scratch);
  }
}
