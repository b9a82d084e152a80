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

/**
 * The newest segment with a header on disk, which is recorded while no truncation is in progress. Segment 0 means unknown.
 *
 * A log that has lost its newest segment would look complete, so each segment's ID and size are recorded after its first sync.
 */
export interface NewestSegment {
  readonly segment: SegmentId;
  readonly sizeBytes: number;
}

const version = 1;
const at = { version: 0, isInProgress: 2, segment: 4, index: 8, position: 16, end: 24 } as const;

/** Encodes the payload of a slot. */
export function encodeTruncation(state: Truncation | NewestSegment): Uint8Array<ArrayBuffer> {
  const payload = new Uint8Array(at.end);
  const view = new DataView(payload.buffer);
  view.setUint16(at.version, version, true);
  view.setUint32(at.segment, state.segment, true);
  setNatural(view, at.position, "index" in state ? state.position : state.sizeBytes);
  if (!("index" in state)) return payload;
  view.setUint8(at.isInProgress, 1);
  setNatural(view, at.index, state.index);
  return payload;
}

/** Decodes the payload of an undamaged slot. */
export function decodeTruncation(payload: Uint8Array<ArrayBuffer>): Outcome<Truncation | NewestSegment> {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  if (payload.length < at.end || view.getUint16(at.version, true) !== version)
    return failed("was written by a newer version");
  const [segment, position] = [segmentId(view.getUint32(at.segment, true)), getNatural(view, at.position)];
  if (view.getUint8(at.isInProgress) === 0) return done({ segment, sizeBytes: position });
  return done({ index: logIndex(getNatural(view, at.index)), segment, position });
}
