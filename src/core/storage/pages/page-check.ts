import type { Hasher } from "../../base/mod.ts";
import { pageCheckWasm } from "./page-check-wasm.ts";
import { pageHash } from "./page-hashes.ts";

interface Exports {
  readonly memory: WebAssembly.Memory;
  readonly matches: (pageSize: number, pgno: number, hashLow: number, hashHigh: number) => number;
}

/**
 * A thread starts `page-check.wat` only after this many pages. The module needs a WASM memory, and Bun runs only a process's first few
 * memories without bounds checks, so those should go to SQLite.
 */
export const pagesBeforeFastPath = 4096;

let checkedPages = 0;
let fastPath: { readonly bytes: Uint8Array; readonly matches: Exports["matches"] } | null = null;

function startFastPath(): typeof fastPath {
  const module = new WebAssembly.Module(Uint8Array.from(atob(pageCheckWasm), (byte) => byte.charCodeAt(0)));
  try {
    const exports: object = new WebAssembly.Instance(module, {}).exports;
    const { memory, matches } = exports as Exports;
    return { bytes: new Uint8Array(memory.buffer), matches };
  } catch {
    // A memory reserves gigabytes of address space, which a small device may have run out of.
    return null;
  }
}

/**
 * Whether `pageHash` equals the hash whose halves are at `at` of `halves`, the low one first. The fast path allocates no bigints, which
 * saves about a tenth of the CPU time of an uncached `count(*)` on Bun. A `DataView` would be slow in code that is compiled ahead of time.
 */
export function matchesPageHash(
  hasher: Hasher,
  pgno: number,
  page: Uint8Array,
  halves: Int32Array,
  at: number,
): boolean {
  const low = halves[at] ?? 0;
  const high = halves[at + 1] ?? 0;
  if (fastPath === null) {
    if (++checkedPages === pagesBeforeFastPath) fastPath = startFastPath();
    return pageHash(hasher, pgno, page) === ((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0));
  }
  fastPath.bytes.set(page);
  return fastPath.matches(page.length, pgno | 0, low, high) === 1;
}
