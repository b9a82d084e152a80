/** What a device says about the writes of a batch. The notes travel in the batch's body, so that they are compressed with it. */
import { parseJson } from "../../base/mod.ts";
import type { WriteNote } from "../results/mod.ts";
import { joinBatch, lengthBytes, splitBatch } from "./batch.ts";
import { outboxLimits } from "./outbox-mark.ts";

const idPattern = /^[\w-]{1,64}$/;
const filePattern = /^[\da-f]{32}$/;
const keyLengthMax = 1024;
/** The last time that `Date` can format with a year of four digits. */
const timeMsMax = 253_402_300_799_999;

/** Returns the body of the call `outbox-deliver`. There is one note for each write, and `original.file` is that file's secret. */
export function joinNotedBatch(notes: readonly WriteNote[], bodies: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const rows = notes.map(({ id, addedMs, key, original }) =>
    original === null ? [id, addedMs, key] : [id, addedMs, key, original.file, original.position, original.birthMs],
  );
  return joinBatch([new TextEncoder().encode(JSON.stringify(rows)), ...bodies]);
}

export interface NotedBatch {
  readonly notes: readonly WriteNote[];
  /** As `joinBatch` returns them. */
  readonly writes: Uint8Array<ArrayBuffer>;
}

/** Reverses `joinNotedBatch`. Returns null for anything else. */
export function splitNotedBatch(batch: Uint8Array): NotedBatch | null {
  const [first, ...bodies] = splitBatch(batch, outboxLimits.batchWritesMax + 1) ?? [];
  if (first === undefined) return null;
  const parsed = parseJson(new TextDecoder().decode(first));
  if (!parsed.ok || !Array.isArray(parsed.value) || parsed.value.length !== bodies.length) return null;
  const notes = parsed.value.map(noteOf);
  if (!notes.every((note) => note !== null)) return null;
  return { notes, writes: new Uint8Array(batch.subarray(lengthBytes + first.length)) };
}

const isWithin = (value: unknown, max: number): value is number =>
  typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= max;

/** A device's clock may say anything, and that must not keep its writes from running. */
const timeOf = (value: unknown): number | null => (isWithin(value, timeMsMax) ? value : null);

function noteOf(row: unknown): WriteNote | null {
  const [id, addedMs, key, file, position, birthMs]: readonly unknown[] = Array.isArray(row) ? row : [];
  if (typeof id !== "string" || !idPattern.test(id)) return null;
  const note = { id, addedMs: timeOf(addedMs), key: typeof key === "string" ? key.slice(0, keyLengthMax) : null };
  if (file === undefined) return { ...note, original: null };
  if (typeof file !== "string" || !filePattern.test(file) || !isWithin(position, 2 ** 32 - 1)) return null;
  if (birthMs !== null && !isWithin(birthMs, Number.MAX_SAFE_INTEGER)) return null;
  return { ...note, original: { file, position, birthMs } };
}
