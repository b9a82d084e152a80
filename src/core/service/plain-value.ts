/** A JSON value that can be printed the way Go's encoder does. */
export type PlainValue = null | boolean | number | bigint | string | readonly PlainValue[] | PlainObject | PlainStruct;
/** Object whose members print sorted by name, bytewise. */
export interface PlainObject {
  readonly [name: string]: PlainValue;
}
/** Object whose members print in their own order, as in a Go struct. */
export type PlainStruct = ReadonlyMap<string, PlainValue>;
