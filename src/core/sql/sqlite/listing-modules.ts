/** Virtual tables that stand in for `sqlite_schema` and `pragma_table_list` without quolite's own tables, and add `pragma_encoding`. */

import { present } from "../../base/mod.ts";
import { type Heap, ResultCode, type ScratchBuffer, transientDestructor } from "../bindings/mod.ts";
import { foldCase, quotedName } from "../words/mod.ts";
import { StorageClass } from "./api.ts";
import { isHiddenTable } from "./own-tables.ts";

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
const encodingListing = { names: ["pragma_encoding"], columns: "encoding", tableColumn: 0 };
const [rowIdColumn, argumentColumn] = [5, 6];
/** Its numbers can equal a text that is spelled differently. */
const rootPageColumn = 3;

/** The part of a cursor that lives in JavaScript. `indexes` has row IDs by column and key, as a virtual table gets no automatic index. */
type Scan = { rowId: number; argument?: string | null; indexes: (ReadonlyMap<string, readonly bigint[]> | null)[] };

/** Offsets of the fields that we append to `sqlite3_vtab` and `sqlite3_vtab_cursor`, and of the public ones in `sqlite3_index_info`. */
const table = { error: 8, owner: 12, database: 16, bytes: 20 } as const;
const cursor = { table: 0, statement: 4, isAtEnd: 8, bytes: 12 } as const;
const plan = { constraints: 4, constraintBytes: 12, uses: 16, number: 20, cost: 40, rows: 48, columns: 64 } as const;
/** Offsets in the private `HiddenIndexInfo`, `WhereClause`, `WhereTerm`, `WhereInfo` and `SrcList`. The tests fail if they move. */
const hidden = { clause: 72, outer: 4, terms: 24, termBytes: 48, operator: 12, joined: 32, from: 4, joinType: 20 };
const [equals, is, inList, beforeRightJoin, innocuous, unusablePlan, moduleWords] = [2, 72, 1, 0x40, 2, 19, 25];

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
  const scans = new Map<number, Scan>();
  const scanOf = (at: number): Scan => present(scans.get(at), "SQLite has opened the cursor");
  // The keys are the positions of the methods in `sqlite3_module`: xDisconnect, xOpen, xClose, xEof, xColumn and xRowid.
  const shared = {
    4: callback("i(p)", exports.sqlite3_free),
    6: callback("i(pp)", (_: number, out: number) =>
      create(cursor.bytes, out) ? void scans.set(heap.word(out), { rowId: 0, indexes: [] }) : ResultCode.noMemory,
    ),
    7: callback("i(p)", (at: number) => {
      scans.delete(at);
      exports.sqlite3_finalize(statementOf(at));
      exports.sqlite3_free(at);
    }),
    10: callback("i(p)", (at: number) => heap.word(at + cursor.isAtEnd)),
    11: callback("i(ppi)", (at: number, context: number, column: number) => {
      const statement = statementOf(at);
      const argument = column === argumentColumn ? (scanOf(at).argument ?? null) : null;
      if (argument === null && exports.sqlite3_column_type(statement, column) === StorageClass.integer)
        return exports.sqlite3_result_int64(context, exports.sqlite3_column_int64(statement, column));
      const text =
        argument === null ? exports.sqlite3_column_text(statement, column) : scratch.takeText(encoder.encode(argument));
      return exports.sqlite3_result_text(context, text, -1, transientDestructor);
    }),
    12: callback("i(pp)", (at: number, out: number) => heap.setInt64(out, scanOf(at).rowId)),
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
        if (isHiddenTable(name ?? "")) continue;
        // The rows of a PRAGMA are numbered consecutively.
        const id = names === schemaListing.names ? exports.sqlite3_column_int64(statement, rowIdColumn) : null;
        scanOf(at).rowId = Number(id ?? scanOf(at).rowId + 1);
        return ResultCode.ok;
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
      scanOf(at).rowId = 0;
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

  /** Returns the constraints with `=` or `IS` of a plan. `use` points to the place for the decision about one. */
  const equalities = (info: number) =>
    Array.from({ length: heap.word(info) }, (_, at) => {
      const constraint = heap.word(info + plan.constraints) + at * plan.constraintBytes;
      const [operator, usable] = heap.view(constraint + 4, 2);
      const [use, term] = [heap.word(info + plan.uses) + at * 8, heap.word(constraint + 8)];
      return { at, column: heap.word(constraint), operator, isUsable: usable !== 0, use, term };
    }).filter(({ operator }) => operator === equals || operator === is);
  const estimate = (info: number, cost: number, rows = cost): void => {
    heap.setDouble(info + plan.cost, cost);
    heap.setInt64(info + plan.rows, rows);
  };
  /**
   * Plans a scan that returns rows in the same order as the real table. The plan's number has one byte each for the database, the key's
   * column plus 1, and the set of columns to sort by.
   */
  const chooseSchema = (own: number, info: number): number => {
    const index = ownerOf(heap.word(own + table.owner)).plan();
    const clause = heap.word(info + hidden.clause);
    const fieldOf = (term: number, field: number) =>
      heap.word(heap.word(clause + hidden.terms) + term * hidden.termBytes + field);
    // A lookup for each value of an IN or each branch of an OR would return the rows in the order of those.
    const keys = (heap.word(clause + hidden.outer) === 0 ? equalities(info) : []).filter(
      ({ at, isUsable, term }) =>
        isUsable &&
        (fieldOf(term, hidden.operator) & inList) === 0 &&
        /^(?:binary|nocase)$/i.test(heap.string(exports.sqlite3_vtab_collation(info, at))),
    );
    const joined = keys.find(({ term }) => fieldOf(term, hidden.joined) !== 0);
    const key = joined ?? keys[0];
    // SQLite checks the constraint again, so the lookup may ignore case.
    if (key !== undefined) heap.setWord(key.use, 1);
    // Except in a RIGHT JOIN, the real table would get an automatic index, which is sorted by all columns that the query uses.
    const joinType = heap.word(heap.word(heap.word(clause) + hidden.from) + hidden.joinType);
    const sorted = joined === undefined || (joinType & beforeRightJoin) !== 0 ? 0 : heap.word(info + plan.columns);
    heap.view(info + plan.number, 3).set([index ?? 0, (key?.column ?? -1) + 1, sorted]);
    // With the estimates for a real table, SQLite joins the tables in the same order.
    if (joined === undefined) estimate(info, 3_200_000, 2 ** (key === undefined ? 20 : 18));
    else estimate(info, joined.column < 0 ? 16 : 180, joined.column < 0 ? 1 : 20);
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
    const name = heap.string(exports.sqlite3_db_name(database, chosen & 0xff));
    const [scan, column] = [`SELECT *, rowid FROM ${quotedName(name)}.sqlite_master`, ((chosen >> 8) & 0xff) - 1];
    if (column < 0) return scan;
    const sorted = [1, 2, 3, 4, 5].filter((place) => chosen & (0x8000 << place));
    const [order, { indexes }] = [sorted.length === 0 ? "" : `ORDER BY ${sorted}, rowid`, scanOf(at)];
    // An index pays from a cursor's second lookup on.
    const isLookup =
      column !== rootPageColumn &&
      statementOf(at) !== 0 &&
      exports.sqlite3_value_type(heap.word(values)) === StorageClass.text;
    if (isLookup) indexes[column] ??= indexOf(database, scan, column);
    if (!isLookup || indexes[column] === null) return `${scan} ${order}`;
    const key = foldCase(heap.stringOrNull(exports.sqlite3_value_text(heap.word(values))) ?? "");
    return `${scan} WHERE rowid IN (${indexes[column]?.get(key) ?? ""}) ${order}`;
  };
  const chooseArgument = (_: number, info: number): number => {
    const argument = equalities(info).findLast((one) => one.column === argumentColumn && one.operator === equals);
    if (argument?.isUsable === false) return unusablePlan;
    // The constraint becomes the first argument of `xFilter`, and SQLite doesn't check it again.
    if (argument !== undefined)
      for (const field of [argument.use, argument.use + 4, info + plan.number]) heap.setWord(field, 1);
    // With the original's costs, a join runs the whole PRAGMA once instead of for each row.
    estimate(info, argument === undefined ? 0x7fffffff : 20);
    return ResultCode.ok;
  };
  const listQuery = (at: number, hasArgument: number, values: number): string => {
    const name = hasArgument ? heap.stringOrNull(exports.sqlite3_value_text(heap.word(values))) : null;
    scanOf(at).argument = name;
    return `PRAGMA table_list${name === null ? "" : `(${quotedName(name)})`}`;
  };
  const modules = [
    ...define(schemaListing, chooseSchema, schemaQuery),
    ...define(tableListing, chooseArgument, listQuery),
    ...define(encodingListing, chooseArgument, () => "SELECT 'UTF-8'"),
  ];
  return (database, number) =>
    modules.every(([name, module]) => exports.sqlite3_create_module(database, name, module, number) === ResultCode.ok);
}
