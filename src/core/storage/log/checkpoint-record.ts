import {
  done,
  failed,
  type LogIndex,
  logIndex,
  type Outcome,
  type SegmentId,
  segmentId,
  type Term,
  term,
} from "../../base/mod.ts";
import { getNatural, setNatural } from "./fields.ts";
import type { MembershipEntry } from "./membership-entry.ts";
import type { SettingsEntry } from "./settings-entry.ts";

/** State of the database file at the last checkpoint, and the position in the log at which recovery continues. */
export interface CheckpointRecord {
  /** Index of the last entry that the database file contains. */
  readonly index: LogIndex;
  readonly term: Term;
  /** Checksum of the entry at `index`, which the next entry contains as `previousChecksum`. */
  readonly entryChecksum: bigint;
  /** End of the entry at `index`, where the next entry usually begins. */
  readonly segment: SegmentId;
  readonly position: number;
  readonly pageSize: number;
  readonly pageCount: number;
  /** The database's rolling checksum at `index`. */
  readonly checksum: bigint;
  /**
   * Target of the latest checkpoint that was started, at least `index`. The database file may already contain some of
   * its pages, so snapshots before `target` are no longer intact. All entries up to `target` are committed.
   */
  readonly target: LogIndex;
  /** Name of the database file in the data directory. */
  readonly base: string;
  /** The last membership entry up to `index`; null if there is none. */
  readonly membership: MembershipEntry | null;
  /** The last settings entry up to `index`; null if there is none. */
  readonly settings: SettingsEntry | null;
}

/** Stored records of versions 3 to 5 have the same layout. */
const version = 6;
/** A stored record of this version has its `base` in place of `settingsIndex`, and ends with the membership. */
const versionWithoutSettings = 2;
const at = {
  version: 0,
  baseBytes: 2,
  pageSize: 4,
  pageCount: 8,
  segment: 12,
  index: 16,
  term: 24,
  position: 32,
  target: 40,
  entryChecksum: 48,
  checksum: 56,
  membershipIndex: 64,
  membershipTerm: 72,
  settingsIndex: 80,
  settingsTerm: 88,
  membershipBytes: 96,
  base: 104,
} as const;

/** Encodes the payload of a slot. */
export function encodeCheckpointRecord(record: CheckpointRecord): Uint8Array<ArrayBuffer> {
  const base = new TextEncoder().encode(record.base);
  const { membership, settings } = record;
  const membershipAt = at.base + base.length;
  const settingsAt = membershipAt + (membership?.body.length ?? 0);
  const payload = new Uint8Array(settingsAt + (settings?.body.length ?? 0));
  const view = new DataView(payload.buffer);
  view.setUint16(at.version, version, true);
  view.setUint16(at.baseBytes, base.length, true);
  view.setUint32(at.pageSize, record.pageSize, true);
  view.setUint32(at.pageCount, record.pageCount, true);
  view.setUint32(at.segment, record.segment, true);
  setNatural(view, at.index, record.index);
  setNatural(view, at.term, record.term);
  setNatural(view, at.position, record.position);
  setNatural(view, at.target, record.target);
  view.setBigUint64(at.entryChecksum, record.entryChecksum, true);
  view.setBigUint64(at.checksum, record.checksum, true);
  payload.set(base, at.base);
  if (membership !== null) {
    setNatural(view, at.membershipIndex, membership.index);
    setNatural(view, at.membershipTerm, membership.term);
    payload.set(membership.body, membershipAt);
  }
  view.setUint32(at.membershipBytes, settingsAt - membershipAt, true);
  if (settings !== null) {
    setNatural(view, at.settingsIndex, settings.index);
    setNatural(view, at.settingsTerm, settings.term);
    payload.set(settings.body, settingsAt);
  }
  return payload;
}

/** Decodes the payload of an undamaged slot. */
export function decodeCheckpointRecord(payload: Uint8Array<ArrayBuffer>): Outcome<CheckpointRecord> {
  const view = new DataView(payload.buffer, payload.byteOffset, payload.byteLength);
  const written = payload.length < at.settingsIndex ? 0 : view.getUint16(at.version, true);
  const hasSettings = written > versionWithoutSettings;
  const baseAt = hasSettings ? at.base : at.settingsIndex;
  if (written < versionWithoutSettings || written > version || payload.length < baseAt)
    return failed("was written by a newer version");
  const baseEnd = baseAt + view.getUint16(at.baseBytes, true);
  const membershipEnd = hasSettings ? baseEnd + view.getUint32(at.membershipBytes, true) : payload.length;
  return done({
    index: logIndex(getNatural(view, at.index)),
    term: term(getNatural(view, at.term)),
    entryChecksum: view.getBigUint64(at.entryChecksum, true),
    segment: segmentId(view.getUint32(at.segment, true)),
    position: getNatural(view, at.position),
    pageSize: view.getUint32(at.pageSize, true),
    pageCount: view.getUint32(at.pageCount, true),
    checksum: view.getBigUint64(at.checksum, true),
    target: logIndex(getNatural(view, at.target)),
    base: new TextDecoder().decode(payload.subarray(baseAt, baseEnd)),
    membership: entryOf(view, at.membershipIndex, payload.slice(baseEnd, membershipEnd)),
    settings: hasSettings ? entryOf(view, at.settingsIndex, payload.slice(membershipEnd)) : null,
  });
}

/** Returns the entry whose index is stored at `indexAt`, followed by its term. Null if there is none. */
function entryOf(
  view: DataView,
  indexAt: number,
  body: Uint8Array<ArrayBuffer>,
): MembershipEntry | SettingsEntry | null {
  const index = logIndex(getNatural(view, indexAt));
  return index === 0 ? null : { index, term: term(getNatural(view, indexAt + 8)), body };
}
