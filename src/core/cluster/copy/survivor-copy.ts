import type { Files } from "../../ports/mod.ts";
import type { SnapshotServer } from "../replication/mod.ts";
import { saveDatabase } from "./saved-copies.ts";

/** Durably saves the database of a survivor that is about to get the recovered cluster's. Resolves to the path of the SQLite file. */
export const saveSurvivorCopy = (snapshots: SnapshotServer, files: Files, dataDir: string): Promise<string> =>
  saveDatabase(snapshots, files, dataDir, "before-recovery", (checksum) => `-${checksum.toString(16)}`);

export const hasSurvivorCopy = (files: Files, dataDir: string): boolean =>
  files.list(dataDir).some((name) => name.startsWith("before-recovery-"));
