import { expect, test, vi } from "vitest";
import { GuestMemory } from "../../../../src/core/edge/hub/guest-memory.ts";

function hold(memory: GuestMemory, mebibytes: number) {
  const holder = { heldBytes: mebibytes << 20, isOver: false, end: vi.fn() };
  memory.update(holder);
  return holder;
}

test("a guest that never reads holds up no other, and loses its connection when the budget is exceeded", () => {
  const memory = new GuestMemory(16 << 20, () => {});
  const deaf = hold(memory, 15);
  expect(memory.hasRoom).toBe(true);
  expect(hold(memory, 2).end).not.toHaveBeenCalled();
  expect(deaf.end).toHaveBeenCalledOnce();
});

test("large replies wait while slow guests hold half of the budget", () => {
  const freed = vi.fn();
  const memory = new GuestMemory(4 << 20, freed);
  hold(memory, 1);
  const slow = hold(memory, 1);
  expect(memory.hasRoom).toBe(false);
  slow.heldBytes = 0;
  memory.update(slow);
  expect(freed).toHaveBeenCalledOnce();
});
