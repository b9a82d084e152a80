import { equalBytes, freeBytes, type Hasher, joinBytes, type LogIndex } from "../base/mod.ts";
import type { WatchCall } from "../service/mod.ts";
import { encodeEvent } from "./event-text.ts";

const encoder = new TextEncoder();
const errorStart = encoder.encode(`{"error":`);
const comma = ",".charCodeAt(0);
const quote = '"'.charCodeAt(0);
const backslash = "\\".charCodeAt(0);
const opening: ReadonlySet<number> = new Set(Array.from("[{", (character) => character.charCodeAt(0)));
const closing: ReadonlySet<number> = new Set(Array.from("]}", (character) => character.charCodeAt(0)));
/** The JSON key under which the rows appear, by default and with `associative`. */
const rowsNames = [`"values":[`, `"rows":[`].map((name) => encoder.encode(name));

/** A byte range of the entry. `to` is exclusive. */
interface Range {
  readonly from: number;
  readonly to: number;
}

/** The byte range of each row in an entry, and where the text around the rows ends and resumes. */
interface Rows {
  readonly headEnd: number;
  readonly tailStart: number;
  readonly rows: readonly Range[];
}

/** One result of a live query. It encodes each event once for all clients. */
export class QueryResult {
  readonly index: LogIndex;
  readonly #entry: Uint8Array<ArrayBuffer>;
  readonly #hash: bigint;
  readonly #events = new Map<string, Uint8Array<ArrayBuffer>>();
  readonly #hasher: Hasher;
  #rows: Rows | null | undefined = undefined;

  constructor(index: LogIndex, entry: Uint8Array<ArrayBuffer>, hasher: Hasher) {
    this.index = index;
    this.#entry = entry;
    this.#hasher = hasher;
    this.#hash = hasher.hash64(entry);
  }

  get sizeBytes(): number {
    return this.#entry.length;
  }

  /** The error message of a failed query, or an empty string if it succeeded. */
  get errorText(): string {
    return this.#isError ? JSON.parse(new TextDecoder().decode(this.#entry)).error : "";
  }

  get #isError(): boolean {
    return errorStart.every((byte, at) => this.#entry[at] === byte);
  }

  isSame(other: QueryResult | null): boolean {
    return other !== null && this.#hash === other.#hash;
  }

  /** Returns whether a reconnecting client's event ID identifies this result. `number` is the query's position in the URL. */
  isIdentifiedBy(eventId: string, number: number): boolean {
    return eventId.endsWith(`-${this.#name(number)}`);
  }

  /** Returns the event for a client whose previous result is `last`, if any. With `patch`, sends just the difference if it is short. */
  event({ format, patch, hasPositions }: WatchCall, number: number, last: QueryResult | null): Uint8Array<ArrayBuffer> {
    const key = `${format} ${hasPositions} ${number} ${patch && last !== null ? last.#hash : ""}`;
    const known = this.#events.get(key);
    if (known !== undefined) return known;
    const difference = patch && last !== null ? this.#differenceFrom(last) : null;
    const head = encoder.encode(`{"query":${number},"index":${this.index},`);
    const whole = this.#isError
      ? [this.#entry.subarray(1)]
      : [encoder.encode(`"result":`), this.#entry, encoder.encode("}")];
    const data = joinBytes([head, ...(difference ?? whole)]);
    const event = encodeEvent(format, {
      type: difference === null ? "result" : "patch",
      id: hasPositions ? `${this.index}-${this.#name(number)}` : null,
      data,
    });
    freeBytes(data);
    this.#events.set(key, event);
    return event;
  }

  /** Differs between the queries of one client, even if their results are equal. */
  #name(number: number): string {
    return this.#hasher.hash64(this.#entry, BigInt(number)).toString(16).padStart(16, "0");
  }

  /** Trims the rows that are equal at both ends. Returns null if sending the whole result is better. */
  #differenceFrom(last: QueryResult): readonly Uint8Array[] | null {
    const [now, before] = [this.#split(), last.#split()];
    if (now === null || before === null || !equalBytes(this.#head(now), last.#head(before))) return null;
    // A patch can't express a change of `more`.
    if (!equalBytes(this.#entry.subarray(now.tailStart), last.#entry.subarray(before.tailStart))) return null;
    const sharedMax = Math.min(now.rows.length, before.rows.length);
    let start = 0;
    while (start < sharedMax && equalBytes(this.#part(now.rows[start]), last.#part(before.rows[start]))) start++;
    let end = 0;
    while (
      end < sharedMax - start &&
      equalBytes(this.#part(now.rows.at(-1 - end)), last.#part(before.rows.at(-1 - end)))
    )
      end++;
    const from = now.rows[start]?.from ?? 0;
    const to = now.rows.at(-1 - end)?.to ?? 0;
    const inserted = start + end === now.rows.length ? new Uint8Array(0) : this.#entry.subarray(from, to);
    if (inserted.length * 2 >= this.#entry.length) return null;
    const removed = before.rows.length - start - end;
    return [encoder.encode(`"at":${start},"remove":${removed},"insert":[`), inserted, encoder.encode("]}")];
  }

  #head({ headEnd }: Rows): Uint8Array {
    return this.#entry.subarray(0, headEnd);
  }

  #part(range: Range | undefined): Uint8Array {
    return this.#entry.subarray(range?.from, range?.to);
  }

  #split(): Rows | null {
    if (this.#rows === undefined) this.#rows = splitRows(this.#entry);
    return this.#rows;
  }
}

/** Locates the rows in an entry. Returns null if it has none or is an error. */
function splitRows(entry: Uint8Array): Rows | null {
  const rows: Range[] = [];
  let headEnd = 0;
  let depth = 0;
  let from = 0;
  for (let at = 0; at < entry.length; at++) {
    const byte = entry[at] ?? 0;
    if (byte === quote) {
      for (at++; entry[at] !== quote; at++) if (entry[at] === backslash) at++;
    } else if (opening.has(byte)) {
      depth++;
      if (depth !== 2) continue;
      const isRows = rowsNames.some((name) => name.every((part, nth) => entry[at + 1 - name.length + nth] === part));
      if (isRows) headEnd = from = at + 1;
    } else if (closing.has(byte)) {
      depth--;
      if (headEnd === 0 || depth !== 1) continue;
      if (at > from) rows.push({ from, to: at });
      return { headEnd, tailStart: at, rows };
    } else if (byte === comma && depth === 2 && headEnd > 0) {
      rows.push({ from, to: at });
      from = at + 1;
    }
  }
  return null;
}
