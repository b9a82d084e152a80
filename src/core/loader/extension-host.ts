import { ConfigurationError } from "../base/mod.ts";
import type { ExtensionFile } from "../sql/extensions/mod.ts";
import type { ExtensionLoader, Heap, LoaderServices } from "../sql/sqlite/mod.ts";
import { connectChecks } from "../sql/wasm/mod.ts";
import { apiFunctions, refusedFunctions } from "./api-functions.ts";
import { apiSlots } from "./api-slots.ts";
import { Blobs } from "./blobs.ts";
import { type BuildExports, buildOf, functionNamed } from "./build.ts";
import { cLibrary } from "./c-library.ts";
import { Guards } from "./guards.ts";
import { needsOf } from "./side-module.ts";
import { stringBuilders } from "./string-builders.ts";
import { type TypedFunction, typedFunction, type WasmFunction } from "./typed-functions.ts";

/** Size of the C stack that all extensions share. They can't use SQLite's stack pointer, and calls nest. */
const stackBytes = 1024 * 1024;
const alignment = 16;
const errorCode = 1;
/** `SQLITE_OK` and `SQLITE_OK_LOAD_PERMANENTLY`. */
const successes = [0, 256];
/** `ENOSYS`, which all but a few WASI functions return. */
const notThere = 52;
const initName = /^sqlite3_\w+_init$/;

type Import = WebAssembly.Global | WebAssembly.Memory | WebAssembly.Table | TypedFunction["call"];

interface Started {
  readonly name: string;
  readonly begin: WasmFunction;
}

/** Extensions in one instance of SQLite. */
export class ExtensionHost implements ExtensionLoader {
  readonly #heap: Heap;
  readonly #build: BuildExports;
  readonly #memory: WebAssembly.Memory;
  readonly #table: WebAssembly.Table;
  readonly #stack: WebAssembly.Global;
  readonly #out: number;
  readonly #guards: Guards;
  /** Table index of the interrupt check that loops call periodically. */
  readonly #check: number;
  readonly #blobs: Blobs;
  /** Functions implemented in TypeScript, by their C names. */
  readonly #functions: ReadonlyMap<string, TypedFunction>;
  readonly #wasi: Readonly<Record<string, (...values: never[]) => number>>;
  readonly #pointers = new Map<string, number>();
  readonly #routines: number;
  readonly #started: readonly Started[];
  /** Set while a connection for inline statements is being opened. */
  #refusing: number | null = null;

  /** Starts the files in this order. Throws if one can't be started. */
  constructor({ heap, memory, nowMs, shouldInterrupt }: LoaderServices, files: readonly ExtensionFile[]) {
    this.#heap = heap;
    this.#build = buildOf(heap);
    this.#memory = memory;
    this.#table = this.#build.__indirect_function_table;
    this.#out = this.#allocate(alignment, alignment);
    this.#stack = new WebAssembly.Global(
      { value: "i32", mutable: true },
      this.#allocate(stackBytes, alignment) + stackBytes,
    );
    this.#guards = new Guards(heap, this.#table, this.#stack, shouldInterrupt);
    this.#check = this.#place(typedFunction({ types: "v", call: () => this.#guards.check() }));
    this.#blobs = new Blobs(heap, this.#out, () => this.#guards.mustStop());
    const { malloc, free, realloc } = this.#build;
    const functionAt = (pointer: number): WasmFunction => this.#table.get(pointer) as WasmFunction;
    const library = cLibrary({ heap, malloc, free, realloc, nowMs, functionAt });
    const api = {
      ...apiFunctions(heap, this.#guards, () => this.#refusing),
      ...this.#blobs.functions,
      ...stringBuilders(heap),
    };
    const ofApi = apiSlots.flatMap(({ name, types }): readonly (readonly [string, TypedFunction])[] => {
      const call =
        api[name] ?? (refusedFunctions.has(name) || functionNamed(heap.exports, name) === null ? refuse(types) : null);
      return call === null ? [] : [[name, { types, call }]];
    });
    this.#functions = new Map([...library, ...ofApi]);
    this.#wasi = {
      random_get: (into: number, length: number) => {
        heap.exports.sqlite3_randomness(length, into);
        return 0;
      },
      clock_time_get: (_clock: number, _precision: bigint, into: number) => {
        new DataView(heap.bytes.buffer).setBigInt64(into, BigInt(Math.floor(nowMs())) * 1_000_000n, true);
        return 0;
      },
    };
    this.#routines = this.#placeRoutines();
    this.#started = files.map((file) => this.#start(file));
  }

  register(database: number, refusing: number | null): string | null {
    this.#refusing = refusing;
    const failure = this.#register(database);
    this.#refusing = null;
    return failure;
  }

  #register(database: number): string | null {
    for (const { name, begin } of this.#started) {
      this.#heap.setWord(this.#out, 0);
      let crash = "";
      const code = this.#guards.run(
        () => Number(begin(database, this.#out, this.#routines)),
        (reason) => {
          crash = reason;
          return errorCode;
        },
      );
      const message = this.#heap.word(this.#out);
      const reason = crash || (message === 0 ? `code ${code}` : this.#heap.string(message));
      this.#heap.exports.sqlite3_free(message);
      if (!successes.includes(code)) return `${name}: ${reason}`;
    }
    return null;
  }

  isShadowName(module: string | null, ending: string): boolean {
    return this.#guards.isShadowName(module, ending);
  }

  closing(database: number): void {
    this.#blobs.closing(database);
  }

  #allocate(bytes: number, aligned: number): number {
    const pointer = this.#build.emscripten_builtin_memalign(Math.max(aligned, alignment), Math.max(bytes, 1));
    if (pointer === 0) throw new RangeError("no memory for extensions (-sql-memory-max)");
    this.#heap.bytes.fill(0, pointer, pointer + bytes);
    return pointer;
  }

  /** Makes `sqlite3_api_routines`, through which modules of Emscripten call SQLite. */
  #placeRoutines(): number {
    const own = apiSlots.filter(({ name }) => this.#functions.has(name));
    const functions = new Map(
      own.map(({ name, types }) => [name, typedFunction(this.#functions.get(name) ?? { types, call: refuse(types) })]),
    );
    const first = this.#table.grow(apiSlots.length);
    // Newer SQLite versions append functions. Leave space for them, so that such a call doesn't read unrelated memory.
    const routines = this.#allocate((apiSlots.length + 32) * 4, alignment);
    for (const [at, { name }] of apiSlots.entries()) {
      const found = functions.get(name) ?? functionNamed(this.#heap.exports, name);
      if (found === null) continue;
      this.#table.set(first + at, found);
      this.#pointers.set(name, first + at);
      this.#heap.setWord(routines + at * 4, first + at);
    }
    return routines;
  }

  /** Resolves a module's import. Returns null if there is no function with this name. */
  #function(name: string): WasmFunction | TypedFunction["call"] | null {
    return this.#functions.get(name)?.call ?? functionNamed(this.#heap.exports, name);
  }

  /** Returns a function's index in the table, or 0 if there is no function with this name. */
  #pointer(name: string): number {
    const known = this.#pointers.get(name);
    if (known !== undefined) return known;
    const typed = this.#functions.get(name);
    const found = typed === undefined ? functionNamed(this.#heap.exports, name) : typedFunction(typed);
    const pointer = found === null ? 0 : this.#place(found);
    this.#pointers.set(name, pointer);
    return pointer;
  }

  #place(call: WasmFunction): number {
    const pointer = this.#table.grow(1);
    this.#table.set(pointer, call);
    return pointer;
  }

  #start({ name, module }: ExtensionFile): Started {
    if (!(module instanceof WebAssembly.Module)) throw new ConfigurationError(`${name} is not a WASM module`);
    const needs = needsOf(module);
    if (needs === null) throw new ConfigurationError(`${name} is not position-independent`);
    const imports = WebAssembly.Module.imports(module);
    const own = new Set(WebAssembly.Module.exports(module).map((one) => one.name));
    const given = ["memory", "__indirect_function_table", "__stack_pointer", "__memory_base", "__table_base"];
    const isThere = (one: WebAssembly.ModuleImportDescriptor): boolean => {
      if (one.module === "wasi_snapshot_preview1") return true;
      if (one.module === "GOT.mem") return own.has(one.name);
      if (one.module === "env" && one.kind !== "function") return given.includes(one.name);
      return this.#function(one.name) !== null || (one.module === "GOT.func" && own.has(one.name));
    };
    const missing = imports.filter((one) => !isThere(one) && !needs.weak.has(one.name)).map((one) => one.name);
    if (missing.length + needs.libraries.length > 0)
      throw new ConfigurationError(`${name} has unresolved imports: ${[...needs.libraries, ...missing].join(", ")}`);

    const memoryBase = this.#allocate(needs.memoryBytes, needs.memoryAlignment);
    const padding = -this.#table.length & (needs.tableAlignment - 1);
    const tableBase = this.#table.grow(needs.tableSlots + padding) + padding;
    const constant = (value: number): WebAssembly.Global =>
      new WebAssembly.Global({ value: "i32", mutable: false }, value);
    const env = new Map<string, Import>([
      ["memory", this.#memory],
      ["__indirect_function_table", this.#table],
      ["__stack_pointer", this.#stack],
      ["__memory_base", constant(memoryBase)],
      ["__table_base", constant(tableBase)],
    ]);
    const wasi = new Map<string, Import>();
    const addresses = {
      "GOT.mem": new Map<string, WebAssembly.Global>(),
      "GOT.func": new Map<string, WebAssembly.Global>(),
    };
    for (const one of imports) {
      if (one.module === "GOT.mem" || one.module === "GOT.func")
        addresses[one.module].set(one.name, new WebAssembly.Global({ value: "i32", mutable: true }, 0));
      else if (one.module === "wasi_snapshot_preview1") wasi.set(one.name, this.#wasi[one.name] ?? (() => notThere));
      else if (one.kind === "function") env.set(one.name, this.#function(one.name) ?? (() => 0));
    }
    const { exports } = new WebAssembly.Instance(module, {
      env: Object.fromEntries(env),
      wasi_snapshot_preview1: Object.fromEntries(wasi),
      "GOT.mem": Object.fromEntries(addresses["GOT.mem"]),
      "GOT.func": Object.fromEntries(addresses["GOT.func"]),
    });
    connectChecks(exports, this.#check);
    for (const [symbol, global] of addresses["GOT.mem"]) {
      const place: unknown = Reflect.get(exports, symbol);
      if (place instanceof WebAssembly.Global) global.value = place.value + memoryBase;
    }
    for (const [symbol, global] of addresses["GOT.func"]) {
      const call = functionNamed(exports, symbol);
      global.value = call === null ? this.#pointer(symbol) : this.#place(call);
    }
    functionNamed(exports, "__wasm_apply_data_relocs")?.();
    (functionNamed(exports, "_initialize") ?? functionNamed(exports, "__wasm_call_ctors"))?.();
    const entries = Object.keys(exports).filter((entry) => initName.test(entry));
    const entry = entries.includes("sqlite3_extension_init") ? "sqlite3_extension_init" : entries[0];
    const begin = functionNamed(exports, entry ?? "");
    if (begin === null || (entries.length > 1 && entry !== "sqlite3_extension_init"))
      throw new ConfigurationError(`${name} must have one function called sqlite3_NAME_init`);
    return { name, begin };
  }
}

/** Returns a stub with this signature that reports an error, because calling a missing function would trap. */
function refuse(types: string): TypedFunction["call"] {
  const result = types.startsWith("j") ? 0n : types.startsWith("i") ? errorCode : types.startsWith("v") ? undefined : 0;
  return () => result;
}
