import { present } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

const chunkBytes = 1024 * 1024;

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
