import { assert, present } from "../../base/mod.ts";
import { ResultCode } from "./codes.ts";
import type { Heap, WasmInstance } from "./heap.ts";
import type { ObservedWrites } from "./observed-writes.ts";

/** Name of the virtual table that reports savepoints. SQLite lets no client create a table with this prefix. */
export const savepointTable = "sqlite_savepoints";

/** A `sqlite3_vtab`, followed by its connection's number. */
const vtab = { number: 12, bytes: 16 } as const;

/** Version and size of the `sqlite3_module`, and the places of its methods. SQLite never calls the others here. */
const moduleVersion = 2;
const moduleWords = 25;
const at = {
  ...{ version: 0, connect: 2, bestIndex: 3, disconnect: 4 },
  ...{ update: 13, begin: 14, commit: 16, rollback: 17, savepoint: 20, rollbackTo: 22 },
} as const;

interface Installed {
  readonly preupdate: number;
  readonly rollback: number;
  readonly name: number;
  readonly module: number;
}

/** Hooks of SQLite that report what a connection writes, and what it undoes. */
export class WriteHooks {
  readonly #heap: Heap;
  readonly #instance: WasmInstance;
  readonly #find: (number: number) => ObservedWrites;
  /** Null before the first use. */
  #installed: Installed | null = null;

  /** `find` returns the receiver of a connection's number. */
  constructor(heap: Heap, instance: WasmInstance, find: (number: number) => ObservedWrites) {
    this.#heap = heap;
    this.#instance = instance;
    this.#find = find;
  }

  add(database: number, number: number): void {
    this.#installed ??= this.#install();
    const { preupdate, rollback, name, module } = this.#installed;
    const { exports } = this.#heap;
    exports.sqlite3_preupdate_hook(database, preupdate, number);
    exports.sqlite3_rollback_hook(database, rollback, number);
    const code = exports.sqlite3_create_module(database, name, module, number);
    assert(code === ResultCode.ok, `SQLite takes the module: ${code}`);
  }

  /** Begins or ends reports of rows. SQLite is faster without. */
  reportRows(database: number, number: number, isOn: boolean): void {
    const { preupdate } = present(this.#installed, "the connection has hooks");
    this.#heap.exports.sqlite3_preupdate_hook(database, isOn ? preupdate : 0, number);
  }

  #install(): Installed {
    const heap = this.#heap;
    /** SQLite calls it for each row, so it does without the lists of arguments that `#function` makes. */
    const rowChanges = (
      number: number,
      _: number,
      operation: number,
      database: number,
      table: number,
      oldRowId: bigint,
      newRowId: bigint,
    ): void => {
      try {
        this.#find(number).rowChanges(operation, database, table, oldRowId, newRowId);
      } catch (error) {
        heap.keepError(error, ResultCode.error);
      }
    };
    return {
      preupdate: this.#instance.installFunction("v(ppippjj)", rowChanges),
      rollback: this.#function("v(p)", (number: number) => this.#find(number).rolledBack()),
      name: heap.permanentString(savepointTable),
      module: this.#makeModule(),
    };
  }

  #makeModule(): number {
    const heap = this.#heap;
    const declaration = heap.permanentString("CREATE TABLE x(a)");
    const receiver = (table: number): ObservedWrites => this.#find(heap.word(table + vtab.number));
    const methods: Readonly<Record<number, number>> = {
      [at.version]: moduleVersion,
      [at.connect]: this.#function(
        "i(ppippp)",
        (database: number, number: number, _count: number, _arguments: number, result: number) => {
          const table = heap.allocate(vtab.bytes);
          if (table === 0) return ResultCode.noMemory;
          heap.view(table, vtab.bytes).fill(0);
          heap.setWord(table + vtab.number, number);
          heap.setWord(result, table);
          return heap.exports.sqlite3_declare_vtab(database, declaration);
        },
      ),
      [at.bestIndex]: this.#function("i(pp)", () => ResultCode.ok),
      [at.disconnect]: this.#function("i(p)", (table: number) => heap.exports.sqlite3_free(table)),
      [at.update]: this.#function("i(pipp)", () => ResultCode.error),
      [at.begin]: this.#function("i(p)", (table: number) => receiver(table).joined()),
      [at.commit]: this.#function("i(p)", (table: number) => receiver(table).committed()),
      [at.rollback]: this.#function("i(p)", (table: number) => receiver(table).rolledBack()),
      [at.savepoint]: this.#function("i(pi)", (table: number, number: number) =>
        receiver(table).observer.savepoint(number),
      ),
      [at.rollbackTo]: this.#function("i(pi)", (table: number, number: number) =>
        receiver(table).observer.rollbackTo(number),
      ),
    };
    return heap.permanentWords(moduleWords, methods);
  }

  /** Makes a C function. SQLite's caller receives its exceptions (`Heap.rethrow`). */
  #function<V extends unknown[]>(signature: string, work: (...values: V) => unknown): number {
    return this.#instance.installFunction(signature, (...values: unknown[]) => {
      try {
        return work(...(values as V)) ?? ResultCode.ok;
      } catch (error) {
        return this.#heap.keepError(error, ResultCode.error);
      }
    });
  }
}
