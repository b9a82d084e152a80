import { chainOf, newestOf, type ReplicaFile, snapshotLevel } from "../../src/core/backup/log/replica-files.ts";
import { type Hasher, present } from "../../src/core/base/mod.ts";
import { type LtxHeader, LtxReader, parseLtxName } from "../../src/core/storage/ltx/mod.ts";

/** Returns the file of a replica with this key, `…/ltx/LEVEL/NAME`. Null: it is another file. */
export function replicaFile(key: string, sizeBytes: number, modifiedMs: number): ReplicaFile | null {
  const [, level, name = ""] = /ltx\/(\d)\/([^/]*)$/.exec(key) ?? [];
  const range = parseLtxName(name);
  return range === null ? null : { ...range, level: Number(level), key, sizeBytes, modifiedMs };
}

/** Restores the state after the file `through`, and verifies all files that it needs. */
export function restoreDatabase(
  hasher: Hasher,
  all: readonly ReplicaFile[],
  through: number,
  read: (key: string) => Uint8Array,
): { readonly header: LtxHeader; readonly bytes: Buffer } {
  const files = all.filter(({ last }) => last <= through);
  const snapshot = newestOf(files, snapshotLevel);
  const chain = chainOf(files, snapshot?.last ?? 0, through);
  if (chain === null) throw new Error(`no files lead to ${through}`);
  let header: LtxHeader | null = null;
  let bytes = Buffer.alloc(0);
  for (const { key } of snapshot === null ? chain : [snapshot, ...chain]) {
    const reader = new LtxReader(hasher);
    reader.feed(read(key));
    for (let next = reader.next(); ; next = reader.next()) {
      if (!next.ok) throw new Error(`${key} ${next.error}`);
      header = present(reader.header, "the header comes first");
      const { pageSize, pageCount } = header;
      const size = pageSize * pageCount;
      if (bytes.length !== size) bytes = Buffer.concat([bytes, Buffer.alloc(size)], size);
      if (next.value === null) break;
      bytes.set(next.value.bytes, (next.value.pgno - 1) * pageSize);
    }
    const end = reader.end();
    if (!end.ok) throw new Error(`${key} ${end.error}`);
  }
  return { header: present(header, "there is a file"), bytes };
}
