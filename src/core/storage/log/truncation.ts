import { done, failed, type LogIndex, logIndex, type Outcome, type SegmentId, segmentId } from "../../base/mod.ts";
import { getNatural, setNatural } from "./fields.ts";

/**
 * The intent to truncate the log (Raft §5.3), saved before the truncation starts. Recovery completes a recorded
 * truncation first, which makes it atomic.
 */
export interface Truncation {
  /** Index of the last entry that remains. */
  readonly index: LogIndex;
  /** End of that entry. Position 0 means that the segment is empty. */
  readonly segment: SegmentId;
  readonly position: number;
}

const version = 1;
const at = { version: 0, isInProgress: 2, segment: 4, index: 8, position: 16, end: 24 } as const;

/** Encodes the payload of a slot. Null means that no truncation is in progress. */
export function encodeTruncation(truncation: Truncation | null): Uint8Array<ArrayBuffer> {
  const payload = new Uint8Array(at.end);
  const view = new DataView(payload.buffer);
  view.setUint16(at.version, version, true);
  if (truncation === null) return payload;
  view.setUint8(at.isInProgress, 1);
  view.setUint32(at.segment, truncation.segment, true);
  setNatural(view, at.index, truncation.index);
  setNatural(view, at.position, truncation.position);
  return payload;
}

/** Decodes the payload of an undamaged slot. */
export function decodeTruncation(payload: Uint8Array<ArrayBuffer>): Outcome<Truncation | null> {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  if (payload.length < at.end || view.getUint16(at.version, true) !== version)
    return failed("was written by a newer version");
  if (view.getUint8(at.isInProgress) === 0) return done(null);
  return done({
    index: logIndex(getNatural(view, at.index)),
    segment: segmentId(view.getUint32(at.segment, true)),
    position: getNatural(view, at.position),
  });
}
