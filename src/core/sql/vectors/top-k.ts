/**
 * The table-valued function `vector_top_k(index, vector, k)`. It scans the codes in the index, and reads a row's vector only if the
 * estimate of its distance leaves a chance that it is among the nearest `k` so far. So the data affects the speed, but not the recall.
 */
import { messageOf } from "../../base/mod.ts";
import {
  type BuiltIns,
  type Heap,
  ResultCode,
  type SqlArgument,
  StorageClass,
  transientDestructor,
} from "../sqlite/mod.ts";
import { quotedName, quotedText } from "../words/mod.ts";
import { query, queryOf } from "./codes.ts";
import { distanceOf, inWasm } from "./distances.ts";
import { vectorOf } from "./formats.ts";
import { type IndexDefinition, ofColumn, readIndex } from "./index-definition.ts";

const countMax = 100_000;
/** A statement can have thousands of cursors, whose copies of their vectors are outside of SQLite's memory limit. */
const rememberedBytesMax = 128 * 1024;
const [filterFunction, distanceFunction] = ["quolite_may_be_near", "quolite_top_k_distance"];
const declaration = "CREATE TABLE x(idx HIDDEN, vector HIDDEN, k HIDDEN, id)";
/** Offsets in `sqlite3_vtab` and `sqlite3_vtab_cursor` with the fields that we append, and in `sqlite3_index_info`. */
const table = { error: 8, connection: 12, database: 16, bytes: 20 } as const;
const cursor = { table: 0, statement: 4, rank: 8, bytes: 12 } as const;
const plan = { constraints: 4, constraintBytes: 12, uses: 16, cost: 40, rows: 48 } as const;
const [idColumn, equals, innocuous, unusablePlan, moduleWords] = [3, 2, 2, 19, 25];
/** The planner's estimates for one search. A cost like that of a large scan makes it the outer loop of a join, which keeps its order. */
const [searchCost, searchRows] = [100_000, 100];
const [encoder, latin1] = [new TextEncoder(), new TextDecoder("latin1")];

/** Thrown for the result code of a nested statement. */
class Failed extends Error {
  code: number = ResultCode.error;
}

/**
 * Returns the nested query. It searches once, and then repeats its rows forever with a NULL behind each round, for the inner loop of a join.
 * The subquery `vector` keeps SQLite from reading the table for rows that the filter rejects. The index's condition is a result column,
 * because in a WHERE clause SQLite would simplify `IS NOT NULL` for a NOT NULL column, and then not recognize it.
 */
function searchSql(schema: string, key: string, count: number, index: IndexDefinition, isIndexed: boolean): string {
  const { name, table, column, parts, condition } = index;
  const [from, id] = [`${quotedName(schema)}.${quotedName(table)}`, quotedName(key)];
  const vector = `SELECT ${quotedName(column)} FROM ${from} AS quolite_row WHERE ${id} = ${quotedName(table)}.${id}`;
  const nearest = `SELECT ${id} AS quolite_id, (${condition ?? 1}) AS quolite_condition FROM ${from} ${isIndexed ? `INDEXED BY ${quotedName(name)}` : ""}
    WHERE quolite_condition AND ${filterFunction}(${parts[1]}), ?) ORDER BY ${distanceFunction}((${vector})), 1 LIMIT ${count}`;
  return `WITH found AS MATERIALIZED (SELECT quolite_id FROM (${nearest}) UNION ALL SELECT NULL),
    rounds AS (SELECT 1 UNION ALL SELECT 1 FROM rounds) SELECT quolite_id FROM rounds CROSS JOIN found`;
}

/** Returns a function that takes each distance, and returns the largest of the least `count` so far. */
function limitOf(count: number): (distance: number) => number {
  const least = new Float64Array(count).fill(Number.POSITIVE_INFINITY);
  return (distance) => {
    let at = 0;
    for (let end = count; at < end;)
      if ((least[(at + end) >> 1] ?? 0) <= distance) at = ((at + end) >> 1) + 1;
      else end = (at + end) >> 1;
    if (at < count) least.copyWithin(at + 1, at)[at] = distance;
    return least[count - 1] ?? 0;
  };
}

export function topK(heap: Heap, revealSchema: (connection: number) => void): BuiltIns {
  const { exports } = heap;
  /** Computes the exact distances of the running search. */
  let measure: ((vector: SqlArgument | undefined) => number) | null = null;
  /** The arguments of each open cursor's last search. */
  const searched = new Map<number, string>();
  let module: { readonly name: number; readonly methods: number; readonly free: number } | undefined;

  const statementOf = (at: number): number => heap.word(at + cursor.statement);
  const rankOf = (at: number): number => heap.word(at + cursor.rank);
  const databaseOf = (at: number): number => heap.word(heap.word(at + cursor.table) + table.database);
  /** Returns a copy that ends with a zero byte, or 0 if there is no memory. */
  function copy(bytes: Uint8Array): number {
    const pointer = heap.allocate(bytes.length + 1);
    if (pointer !== 0)
      heap
        .view(pointer, bytes.length + 1)
        .fill(0)
        .set(bytes);
    return pointer;
  }
  function check(at: number, code: number): number {
    if (code === ResultCode.ok || code === ResultCode.row || code === ResultCode.done) return code;
    throw Object.assign(new Failed(heap.string(exports.sqlite3_errmsg(databaseOf(at)))), { code });
  }
  function prepare(at: number, sql: string): void {
    exports.sqlite3_finalize(statementOf(at));
    heap.setWord(at + cursor.statement, 0);
    heap.setWord(at + cursor.rank, 0);
    const text = copy(encoder.encode(sql));
    const code = text && exports.sqlite3_prepare_v3(databaseOf(at), text, -1, 0, at + cursor.statement, 0);
    exports.sqlite3_free(text);
    check(at, text === 0 ? ResultCode.noMemory : code);
  }
  /** Ranks begin at 1, and are 0 between two rounds. */
  function next(at: number): void {
    check(at, exports.sqlite3_step(statementOf(at)));
    const isRow = exports.sqlite3_column_type(statementOf(at), 0) !== StorageClass.null;
    heap.setWord(at + cursor.rank, isRow ? rankOf(at) + 1 : 0);
  }
  function argumentAt(values: number, at: number): SqlArgument {
    const value = heap.word(values + 4 * at);
    const [type, number] = [exports.sqlite3_value_type(value), exports.sqlite3_value_double(value)];
    return { type, number, bytes: heap.view(exports.sqlite3_value_blob(value), exports.sqlite3_value_bytes(value)) };
  }
  /** Turns what is wrong with the arguments into a `Failed`. Other exceptions, such as the watchdog's, must pass through SQLite. */
  function checked<T>(read: () => T): T {
    try {
      return read();
    } catch (error) {
      throw new Failed(`vector_top_k: ${messageOf(error).slice(0, 500)}`);
    }
  }
  const refuse = (message: string): never => {
    throw new Failed(`vector_top_k: ${message}`);
  };

  function search(at: number, values: number, valueCount: number): void {
    if (valueCount !== 3) refuse("expected three arguments: the name of an index, a vector, and the number of rows");
    const { type, number: count } = argumentAt(values, 2);
    if (type > StorageClass.real || !Number.isInteger(count) || count < 0 || count > countMax)
      refuse(`expected a whole number of rows from 0 to ${countMax}`);
    const given = new TextDecoder().decode(argumentAt(values, 0).bytes.subarray(0, 1024));
    const { type: vectorType, bytes: vectorBytes } = argumentAt(values, 1);
    const isRemembered = vectorBytes.length <= rememberedBytesMax;
    const wanted = isRemembered ? `${count} ${vectorType} ${quotedText(given)} ${latin1.decode(vectorBytes)}` : "";
    if (isRemembered && searched.get(at) === wanted) {
      while (rankOf(at) > 0) next(at);
      next(at);
      return;
    }
    const [, schema = "main", name = ""] = /^(?:([^.]*)\.)?(.*)$/s.exec(given) ?? [];
    revealSchema(heap.word(heap.word(at + cursor.table) + table.connection));
    const key = `SELECT name FROM pragma_index_info(tbl_name, ${quotedText(schema)})`;
    prepare(
      at,
      `SELECT sql, (${key}) FROM ${quotedName(schema)}.sqlite_master WHERE type = 'index' AND name = ${quotedText(name)} COLLATE NOCASE`,
    );
    check(at, exports.sqlite3_step(statementOf(at)));
    const [sql, id] = [0, 1].map((column) => heap.stringOrNull(exports.sqlite3_column_text(statementOf(at), column)));
    const found = readIndex(encoder.encode(sql ?? ""));
    const index = found?.ok === true ? found.value : refuse(`no such vector index: ${given}`);
    const column = index.declared ?? refuse(`drop the index ${given}, and create it again`);
    const vector = argumentAt(values, 1);
    const numbers = checked(() => ofColumn(column, vectorOf(vector, column.type === "F64" ? "F64" : "F32"), false));
    const bytes = checked(() => queryOf(numbers, index.metric));
    try {
      prepare(at, searchSql(schema, id ?? "_rowid_", count, index, true));
    } catch (error) {
      if (!(error instanceof Failed) || error.code !== ResultCode.error) throw error;
      // SQLite never uses a partial index with a condition such as `5 = a` or `true`.
      prepare(at, searchSql(schema, id ?? "_rowid_", count, index, false));
    }
    // SQLite takes this copy over and reads it in place, so that the filter sees each new limit.
    const bound = copy(bytes);
    check(
      at,
      bound === 0
        ? ResultCode.noMemory
        : exports.sqlite3_bind_blob(statementOf(at), 1, bound, bytes.length, module?.free ?? 0),
    );
    const limit = limitOf(count);
    measure = (stored) => {
      const exact = distanceOf(index.metric, numbers, vectorOf(stored).numbers);
      // A zero vector has no direction, and comes last.
      const distance = Number.isNaN(exact) ? Number.POSITIVE_INFINITY : exact;
      heap.setDouble(bound + query.limit, limit(distance));
      return distance;
    };
    try {
      next(at);
      searched.set(at, wanted);
    } finally {
      measure = null;
    }
  }

  function choose(_: number, info: number): number {
    const [given, usable] = [new Set<number>(), new Map<number, number>()];
    for (let at = 0; at < heap.word(info); at++) {
      const constraint = heap.word(info + plan.constraints) + at * plan.constraintBytes;
      const [column, operator, isUsable] = [heap.word(constraint), ...heap.view(constraint + 4, 2)];
      if (operator !== equals || column < 0 || column === idColumn) continue;
      given.add(column);
      if (isUsable === 1) usable.set(column, heap.word(info + plan.uses) + at * 8);
    }
    if (usable.size < given.size) return unusablePlan;
    // Each constraint becomes an argument of `xFilter`, and SQLite doesn't check it again.
    for (const [column, use] of usable.size === 3 ? usable : []) {
      heap.setWord(use, column + 1);
      heap.setWord(use + 4, 1);
    }
    heap.setDouble(info + plan.cost, searchCost);
    heap.setInt64(info + plan.rows, searchRows);
    return ResultCode.ok;
  }

  function column(at: number, context: number, place: number): void {
    const statement = statementOf(at);
    const type = place === idColumn ? exports.sqlite3_column_type(statement, 0) : StorageClass.null;
    if (type === StorageClass.integer)
      exports.sqlite3_result_int64(context, exports.sqlite3_column_int64(statement, 0));
    else if (type === StorageClass.real)
      exports.sqlite3_result_double(context, exports.sqlite3_column_double(statement, 0));
    else if (type !== StorageClass.null) {
      const give = type === StorageClass.text ? exports.sqlite3_result_text : exports.sqlite3_result_blob;
      give(
        context,
        exports.sqlite3_column_text(statement, 0),
        exports.sqlite3_column_bytes(statement, 0),
        transientDestructor,
      );
    }
  }

  function createModule(): NonNullable<typeof module> {
    const callback = (signature: string, call: (...values: never[]) => unknown): number =>
      heap.installGuarded(signature, ResultCode.error, call);
    const create = (bytes: number, out: number): number => {
      heap.setWord(out, copy(new Uint8Array(bytes)));
      return heap.word(out) === 0 ? ResultCode.noMemory : ResultCode.ok;
    };
    const reporting = (at: number, work: () => void): number => {
      try {
        work();
        return ResultCode.ok;
      } catch (error) {
        if (!(error instanceof Failed)) throw error;
        heap.setWord(heap.word(at + cursor.table) + table.error, copy(encoder.encode(error.message)));
        return error.code;
      }
    };
    const schema = heap.permanentString(declaration);
    // The keys are positions in `sqlite3_module`: xConnect, xBestIndex, xDisconnect, xOpen, xClose, xFilter, xNext, xEof, xColumn, xRowid.
    const methods = heap.permanentWords(moduleWords, {
      2: callback("i(ppippp)", (database: number, connection: number, _count: number, _words: number, out: number) => {
        const code = exports.sqlite3_declare_vtab(database, schema) || create(table.bytes, out);
        if (code !== ResultCode.ok) return code;
        heap.setWord(heap.word(out) + table.connection, connection);
        heap.setWord(heap.word(out) + table.database, database);
        return exports.sqlite3__wasm_vtab_config(database, innocuous, 0);
      }),
      3: callback("i(pp)", choose),
      4: callback("i(p)", exports.sqlite3_free),
      6: callback("i(pp)", (_: number, out: number) => create(cursor.bytes, out)),
      7: callback("i(p)", (at: number) => {
        exports.sqlite3_finalize(statementOf(at));
        exports.sqlite3_free(at);
        searched.delete(at);
      }),
      8: callback("i(pipip)", (at: number, _plan: number, _text: number, count: number, values: number) =>
        reporting(at, () => search(at, values, count)),
      ),
      9: callback("i(p)", (at: number) => reporting(at, () => next(at))),
      10: callback("i(p)", (at: number) => Number(rankOf(at) === 0)),
      11: callback("i(ppi)", column),
      12: callback("i(pp)", (at: number, out: number) => {
        // A RIGHT JOIN tells rows apart by this number, so keys of other types need one too.
        const isInteger = exports.sqlite3_column_type(statementOf(at), 0) === StorageClass.integer;
        const rowId = isInteger ? exports.sqlite3_column_int64(statementOf(at), 0) : BigInt(rankOf(at)) - 2n ** 63n;
        new DataView(heap.bytes.buffer).setBigInt64(out, rowId, true);
      }),
    });
    return { name: heap.permanentString("vector_top_k"), methods, free: heap.install("v(p)", exports.sqlite3_free) };
  }

  return {
    functions: [
      {
        name: filterFunction,
        parameters: 2,
        isDeterministic: false,
        // Without WASM, the filter passes every row that has a vector on to the exact distance.
        call: ([code]) => (code?.type === StorageClass.null ? null : 1),
        inWasm: inWasm("may_be_near"),
      },
      // A function that is not deterministic would keep a transaction from being replayed.
      { name: distanceFunction, parameters: 1, isDeterministic: true, call: ([vector]) => measure?.(vector) ?? null },
    ],
    addModules(database, connection) {
      module ??= createModule();
      return exports.sqlite3_create_module(database, module.name, module.methods, connection) === ResultCode.ok;
    },
  };
}
