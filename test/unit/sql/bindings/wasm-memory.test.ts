import { expect, test } from "vitest";
import { pageBytes, WasmMemory } from "../../../../src/core/sql/bindings/wasm-memory.ts";

/** Grows an instance by small allocations while the process is nearly full. */
function grownInFullProcess(keptPages: number, sessions: number[]) {
  const growth = { admit: () => false, admitOrdinary: () => true, freed: () => undefined };
  const limits = new WasmMemory({
    unsharedBytes: Number.POSITIVE_INFINITY,
    keptBytes: keptPages * pageBytes,
    isSmall: Number.isFinite(keptPages),
    growth,
    reserve: () => true,
    release: () => undefined,
  });
  for (const session of sessions) limits.sessions.add(session);
  const memory = new WebAssembly.Memory({ initial: 0, maximum: 20 });
  while (limits.grow(memory, 1, 100));
  return { pages: memory.buffer.byteLength / pageBytes, isLarge: limits.isLarge };
}

const pagesInFullProcess = (keptPages: number, sessions: number[]) => grownInFullProcess(keptPages, sessions).pages;

test("a SQLite WASM instance that memory pressure kept from growing past its retained size is marked for replacement", () => {
  expect([8, 100].map((keptPages) => grownInFullProcess(keptPages, []).isLarge)).toEqual([true, false]);
});

test("on a small node under memory pressure, small allocations can't grow a SQLite WASM instance past its retained size", () => {
  expect(pagesInFullProcess(8, [])).toBe(8);
});

test("under memory pressure, a SQLite WASM instance can still grow if it has open transactions or the node is large", () => {
  expect([pagesInFullProcess(8, [1]), pagesInFullProcess(Number.POSITIVE_INFINITY, [])]).toEqual([20, 20]);
});
