import { collectAfter } from "../results/mod.ts";
import { closeList, JsonScanner } from "./json-scanner.ts";
import type { Items } from "./parsed-body.ts";

/** A thread's memory for the parsed form of requests. */
export interface ParseMemory {
  /** See `StatementLimits`. */
  readonly parseBytesMax?: number | undefined;
}

/** Memory for parsed requests on the smallest node. It suffices for the 32,766 parameters that SQLite allows. */
const parseBytesLeast = 16 * 1024 * 1024;
/** Memory that a parsed statement, parameter or condition takes at most, with the garbage of a second reading. */
const partBytes = 400;
/** Most of those that stay parsed. More would keep the garbage collector busy for longer than a second reading takes. */
const keptPartsMax = 64 * 1024;
/** Weight of a list that is read again. Its reader may hold a copy of a stream's stored texts. */
const unkeptListParts = 32;

/** The error of a body that is valid as far as it was read. */
export const noMemory = "not enough memory for the values of this request: send fewer at a time";

/** Thrown for JSON that is no request. The message is for the client. */
export class InvalidBodyError extends Error {}

/** Ends the parsing of a body with this error. */
export function refuse(message: string): never {
  throw new InvalidBodyError(message);
}

type ReadItem<T> = (json: BodyReader, place: number) => T;

/** Reader of a body's JSON, for rqlite's requests and libSQL's. It bounds the memory of what is parsed. */
export class BodyReader extends JsonScanner {
  readonly #memory: ParseMemory;
  readonly #partsMax: number;
  readonly #keptMax: number;
  #itemCount = 0;
  /** Parts that stay parsed, and those of the current statement. */
  #keptParts = 0;
  #ownParts = 0;

  /** `sharers` is the number of bodies that stay parsed at the same time. */
  constructor(bytes: Uint8Array, memory: ParseMemory, sharers = 1) {
    super(bytes);
    this.#memory = memory;
    this.#partsMax = Math.max(memory.parseBytesMax ?? 0, parseBytesLeast) / partBytes;
    this.#keptMax = Math.min(this.#partsMax, keptPartsMax) / sharers;
  }

  /** Counts a parameter or a condition. Refuses a statement with too many. */
  countPart(): void {
    this.#keptParts++;
    if (++this.#ownParts > this.#partsMax) refuse(noMemory);
  }

  /**
   * Reads a whole list of statements, steps or requests. If it promises too many, it keeps none. Each iteration then reads them
   * again, with a function from `anew`.
   */
  readList<T>(read: ReadItem<T>, anew = (): ReadItem<T> => read): Items<T> {
    const { bytes, at: start } = this;
    const keptBefore = this.#keptParts;
    let kept: T[] | null = [];
    let length = 0;
    for (let more = this.enter(closeList); more; more = this.next(closeList)) {
      const item = this.#readItem(read, length++);
      // Once many items have survived, V8 puts all further ones where only a full collection frees them.
      if (this.#keptParts > this.#keptMax * Math.min(1, this.at / bytes.length + 1 / 64)) kept = null;
      if (kept === null) this.#keptParts = keptBefore + unkeptListParts;
      else kept.push(item);
    }
    return kept ?? { length, [Symbol.iterator]: () => new BodyReader(bytes, this.#memory).#readAgain(start, anew()) };
  }

  *#readAgain<T>(start: number, read: ReadItem<T>): Generator<T> {
    this.at = start;
    for (let more = this.enter(closeList), place = 0; more; more = this.next(closeList)) {
      this.#keptParts = 0;
      yield this.#readItem(read, place++);
    }
  }

  #readItem<T>(read: ReadItem<T>, place: number): T {
    collectAfter(++this.#itemCount);
    this.#keptParts++;
    this.#ownParts = 0;
    return read(this, place);
  }
}
