// The published package has a copy of these types, so nothing is imported here.

/** A value in a database. Integers beyond 2^53 are bigints. */
export type SqlValue = null | number | bigint | string | Uint8Array;

/** A value for SQL. Whole numbers become integers. `true` is 1, `false` is 0. */
export type SqlInput = SqlValue | boolean;

/** Options of a function for SQL. */
export interface FunctionOptions {
  /** Whether the result depends on nothing but the arguments. Indexes and generated columns need that. Default: false. */
  readonly deterministic?: boolean;
  /** Whether SQL may give any number of arguments. Default: as many as `call` has parameters. */
  readonly varargs?: boolean;
}

/**
 * Function that SQL calls. `undefined` is NULL, too. An exception fails the statement. As the type of a method, it lets you declare
 * parameters as `string` or `number`.
 */
export type FunctionCall = { call(...values: SqlValue[]): SqlInput | undefined }["call"];

/** Options and functions of an aggregate. Each group of rows has a state, which may be any value. */
export interface AggregateOptions<State> extends FunctionOptions {
  /** State before the first row, or a function that returns it. An object needs a function: all groups would share it. */
  readonly start: State | (() => State);
  /** Returns the state after another row. */
  step(state: State, ...values: SqlValue[]): State;
  /** Returns the state after a row has left the window. Without it the aggregate doesn't work in windows. */
  inverse?(state: State, ...values: SqlValue[]): State;
  /** Returns the group's result. Default: the state. */
  result?(state: State): SqlInput | undefined;
}

/** Argument of `register`, which a module for `-extensions-path` exports. */
export interface FunctionRegistry {
  /**
   * Defines a scalar SQL function.
   * @example
   * registry.function("shout", (text: string) => text.toUpperCase());
   */
  function(name: string, call: FunctionCall): void;
  /**
   * Defines a scalar SQL function with options.
   * @example
   * registry.function("twice", { deterministic: true }, (value: number) => 2 * value);
   */
  function(name: string, options: FunctionOptions, call: FunctionCall): void;
  /**
   * Defines an aggregate or window function.
   * @example
   * registry.aggregate("product", { start: 1, step: (product, value: number) => product * value });
   */
  aggregate<State>(name: string, options: AggregateOptions<State>): void;
}
