import { assert } from "../../base/mod.ts";
import { ResultCode } from "./codes.ts";
import { NoMemoryError, SqliteCrash, StatementAborted } from "./crashes.ts";
import type { Tenant, TransactionStore } from "./stores.ts";
import type { WasmExports } from "./wasm-exports.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });
/** Shorter ASCII strings bypass `TextDecoder`, which took 8 % of an uncached point read for column names and types. */
const shortStringBytesMax = 24;

/**
 * Size of C's stack. The build's own stack has 0.5 MiB, with SQLite's data directly below it. Deeply nested SQL, such
 * as triggers that fire triggers, would overwrite that data unnoticed.
 */
export const stackBytes = 16 * 1024 * 1024;

/** A connection, as seen while it is executing inside SQLite. */
export interface Caller {
  shouldInterrupt(): boolean;
  /** Called by the checks in SQLite's loops. See `Watchdog`. */
  mustAbort(): boolean;
  /** Called after an abort. Returns false if the whole instance has to be discarded with the connection. */
  abandon(): boolean;
  attach(name: string): TransactionStore | null;
  /** Called when a file had no room for a write. */
  noteFullFile(): void;
  /** Null for the default database. */
  readonly tenant: Tenant | null;
  /** The tape of its running statement, if that is recorded. */
  readonly tape: DrawnValues | null;
}

/** A function's result. A bigint or boolean becomes an INTEGER, a number a REAL. */
export type SqlResult = bigint | boolean | number | string | Uint8Array | null;

/** The times and random values of a statement that is recorded or replayed. */
export interface DrawnValues {
  /** Returns the value that the first run got from `source` at this point, or else `fresh`. */
  draw<T extends SqlResult>(source: string, fresh: T): T;
  /** Reports that the run can't be replayed. */
  spoil(): void;
}

/**
 * Access to WASM memory. Each growth of the memory detaches all views, so read `bytes` again after every call into
 * WASM.
 */
export class Heap {
  readonly exports: WasmExports;
  readonly memory: WebAssembly.Memory;
  #buffer: ArrayBufferLike;
  #bytes: Uint8Array;
  #words: Int32Array;
  #doubles: Float64Array;
  /** The connection that made the innermost call into SQLite that may run statements. Null outside of such calls. */
  running: Caller | null = null;
  #thrown: { readonly error: unknown } | null = null;
  #broken = false;

  constructor(exports: WasmExports, memory: WebAssembly.Memory) {
    // Compiled ahead of time, a call through an ordinary object costs a quarter less than one through the instance's own.
    this.exports = { ...exports };
    this.memory = memory;
    this.#buffer = memory.buffer;
    this.#bytes = new Uint8Array(memory.buffer);
    this.#words = new Int32Array(memory.buffer);
    this.#doubles = new Float64Array(memory.buffer);
  }

  /** All of WASM memory. A detached view has length 0; testing that is cheaper than getting the memory's buffer. */
  get bytes(): Uint8Array {
    if (this.#bytes.length === 0) this.#refresh();
    return this.#bytes;
  }

  /** All of WASM memory as 32-bit words, which is valid as long as `bytes`. */
  get words(): Int32Array {
    if (this.#words.length === 0) this.#refresh();
    return this.#words;
  }

  /** All of WASM memory as doubles, which is valid as long as `bytes`. */
  get doubles(): Float64Array {
    if (this.#doubles.length === 0) this.#refresh();
    return this.#doubles;
  }

  /** Returns a view of memory that is valid until the next call into WASM. */
  view(pointer: number, length: number): Uint8Array {
    if (this.#bytes.length === 0) this.#refresh();
    return new Uint8Array(this.#buffer, pointer, length);
  }

  word(pointer: number): number {
    if (this.#words.length === 0) this.#refresh();
    return this.#words[pointer >> 2] ?? 0;
  }

  setWord(pointer: number, value: number): void {
    if (this.#words.length === 0) this.#refresh();
    this.#words[pointer >> 2] = value;
  }

  /** Reads an integer of 64 bits, which is rounded unless it is a safe integer. */
  int64(pointer: number): number {
    return (this.word(pointer) >>> 0) + this.word(pointer + 4) * 2 ** 32;
  }

  /** Writes a non-negative integer as 64 bits. */
  setInt64(pointer: number, value: number): void {
    this.setWord(pointer, value);
    this.setWord(pointer + 4, value / 2 ** 32);
  }

  setDouble(pointer: number, value: number): void {
    new DataView(this.bytes.buffer).setFloat64(pointer, value, true);
  }

  /** Returns a view of the C string at `pointer`. */
  text(pointer: number): Uint8Array {
    return this.view(pointer, this.bytes.indexOf(0, pointer) - pointer);
  }

  string(pointer: number): string {
    const { bytes } = this;
    let text = "";
    for (let at = pointer; at < pointer + shortStringBytesMax; at++) {
      const byte = bytes[at] ?? 0;
      if (byte === 0) return text;
      if (byte > 0x7f) break;
      text += String.fromCharCode(byte);
    }
    return decoder.decode(this.text(pointer));
  }

  stringOrNull(pointer: number): string | null {
    return pointer === 0 ? null : this.string(pointer);
  }

  /** Returns a pointer to `length` new bytes, or 0 if there is no memory. */
  allocate(length: number): number {
    return this.exports.sqlite3_malloc(length);
  }

  #mustAllocate(length: number): number {
    const pointer = this.allocate(length);
    if (pointer === 0) throw new NoMemoryError();
    return pointer;
  }

  /** Returns a C string that is never freed. Throws NoMemoryError. */
  permanentString(text: string): number {
    const bytes = encoder.encode(text);
    const pointer = this.#mustAllocate(bytes.length + 1);
    this.bytes.set(bytes, pointer);
    this.bytes[pointer + bytes.length] = 0;
    return pointer;
  }

  /** Returns a C structure or list that is never freed. Words without a value are 0. Throws NoMemoryError. */
  permanentWords(count: number, values: Readonly<Record<number, number>>): number {
    const pointer = this.#mustAllocate(count * 4);
    for (let at = 0; at < count; at++) this.setWord(pointer + at * 4, values[at] ?? 0);
    return pointer;
  }

  /** Makes `callback` callable from C and returns its pointer. `signature` is, for example, `i(pij)`. */
  install(signature: string, callback: (...values: never[]) => unknown): number {
    const table = this.exports.__indirect_function_table;
    const pointer = table.grow(1);
    table.set(pointer, wasmFunction(signature.replace(/[()]/g, ""), callback));
    return pointer;
  }

  /**
   * Like `install`, for a callback that may throw (see `keepError`). C then gets `errorCode`, or "ok" if the callback
   * returns nothing. The arguments are spelled out, because a rest array would be allocated for each row and page.
   */
  installGuarded(signature: string, errorCode: number, callback: (...values: never[]) => unknown): number {
    return this.install(signature, (a, b, c, d, e, f, g) => {
      try {
        return callback(a, b, c, d, e, f, g) ?? ResultCode.ok;
      } catch (error) {
        return this.keepError(error, errorCode);
      }
    });
  }

  /** Calls a function of SQLite that may call back, and returns its result code. */
  enter(connection: Caller, call: () => number): number {
    const outer = this.running;
    this.running = connection;
    let code: number;
    try {
      code = call();
    } catch (error) {
      code = this.unwound(error, connection, outer);
    }
    this.running = outer;
    this.rethrow();
    return code;
  }

  /**
   * Handles an exception that has unwound a call by `connection`, nested in a call by `outer`. Returns a result code if
   * only that connection is lost. Otherwise marks the instance as broken and throws.
   */
  unwound(error: unknown, connection: Caller, outer: Caller | null): number {
    this.running = outer;
    if (error instanceof StatementAborted && outer === null && !this.#broken && connection.abandon())
      return ResultCode.interrupt;
    throw this.markBroken(error);
  }

  /**
   * Stores a callback's exception, so that it doesn't unwind through SQLite's stack frames, and returns `code` for
   * SQLite. The JavaScript method that called SQLite must end with `rethrow`. An abort is rethrown immediately, because
   * the C code that it has interrupted must not continue.
   */
  keepError(error: unknown, code: number): number {
    if (error instanceof StatementAborted) throw error;
    this.#thrown ??= { error };
    return code;
  }

  /** Throws the exception that a callback threw during the last call into SQLite, if any. */
  rethrow(): void {
    if (this.#thrown === null) return;
    const { error } = this.#thrown;
    if (!this.#broken) this.#thrown = null;
    throw error;
  }

  /**
   * Marks the instance as broken after an exception of WASM itself (a stack overflow, a trap), since its state may be
   * inconsistent. From now on nothing is written and every call throws the returned error.
   */
  markBroken(error: unknown): unknown {
    const isCrash = error instanceof WebAssembly.RuntimeError || error instanceof RangeError;
    const thrown = isCrash ? new SqliteCrash(error.message, { cause: error }) : error;
    if (!this.#broken) this.#thrown = { error: thrown };
    this.#broken = true;
    return thrown;
  }

  get broken(): boolean {
    return this.#broken;
  }

  #refresh(): void {
    this.#buffer = this.memory.buffer;
    this.#bytes = new Uint8Array(this.memory.buffer);
    this.#words = new Int32Array(this.memory.buffer);
    this.#doubles = new Float64Array(this.memory.buffer);
  }
}

/** A buffer grows by at least this much, so that short texts of different lengths share one allocation. */
const scratchSpareBytes = 1024;

/** A reusable buffer in WASM memory. It grows as needed and shrinks again after a large use. */
export class ScratchBuffer {
  readonly #heap: Heap;
  readonly #keptBytesMax: number;
  #pointer = 0;
  #length = 0;

  constructor(heap: Heap, keptBytesMax: number) {
    this.#heap = heap;
    this.#keptBytesMax = keptBytesMax;
  }

  /** Returns a pointer to `length` bytes of undefined content, or 0 if there is no memory. */
  take(length: number): number {
    if (length <= this.#length && (this.#length <= this.#keptBytesMax || length > this.#keptBytesMax))
      return this.#pointer;
    this.free();
    const wanted = Math.max(length, Math.min(2 * length + scratchSpareBytes, this.#keptBytesMax));
    this.#pointer = this.#heap.allocate(wanted);
    if (this.#pointer !== 0) this.#length = wanted;
    return this.#pointer;
  }

  /** Copies the bytes as a NUL-terminated string. Returns the pointer, or 0 if there is no memory. */
  takeText(utf8: Uint8Array): number {
    const pointer = this.take(utf8.length + 1);
    if (pointer === 0) return 0;
    this.#heap.bytes.set(utf8, pointer);
    this.#heap.bytes[pointer + utf8.length] = 0;
    return pointer;
  }

  free(): void {
    this.#heap.exports.sqlite3_free(this.#pointer);
    this.#pointer = 0;
    this.#length = 0;
  }
}

/** Types of WASM by their letters: int, pointer, 64 bits, double. */
const typeCodes: Readonly<Record<string, number>> = { i: 0x7f, p: 0x7f, j: 0x7e, d: 0x7c };
const functionType = 0x60;
const magicAndVersion = [0x00, 0x61, 0x73, 0x6d, 0x01, 0x00, 0x00, 0x00];
/** The module imports `e.f` as its only function, and exports it as `f`. */
const importAndExport = [2, 7, 1, 1, 0x65, 1, 0x66, 0, 0, 7, 5, 1, 1, 0x66, 0, 0];

/** Compiled wrapper modules by signature. An instance has dozens of callbacks with few signatures, and compiling dominates their cost. */
const modules = new Map<string, WebAssembly.Module>();

/**
 * Wraps a JavaScript function as a WASM function, because a table accepts nothing else. `types` has one letter for the
 * result (`v` for none) and one for each parameter.
 */
export function wasmFunction(types: string, callback: (...values: never[]) => unknown): CallableFunction {
  const module = modules.getOrInsertComputed(types, () => new WebAssembly.Module(moduleBytes(types)));
  const { f } = new WebAssembly.Instance(module, { e: { f: callback } }).exports;
  assert(typeof f === "function", "the module exports a function");
  return f;
}

function moduleBytes(types: string): Uint8Array<ArrayBuffer> {
  const [result = "v", ...parameters] = types;
  const codes = (letters: readonly string[]): readonly number[] => letters.map((letter) => typeCodes[letter] ?? 0);
  const results = result === "v" ? [] : [result];
  const type = [1, functionType, parameters.length, ...codes(parameters), results.length, ...codes(results)];
  return new Uint8Array([...magicAndVersion, 1, type.length, ...type, ...importAndExport]);
}
