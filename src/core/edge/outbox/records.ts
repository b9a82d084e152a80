/**
 * The format of an outbox's files: a sequence of numbered and checksummed records.
 *
 *     done (4) | checksum (8) | position (4) | synced (4) | note length (4) | body length (4) | note | body
 *
 * The checksum covers all that follows it. `done` is zero at first, and is the only field that is ever overwritten.
 *
 * An unreadable record is either damaged, or a part of an append that a power cut has torn. It is damaged if the reader knows that it was
 * synced (see `pending-file.ts`), or a later record says so: `synced` is the number of records that were already on the disk when this one
 * was written. A record without a body is a seal. It ends a file of rejected writes, and any file of release 0.8.0.
 */
import type { Hasher } from "../../base/mod.ts";

const field = { done: 0, checksum: 4, position: 12, synced: 16, noteBytes: 20, bodyBytes: 24 } as const;
export const headBytes = 28;
/** A value of `done` that damage is unlikely to produce. */
const doneValue = 0x646f6e65;

export const doneField: Uint8Array = new TextEncoder().encode("done");

export interface Content {
  readonly note: string;
  /** Empty only in a seal. */
  readonly body: Uint8Array;
}

/** A record as it was found. The body of a damaged one is whatever lies in its place. */
export interface Entry extends Content {
  readonly position: number;
  readonly offset: number;
  /** The offset from which the next entry can be read. */
  readonly end: number;
  readonly state: "open" | "done" | "damaged";
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const noBytes = new Uint8Array(0);

/** Returns what is left of a damaged record's body. Its note is skipped, unless that length is damaged too. */
function remainsOf(record: Uint8Array): Uint8Array {
  if (record.length <= headBytes) return noBytes;
  const bodyOffset = headBytes + new DataView(record.buffer, record.byteOffset).getUint32(field.noteBytes);
  const body = record.subarray(bodyOffset < record.length ? bodyOffset : headBytes);
  return body.subarray(0, body.findLastIndex((byte) => byte !== 0) + 1);
}

/** Encodes and reads the records of one file. */
export class Records {
  readonly #hasher: Hasher;
  readonly #seed: bigint;

  /** The file's secret goes into the checksums, so that blocks of a deleted file are never taken for records of this one. */
  constructor(hasher: Hasher, secret: string) {
    this.#hasher = hasher;
    this.#seed = BigInt(`0x${secret.slice(0, 16)}`);
  }

  encode({ note, body }: Content, position: number, syncedCount: number): Uint8Array {
    const noteBytes = encoder.encode(note);
    const bytes = new Uint8Array(headBytes + noteBytes.length + body.length);
    const view = new DataView(bytes.buffer);
    view.setUint32(field.position, position);
    view.setUint32(field.synced, syncedCount);
    view.setUint32(field.noteBytes, noteBytes.length);
    view.setUint32(field.bodyBytes, body.length);
    bytes.set(noteBytes, headBytes);
    bytes.set(body, headBytes + noteBytes.length);
    view.setBigUint64(field.checksum, this.#hasher.hash64(bytes.subarray(field.position), this.#seed));
    return bytes;
  }

  seal(count: number, note = ""): Uint8Array {
    return this.encode({ note, body: noBytes }, count, count);
  }

  /** Returns the record at the start of these bytes, whatever its position, or null if it is not sound. */
  first(bytes: Uint8Array): Entry | null {
    return this.#entryAt(new DataView(bytes.buffer, bytes.byteOffset, bytes.length), 0);
  }

  /** Yields the entries from the position `first` on, which is at offset 0. Those before `knownCount` are known to have been synced. */
  *read(bytes: Uint8Array, first = 0, knownCount = 0): Generator<Entry> {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let offset = 0;
    for (let position = first; ; position++) {
      const entry = this.#entryAt(view, offset);
      if (entry?.position === position && entry.body.length === 0 && position >= knownCount) return;
      if (entry?.position === position && entry.body.length > 0) {
        yield entry;
        offset = entry.end;
        continue;
      }
      if (position >= knownCount && this.#find(view, offset, field.synced, position) === null) return;
      const end = this.#find(view, offset, field.position, position) ?? bytes.length;
      yield { position, offset, end, state: "damaged", note: "", body: remainsOf(bytes.subarray(offset, end)) };
      offset = end;
    }
  }

  /** Returns the offset of the first sound record from `from` on in which a field is above `position`, or null. */
  #find(view: DataView, from: number, fieldOffset: number, position: number): number | null {
    for (let offset = from; offset + headBytes <= view.byteLength; offset++)
      if (view.getUint32(offset + fieldOffset) > position && this.#entryAt(view, offset) !== null) return offset;
    return null;
  }

  #entryAt(view: DataView, offset: number): Entry | null {
    if (offset + headBytes > view.byteLength) return null;
    const noteEnd = offset + headBytes + view.getUint32(offset + field.noteBytes);
    const end = noteEnd + view.getUint32(offset + field.bodyBytes);
    if (end > view.byteLength) return null;
    const slice = (from: number, to: number): Uint8Array =>
      new Uint8Array(view.buffer, view.byteOffset + from, to - from);
    const checksum = this.#hasher.hash64(slice(offset + field.position, end), this.#seed);
    if (checksum !== view.getBigUint64(offset + field.checksum)) return null;
    return {
      position: view.getUint32(offset + field.position),
      offset,
      end,
      state: view.getUint32(offset + field.done) === doneValue ? "done" : "open",
      note: noteEnd === offset + headBytes ? "" : decoder.decode(slice(offset + headBytes, noteEnd)),
      body: slice(noteEnd, end),
    };
  }
}
