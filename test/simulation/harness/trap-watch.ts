import { Heap } from "../../../src/core/sql/bindings/heap.ts";

let listener: ((error: unknown) => void) | null = null;
const { markBroken, keepError } = Heap.prototype;

Heap.prototype.markBroken = function (error) {
  listener?.(error);
  return markBroken.call(this, error);
};

Heap.prototype.keepError = function (error, code) {
  listener?.(error);
  return keepError.call(this, error, code);
};

/** Calls `hear` with every exception from inside SQLite. A node would recover from most of them, and so hide them. */
export function watchSqliteExceptions(hear: typeof listener): void {
  listener = hear;
}
