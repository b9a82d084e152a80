/** Readers for the JSON of libSQL's clients. Its members may come in any order, and unknown ones are ignored. */
import { type BodyReader, InvalidBodyError, refuse } from "./body-reader.ts";
import { closeList, closeObject, type JsonScanner, openList, openObject } from "./json-scanner.ts";
import { type JsonString, textOf, utf8Of } from "./json-text.ts";

/** Reads the next JSON value. `context` has whatever it needs from outside of that value. */
type Read<T, Context = unknown> = (json: BodyReader, context: Context) => T;

/** A member's name, and the reader for its value, which is not called for a JSON null. */
type Member<T, Context> = readonly [name: string, read: Read<T, Context>];

/** The members' values, in order. Undefined if the object lacks that member. */
type Found<Members> = {
  readonly [Place in keyof Members]?: Members[Place] extends Member<infer T, never> ? T | null : never;
};

const nested = Symbol("a list or an object");

/** The value of a member that should be neither a list nor an object. Undefined: the member is missing. */
export type Scalar = JsonString | number | boolean | typeof nested | null | undefined;

const int32Max = 2 ** 31;

/**
 * Returns a reader of objects, which returns the values of these members as a tuple, because with a record parsing
 * would take a third longer. `what` names the object in error messages.
 */
export function objectOf<Context, const Members extends readonly Member<unknown, never>[]>(
  what: string,
  members: Members & readonly Member<unknown, Context>[],
): Read<Found<Members>, Context> {
  const names = members.map(([name]) => name);
  const readers = members.map(([, read]) => read as Read<unknown, Context>);
  return (json, context) => {
    if (json.peek() !== openObject) refuse(`${what} must be an object`);
    const found: unknown[] = new Array(names.length);
    for (let more = json.enter(closeObject); more; more = json.next(closeObject)) {
      const place = json.readWord(names);
      json.readColon();
      if (place < 0) json.skipValue();
      else found[place] = json.peek() === 0x6e ? scalar(json) : readers[place]?.(json, context);
    }
    return found as Found<Members>;
  };
}

/** Returns a reader of a statement's parameters or conditions. */
export const partsOf =
  <T, Context>(what: string, read: Read<T, Context>): Read<readonly T[], NoInfer<Context>> =>
  (json, context) => {
    const parts: T[] = [];
    for (let more = atList(json, what).enter(closeList); more; more = json.next(closeList))
      parts.push(read(json, context));
    return parts;
  };

/** Returns `json` if an array comes next, and otherwise rejects the body. */
export const atList = (json: BodyReader, what: string): BodyReader =>
  json.peek() === openList ? json : refuse(`${what} must be a list`);

/** Wraps a reader for a member that may turn out to be irrelevant. An error in it is only thrown when the result is called. */
export const deferred =
  <T, Context>(read: Read<T, Context>): Read<() => T, Context> =>
  (json, context) => {
    const start = json.at;
    try {
      const value = read(json, context);
      return () => value;
    } catch (error) {
      if (!(error instanceof InvalidBodyError)) throw error;
      json.at = start;
      json.skipValue();
      return () => refuse(error.message);
    }
  };

/** Returns a reader that matches one of these strings without allocating, and otherwise reads any scalar. */
export const wordOf =
  <const Word extends string>(...words: readonly Word[]): Read<Word | Scalar> =>
  (json) => {
    const start = json.at;
    const word = json.kind() === "string" ? words[json.readWord(words)] : undefined;
    if (word === undefined) json.at = start;
    return word ?? scalar(json);
  };

/** Reads any value, but skips the content of an array or an object. */
export function scalar(json: JsonScanner): Scalar {
  const kind = json.kind();
  if (kind === "string") return json.readString();
  if (kind === "number") return json.readNumber();
  if (kind !== "array" && kind !== "object") return json.readLiteral(kind);
  json.skipValue();
  return nested;
}

export const isMissing = (value: unknown): value is null | undefined => value === undefined || value === null;

export const isString = (value: Scalar): value is JsonString => typeof value === "object" && value !== null;

export const asString = (value: Scalar, what: string): JsonString =>
  isString(value) ? value : refuse(`${what} must be a string`);

export const asText = (value: Scalar, what: string): string => textOf(utf8Of(asString(value, what)));

/** Returns the integer, or refuses the body. */
export function asInt32(value: Scalar, what: string): number {
  const fits = typeof value === "number" && Number.isInteger(value) && value >= -int32Max && value < int32Max;
  return fits ? value : refuse(`${what} must be a 32-bit integer`);
}

/** Formats a value for an error message. */
export const shown = (value: Scalar): string =>
  value === nested ? "a list or an object" : JSON.stringify(isString(value) ? asText(value, "") : value);
