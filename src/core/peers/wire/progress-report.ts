/** The payload of a pong, which tells how data is arriving. */
export interface ProgressReport {
  readonly isCongested: boolean;
  /** Null if unknown. */
  readonly bytesPerMs: number | null;
}

/** Returns a flag, followed by the rate as a little-endian u16 if it is known. */
export function encodeProgressReport({ isCongested, bytesPerMs }: ProgressReport): Uint8Array {
  if (bytesPerMs === null) return Uint8Array.of(Number(isCongested));
  const rate = Math.min(Math.ceil(bytesPerMs), 0xffff);
  return Uint8Array.of(Number(isCongested), rate & 0xff, rate >> 8);
}

/** Returns null for an empty payload. */
export function decodeProgressReport([flag, low, high]: Uint8Array): ProgressReport {
  return { isCongested: flag === 1, bytesPerMs: low === undefined || high === undefined ? null : low | (high << 8) };
}
