import { collectAfter } from "../results/mod.ts";
import { closeList, JsonScanner } from "./json-scanner.ts";
import type { Items } from "./parsed-body.ts";

/** A thread's memory limit for parsed requests. */
export interface ParseMemory {
  readonly parseBytesMax?: number | undefined;
}

/** The limit on the smallest node. It is enough for the 32,766 parameters that SQLite allows. */
const parseBytesLeast = 16 * 1024 * 1024;
/** Upper estimate of the memory of one part (a parsed statement, parameter or condition), including garbage from reparsing. */
const partBytes = 400;
/** Maximum parts kept in parsed form. More would cost more garbage collection time than parsing them again. */
const keptPartsMax = 64 * 1024;
/** How many parts a list counts as if it is reparsed on demand. Its reader may hold a copy of the stream's stored SQL. */
const unkeptListParts = 32;

/** The error for a body that is valid so far, but too large to parse. */
export const noMemory = "not enough memory for the values of this request: send fewer at a time";

/** Thrown for valid JSON that is not a valid request. The message is for the client. */
export class InvalidBodyError extends Error {}

/** Aborts parsing with this error. */
export function refuse(message: string): never {
  throw new InvalidBodyError(message);
}

type ReadItem<T> = (json: BodyReader, place: number) => T;

/**
 * Reads the JSON body of an rqlite or libSQL request, and bounds the memory of the parsed form.
 *
 * To avoid copies, values are views of the body, and their escapes are decoded only in SQLite's copy.
 */
export class BodyReader extends JsonScanner {
  readonly #memory: ParseMemory;
  readonly #partsMax: number;
  readonly #keptMax: number;
  #itemCount = 0;
  /** The number of parts kept in parsed form, and the number in the current statement. */
  #keptParts = 0;
  #ownParts = 0;

  /** `sharers` is the number of bodies that are held in parsed form at the same time. */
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
   * Reads a whole list of statements, steps or requests. If it is projected to have too many parts, keeps none of them:
   * each iteration then parses the list again, with a fresh reader from `anew`.
   */
  readList<T>(read: ReadItem<T>, anew = (): ReadItem<T> => read): Items<T> {
    const { bytes, at: start } = this;
    const keptBefore = this.#keptParts;
    let kept: T[] | null = [];
    let length = 0;
    for (let more = this.enter(closeList); more; more = this.next(closeList)) {
      const item = this.#readItem(read, length++);
      // Decide early: once many items have survived, V8 allocates further ones in the old generation, which only a full GC frees.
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
