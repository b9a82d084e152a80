/** Calls `next` with a value, awaiting it first only if it is a promise, so that synchronous results stay synchronous. */
export const andThen = <T, U>(given: T | Promise<T>, next: (value: T) => U | Promise<U>): U | Promise<U> =>
  given instanceof Promise ? given.then(next) : next(given);
