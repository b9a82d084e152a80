import { parseExact, type Row } from "../../tabular/writing/mod.ts";

/** A response without its rows. */
export interface Envelope {
  readonly results: readonly { readonly columns?: readonly string[]; readonly error?: string }[];
  readonly error?: string;
}

/** Depth of a row in `{"results":[{"values":[[…]]}]}`. */
const rowDepth = 5;
const [quote, backslash] = [0x22, 0x5c];

/** Extracts the rows of the first result from a streamed response, which must not be pretty or associative, or have `error_v2`. */
export class ResultSplitter {
  /** The text before the first row, and all of it after the last one. */
  #envelope = "";
  /** The text after the last complete row. */
  #rest = "";
  #part: "before" | "rows" | "after" = "before";
  #depth = 0;
  #isInString = false;
  #isEscaped = false;
  /** The names of the columns, from the first row on. */
  columns: readonly string[] | null = null;

  /** Returns the rows that a piece completes. */
  push(piece: string): readonly Row[] {
    let [from, rowsEnd, rows] = [0, -1, ""];
    for (let at = 0; at < piece.length && this.#part !== "after"; at++) {
      const code = piece.charCodeAt(at);
      if (this.#isInString) {
        this.#isInString = this.#isEscaped || code !== quote;
        this.#isEscaped = !this.#isEscaped && code === backslash;
      } else if (code === quote) this.#isInString = true;
      else if ((code | 0x20) === 0x7b) {
        if (++this.#depth !== rowDepth || this.#part !== "before") continue;
        this.#envelope += piece.slice(0, at);
        this.columns = (JSON.parse(`${this.#envelope}]}]}`) as Envelope).results.at(-1)?.columns ?? [];
        [this.#part, from] = ["rows", at];
      } else if ((code | 0x20) === 0x7d) {
        if (this.#depth-- === rowDepth) rowsEnd = at + 1;
        else if (this.#part === "rows" && this.#depth === rowDepth - 2) this.#part = "after";
      }
    }
    if (rowsEnd >= 0) [rows, this.#rest, from] = [this.#rest + piece.slice(from, rowsEnd), "", rowsEnd];
    if (this.#part === "rows") this.#rest += piece.slice(from);
    else this.#envelope += piece.slice(from);
    return rows === "" ? [] : parseExact(`[${rows.replace(/^,/, "")}]`);
  }

  /** Returns all but the rows, after the last piece. Throws if the response is cut off. */
  end(): Envelope {
    return JSON.parse(this.#envelope);
  }
}
