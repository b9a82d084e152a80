import { joinBytes, logIndex } from "../base/mod.ts";
import type { RowPosition } from "../service/mod.ts";

const clusterDigits = 8;
const pattern = /^(\d{1,15})(?:\.(\d{1,15}))?-([^-]+)$/;

/**
 * Returns the ID of an event after which a client has everything up to `place`. It means the same on every node:
 * `812-3fa94c1e` after a whole entry, and `812.1000-3fa94c1e` after a thousand of its changes.
 */
export function eventId({ index, row }: RowPosition, clusterId: string): string {
  const entry = row === 0 ? `${index}` : `${index + 1}.${row}`;
  return `${entry}-${clusterId.slice(0, clusterDigits)}`;
}

/** Returns the place that an ID stands for. Null: it is of another cluster, or no ID. */
export function placeOf(id: string, clusterId: string): RowPosition | null {
  const [, index, row, cluster] = pattern.exec(id) ?? [];
  if (index === undefined || cluster !== clusterId.slice(0, clusterDigits)) return null;
  return row === undefined || Number(index) === 0
    ? { index: logIndex(Number(index)), row: 0 }
    : { index: logIndex(Number(index) - 1), row: Number(row) };
}

/** `sse`: server-sent events, for `EventSource`. `ndjson`: one JSON object per line. */
export type EventFormat = "sse" | "ndjson";

/** One event for clients. */
interface EventParts {
  readonly type: string;
  /** Sent back by a client that comes again. Null: the client keeps the last one. */
  readonly id: string | null;
  /** A JSON object with members, in UTF-8 and without line breaks. */
  readonly data: Uint8Array;
}

const encoder = new TextEncoder();
const openingBrace = 1;

/** The beginning of a stream. Browsers connect again after a second. */
export const streamHead = (format: EventFormat): Uint8Array<ArrayBuffer> =>
  encoder.encode(format === "sse" ? "retry: 1000\n\n" : "");

/** Returns the event in this format, with the separator behind it. */
export function encodeEvent(format: EventFormat, { type, id, data }: EventParts): Uint8Array<ArrayBuffer> {
  if (format === "sse") {
    const head = `event: ${type}\n${id === null ? "" : `id: ${id}\n`}data: `;
    return joinBytes([encoder.encode(head), data, encoder.encode("\n\n")]);
  }
  const head = `{"type":"${type}",${id === null ? "" : `"id":"${id}",`}`;
  return joinBytes([encoder.encode(head), data.subarray(openingBrace), encoder.encode("\n")]);
}
