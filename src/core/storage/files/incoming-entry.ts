import { done, failed, type Hasher, type LogIndex, type Outcome } from "../../base/mod.ts";
import {
  aligned,
  bodyBytesOf,
  changedBodyBytesMax,
  decodeWireHeader,
  EntryKind,
  encodeImageBody,
  entryHeaderBytes,
  type VerifiedEntry,
  verifyWireEntry,
  type WireChanges,
} from "../log/mod.ts";
import { pageHash } from "../pages/mod.ts";
import type { CheckedImage } from "./shapes.ts";

/** A replicated entry: either complete, or as deltas against this node's pages. */
type IncomingEntry = { readonly bodyBytes: number } & (
  | { readonly type: "whole"; readonly entry: VerifiedEntry; readonly body: Uint8Array }
  | { readonly type: "changes"; readonly changes: WireChanges }
);

/**
 * Decodes and verifies the replicated entries from `from` on. Entries sent as deltas are verified later, when their
 * pages are rebuilt. `images` must have a local file for every image entry. The error says why the bytes are unusable.
 */
export function readIncoming(
  bytes: Uint8Array,
  from: LogIndex,
  images: readonly CheckedImage[],
  hasher: Hasher,
): Outcome<readonly IncomingEntry[]> {
  const incoming: IncomingEntry[] = [];
  let position = skipBefore(bytes, from, hasher);
  let expected: number = from;
  let term = 0;
  let restored = 0;
  while (position < bytes.length) {
    const entry = verifyWireEntry(bytes, position, hasher, (pgno, page) => pageHash(hasher, pgno, page));
    if (!("header" in entry)) return failed(`what was sent as entry ${expected}: ${entry.reason}`);
    const { header } = entry;
    if (header.index !== expected || header.term < term)
      return failed(`entry ${header.index} of term ${header.term} was sent as entry ${expected} after term ${term}`);
    const own = asOwn(
      entry,
      bytes.subarray(position + entryHeaderBytes, position + entryHeaderBytes + header.bodyBytes),
      images,
    );
    if (!own.ok) return own;
    if (own.value.type === "changes") restored += own.value.bodyBytes;
    if (restored > changedBodyBytesMax) return failed(`entry ${expected} expands beyond the size limit of a message`);
    incoming.push(own.value);
    expected++;
    ({ term } = header);
    position += aligned(entryHeaderBytes + header.bodyBytes);
  }
  return incoming.length > 0 ? done(incoming) : failed(`entry ${from} was not sent`);
}

/** Returns the position of the first entry from `from` on, or of the first that is unreadable. */
function skipBefore(bytes: Uint8Array, from: LogIndex, hasher: Hasher): number {
  for (let position = 0; ;) {
    const found = decodeWireHeader(bytes, position, hasher);
    if (found === null || found.index >= from) return position;
    position += found.bytes;
  }
}

/**
 * Adapts an entry to this node's log. An image entry names a file on the node that created it, so the name is replaced
 * with that of the local file with the same pages.
 */
function asOwn(
  entry: VerifiedEntry | WireChanges,
  body: Uint8Array,
  images: readonly CheckedImage[],
): Outcome<IncomingEntry> {
  if (entry.kind === EntryKind.changes)
    return done({ type: "changes", bodyBytes: bodyBytesOf(entry.pages), changes: entry });
  if (entry.kind !== EntryKind.image) return done({ type: "whole", bodyBytes: body.length, entry, body });
  const { pageSize, pageCount, checksum } = entry.image;
  const image = images.find(
    (own) => own.pageSize === pageSize && own.pageCount === pageCount && own.checksum === checksum,
  );
  if (image === undefined) return failed(`the image of entry ${entry.header.index} is not here`);
  const own = encodeImageBody(image);
  return done({ type: "whole", bodyBytes: own.length, entry: { ...entry, image }, body: own });
}
