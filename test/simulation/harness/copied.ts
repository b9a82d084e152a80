/**
 * Copies a message as `structuredClone` does, but many times faster. Messages are plain data, and bytes that are copied
 * or moved.
 */
export function copied<T>(message: T, transfer: readonly ArrayBuffer[] = []): T {
  return new Copying(transfer).whole(message) as T;
}

const typedArrays = [
  Uint8Array,
  Uint32Array,
  Int32Array,
  Float64Array,
  BigUint64Array,
  BigInt64Array,
  Uint16Array,
  Int8Array,
  Int16Array,
  Float32Array,
  Uint8ClampedArray,
] as const;

type Holder = Record<string | number, unknown>;

class Copying {
  readonly #moves: readonly ArrayBufferLike[];
  /** The new buffer for each old one. */
  readonly #buffers = new Map<ArrayBufferLike, ArrayBufferLike>();
  /** Views of moved buffers, created after the buffers. */
  readonly #views: (() => void)[] = [];

  constructor(transfer: readonly ArrayBuffer[]) {
    this.#moves = transfer;
  }

  whole(message: unknown): unknown {
    const root: { message: unknown } = { message };
    this.#put(message, root, "message");
    for (const buffer of new Set(this.#moves))
      if (buffer instanceof ArrayBuffer) this.#buffers.set(buffer, buffer.transfer());
    for (const make of this.#views) make();
    return root.message;
  }

  #put(value: unknown, into: Holder, key: string | number): void {
    if (typeof value !== "object" || value === null) into[key] = value;
    else if (Array.isArray(value)) {
      const array = value.slice();
      into[key] = array;
      for (let at = 0; at < array.length; at++)
        if (typeof array[at] === "object") this.#put(array[at], array as unknown as Holder, at);
    } else if (isPlain(value)) {
      // A spread copies the object's shape and its primitive values at once.
      const object: Holder = { ...value };
      into[key] = object;
      for (const name in object) if (typeof object[name] === "object") this.#put(object[name], object, name);
    } else if (ArrayBuffer.isView(value)) this.#putView(value, into, key);
    else if (value instanceof ArrayBuffer)
      this.#afterMove(value, () => {
        into[key] = this.#bufferOf(value);
      });
    else into[key] = value instanceof SharedArrayBuffer ? value : structuredClone(value);
  }

  #afterMove(buffer: ArrayBufferLike, make: () => void): void {
    if (this.#moves.includes(buffer)) this.#views.push(make);
    else make();
  }

  #putView(view: ArrayBufferView, into: Holder, key: string | number): void {
    const { buffer, byteOffset } = view;
    const Typed = typedArrays.find((type) => view instanceof type);
    if (Typed === undefined) throw new TypeError("threads send no such views");
    const length = view.byteLength / Typed.BYTES_PER_ELEMENT;
    this.#afterMove(buffer, () => {
      into[key] = new Typed(this.#bufferOf(buffer) as ArrayBuffer, byteOffset, length);
    });
  }

  #bufferOf(buffer: ArrayBufferLike): ArrayBufferLike {
    const known = this.#buffers.get(buffer);
    if (known !== undefined || buffer instanceof SharedArrayBuffer) return known ?? buffer;
    const copy = buffer.slice(0);
    this.#buffers.set(buffer, copy);
    return copy;
  }
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  return prototype === Object.prototype || prototype === null;
}
