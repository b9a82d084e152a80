import { isPromise } from "./realms.ts";

/** Calls `next` with a value, awaiting it first only if it is a promise, so that synchronous results stay synchronous. */
export const andThen = <T, U>(given: T | Promise<T>, next: (value: T) => U | Promise<U>): U | Promise<U> =>
  isPromise(given) ? given.then(next) : next(given);
