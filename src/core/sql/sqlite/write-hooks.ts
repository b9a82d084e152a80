import { ResultCode } from "./codes.ts";
import type { Heap } from "./heap.ts";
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

/** Pointers to the hooks that report what a connection writes and undoes, and to the virtual table's name and module. */
export type WriteHooks = Readonly<Record<"preupdate" | "rollback" | "name" | "module", number>>;

/** Makes the hooks of an instance. `find` returns the receiver of a connection's number. */
export function makeWriteHooks(heap: Heap, find: (number: number) => ObservedWrites): WriteHooks {
  const declaration = heap.permanentString("CREATE TABLE x(a)");
  const hook = (signature: string, work: (...values: never[]) => unknown): number =>
    heap.installGuarded(signature, ResultCode.error, work);
  const receiver = (table: number): ObservedWrites => find(heap.word(table + vtab.number));
  const connect = (database: number, number: number, _count: number, _arguments: number, result: number): number => {
    const table = heap.allocate(vtab.bytes);
    if (table === 0) return ResultCode.noMemory;
    heap.view(table, vtab.bytes).fill(0);
    heap.setWord(table + vtab.number, number);
    heap.setWord(result, table);
    return heap.exports.sqlite3_declare_vtab(database, declaration);
  };
  return {
    preupdate: hook(
      "v(ppippjj)",
      (number: number, _: number, action: number, database: number, table: number, oldId: bigint, newId: bigint) =>
        find(number).rowChanges(action, database, table, oldId, newId),
    ),
    rollback: hook("v(p)", (number: number) => find(number).rolledBack()),
    name: heap.permanentString(savepointTable),
    module: heap.permanentWords(moduleWords, {
      [at.version]: moduleVersion,
      [at.connect]: hook("i(ppippp)", connect),
      [at.bestIndex]: hook("i(pp)", () => ResultCode.ok),
      [at.disconnect]: hook("i(p)", (table: number) => heap.exports.sqlite3_free(table)),
      [at.update]: hook("i(pipp)", () => ResultCode.error),
      [at.begin]: hook("i(p)", (table: number) => receiver(table).joined()),
      [at.commit]: hook("i(p)", (table: number) => receiver(table).committed()),
      [at.rollback]: hook("i(p)", (table: number) => receiver(table).rolledBack()),
      [at.savepoint]: hook("i(pi)", (table: number, number: number) => receiver(table).observer.savepoint(number)),
      [at.rollbackTo]: hook("i(pi)", (table: number, number: number) => receiver(table).observer.rollbackTo(number)),
    }),
  };
}
