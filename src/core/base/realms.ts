/**
 * Type checks that work across realms. Jest and Vitest's `jsdom` run an application with their own copies of the built-in classes, so
 * `instanceof` misses what Node creates: a `Buffer`, the result of `TextEncoder` or `structuredClone`, a system error or a promise.
 */

const isOfClass = (value: unknown, name: string): boolean =>
  Object.prototype.toString.call(value) === `[object ${name}]`;

/** Returns whether a value is a `Uint8Array`, which includes a `Buffer`. */
export const isBytes = (value: unknown): value is Uint8Array =>
  value instanceof Uint8Array || (ArrayBuffer.isView(value) && isOfClass(value, "Uint8Array"));

export const isArrayBuffer = (value: unknown): value is ArrayBuffer => isOfClass(value, "ArrayBuffer");

export const isDate = (value: unknown): value is Date => isOfClass(value, "Date");

export const isError = (value: unknown): value is Error =>
  value instanceof Error || isOfClass(value, "Error") || isOfClass(value, "DOMException");

/** Reads the tag directly, because every request passes through here with a value that is no promise. */
export const isPromise = (value: unknown): value is Promise<unknown> =>
  (value as Partial<Promise<unknown>> | null | undefined)?.[Symbol.toStringTag] === "Promise";
