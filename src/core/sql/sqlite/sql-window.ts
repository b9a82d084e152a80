import { type Heap, ScratchBuffer } from "../bindings/mod.ts";
import { statementEnd } from "../words/mod.ts";

/** Minimum length of the part that is copied from a long text. */
const windowBytes = 64 * 1024;

/**
 * The part of a SQL script that is currently in WASM memory. A script with many statements, such as a dump, is copied
 * in windows as its statements are prepared, instead of once per statement.
 */
export class SqlWindow {
  readonly #scratch: ScratchBuffer;
  /** Offset in the text at which the window ends. A statement that ends exactly here may be cut off. */
  end = 0;
  #source: Uint8Array | null = null;
  #pointer = 0;
  #start = 0;
  /** Offset of the next statement, if the caller continues with the same text. */
  #next = -1;

  constructor(heap: Heap) {
    this.#scratch = new ScratchBuffer(heap, windowBytes + 1);
  }

  /**
   * Copies the text from `from` on, or its first part, as a C string. Returns its pointer, or 0 if there is no memory.
   */
  place(sql: Uint8Array, from: number): number {
    const continues = sql === this.#source && from === this.#next && from < this.end;
    return continues ? this.#pointer + from - this.#start : this.#fill(sql, from, windowBytes);
  }

  /**
   * Copies a larger window, sized to probably hold the whole statement: if a long string literal were cut off, SQLite
   * would make several copies of an error message that quotes it. Returns the pointer, or 0 if there is no memory.
   */
  grow(sql: Uint8Array, from: number): number {
    return this.#fill(sql, from, Math.max(statementEnd(sql, from) - from + windowBytes, 2 * (this.end - from)));
  }

  /** Records that the SQL from `from` to `next` is prepared. After a long statement, frees the window to leave memory for its run. */
  advance(from: number, next: number): void {
    this.#next = next;
    if (next - from > windowBytes) this.free();
  }

  free(): void {
    this.#scratch.free();
    this.#source = null;
  }

  #fill(sql: Uint8Array, from: number, length: number): number {
    this.#start = from;
    this.end = Math.min(sql.length, from + length);
    this.#next = -1;
    this.#source = sql;
    this.#pointer = this.#scratch.takeText(this.end - from === sql.length ? sql : sql.subarray(from, this.end));
    return this.#pointer;
  }
}
