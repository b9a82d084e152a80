import { joinBytes } from "../../base/mod.ts";

/** Limits for one message and one read: as it is sent, and once its deltas are whole pages again. A larger entry travels alone. */
export const messageBytesMax = { sent: 1024 * 1024, whole: 4 * 1024 * 1024 } as const;

/** Collects the entries of one answer to a guest. */
export class EntryMessage {
  /** The size of each entry in the guest's log. */
  readonly sizes: number[] = [];
  readonly #parts: Uint8Array<ArrayBuffer>[] = [];
  #roomBytes: number;
  #roomLogBytes: number = messageBytesMax.whole;

  constructor(bytesMax: number) {
    this.#roomBytes = bytesMax;
  }

  /** Returns false, and adds nothing, if the message is full. */
  add(bytes: Uint8Array<ArrayBuffer>, logBytes: number): boolean {
    this.#roomBytes -= bytes.length;
    this.#roomLogBytes -= logBytes;
    if (this.#parts.length > 0 && (this.#roomBytes < 0 || this.#roomLogBytes < 0)) return false;
    this.#parts.push(bytes);
    this.sizes.push(logBytes);
    return true;
  }

  joined(): Uint8Array<ArrayBuffer> {
    return joinBytes(this.#parts);
  }
}
