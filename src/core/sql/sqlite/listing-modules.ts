/** Virtual tables that stand in for `sqlite_schema` and `pragma_table_list`. They scan the original and skip quolite's own tables. */

import { foldCase, quotedName } from "../words/mod.ts";
import { StorageClass } from "./api.ts";
import { ResultCode, transientDestructor } from "./codes.ts";
import type { Heap, ScratchBuffer } from "./heap.ts";
import { ownTableContents } from "./own-tables.ts";

/** What the modules need from a connection's `SchemaFilter`. */
export interface ListingOwner {
  /** Returns the index of the database whose schema table the statement means, or null if it means none. */
  plan(): number | null;
  reveal(): void;
}

const schemaListing = {
  names: ["sqlite_master", "sqlite_schema"],
  columns: "type text, name text, tbl_name text, rootpage int, sql text",
  /** The column of the original that has the table's name. */
  tableColumn: 2,
};
const tableListing = {
  names: ["pragma_table_list"],
  columns: "schema, name, type, ncol, wr, strict, arg HIDDEN",
  tableColumn: 1,
};
const [rowIdColumn, argumentColumn] = [5, 6];
/** The columns of the schema table by which a join can look rows up. Its plan's number is the column times this, plus the database. */
const [keyColumns, columnFactor] = [[1, 2], 256];

/** Offsets of the fields that we append to `sqlite3_vtab` and `sqlite3_vtab_cursor`, and of the public ones in `sqlite3_index_info`. */
const table = { error: 8, owner: 12, database: 16, bytes: 20 } as const;
const cursor = { table: 0, statement: 4, isAtEnd: 8, bytes: 12 } as const;
const plan = { count: 0, constraints: 4, constraintBytes: 12, uses: 16, useBytes: 8, number: 20, cost: 40 } as const;
const [equals, innocuous, unusablePlan, moduleWords] = [2, 2, 19, 25];

const encoder = new TextEncoder();

/** Returns a function that adds the modules to a connection. It returns false if there is no memory for them. */
export function listingModules(
  heap: Heap,
  scratch: ScratchBuffer,
  ownerOf: (number: number) => ListingOwner,
): (database: number, number: number) => boolean {
  const { exports } = heap;
  const callback = (signature: string, call: (...values: never[]) => unknown): number =>
    heap.installGuarded(signature, ResultCode.error, call);
  const create = (bytes: number, out: number): number => {
    const pointer = heap.allocate(bytes);
    if (pointer !== 0) heap.bytes.fill(0, pointer, pointer + bytes);
    heap.setWord(out, pointer);
    return pointer;
  };
  const statementOf = (at: number): number => heap.word(at + cursor.statement);
  /** Row IDs by key, under a cursor's address plus the key's column. SQLite builds no automatic index on a virtual table. */
  const indexes = new Map<number, ReadonlyMap<string, readonly bigint[]>>();
  const dropIndexes = (at: number): void => {
    for (const column of keyColumns) indexes.delete(at + column);
  };
  // The keys are the positions of the methods in `sqlite3_module`: xDisconnect, xOpen, xClose, xEof, xColumn and xRowid.
  const shared = {
    4: callback("i(p)", exports.sqlite3_free),
    6: callback("i(pp)", (_: number, out: number) => (create(cursor.bytes, out) ? null : ResultCode.noMemory)),
    7: callback("i(p)", (at: number) => {
      dropIndexes(at);
      exports.sqlite3_finalize(statementOf(at));
      exports.sqlite3_free(at);
    }),
    10: callback("i(p)", (at: number) => heap.word(at + cursor.isAtEnd)),
    11: callback("i(ppi)", (at: number, context: number, column: number) => {
      const statement = statementOf(at);
      const type = column === argumentColumn ? StorageClass.null : exports.sqlite3_column_type(statement, column);
      if (type === StorageClass.integer)
        exports.sqlite3_result_int64(context, exports.sqlite3_column_int64(statement, column));
      else if (type !== StorageClass.null)
        exports.sqlite3_result_text(context, exports.sqlite3_column_text(statement, column), -1, transientDestructor);
    }),
    12: callback("i(pp)", (at: number, out: number) =>
      heap.setInt64(out, Number(exports.sqlite3_column_int64(statementOf(at), rowIdColumn))),
    ),
  };

  /** Returns the module and its names. `choose` is its `xBestIndex`, and `queryOf` returns the SQL of the scan that was chosen. */
  function define(
    { names, columns, tableColumn }: typeof schemaListing,
    choose: (own: number, info: number) => number,
    queryOf: (at: number, chosen: number, values: number) => string,
  ): (readonly [name: number, module: number])[] {
    const declaration = heap.permanentString(`CREATE TABLE x(${columns})`);
    const next = (at: number): number => {
      const statement = statementOf(at);
      for (;;) {
        const code = exports.sqlite3_step(statement);
        heap.setWord(at + cursor.isAtEnd, Number(code !== ResultCode.row));
        if (code !== ResultCode.row) return code === ResultCode.done ? ResultCode.ok : code;
        const name = heap.stringOrNull(exports.sqlite3_column_text(statement, tableColumn));
        if (!ownTableContents.has(name ?? "")) return ResultCode.ok;
      }
    };
    const connect = (database: number, number: number, _count: number, _words: number, out: number): number => {
      const code = exports.sqlite3_declare_vtab(database, declaration);
      const own = code === ResultCode.ok ? create(table.bytes, out) : 0;
      if (own === 0) return code || ResultCode.noMemory;
      heap.setWord(own + table.owner, number);
      heap.setWord(own + table.database, database);
      return exports.sqlite3__wasm_vtab_config(database, innocuous, 0);
    };
    const filter = (at: number, chosen: number, _text: number, _count: number, values: number): number => {
      const own = heap.word(at + cursor.table);
      ownerOf(heap.word(own + table.owner)).reveal();
      const sql = scratch.takeText(encoder.encode(queryOf(at, chosen, values)));
      if (sql === 0) return ResultCode.noMemory;
      exports.sqlite3_finalize(statementOf(at));
      const code = exports.sqlite3_prepare_v3(heap.word(own + table.database), sql, -1, 0, at + cursor.statement, 0);
      return code === ResultCode.ok ? next(at) : code;
    };
    const module = heap.permanentWords(moduleWords, {
      ...shared,
      2: callback("i(ppippp)", connect),
      3: callback("i(pp)", choose),
      8: callback("i(pipip)", filter),
      9: callback("i(p)", next),
    });
    return names.map((name) => [heap.permanentString(name), module]);
  }

  /** Returns the constraints with `=` of a plan. `use` points to the place for the decision about one. */
  const equalities = (info: number) =>
    Array.from({ length: heap.word(info + plan.count) }, (_, at) => {
      const constraint = heap.word(info + plan.constraints) + at * plan.constraintBytes;
      const [operator, usable] = heap.view(constraint + 4, 2);
      const use = heap.word(info + plan.uses) + at * plan.useBytes;
      return { at, column: heap.word(constraint), operator, isUsable: usable !== 0, use };
    }).filter(({ operator }) => operator === equals);
  const chooseSchema = (own: number, info: number): number => {
    const index = ownerOf(heap.word(own + table.owner)).plan();
    const key = equalities(info).find(
      ({ at, column, isUsable }) =>
        isUsable &&
        keyColumns.includes(column) &&
        /^(?:binary|nocase)$/i.test(heap.string(exports.sqlite3_vtab_collation(info, at))),
    );
    // SQLite checks the constraint again, so the lookup may ignore case.
    if (key !== undefined) heap.setWord(key.use, 1);
    heap.setWord(info + plan.number, (key?.column ?? 0) * columnFactor + (index ?? 0));
    heap.setDouble(info + plan.cost, key === undefined ? 1000 : 10);
    if (index !== null) return ResultCode.ok;
    // SQLite also looks for a module if the name is qualified by a database that doesn't exist. It frees the message.
    heap.setWord(own + table.error, heap.permanentString("no such table: sqlite_master of that database"));
    return ResultCode.error;
  };
  /** Returns null if the scan fails. */
  function indexOf(database: number, scan: string, column: number): ReadonlyMap<string, readonly bigint[]> | null {
    // The first word of the buffer receives the statement.
    const out = scratch.takeText(encoder.encode(`    ${scan}`));
    if (out === 0 || exports.sqlite3_prepare_v3(database, out + 4, -1, 0, out, 0) !== ResultCode.ok) return null;
    const statement = heap.word(out);
    const index = new Map<string, bigint[]>();
    while (exports.sqlite3_step(statement) === ResultCode.row) {
      const key = foldCase(heap.stringOrNull(exports.sqlite3_column_text(statement, column)) ?? "");
      const id = exports.sqlite3_column_int64(statement, rowIdColumn);
      if (index.get(key)?.push(id) === undefined) index.set(key, [id]);
    }
    return exports.sqlite3_finalize(statement) === ResultCode.ok ? index : null;
  }
  const schemaQuery = (at: number, chosen: number, values: number): string => {
    const database = heap.word(heap.word(at + cursor.table) + table.database);
    const name = heap.string(exports.sqlite3_db_name(database, chosen % columnFactor));
    const [scan, column] = [
      `SELECT *, rowid FROM ${quotedName(name)}.sqlite_master`,
      Math.floor(chosen / columnFactor),
    ];
    // An index pays from a cursor's second lookup on.
    if (statementOf(at) === 0) dropIndexes(at);
    if (statementOf(at) === 0 || column === 0 || exports.sqlite3_value_type(heap.word(values)) !== StorageClass.text)
      return scan;
    const index = indexes.get(at + column) ?? indexOf(database, scan, column);
    if (index === null) return scan;
    indexes.set(at + column, index);
    const key = foldCase(heap.stringOrNull(exports.sqlite3_value_text(heap.word(values))) ?? "");
    return `${scan} WHERE rowid IN (${index.get(key) ?? ""})`;
  };
  const chooseArgument = (_: number, info: number): number => {
    const argument = equalities(info).find(({ column }) => column === argumentColumn);
    if (argument?.isUsable === false) return unusablePlan;
    // The constraint becomes the first argument of `xFilter`, and SQLite doesn't check it again.
    if (argument !== undefined)
      for (const field of [argument.use, argument.use + 4, info + plan.number]) heap.setWord(field, 1);
    // With the original's costs, a join runs the whole PRAGMA once instead of for each row.
    heap.setDouble(info + plan.cost, heap.word(info + plan.number) === 1 ? 20 : 0x7fffffff);
    return ResultCode.ok;
  };
  const listQuery = (_: number, hasArgument: number, values: number): string => {
    const name = hasArgument ? heap.stringOrNull(exports.sqlite3_value_text(heap.word(values))) : null;
    return `PRAGMA table_list${name === null ? "" : `(${quotedName(name)})`}`;
  };
  const modules = [
    ...define(schemaListing, chooseSchema, schemaQuery),
    ...define(tableListing, chooseArgument, listQuery),
  ];
  return (database, number) =>
    modules.every(([name, module]) => exports.sqlite3_create_module(database, name, module, number) === ResultCode.ok);
}
