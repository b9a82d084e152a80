import { signal } from "@preact/signals";
import type { Row } from "../../core/tabular/writing/mod.ts";
import { fieldBytesMax, readRows } from "../client/statements.ts";
import { complain } from "../state/notice.ts";

/** Reads one row with its long values whole, with one request at a time. */
export class RowReader {
  /** Null until it has been read. A row that has been deleted keeps its last values. */
  readonly row = signal<Row | null>(null);
  readonly #query: string;
  readonly #controller = new AbortController();
  #last: Promise<void> = Promise.resolve();
  #isWaiting = false;

  constructor(query: string) {
    this.#query = query;
  }

  /** Resolves when `row` is at least as new as this call. */
  readonly read = (): Promise<void> => {
    if (!this.#isWaiting) this.#last = this.#last.then(() => this.#load()).catch(complain);
    this.#isWaiting = true;
    return this.#last;
  };

  close(): void {
    this.#controller.abort();
  }

  async #load(): Promise<void> {
    this.#isWaiting = false;
    const [row] = await readRows(this.#query, { valueBytesMax: fieldBytesMax, signal: this.#controller.signal });
    if (row !== undefined) this.row.value = row;
  }
}
