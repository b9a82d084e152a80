import { closeList, closeObject, type JsonScanner } from "../../sql/request/mod.ts";

/**
 * Reads the content of an object or an array. `visit` is called before a value, and either reads it from the scanner, returns a
 * visitor for its content, or leaves it to be skipped.
 */
export interface Visitor<Name extends string = string> {
  /** The members to visit, or null to visit the items of an array. */
  readonly names: readonly Name[] | null;
  visit(name: Name): Visitor | undefined;
  /** Called after the closing bracket. */
  end?(): void;
}

/** How much JSON is read in one turn of the event loop. The costliest content takes a few milliseconds. */
const pieceBytes = 128 * 1024;

/** Reads a JSON value without building its tree, which could take 30 times its size, and can pause between any two tokens. */
export class JsonWalk {
  readonly #json: JsonScanner;
  /** The visitors of the open brackets, outermost first. */
  readonly #visitors: Visitor[];
  /** Whether the innermost visitor's opening bracket is still to be read. */
  #isBeforeBracket = true;
  /** The closing brackets of the value that is being skipped. */
  readonly #skipped: number[] = [];

  /** The scanner must be at the bracket of the object or array that `visitor` reads. */
  constructor(json: JsonScanner, visitor: Visitor) {
    this.#json = json;
    this.#visitors = [visitor];
  }

  /** Reads about `pieceBytes`, and returns whether the value has ended. Throws `NotJson`. */
  readPiece(): boolean {
    const json = this.#json;
    const pieceEnd = json.at + pieceBytes;
    for (let visitor = this.#visitors.at(-1); visitor !== undefined; visitor = this.#visitors.at(-1)) {
      if (json.at >= pieceEnd) return false;
      if (this.#skipped.length > 0) json.skipPart(this.#skipped, pieceEnd);
      else this.#step(visitor, pieceEnd);
    }
    return true;
  }

  /** Reads the start of a visitor's next value, or its closing bracket. */
  #step(visitor: Visitor, pieceEnd: number): void {
    const json = this.#json;
    const { names } = visitor;
    const close = names === null ? closeList : closeObject;
    const hasMore = this.#isBeforeBracket ? json.enter(close) : json.next(close);
    this.#isBeforeBracket = false;
    if (!hasMore) {
      this.#visitors.pop();
      visitor.end?.();
      return;
    }
    const name = names === null ? "" : names[json.readWord(names)];
    if (names !== null) json.readColon();
    json.peek();
    const start = json.at;
    const inner = name === undefined ? undefined : visitor.visit(name);
    if (inner !== undefined) {
      this.#visitors.push(inner);
      this.#isBeforeBracket = true;
    } else if (json.at === start) json.skipPart(this.#skipped, pieceEnd);
  }
}
