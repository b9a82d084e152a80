/** What the outbox stores about a write besides its body. A write keeps it when it is rejected and when it is resent. */
import { type Source, writeIdOf } from "./file-names.ts";

/** Where a write was first added. Its ID comes from this place, and the hub applies at most one write that names it. */
export interface Origin extends Pick<Source, "number" | "secret"> {
  readonly position: number;
  /** The birth of that file. */
  readonly birthMs: number | null;
}

export interface WriteKey {
  /** The idempotency key, qualified by its user. */
  readonly text: string;
  /** The hash of the body that was first added with this key, as 16 hexadecimal digits. */
  readonly digest: string;
}

/** It is stored as JSON, so its names are part of the data format. */
export interface StoredNote {
  /** Unix time by the device's clock. Release 0.8.0 didn't store it. */
  readonly addedMs?: number | undefined;
  readonly key?: WriteKey | undefined;
  /** Present once the write has been rejected, unless release 0.8.0 has resent it. */
  readonly origin?: Origin | undefined;
  /** Set once the write has been rejected by a hub that keeps it, so that an operator may retry it. */
  readonly isKeptAtHub?: boolean | undefined;
}

export interface PendingNote extends StoredNote {
  /** The place, written like an ID, of the rejected record that this one replaces. */
  readonly repeats?: string | undefined;
}

/** A pending or rejected write. `source` and `position` are its present place. */
export interface StoredWrite {
  readonly id: string;
  readonly source: Source;
  readonly position: number;
  readonly note: StoredNote;
  readonly body: Uint8Array;
}

/** In the files of 0.8.0, a note is empty, or only the value of `repeats`. */
export function readNote(text: string): PendingNote {
  if (text.startsWith("{")) return JSON.parse(text);
  return text === "" ? {} : { repeats: text };
}

/** `birthMs` is that of the write's present file. */
export const originOf = ({ source, position, note }: StoredWrite, birthMs: number | null): Origin =>
  note.origin ?? { number: source.number, secret: source.secret, position, birthMs };

/** Reverses the qualification of `idempotencyKeyOf`. */
export const clientKeyOf = ({ text }: Pick<WriteKey, "text">): string =>
  text.slice(text.indexOf(":") + 1 + Number.parseInt(text, 10));

export function storedWrite(source: Source, position: number, note: StoredNote, body: Uint8Array): StoredWrite {
  const { addedMs, key, origin, isKeptAtHub } = note;
  const id = origin === undefined ? writeIdOf(source, position) : writeIdOf(origin, origin.position);
  return { id, source, position, note: { addedMs, key, origin, isKeptAtHub }, body };
}
