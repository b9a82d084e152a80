import { dataPaths, type RequestId } from "../../base/mod.ts";
import { type Entropy, type FileHandle, type Files, randomHex } from "../../ports/mod.ts";

/** Name of a database file that is being uploaded and is not yet verified. The engine deletes leftovers at the next start. */
export const uploadName = (id: RequestId): string => `upload-${id}.tmp`;

/** Name of a vacuumed copy while it is sent. */
export const scratchName = (id: RequestId): string => `vacuum-${id}.tmp`;

/** Creates and unlinks a temporary file, so that the OS frees its space on close or process exit. Throws FileError. */
export function openNameless(
  { files, entropy }: { readonly files: Files; readonly entropy: Entropy },
  dir: string,
): FileHandle {
  const path = `${dir}/temporary-${randomHex(entropy, 8)}.tmp`;
  const file = files.open(path, "create");
  files.remove(path);
  return file;
}

/** Name of the spill file for a session's changed pages. `attached` numbers its attached databases from 1. */
export const transactionName = (session: number, attached = 0): string =>
  `transaction-${session}${attached === 0 ? "" : `-${attached}`}.tmp`;

/** Name of the spill file for an inline session's statements. */
export const recordName = (session: number): string => `transaction-${session}-0.tmp`;

/** Name of the scratch file of overlays, which are numbered from 1. Number 0 is the spill file of the writes that extend one. */
export const overlayName = (file: number): string => `overlay-${file}.tmp`;

/** Whether a file in the data directory is a temporary file left by an earlier process. */
export const isLeftover = (name: string): boolean =>
  /^(?:(?:upload|vacuum|transaction|overlay)-\d+(?:-\d+)?|temporary-[0-9a-f]+|pending-quick|erasure)\.tmp$|^(?:replaced|before-recovery)\.new$/.test(
    name,
  );

const imagePattern = /^image-(\d+)\.(?:sqlite|sums|patch)$/;

/**
 * Generates names for verified images. Names are never reused, because a checkpoint renames an image to `db.sqlite`
 * while its old name is still in use elsewhere.
 */
export class ImageNames {
  #last = 0;

  /** Returns a name that no file has had since this process started. */
  next(names: readonly string[]): string {
    const numbers = names.map((name) => Number(imagePattern.exec(name)?.[1] ?? 0));
    this.#last = Math.max(this.#last, ...numbers) + 1;
    return `image-${this.#last}.sqlite`;
  }
}

/** Also true for a patch, and for the file of page hashes beside an image. */
export const isImageName = (name: string): boolean => imagePattern.test(name);

/** Deletes the database and the log that a damaged node has set aside. Throws FileError. */
export function removeDamagedData(files: Files, dataDir: string): void {
  const aside = dataPaths.damagedDir(dataDir);
  for (const dir of [dataPaths.logDir(aside), dataPaths.changesDir(aside), aside]) {
    const names = files.list(dir);
    for (const name of names) files.remove(`${dir}/${name}`);
    if (names.length > 0) files.syncDir(dir);
  }
}
