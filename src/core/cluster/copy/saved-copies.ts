/**
 * The copies that a node keeps when it gives up its data, and the rules for each kind.
 *
 * A copy may have the only trace of acknowledged writes, so no copy ever replaces another, and only the operator deletes
 * one. `data-paths.ts` has the patterns of their names.
 */
import { dataPaths, type LogIndex, present } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";

interface SavedCopyRule {
  /**
   * How the node names a SQLite file that it writes. With `newest`, the newest copy has the plain name, and earlier ones get a number.
   * Null for a directory, into which the files of a damaged node were moved as they were.
   */
  readonly file: { readonly stem: string; readonly naming: "newest" | "checksum" } | null;
  /**
   * `rewrite` takes the dropped databases out. `report` is for files that can't be read reliably. `none` is for data that the node deletes
   * anyway before it can complete an erasure.
   */
  readonly erasure: "rewrite" | "report" | "none";
  /** Whether the node may go on with the history of the copy, so that its checkpoint can be an earlier state of that copy. */
  readonly mayBeAhead: boolean;
}

export const savedCopyRules = {
  replacement: { file: { stem: "replaced", naming: "newest" }, erasure: "rewrite", mayBeAhead: false },
  recovery: { file: { stem: "before-recovery", naming: "checksum" }, erasure: "rewrite", mayBeAhead: true },
  damage: { file: null, erasure: "none", mayBeAhead: false },
  repair: { file: null, erasure: "report", mayBeAhead: false },
} as const satisfies Record<dataPaths.SaveCause, SavedCopyRule>;

const chunkBytes = 1024 * 1024;

/** Durably saves this node's database as a SQLite file, by default in its newest state. Resolves to its path. Throws FileError. */
export async function saveDatabase(
  snapshots: SnapshotServer,
  files: Files,
  dataDir: string,
  cause: "replacement" | "recovery",
  at?: LogIndex,
): Promise<string> {
  const { stem, naming } = savedCopyRules[cause].file;
  // This comes first, so that an erasure which is rewriting the earlier copy finds it gone long before its name is in use again.
  if (naming === "newest") numberEarlierCopy(files, dataDir, stem);
  const scratch = `${dataDir}/${stem}.new`;
  const snapshot = present(snapshots.open(at), "a snapshot is available");
  const { pageCount, pageSize, checksum } = snapshot;
  const path = `${dataDir}/${stem}${naming === "checksum" ? `-${checksum.toString(16)}` : ""}.sqlite`;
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
  files.list(dataDir).some((name) => dataPaths.savedNames.recovery.test(name));

/** The numbers rise with time, even if the operator has deleted some copies. */
function numberEarlierCopy(files: Files, dataDir: string, stem: string): void {
  const names = files.list(dataDir);
  if (!names.includes(`${stem}.sqlite`)) return;
  const numbered = new RegExp(`^${stem}-(\\d{1,9})\\.sqlite$`);
  const last = names.reduce((max, name) => Math.max(max, Number(numbered.exec(name)?.[1] ?? 0)), 0);
  files.rename(`${dataDir}/${stem}.sqlite`, `${dataDir}/${stem}-${last + 1}.sqlite`);
}
