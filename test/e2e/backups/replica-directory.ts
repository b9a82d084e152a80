import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { newestOf, type ReplicaFile } from "../../../src/core/backup/log/replica-files.ts";
import { createHasher, present } from "../../../src/core/base/mod.ts";
import { replicaFile, restoreDatabase } from "../../support/restored-database.ts";

/** Lists the files of a replica in a directory. */
export const filesOf = (dir: string): readonly ReplicaFile[] =>
  readdirSync(dir, { recursive: true, encoding: "utf8" }).flatMap(
    (key) => replicaFile(key, statSync(join(dir, key)).size, 0) ?? [],
  );

/** Returns the newest database of a replica in a directory. */
export async function restoreDir(dir: string): Promise<Buffer> {
  const files = filesOf(dir);
  const { last } = present(newestOf(files), "the replica has a file");
  return restoreDatabase(await createHasher(), files, last, (key) => readFileSync(join(dir, key))).bytes;
}
