import { expect, test } from "vitest";
import { pageBytes, WasmMemory } from "../../../../src/core/sql/sqlite/wasm-memory.ts";

/** Returns the size that an instance reaches by small allocations while the process is nearly full. */
function pagesInFullProcess(keptPages: number, sessions: number[]) {
  const growth = { admit: () => false, freed: () => undefined };
  const limits = new WasmMemory({
    unsharedBytes: Number.POSITIVE_INFINITY,
    keptBytes: keptPages * pageBytes,
    growth,
    reserve: () => true,
    release: () => undefined,
  });
  for (const session of sessions) limits.sessions.add(session);
  const memory = new WebAssembly.Memory({ initial: 0, maximum: 20 });
  while (limits.grow(memory, 1, 100));
  return memory.buffer.byteLength / pageBytes;
}

test("on a small node that is nearly full, many small allocations can't take an instance past its usual size", () => {
  expect(pagesInFullProcess(8, [])).toBe(8);
});

test("open transactions, which have a budget of their own, and larger nodes are not held to that size", () => {
  expect([pagesInFullProcess(8, [1]), pagesInFullProcess(Number.POSITIVE_INFINITY, [])]).toEqual([20, 20]);
});
