import { expect, test } from "vitest";
import { Budget, Reservation } from "../../../src/core/base/mod.ts";

test("one database may use the whole memory budget, and other databases can still reserve memory from extra headroom", () => {
  const budget = new Budget(1000, { headroomBytes: 400 });
  expect([budget.reserve(1000, "greedy"), budget.reserve(1, "greedy")]).toEqual([true, false]);
  expect([budget.reserve(201, "second"), budget.reserve(200, "second")]).toEqual([false, true]);
  expect([budget.reserve(101), budget.reserve(100)]).toEqual([false, true]);
});

test("a memory reservation releases all its bytes, including those charged beyond the budget", () => {
  const budget = new Budget(1000);
  const reservation = new Reservation(budget, "a");
  expect([reservation.covers(600), reservation.covers(500), reservation.add(401)]).toEqual([true, true, false]);
  reservation.resize(5000);
  expect(budget.reserve(1, "b")).toBe(false);
  reservation.resize(0);
  expect([budget.heldBy("a"), budget.reserve(1000, "b")]).toEqual([0, true]);
});
