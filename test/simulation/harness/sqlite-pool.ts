import type { WasmExports } from "../../../src/core/sql/bindings/wasm-exports.ts";
import { wasmFunction } from "../../../src/core/sql/sqlite/mod.ts";
import { disableLookaside, overwriteFreedMemory } from "./freed-memory.ts";
import { watchedExports } from "./watched-sqlite.ts";

type Call = (...values: never[]) => unknown;
/** Functions and memory that SQLite imports. */
interface Imports {
  readonly env: { readonly memory: WebAssembly.Memory; readonly [name: string]: unknown };
  readonly wasi_snapshot_preview1: Readonly<Record<string, Call>>;
}

/** A WASM function that forwards to whichever callback the instance's current user has installed in its place. */
interface Trampoline {
  readonly exported: CallableFunction;
  callback: Call;
}

/** Instances with more memory are not reused. */
const memoryBytesMax = 128 * 1024 * 1024;

/** Enough for most runs. The instances that only the largest cluster so far has needed would otherwise stay for good. */
const keptInstancesMax = 200;

const noUser = (): never => {
  throw new Error("SQLite calls back although its user has ended");
};

/**
 * Reuses instances of SQLite, with their memory and the WASM functions for their callbacks, because it takes longer to make these than to
 * do most of the work of a simulated process. The data of earlier users is gone.
 */
export class SqlitePool {
  readonly #module: WebAssembly.Module;
  readonly #free: PooledSqlite[] = [];
  /** The instances in use, by the module object from which they were started. */
  readonly #given = new WeakMap<object, PooledSqlite[]>();
  readonly #byExports = new WeakMap<object, PooledSqlite>();

  constructor(module: WebAssembly.Module) {
    this.#module = module;
  }

  /** The memory of the instance that `take` returns next, or null if that will be a new one. */
  get nextMemory(): WebAssembly.Memory | null {
    return this.#free.at(-1)?.memory ?? null;
  }

  /** Whether `module` is SQLite's, or was borrowed. */
  knows(module: object): boolean {
    return module === this.#module || Object.getPrototypeOf(module) === this.#module;
  }

  /** Returns an instance. `imports` must have `nextMemory`, unless that is null. */
  take(module: object, imports: Imports): { readonly exports: WasmExports } {
    const one = this.#free.pop() ?? new PooledSqlite(this.#module, imports);
    one.reset(imports);
    this.#byExports.set(one.exports, one);
    this.#given.set(module, [...(this.#given.get(module) ?? []), one]);
    return one;
  }

  /** Like `Heap.install`. Returns null if the instance with these exports is not from this pool. */
  install(exports: object, signature: string, callback: Call): number | null {
    return this.#byExports.get(exports)?.install(signature, callback) ?? null;
  }

  /** Takes back all instances of a module object whose user has ended. */
  release(module: object): void {
    for (const one of this.#given.get(module) ?? [])
      if (one.memory.buffer.byteLength <= memoryBytesMax) this.#free.push(one);
    this.#given.delete(module);
  }

  /** Drops surplus instances, and the others' references to their last users, each of which keeps a whole simulated cluster alive. */
  forgetUsers(): void {
    this.#free.splice(keptInstancesMax);
    for (const one of this.#free) one.forgetUser();
  }
}

/** The used part of a new instance's memory, which is the same for all instances. */
let pristine: Uint8Array | null = null;

/** Returns the memory without the zeros at its end. Bytes beyond the end of the heap have no defined content. */
function usedPartOf({ buffer }: WebAssembly.Memory): Uint8Array {
  const words = new Int32Array(buffer);
  return new Uint8Array(buffer).slice(0, 4 * (words.findLastIndex((word) => word !== 0) + 1));
}

class PooledSqlite {
  readonly exports: WasmExports;
  readonly memory: WebAssembly.Memory;
  readonly #pristine: Uint8Array;
  readonly #stack: number;
  readonly #ownFunctions: number;
  /** By place in the table and signature, because users install some of their callbacks on demand and so in any order. */
  readonly #trampolines = new Map<string, Trampoline>();
  #functions = 0;
  #imports: Imports | null;

  constructor(module: WebAssembly.Module, imports: Imports) {
    this.#imports = imports;
    this.memory = imports.env.memory;
    const forwarded = Object.entries(imports).map(([space, members]) => [space, this.#forwarding(space, members)]);
    const { exports } = new WebAssembly.Instance(module, Object.fromEntries(forwarded));
    this.exports = exports as unknown as WasmExports;
    this.#stack = this.exports.emscripten_stack_get_current();
    // Makes a heap behind the variables, which are all to be reset. Each user calls it again, which does no harm.
    this.exports.__wasm_call_ctors();
    overwriteFreedMemory(this.exports, this.memory);
    // Allocations from lookaside memory can't fail in a real node either.
    const watched = watchedExports(this.exports, this.memory);
    if (watched === null) disableLookaside(this.exports);
    else this.exports = watched;
    const table = this.exports.__indirect_function_table;
    this.#ownFunctions = table.length;
    // A table can't shrink, so the next user's functions take the places of the last one's.
    table.grow = (by) => {
      const at = this.#functions;
      this.#functions += by;
      const missing = this.#functions - table.length;
      if (missing > 0) WebAssembly.Table.prototype.grow.call(table, missing);
      return at;
    };
    pristine ??= usedPartOf(this.memory);
    this.#pristine = pristine;
  }

  /** Resets the instance for another user. Memory added since its start may have any content. */
  reset(imports: Imports): void {
    if (imports.env.memory !== this.memory) throw new Error("expected the pool's next memory, found another one");
    this.forgetUser();
    this.#imports = imports;
    new Uint8Array(this.memory.buffer).set(this.#pristine);
    this.exports._emscripten_stack_restore(this.#stack);
    this.#functions = this.#ownFunctions;
  }

  install(signature: string, callback: Call): number {
    const table = this.exports.__indirect_function_table;
    const pointer = table.grow(1);
    const key = `${pointer} ${signature}`;
    const trampoline = this.#trampolines.get(key) ?? trampolineOf(signature);
    this.#trampolines.set(key, trampoline);
    trampoline.callback = callback;
    if (table.get(pointer) !== trampoline.exported) table.set(pointer, trampoline.exported);
    return pointer;
  }

  forgetUser(): void {
    this.#imports = null;
    for (const trampoline of this.#trampolines.values()) trampoline.callback = noUser;
  }

  #forwarding(space: string, members: object): object {
    const forward = (name: string): Call => {
      return (...values) => Reflect.get(Reflect.get(this.#imports ?? noUser(), space), name)(...values);
    };
    return Object.fromEntries(
      Object.entries(members).map(([name, member]) => [name, typeof member === "function" ? forward(name) : member]),
    );
  }
}

function trampolineOf(signature: string): Trampoline {
  const exported = wasmFunction(signature.replace(/[()]/g, ""), (...values) => trampoline.callback(...values));
  const trampoline: Trampoline = { exported, callback: noUser };
  return trampoline;
}
