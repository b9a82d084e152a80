import type { Heap } from "../sql/sqlite/mod.ts";
import { quotedName } from "../sql/words/mod.ts";
import { type BuildExports, buildOf, newString } from "./build.ts";
import type { CalledFromC } from "./typed-functions.ts";

const code = { ok: 0, error: 1, readOnly: 8, interrupt: 9, misuse: 21, row: 100 } as const;
const persistent = 1;
const [text, blob] = [3, 4];

interface OpenBlob {
  readonly database: number;
  readonly select: number;
  readonly selectSql: string;
  /** Null if the BLOB is open read-only. */
  readonly updateSql: string | null;
  row: bigint;
  start: number;
  length: number;
}

/**
 * SQLite's incremental BLOBs (`sqlite3_blob_…`), which the build does not export. An open BLOB is a statement that stays on its row. A write
 * changes the statement's copy of the value and then stores all of it; SQLite writes only the pages that differ.
 */
export class Blobs {
  readonly #heap: Heap;
  readonly #build: BuildExports;
  readonly #out: number;
  readonly #shouldInterrupt: () => boolean;
  readonly #open = new Map<number, OpenBlob>();
  /** Idle statements by database and SQL. */
  readonly #idle = new Map<number, Map<string, number[]>>();
  #handles = 0;

  /** `out` is scratch memory for one pointer. */
  constructor(heap: Heap, out: number, shouldInterrupt: () => boolean) {
    this.#heap = heap;
    this.#build = buildOf(heap);
    this.#out = out;
    this.#shouldInterrupt = shouldInterrupt;
  }

  get functions(): Readonly<Record<string, CalledFromC>> {
    return {
      sqlite3_blob_open: this.#openBlob.bind(this),
      sqlite3_blob_reopen: (handle: number, row: bigint) => this.#use(handle, (one) => this.#seek(one, row)),
      sqlite3_blob_bytes: (handle: number) => this.#open.get(handle)?.length ?? 0,
      sqlite3_blob_read: (handle: number, into: number, length: number, offset: number) =>
        this.#use(handle, (one) => {
          if (this.#shouldInterrupt()) return code.interrupt;
          if (length < 0 || offset < 0 || offset + length > one.length) return code.error;
          this.#heap.bytes.copyWithin(into, one.start + offset, one.start + offset + length);
          return code.ok;
        }),
      sqlite3_blob_write: (handle: number, from: number, length: number, offset: number) =>
        this.#use(handle, (one) => this.#write(one, from, length, offset)),
      sqlite3_blob_close: (handle: number) => {
        const one = this.#open.get(handle);
        if (one !== undefined) this.#keep(one.database, one.selectSql, one.select);
        this.#open.delete(handle);
        return code.ok;
      },
    };
  }

  /** Frees the idle statements of a connection that is about to close. */
  closing(database: number): void {
    const statements = [...(this.#idle.get(database)?.values() ?? [])].flat();
    this.#idle.delete(database);
    for (const statement of statements) this.#build.sqlite3_finalize(statement);
  }

  #use(handle: number, call: (one: OpenBlob) => number): number {
    const one = this.#open.get(handle);
    return one === undefined ? code.misuse : call(one);
  }

  #openBlob(
    database: number,
    schema: number,
    table: number,
    column: number,
    row: bigint,
    writes: number,
    into: number,
  ): number {
    this.#heap.setWord(into, 0);
    const quoted = (name: number): string => quotedName(this.#heap.string(name));
    const [place, name] = [`${quoted(schema)}.${quoted(table)}`, quoted(column)];
    const selectSql = `SELECT ${name} FROM ${place} WHERE rowid=?1`;
    const prepared = this.#take(database, selectSql);
    if (prepared !== code.ok) return prepared;
    const updateSql = writes === 0 ? null : `UPDATE ${place} SET ${name}=?1 WHERE rowid=?2`;
    const one = { database, selectSql, select: this.#heap.word(this.#out), updateSql, row, start: 0, length: 0 };
    const found = this.#seek(one, row);
    if (found !== code.ok) {
      this.#keep(database, selectSql, one.select);
      return found;
    }
    // The handle is opaque to extensions. Like a pointer, it is never 0.
    this.#handles += 8;
    this.#open.set(this.#handles, one);
    this.#heap.setWord(into, this.#handles);
    return code.ok;
  }

  #seek(one: OpenBlob, row: bigint): number {
    const build = this.#build;
    one.length = 0;
    if (this.#shouldInterrupt()) return code.interrupt;
    build.sqlite3_reset(one.select);
    build.sqlite3_bind_int64(one.select, 1, row);
    const step = build.sqlite3_step(one.select);
    const type = step === code.row ? build.sqlite3_column_type(one.select, 0) : 0;
    if (type === text || type === blob) {
      one.row = row;
      one.start = build.sqlite3_column_blob(one.select, 0);
      one.length = build.sqlite3_column_bytes(one.select, 0);
      return code.ok;
    }
    const failure = build.sqlite3_reset(one.select);
    if (failure !== code.ok) return failure;
    const reason = newString(this.#heap, step === code.row ? "this value is not a BLOB" : `no such rowid: ${row}`);
    build.sqlite3_set_errmsg(one.database, code.error, reason);
    build.sqlite3_free(reason);
    return code.error;
  }

  #write(one: OpenBlob, from: number, length: number, offset: number): number {
    const build = this.#build;
    if (one.updateSql === null) return code.readOnly;
    if (length < 0 || offset < 0 || offset + length > one.length) return code.error;
    const prepared = this.#take(one.database, one.updateSql);
    if (prepared !== code.ok) return prepared;
    const update = this.#heap.word(this.#out);
    this.#heap.bytes.copyWithin(one.start + offset, from, from + length);
    build.sqlite3_bind_blob(update, 1, one.start, one.length, 0);
    build.sqlite3_bind_int64(update, 2, one.row);
    build.sqlite3_step(update);
    const result = build.sqlite3_reset(update);
    this.#keep(one.database, one.updateSql, update);
    return result;
  }

  /** Puts an idle or a new statement into `out`. Returns SQLite's result code. */
  #take(database: number, sql: string): number {
    const idle = this.#idle.get(database)?.get(sql)?.pop();
    if (idle !== undefined) {
      this.#heap.setWord(this.#out, idle);
      return code.ok;
    }
    const pointer = newString(this.#heap, sql);
    const result = this.#build.sqlite3_prepare_v3(database, pointer, -1, persistent, this.#out, 0);
    this.#build.sqlite3_free(pointer);
    return result;
  }

  #keep(database: number, sql: string, statement: number): void {
    this.#build.sqlite3_reset(statement);
    this.#build.sqlite3_clear_bindings(statement);
    const ofDatabase = this.#idle.getOrInsertComputed(database, () => new Map<string, number[]>());
    ofDatabase.getOrInsert(sql, []).push(statement);
  }
}
