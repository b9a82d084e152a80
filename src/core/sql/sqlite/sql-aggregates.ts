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
  /** A copy of the current group's state, because a view of it would cost more than the rest of a step. */
  const state = new Float64Array(stateLength);
  /** Fills `state`, and returns its index in `Heap.doubles`. That is 0 if the group has had no numbers (with `bytes` 0), or if memory is exhausted. */
  const load = (context: number, bytes: number): number => {
    const start = exports.sqlite3_aggregate_context(context, bytes) >>> 3;
    const { doubles } = heap;
    for (let at = 0; at < stateLength; at++) state[at] = doubles[start + at] ?? 0;
    return start;
  };
  const store = (start: number): void => {
    const { doubles } = heap;
    for (let at = 0; at < stateLength; at++) doubles[start + at] = state[at] ?? 0;
  };
  const change = (apply: (aggregate: SqlAggregate, number: number) => void): number =>
    heap.install("v(pip)", (context: number, _: number, values: number): void => {
      const argument = heap.word(values);
      const type = exports.sqlite3_value_numeric_type(argument);
      if (type !== StorageClass.integer && type !== StorageClass.real) return;
      const start = load(context, stateLength * Float64Array.BYTES_PER_ELEMENT);
      if (start === 0) {
        exports.sqlite3_result_error_code(context, ResultCode.noMemory);
        return;
      }
      apply(find(context), exports.sqlite3_value_double(argument));
      store(start);
    });
  const step = change((aggregate, number) => aggregate.add(state, number));
  const inverse = change((aggregate, number) => aggregate.remove(state, number));
  const value = heap.install("v(p)", (context: number): void => {
    const result = load(context, 0) === 0 ? null : find(context).result(state);
    if (result !== null) exports.sqlite3_result_double(context, result);
  });
  return { step, inverse, value, final: value };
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
