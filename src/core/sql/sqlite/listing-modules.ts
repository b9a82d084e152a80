/** Virtual tables that stand in for `sqlite_schema` and `pragma_table_list`. They scan the original and skip quolite's own tables. */

import { quotedName } from "../words/mod.ts";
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
  // The keys are the positions of the methods in `sqlite3_module`: xDisconnect, xOpen, xClose, xEof, xColumn and xRowid.
  const shared = {
    4: callback("i(p)", exports.sqlite3_free),
    6: callback("i(pp)", (_: number, out: number) => (create(cursor.bytes, out) ? null : ResultCode.noMemory)),
    7: callback("i(p)", (at: number) => {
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
    queryOf: (own: number, chosen: number, values: number) => string,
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
      const sql = scratch.takeText(encoder.encode(queryOf(own, chosen, values)));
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

  const chooseSchema = (own: number, info: number): number => {
    const index = ownerOf(heap.word(own + table.owner)).plan();
    heap.setWord(info + plan.number, index ?? 0);
    heap.setDouble(info + plan.cost, 1000);
    if (index !== null) return ResultCode.ok;
    // SQLite also looks for a module if the name is qualified by a database that doesn't exist. It frees the message.
    heap.setWord(own + table.error, heap.permanentString("no such table: sqlite_master of that database"));
    return ResultCode.error;
  };
  const schemaQuery = (own: number, index: number): string => {
    const database = heap.string(exports.sqlite3_db_name(heap.word(own + table.database), index));
    return `SELECT *, rowid FROM ${quotedName(database)}.sqlite_master`;
  };
  const chooseArgument = (_: number, info: number): number => {
    for (let at = 0; at < heap.word(info + plan.count); at++) {
      const constraint = heap.word(info + plan.constraints) + at * plan.constraintBytes;
      if (heap.word(constraint) !== argumentColumn || heap.bytes[constraint + 4] !== equals) continue;
      if (heap.bytes[constraint + 5] === 0) return unusablePlan;
      // The constraint becomes the first argument of `xFilter`, and SQLite doesn't check it again.
      for (const field of [0, 4]) heap.setWord(heap.word(info + plan.uses) + at * plan.useBytes + field, 1);
      heap.setWord(info + plan.number, 1);
      break;
    }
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
