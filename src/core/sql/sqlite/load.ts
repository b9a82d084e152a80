import { assert, ConfigurationError, present } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import {
  type ConnectionOptions,
  NoMemoryError,
  type SnapshotStore,
  type SqlConnection,
  type Sqlite,
  type SqlitePorts,
  type TransactionStore,
  type WritablePageStore,
} from "./api.ts";
import { attachedMax } from "./attachments.ts";
import { CSystem } from "./c-system.ts";
import { addStandIns } from "./check-stand-ins.ts";
import { DatabaseConfig, FunctionFlag, LimitId, OpenFlag, ResultCode } from "./codes.ts";
import { Connection } from "./connection.ts";
import { Heap, ScratchBuffer, type WasmInstance } from "./heap.ts";
import type { InstanceState } from "./instance-state.ts";
import { type PageFile, ReaderFile, WriterFile } from "./page-file.ts";
import { isShortFunction, scalarFunctions, shortExpressionDepthMax, shortValueBytesMax } from "./short-statements.ts";
import { SqlFunctions } from "./sql-functions.ts";
import { bindScratchBytes } from "./statement.ts";
import { Vfs } from "./vfs.ts";
import { builtInModules } from "./virtual-table.ts";
import type { WasmExports } from "./wasm-exports.ts";
import { installFunction } from "./wasm-functions.ts";
import { WasmMemory } from "./wasm-memory.ts";
import { WriteHooks } from "./write-hooks.ts";

const deterministicFunction = FunctionFlag.builtIn | FunctionFlag.deterministic;
/** Length limit of strings, blobs and rows. */
const valueBytesMax = 256 * 1024 * 1024;
/**
 * Length limit of LIKE patterns. Each `%` is a level of recursion, and 5000 levels can overflow the stack of a worker
 * thread.
 */
const likePatternBytesMax = 2_000;
const writerCacheBytesDefault = 64 * 1024 * 1024;

/**
 * Size of C's stack. The build's own stack has 0.5 MiB, with SQLite's data directly below it. Deeply nested SQL, such
 * as triggers that fire triggers, would overwrite that data unnoticed.
 */
const stackBytes = 16 * 1024 * 1024;
const stackAlignment = 16;

/**
 * Starts SQLite from `wasm`: a `WebAssembly.Module` or its bytes (`Uint8Array`). Reads nothing from network or disk.
 * Rejects if `wasm` is neither or doesn't start. One instance serves one thread.
 */
export async function loadSqlite(wasm: unknown, ports: SqlitePorts): Promise<Sqlite> {
  const memory = new WasmMemory(ports.memory ?? null);
  return new Instance(await start(wasm, ports.clock, memory), ports, memory);
}

/** An instance with all of its memory's methods, which extensions need. */
type StartedInstance = WasmInstance & { readonly memory: WebAssembly.Memory };

type StartedExports = WasmExports & {
  readonly __indirect_function_table: WebAssembly.Table;
  __wasm_call_ctors(): void;
};

async function start(wasm: unknown, clock: Clock, limits: WasmMemory): Promise<StartedInstance> {
  const module = wasm instanceof Uint8Array ? await WebAssembly.compile(new Uint8Array(wasm)) : wasm;
  if (!(module instanceof WebAssembly.Module)) throw new TypeError("SQLite's WASM is a module or its bytes");
  const system = new CSystem(clock, limits);
  const all: object = (await WebAssembly.instantiate(module, system.imports)).exports;
  const exports = all as StartedExports;
  exports.__wasm_call_ctors();
  return {
    exports,
    memory: system.imports.env.memory,
    installFunction: (signature, callback) => installFunction(exports.__indirect_function_table, signature, callback),
  };
}

const cachePragma = (bytes: number): string => `PRAGMA cache_size=-${Math.ceil(bytes / 1024)}`;

function openingError(code: number, message: string): Error {
  const text = `opening a database: ${message}`;
  return (code & 0xff) === ResultCode.noMemory ? new NoMemoryError(text) : new Error(text);
}

class Instance implements Sqlite {
  readonly version: string;
  readonly compileOptions: readonly string[];
  readonly #heap: Heap;
  readonly #vfs: Vfs;
  readonly #shared: InstanceState;
  readonly #modules: number;
  /** Replaces SQL's `changes()`, so that it returns the number passed to `restoreCounters`. */
  readonly #changesFunction: number;
  readonly #changesName: number;
  /** Replaces SQL's `total_changes()` likewise. */
  readonly #totalChangesFunction: number;
  readonly #totalChangesName: number;
  /** Replaces functions that may take long, on connections for short statements. */
  readonly #refusingFunction: number;
  /** Pointers to the names of those functions; null before the first use. */
  #longFunctions: readonly number[] | null = null;
  readonly #instance: WasmInstance;
  /** Null: SQLite has only its own functions. */
  readonly #functions: SqlFunctions | null;
  readonly #connections: (Connection | null)[] = [];
  readonly #memory: WasmMemory;
  readonly #ports: SqlitePorts;
  #isRetired = false;

  constructor(instance: StartedInstance, ports: SqlitePorts, memory: WasmMemory) {
    const heap = new Heap(instance);
    this.#heap = heap;
    this.#memory = memory;
    this.#ports = ports;
    this.#moveStack();
    this.#vfs = new Vfs(heap, instance, ports);
    const modules = builtInModules.map((module) => heap.permanentString(module));
    this.#modules = heap.permanentWords(modules.length + 1, modules);
    this.#instance = instance;
    this.#changesName = heap.permanentString("changes");
    this.#changesFunction = instance.installFunction("v(pip)", (context: number): void =>
      heap.exports.sqlite3_result_int(context, this.#connection(heap.exports.sqlite3_user_data(context)).changes()),
    );
    this.#totalChangesName = heap.permanentString("total_changes");
    this.#totalChangesFunction = instance.installFunction("v(pip)", (context: number): void => {
      const { totalChanges } = this.#connection(heap.exports.sqlite3_user_data(context));
      heap.exports.sqlite3_result_int64(context, BigInt(totalChanges));
    });
    this.#refusingFunction = instance.installFunction("v(pip)", (context: number): void =>
      heap.exports.sqlite3_result_error_code(context, ResultCode.auth),
    );
    const orKeep = (check: () => boolean): boolean => {
      try {
        return check();
      } catch (error) {
        heap.keepError(error, 1);
        return true;
      }
    };
    // The statement of a broken instance has no result.
    const shouldInterrupt = (number: number): boolean =>
      heap.broken || orKeep(() => this.#connection(number).shouldInterrupt());
    const { functions = [] } = ports;
    this.#functions =
      functions.length === 0
        ? null
        : new SqlFunctions(heap, instance, functions, () => this.#vfs.nowMs(), shouldInterrupt);
    this.#shared = {
      heap,
      memory: ports.memory ?? null,
      bindScratch: new ScratchBuffer(heap, bindScratchBytes),
      outPointer: heap.allocate(8),
      freeFunction: instance.installFunction("v(p)", (pointer: number) => heap.exports.sqlite3_free(pointer)),
      authorizerFunction: instance.installFunction(
        "i(pipppp)",
        (number: number, action: number, first: number, second: number, database: number, trigger: number): number =>
          this.#connection(number).authorize(action, first, second, database, trigger),
      ),
      progressFunction: instance.installFunction("i(p)", (number: number): number => (shouldInterrupt(number) ? 1 : 0)),
      writeHooks: new WriteHooks(heap, instance, (number) =>
        present(this.#connection(number).observed, "only observed connections have hooks"),
      ),
      onClosed: (connection) => {
        this.#connections[this.#connections.findIndex((open) => open === connection)] = null;
        this.#releaseIfUnused();
      },
      extensions:
        ports.loadExtensions?.({
          heap,
          memory: instance.memory,
          nowMs: () => this.#vfs.nowMs(),
          shouldInterrupt: () => orKeep(() => heap.running?.shouldInterrupt() === true),
        }) ?? null,
    };
    this.version = heap.string(heap.exports.sqlite3_libversion());
    const options: string[] = [];
    for (let at = 0; ; at += 1) {
      const option = heap.exports.sqlite3_compileoption_get(at);
      if (option === 0) break;
      options.push(heap.string(option));
    }
    this.compileOptions = options;
  }

  get isLarge(): boolean {
    return this.#memory.isLarge;
  }

  retire(): void {
    this.#isRetired = true;
    this.#releaseIfUnused();
  }

  abandon(): void {
    this.#vfs.closeScratchFiles();
    this.#memory.release();
  }

  #releaseIfUnused(): void {
    if (this.#isRetired && this.#connections.every((connection) => connection === null)) this.#memory.release();
  }

  openWriter(store: WritablePageStore, options: ConnectionOptions): SqlConnection {
    const flags = OpenFlag.readWrite | OpenFlag.create;
    const connection = this.#open(new WriterFile(this.#heap, store), flags, true, options);
    // This page size applies to an empty database only. Otherwise the file determines it.
    this.#set(connection, `PRAGMA page_size=${store.pageSize}`);
    // A long journal would make WASM memory grow for ever.
    const journal = options.isShort === true ? "MEMORY" : "TRUNCATE";
    const cache = cachePragma(options.cacheBytes ?? this.#ports.writerCacheBytes ?? writerCacheBytesDefault);
    const pager = `PRAGMA journal_mode=${journal}; PRAGMA synchronous=OFF; PRAGMA locking_mode=EXCLUSIVE; ${cache}`;
    this.#setPager(connection, pager, options);
    if (options.observer !== undefined) connection.observe(options.observer);
    return connection;
  }

  openReader(store: SnapshotStore, options: ConnectionOptions): SqlConnection {
    const connection = this.#open(new ReaderFile(this.#heap, store), OpenFlag.readOnly, false, options);
    this.#set(connection, "PRAGMA query_only=1");
    const cacheBytes = options.cacheBytes ?? this.#ports.readerCacheBytes ?? null;
    if (cacheBytes !== null) this.#setPager(connection, cachePragma(cacheBytes), options);
    return connection;
  }

  openSession(store: TransactionStore, options: ConnectionOptions): SqlConnection {
    const connection = this.#open(
      new ReaderFile(this.#heap, store, store),
      OpenFlag.readWrite,
      options.isShared === true,
      options,
    );
    this.#setPager(connection, "PRAGMA synchronous=OFF", options);
    if (options.observer !== undefined) connection.observe(options.observer);
    return connection;
  }

  /** Runs PRAGMAs that read the database. A connection for short statements does not open without its schema. */
  #setPager(connection: Connection, sql: string, { isShort }: ConnectionOptions): void {
    this.#set(connection, sql, isShort === true ? "run" : "runWithoutSchema");
  }

  #open(file: PageFile, flags: number, isWriter: boolean, options: ConnectionOptions): Connection {
    const heap = this.#heap;
    const { exports } = heap;
    const { outPointer } = this.#shared;
    file.onPageRead = options.onPageRead;
    const bytes = new TextEncoder().encode(`${this.#vfs.add(file)}\0`);
    const namePointer = this.#shared.bindScratch.take(bytes.length);
    heap.bytes.set(bytes, namePointer);
    const code = exports.sqlite3_open_v2(namePointer, outPointer, flags, 0);
    const database = heap.word(outPointer);
    if (code !== ResultCode.ok) {
      exports.sqlite3_close_v2(database);
      heap.rethrow();
      throw openingError(code, heap.string(exports.sqlite3_errstr(code)));
    }
    const free = this.#connections.indexOf(null);
    const number = free === -1 ? this.#connections.length : free;
    const connection = new Connection(this.#shared, database, number, isWriter, options);
    this.#connections[number] = connection;
    exports.sqlite3_extended_result_codes(database, 1);
    const config = (option: number, value: number): void => {
      const result = exports.sqlite3__wasm_db_config_ip(database, option, value, 0);
      assert(result === ResultCode.ok, `SQLite has the option ${option}: ${result}`);
    };
    config(DatabaseConfig.dqsInDml, 1);
    config(DatabaseConfig.dqsInDdl, 1);
    config(DatabaseConfig.foreignKeys, options.foreignKeys ? 1 : 0);
    exports.sqlite3_limit(database, LimitId.length, valueBytesMax);
    if (options.sqlBytesMax !== undefined) exports.sqlite3_limit(database, LimitId.sqlLength, options.sqlBytesMax);
    exports.sqlite3_limit(database, LimitId.likePatternLength, likePatternBytesMax);
    // VACUUM attaches a database of its own.
    exports.sqlite3_limit(database, LimitId.attached, options.attach === undefined ? 1 : attachedMax);
    exports.sqlite3_drop_modules(database, this.#modules);
    const failure =
      this.#shared.extensions?.register(database, options.isShort === true ? this.#refusingFunction : null) ?? null;
    if (failure !== null) {
      connection.close();
      throw new ConfigurationError(failure);
    }
    exports.sqlite3_set_authorizer(database, this.#shared.authorizerFunction, number);
    const override = (name: number, parameters: number, flags: number, call: number): void => {
      const overridden = exports.sqlite3_create_function_v2(database, name, parameters, flags, number, call, 0, 0, 0);
      if (overridden !== ResultCode.ok) throw openingError(overridden, "a function of SQL's can't be ours");
    };
    try {
      override(this.#changesName, 0, FunctionFlag.builtIn, this.#changesFunction);
      override(this.#totalChangesName, 0, FunctionFlag.builtIn, this.#totalChangesFunction);
      if (options.isShort === true) {
        for (const name of this.#longFunctionNames(connection))
          override(name, -1, deterministicFunction, this.#refusingFunction);
        // An added function may have the name of one of SQLite's. It replaces that only for the same number of arguments.
        for (const [name, parameters] of this.#functions?.signatures ?? [])
          override(name, parameters, deterministicFunction, this.#refusingFunction);
        config(DatabaseConfig.views, 0);
        exports.sqlite3_limit(database, LimitId.length, shortValueBytesMax);
        exports.sqlite3_limit(database, LimitId.expressionDepth, shortExpressionDepthMax);
        exports.sqlite3_drop_modules(database, 0);
      } else {
        const added = this.#functions?.add(database, number) ?? ResultCode.ok;
        if (added !== ResultCode.ok) throw openingError(added, "the extensions' functions can't be added");
      }
      if (options.check !== undefined) {
        const functions = addStandIns(this.#instance, database);
        for (const name of options.check.unknownFunctions)
          override(heap.permanentString(name), -1, deterministicFunction, functions);
        exports.sqlite3_drop_modules(database, 0);
      }
    } catch (error) {
      connection.close();
      throw error;
    }
    // Temporary files then go through the VFS, which limits their size. In WASM memory they would make it grow for
    // ever.
    this.#set(connection, "PRAGMA temp_store=FILE");
    const { softHeapBytes = null } = this.#ports;
    if (softHeapBytes !== null) this.#set(connection, `PRAGMA soft_heap_limit=${stackBytes + softHeapBytes}`);
    return connection;
  }

  #set(connection: Connection, sql: string, way: "run" | "runWithoutSchema" = "run"): void {
    try {
      const result = connection[way](sql);
      if (!result.ok) throw openingError(result.error.code, result.error.message);
    } catch (error) {
      connection.close();
      throw error;
    }
  }

  #moveStack(): void {
    const { exports } = this.#heap;
    const bottom = this.#heap.allocate(stackBytes);
    assert(bottom !== 0, "WASM memory was just made");
    exports._emscripten_stack_restore((bottom + stackBytes) & -stackAlignment);
  }

  #longFunctionNames(connection: Connection): readonly number[] {
    if (this.#longFunctions !== null) return this.#longFunctions;
    const names = connection.firstColumn(scalarFunctions).filter((name) => !isShortFunction(name));
    if (names.length === 0) throw openingError(ResultCode.error, "SQL's functions can't be listed");
    this.#longFunctions = names.map((name) => this.#heap.permanentString(name));
    return this.#longFunctions;
  }

  #connection(number: number): Connection {
    const connection = this.#connections[number];
    assert(connection !== undefined && connection !== null, "SQLite calls back for open connections only");
    return connection;
  }
}
