import { assert, done, equalBytes, type Hasher, type Verified } from "../../base/mod.ts";
import type { FileHandle, Files } from "../../ports/mod.ts";
import {
  decodeSlots,
  encodeSlot,
  type Slot,
  type SlotKind,
  slotFileBytes,
  slotPayloadBytesMax,
  slotPositions,
} from "../log/mod.ts";

const blankFile = new Uint8Array(slotFileBytes);

function contentOf(handle: FileHandle): Uint8Array {
  const room = new Uint8Array(slotFileBytes);
  return room.subarray(0, handle.readAt(room, 0));
}

/**
 * Stores a small value atomically in its own file. Two slots are written alternately, so either the old or the new
 * value survives a crash. Each slot is stored twice, which also protects the latest value from corruption.
 */
export class SlotFile {
  readonly #handle: FileHandle;
  readonly #kind: SlotKind;
  readonly #hasher: Hasher;
  #slot: Slot | null;

  private constructor(handle: FileHandle, kind: SlotKind, hasher: Hasher, slot: Slot | null) {
    this.#handle = handle;
    this.#kind = kind;
    this.#hasher = hasher;
    this.#slot = slot;
  }

  /**
   * Opens or creates the file `name`, and makes its value durable, even if the process that saved it was killed before
   * syncing or hit a full disk. Preallocates both slots, so that a full disk doesn't prevent a node from voting. The
   * error says why the value is unusable. Throws FileError.
   */
  static open(files: Files, dir: string, name: string, kind: SlotKind, hasher: Hasher): Verified<SlotFile> {
    const path = `${dir}/${name}`;
    const isNew = !files.exists(path);
    const handle = files.open(path, "create");
    const bytes = contentOf(handle);
    const slot = decodeSlots(kind, bytes, hasher);
    if (!slot.ok) {
      handle.close();
      return { ...slot, error: `the file ${name} ${slot.error}` };
    }
    const file = new SlotFile(handle, kind, hasher, slot.value);
    try {
      const { value } = slot;
      if (value !== null) file.#write(value);
      // A stored file may have a hole where the next slot belongs.
      if (value !== null && (!value.hasBothCopies || bytes.length < slotFileBytes)) file.save(value.payload);
      // Remove the remains of a first save that was interrupted.
      const isLitter = value === null && !equalBytes(bytes, blankFile.subarray(0, bytes.length));
      file.#blankFrom(isLitter ? 0 : handle.sizeBytes());
      if (isNew) files.syncDir(dir);
    } catch (error) {
      handle.close();
      throw error;
    }
    return done(file);
  }

  /** Returns a file's value without writing anything, or null if the file is missing or unusable. Throws FileError. */
  static read(files: Files, path: string, kind: SlotKind, hasher: Hasher): Uint8Array<ArrayBuffer> | null {
    if (!files.exists(path)) return null;
    const handle = files.open(path, "read");
    const slot = decodeSlots(kind, contentOf(handle), hasher);
    handle.close();
    return slot.ok ? (slot.value?.payload ?? null) : null;
  }

  /** The value, or null if none was ever saved. */
  get payload(): Uint8Array<ArrayBuffer> | null {
    return this.#slot?.payload ?? null;
  }

  /** Saves the value durably. */
  save(payload: Uint8Array<ArrayBuffer>): void {
    assert(payload.length <= slotPayloadBytesMax, "a slot's payload fits into it");
    const slot = { sequence: (this.#slot?.sequence ?? -1) + 1, payload };
    this.#write(slot);
    this.#slot = slot;
  }

  #write(slot: Pick<Slot, "sequence" | "payload">): void {
    const bytes = encodeSlot(this.#kind, slot, this.#hasher);
    for (const position of slotPositions(slot.sequence)) this.#handle.writeAt(bytes, position);
    this.#handle.dataSync();
  }

  /** Writes zeros up to the file's full length, because a hole in a sparse file reserves no disk space. */
  #blankFrom(position: number): void {
    if (position >= slotFileBytes) return;
    this.#handle.writeAt(blankFile.subarray(position), position);
    this.#handle.dataSync();
  }

  close(): void {
    this.#handle.close();
  }
}
