/** The receipts of the entries that checkpoints have removed from the log. If this file is lost, retries get "unknown". */

import { type Hasher, logIndex } from "../../base/mod.ts";
import { type Files, unlessDiskFull } from "../../ports/mod.ts";
import type { SavedReceipts } from "../log/mod.ts";
import { openUnlessGone } from "./file-pages.ts";
import { receiptsFile } from "./paths.ts";

const at = { checksum: 0, index: 8, forgottenSeq: 16, replies: 24 } as const;
/** The seed of the checksum, so that a file of another version counts as lost. */
const version = 1n;

/** Overwrites the file. Throws FileError, unless the disk is full. */
export function saveReceipts(files: Files, dir: string, hasher: Hasher, saved: SavedReceipts): void {
  const bytes = new Uint8Array(at.replies + saved.replies.length);
  const view = new DataView(bytes.buffer);
  view.setFloat64(at.index, saved.index, true);
  view.setFloat64(at.forgottenSeq, saved.forgottenSeq, true);
  bytes.set(saved.replies, at.replies);
  view.setBigUint64(at.checksum, hasher.hash64(bytes.subarray(at.index), version), true);
  const path = `${dir}/${receiptsFile}`;
  const write = (): void => {
    const file = files.open(path, "create");
    try {
      file.writeAt(bytes, 0);
      file.truncate(bytes.length);
      file.dataSync();
    } finally {
      file.close();
    }
  };
  unlessDiskFull(write, () => files.remove(path));
}

/** Returns null if the file is missing or damaged. */
export function readReceipts(files: Files, dir: string, hasher: Hasher): SavedReceipts | null {
  const file = openUnlessGone(files, `${dir}/${receiptsFile}`);
  const bytes = new Uint8Array(file?.sizeBytes() ?? 0);
  file?.readAt(bytes, 0);
  file?.close();
  const view = new DataView(bytes.buffer);
  const checksum = hasher.hash64(bytes.subarray(at.index), version);
  if (bytes.length < at.replies || view.getBigUint64(at.checksum, true) !== checksum) return null;
  return {
    index: logIndex(view.getFloat64(at.index, true)),
    forgottenSeq: view.getFloat64(at.forgottenSeq, true),
    replies: bytes.slice(at.replies),
  };
}
