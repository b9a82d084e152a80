import { joinBytes, type LogIndex, logIndex } from "../base/mod.ts";
import type { RowPosition } from "../service/mod.ts";

const pattern = /^(\d{1,15})(?:\.(\d{1,15}))?-([^-.]+)(?:\.(\d{1,15}))?$/;

/** What gives an entry's index its meaning on this node. */
export interface FeedHistory {
  /** Names the history of the committed entries. Another cluster has another one, and so has this cluster after a recovery. */
  readonly history: string;
  /** How often this node has replaced its data, and the highest entry that it had before. */
  readonly lostEntries: { readonly replacements: number; readonly through: LogIndex };
}

/**
 * Returns the event ID for a position in the feed. IDs are valid on every node: `812-3fa94c1e` means after all of entry 812, and
 * `812.1000-3fa94c1e` means after its first thousand changes. Where an index may also stand for an entry that the node has given up, the ID ends
 * with the number of replacements, as in `812-3fa94c1e.1`.
 */
export function eventId({ index, row }: RowPosition, { history, lostEntries }: FeedHistory): string {
  const entry = row === 0 ? `${index}` : `${index + 1}.${row}`;
  const isAmbiguous = lostEntries.replacements > 0 && index <= lostEntries.through;
  return `${entry}-${history}${isAmbiguous ? `.${lostEntries.replacements}` : ""}`;
}

/** Returns the position that an event ID stands for, or null if the ID is malformed or from another history. */
export function placeOf(id: string, { history, lostEntries }: FeedHistory): RowPosition | null {
  const [, index, row, cluster, replacements = 0] = pattern.exec(id) ?? [];
  if (index === undefined || cluster !== history) return null;
  const isAmbiguous = lostEntries.replacements > 0 && Number(index) <= lostEntries.through;
  if (isAmbiguous && Number(replacements) !== lostEntries.replacements) return null;
  return row === undefined || Number(index) === 0
    ? { index: logIndex(Number(index)), row: 0 }
    : { index: logIndex(Number(index) - 1), row: Number(row) };
}

/** `sse`: server-sent events, for `EventSource`. `ndjson`: one JSON object per line. */
export type EventFormat = "sse" | "ndjson";

interface EventParts {
  readonly type: string;
  /** A reconnecting client sends this back. If it is null, the client keeps the previous ID. */
  readonly id: string | null;
  /** A non-empty JSON object in UTF-8, without line breaks. */
  readonly data: Uint8Array;
}

const encoder = new TextEncoder();
const openingBrace = 1;

/** The first bytes of a stream. They tell browsers to reconnect after one second. */
export const streamHead = (format: EventFormat): Uint8Array<ArrayBuffer> =>
  encoder.encode(format === "sse" ? "retry: 1000\n\n" : "");

/** Encodes the event in this format, including the trailing separator. */
export function encodeEvent(format: EventFormat, { type, id, data }: EventParts): Uint8Array<ArrayBuffer> {
  if (format === "sse") {
    const head = `event: ${type}\n${id === null ? "" : `id: ${id}\n`}data: `;
    return joinBytes([encoder.encode(head), data, encoder.encode("\n\n")]);
  }
  const head = `{"type":"${type}",${id === null ? "" : `"id":"${id}",`}`;
  return joinBytes([encoder.encode(head), data.subarray(openingBrace), encoder.encode("\n")]);
}
