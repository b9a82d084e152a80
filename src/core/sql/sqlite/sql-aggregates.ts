/** The C functions of aggregates. */
import { type Heap, ResultCode, type SqlResult } from "../bindings/mod.ts";
import {
  type FunctionContext,
  type GroupStep,
  type SqlAggregate,
  type SqlArgument,
  type SqlGroup,
  type SqlGroupFunction,
  StorageClass,
} from "./api.ts";

/** Pointers to the C functions of an aggregate. One that does not work in windows has 0 as `inverse` and `value`. */
export type GroupCalls = Readonly<Record<GroupStep, number>>;

/** Numbers in the state of an aggregate of numbers. */
const stateLength = 3;

/**
 * Returns the callbacks for numeric aggregates, whose state lives in SQLite's memory. With `groupCalls` they would take
 * 10 to 40 % longer. `find` returns the aggregate that a SQLite context belongs to.
 */
export function numberCalls(heap: Heap, find: (context: number) => SqlAggregate): GroupCalls {
  const { exports } = heap;
  /** Returns null if the group has had no numbers (with `bytes` 0), or if memory is exhausted. */
  const stateOf = (context: number, bytes: number): Float64Array | null => {
    const pointer = exports.sqlite3_aggregate_context(context, bytes);
    return pointer === 0 ? null : new Float64Array(heap.bytes.buffer, pointer, stateLength);
  };
  const change = (apply: "add" | "remove"): number =>
    heap.install("v(pip)", (context: number, _: number, values: number): void => {
      const type = exports.sqlite3_value_numeric_type(heap.word(values));
      if (type !== StorageClass.integer && type !== StorageClass.real) return;
      const number = exports.sqlite3_value_double(heap.word(values));
      const state = stateOf(context, stateLength * Float64Array.BYTES_PER_ELEMENT);
      if (state === null) exports.sqlite3_result_error_code(context, ResultCode.noMemory);
      else find(context)[apply](state, number);
    });
  const value = heap.install("v(p)", (context: number): void => {
    const state = stateOf(context, 0);
    const result = state === null ? null : find(context).result(state);
    if (result !== null) exports.sqlite3_result_double(context, result);
  });
  return { step: change("add"), inverse: change("remove"), value, final: value };
}

/** Calls a group with the arguments that SQLite has passed. */
type Use = (called: SqlGroupFunction, values: readonly SqlArgument[], services: FunctionContext) => SqlResult;

/**
 * Returns the calls for aggregates whose groups are objects. SQLite keeps only a group's number. `run` returns a result to SQLite,
 * or an exception as the statement's error.
 */
export function groupCalls(
  heap: Heap,
  run: (context: number, count: number, values: number, use: Use) => void,
): GroupCalls {
  const groups = new Map<number, SqlGroup>();
  let lastGroup = 0;
  /** Returns the group of a SQLite context, and forgets it at its final step. A group without rows is only created then. */
  const groupOf = (called: SqlGroupFunction, step: GroupStep, context: number): SqlGroup => {
    const bytes = step === "step" || step === "inverse" ? Int32Array.BYTES_PER_ELEMENT : 0;
    const place = heap.exports.sqlite3_aggregate_context(context, bytes);
    const number = place === 0 ? 0 : heap.word(place);
    const group = groups.get(number) ?? called.begin();
    if (step === "final") groups.delete(number);
    else if (number === 0 && place !== 0) {
      heap.setWord(place, ++lastGroup);
      groups.set(lastGroup, group);
    }
    return group;
  };
  const install = (signature: string, step: GroupStep): number =>
    heap.install(signature, (context = 0, count = 0, values = 0): void =>
      run(context, count, values, (called, given, services) => groupOf(called, step, context)(step, given, services)),
    );
  return {
    step: install("v(pip)", "step"),
    inverse: install("v(pip)", "inverse"),
    value: install("v(p)", "value"),
    final: install("v(p)", "final"),
  };
}
