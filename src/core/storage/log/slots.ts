import { damaged, done, failed, type Hasher, type Verified } from "../../base/mod.ts";
import { getNatural, setNatural } from "./fields.ts";

/**
 * Size of a slot, which has a disk block to itself. A file has two slots that are written alternately, so that a torn write
 * leaves the other intact. Each slot also has a copy: if one copy of the latest value is corrupt, the other proves that it was
 * saved, and the older slot is not mistaken for the latest. Files from releases without copies only have the first two blocks.
 */
const slotBytes = 4096;
export const slotFileBytes = 4 * slotBytes;

/** Content of a file with slots. */
export const SlotKind = {
  hardState: 1,
  checkpoint: 2,
  truncation: 3,
  snapshot: 4,
  commitMark: 5,
  logStart: 6,
} as const;
export type SlotKind = (typeof SlotKind)[keyof typeof SlotKind];

const magic = 0x4c535151; // "QQSL"
const version = 1;
const at = { magic: 0, version: 4, kind: 6, sequence: 8, payloadBytes: 16, payload: 24 } as const;
const checksumBytes = 8;
export const slotPayloadBytesMax = slotBytes - at.payload - checksumBytes;

export interface Slot {
  /** Increases by one with each save. Odd numbers use the second slot. */
  readonly sequence: number;
  readonly payload: Uint8Array<ArrayBuffer>;
}

/** Encodes a slot, to be written at both `slotPositions`. */
export function encodeSlot(kind: SlotKind, slot: Slot, hasher: Hasher): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(at.payload + slot.payload.length + checksumBytes);
  const view = new DataView(bytes.buffer);
  view.setUint32(at.magic, magic, true);
  view.setUint16(at.version, version, true);
  view.setUint16(at.kind, kind, true);
  setNatural(view, at.sequence, slot.sequence);
  view.setUint32(at.payloadBytes, slot.payload.length, true);
  bytes.set(slot.payload, at.payload);
  const end = at.payload + slot.payload.length;
  view.setBigUint64(end, hasher.hash64(bytes.subarray(0, end)), true);
  return bytes;
}

/** Returns the positions of a slot's two copies. */
export function slotPositions(sequence: number): readonly number[] {
  const first = (sequence % 2) * slotBytes;
  return [first, first + 2 * slotBytes];
}

/** The latest value in a file. */
interface FoundSlot extends Slot {
  /** False if a copy is missing or damaged. The value must then be saved again before it is used. */
  readonly hasBothCopies: boolean;
}

/**
 * Returns the latest intact slot, or null if none was ever saved. A corrupt slot next to blank ones is a torn first
 * save. The error means that all saved values are corrupt.
 */
export function decodeSlots(kind: SlotKind, bytes: Uint8Array, hasher: Hasher): Verified<FoundSlot | null> {
  const slots = [0, 1, 2, 3].map((nth) =>
    decodeSlot(kind, bytes.subarray(nth * slotBytes, (nth + 1) * slotBytes), hasher),
  );
  if (slots.includes("newer")) return failed("was written by a newer version");
  const whole = slots.filter((slot) => typeof slot === "object");
  const newest = whole.reduce<Slot | null>(
    (best, slot) => (slot.sequence > (best?.sequence ?? -1) ? slot : best),
    null,
  );
  if (newest !== null) {
    const copies = whole.filter(({ sequence }) => sequence === newest.sequence);
    return done({ ...newest, hasBothCopies: copies.length === 2 });
  }
  const isLost = (turn: number): boolean => slots[turn] === "damaged" || slots[turn + 2] === "damaged";
  return isLost(0) && isLost(1) ? damaged("is damaged in all of its copies") : done(null);
}

function decodeSlot(kind: SlotKind, bytes: Uint8Array, hasher: Hasher): Slot | "blank" | "damaged" | "newer" {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  if (bytes.length < at.payload || view.getUint32(at.magic, true) !== magic)
    return isBlank(bytes) ? "blank" : "damaged";
  const payloadBytes = view.getUint32(at.payloadBytes, true);
  if (payloadBytes > slotPayloadBytesMax) return "damaged";
  const end = at.payload + payloadBytes;
  if (end + checksumBytes > bytes.length) return "damaged";
  if (hasher.hash64(bytes.subarray(0, end)) !== view.getBigUint64(end, true)) return "damaged";
  if (view.getUint16(at.version, true) !== version) return "newer";
  if (view.getUint16(at.kind, true) !== kind) return "damaged";
  return { sequence: getNatural(view, at.sequence), payload: new Uint8Array(bytes.subarray(at.payload, end)) };
}

function isBlank(bytes: Uint8Array): boolean {
  for (let at = 0; at < bytes.length; at++) if (bytes[at] !== 0) return false;
  return true;
}
