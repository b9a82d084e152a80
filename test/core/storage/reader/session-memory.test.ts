import { expect, test } from "vitest";
import { SessionMemory } from "../../../../src/core/storage/reader/session-memory.ts";
import { memorySizes, SqlMemory } from "../../../../src/core/storage/work/mod.ts";

const mib = 1 << 20;

/** Returns the number of sessions of one database that a reader admits, if each keeps 2 MiB for a large schema. */
function admitted(nodeBytes: number): number {
  const memory = new SessionMemory(new SqlMemory(512 * mib, memorySizes(nodeBytes)).share(), { allows: () => true });
  let count = 0;
  while (memory.admit("acme")?.covers(2 * mib) === true) count++;
  return count;
}

test("with plenty of memory, as many transactions as -tx-max allows can have a large schema", () => {
  expect(admitted(2048 * mib)).toBe(112);
  expect(admitted(4096 * mib)).toBeGreaterThanOrEqual(256);
});
