/** Creates zeroed 32-bit integers in shared memory. */
export const createCells = (count: number): Int32Array<SharedArrayBuffer> =>
  new Int32Array(new SharedArrayBuffer(count * Int32Array.BYTES_PER_ELEMENT));
