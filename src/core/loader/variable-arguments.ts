import type { Heap } from "../sql/sqlite/mod.ts";

/** The arguments of a C function behind `...`. Clang puts them into memory, each aligned to its size. */
export class VariableArguments {
  readonly #heap: Heap;
  #at: number;

  constructor(heap: Heap, at: number) {
    this.#heap = heap;
    this.#at = at;
  }

  int(): number {
    this.#at += 4;
    return this.#heap.word(this.#at - 4);
  }

  long(): bigint {
    return this.#view().getBigInt64(0, true);
  }

  double(): number {
    return this.#view().getFloat64(0, true);
  }

  #view(): DataView {
    const at = (this.#at + 7) & -8;
    this.#at = at + 8;
    return new DataView(this.#heap.bytes.buffer, at, 8);
  }
}
