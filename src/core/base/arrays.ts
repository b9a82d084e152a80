/** Small functions on arrays. */

/**
 * Returns the first index in [`from`, `end`) for which `isBefore` is false, or `end`. This is a binary search, so all indexes for which it
 * is true must come first.
 */
export function partitionPoint(from: number, end: number, isBefore: (place: number) => boolean): number {
  let low = from;
  let high = end;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (isBefore(middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Removes an element from the list. Returns false if it isn't there. */
export function takeOut<T>(list: T[], one: T): boolean {
  const place = list.indexOf(one);
  if (place >= 0) list.splice(place, 1);
  return place >= 0;
}

/** Copies a typed array to the start of a larger one, and returns the larger one. */
export function widen<T extends ArrayBufferView>(column: ArrayBufferView, wider: T): T {
  new Uint8Array(wider.buffer, wider.byteOffset, wider.byteLength).set(
    new Uint8Array(column.buffer, column.byteOffset, column.byteLength),
  );
  return wider;
}
