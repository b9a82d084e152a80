import { joinBytes } from "../../base/mod.ts";
import {
  foldCase,
  type InsertColumns,
  insertedTable,
  quotedName,
  WordReader,
  withRowIds,
  wordFinder,
} from "../words/mod.ts";
import type { RowIds, SqlStatement, StatementTape } from "./api.ts";
import type { NativeConnection } from "./instance-state.ts";
import type { ObservedWrites } from "./observed-writes.ts";
import type { ParsedSchema } from "./parsed-schema.ts";
import { HookedRow } from "./row-change.ts";
import type { RowIdBlock, RowIdSequence } from "./row-id-sequences.ts";
import type { Statement } from "./statement.ts";
import { hasBeforeTrigger, insertsRowByRow, planOf, type StatementPlan } from "./statement-plan.ts";
import { textRows } from "./text-rows.ts";

/** The SQL function through which a rewritten INSERT passes the ID of each row. */
export const rowIdFunction = "sqlite_reserved_id";
/** Longer statements are not rewritten, because SQLite needs much more memory for rows that call a function. */
const rewrittenBytesMax = 128 * 1024;
/** A transaction with more statements before the node's first reservation is assumed to depend on the order of all rows. */
const postponedMax = 256;
const hasIgnore = wordFinder(["ignore"]);
const encoder = new TextEncoder();

type Owner = NativeConnection & { readonly observed: ObservedWrites | null };

/** An ordinary table with row IDs. */
interface Table extends InsertColumns {
  /** Queries the ID after which SQLite would continue. */
  readonly largestSql: string;
  readonly existsSql: string;
  readonly isAutoincrement: boolean;
  /** False if it certainly has no constraint with `ON CONFLICT IGNORE`. */
  readonly maySkipRows: boolean;
}

/** An INSERT that passes its IDs through `rowIdFunction`. */
interface Rewritten {
  readonly sql: Uint8Array;
  readonly rowCount: number;
  /** True if the ID of a skipped row goes to the next one, as in SQLite without AUTOINCREMENT. */
  readonly reusesIds: boolean;
}

/** What is known about a prepared INSERT. `rewritten` is its form for `table`. */
interface KnownInsert {
  readonly name: string;
  table: Table | null;
  rewritten: Rewritten | null;
}

/** The rewritten INSERT that is about to run, or is running. */
interface Insert {
  readonly table: string;
  readonly sequence: RowIdSequence | null;
  readonly tape: StatementTape | null;
  /** The IDs of the original run that a replay has yet to use, the next one last. */
  readonly replayed: bigint[];
  /** The IDs that it has from `sequence`. */
  readonly own: Set<bigint>;
  /** The table's largest ID before the statement, and so far. */
  readonly previous: bigint;
  largest: bigint;
  /** True until SQLite has computed the ID that BEFORE INSERT triggers see. It computes the row's ID again afterwards. */
  isForTrigger: boolean;
  /** The number of rows that have not asked for their ID yet. */
  rowsLeft: number;
  /** Null until a row needs an ID. Once the sequence has `refused`, SQLite numbers the remaining rows. */
  block: RowIdBlock | "refused" | null;
  readonly reusesIds: boolean;
  /** With `reusesIds`: the ID of the current row, which is spent only if the row is stored. */
  offered: bigint | null;
  /** In a replay: the IDs that no further row can get. */
  readonly spent: Set<bigint>;
}

function readInsert(sql: Uint8Array): KnownInsert | null {
  const name = insertedTable(new WordReader(sql));
  return name === null ? null : { name, table: null, rewritten: null };
}

function spend(insert: Insert, id: bigint): void {
  if (id > insert.largest) insert.largest = id;
  if (insert.replayed.length > 0) insert.spent.add(id);
}

/** Returns the row's ID in the original run. If a row that was skipped then has kept that ID now, the remaining rows need new ones. */
function replayedId({ replayed, spent }: Insert): bigint | null {
  const id = replayed.pop();
  if (id !== undefined && !spent.has(id)) return id;
  replayed.length = 0;
  return null;
}

/**
 * Whether a change of a shadow table counts among a statement's effects. FTS5 keeps comparable rows. Other modules don't, so their changes
 * count only in the replay, which makes it differ, if they may overwrite a row or depend on a read.
 */
function isRowOfVirtual(change: string, { virtualWrite }: StatementPlan, isReplay: boolean): boolean {
  if (/_(?:content|docsize|data|idx|config)$/.test(change)) return /_content$|^delete .*_docsize$/.test(change);
  return (
    isReplay &&
    (virtualWrite === "read" || (virtualWrite === "replace" && /^delete .*(?<!_node|_parent)$/.test(change)))
  );
}

/**
 * Takes a connection's new row IDs from shared sequences. SQLite would give the same next ID to all transactions on one snapshot, and
 * clients see that ID, so any two inserts into a table would conflict. A reserved ID may commit below a newer one, unless a write has
 * relied on the order of the table's rows in the meantime.
 *
 * ORMs count back from the last ID of an INSERT to find the others. So the first row that needs an ID reserves a block for all remaining
 * rows, and the statement gives back what it has not used.
 *
 * A parallel transaction's INSERTs are rewritten to take their IDs from the sequences, and so are those of other writers while it is
 * open. The replay checks that each ID is still free, because a trigger may have taken it.
 *
 * An ID that commits below a newer one makes its row look older than it is, which is harmless only if the two are independent. So a write
 * whose bytecode scans the table in order (`statement-plan.ts`) forbids that for all IDs reserved so far, in every table of the database
 * if the bytecode doesn't show which.
 */
export class ReservedRowIds implements RowIds {
  source: RowIds["source"] = "sqlite";
  insert: Insert | null = null;
  readonly #connection: Owner;
  readonly #schema: ParsedSchema;
  /** Describes the tables as of `#tablesVersion`. Null stands for one whose IDs can't be reserved. */
  readonly #tables = new Map<string, Table | null>();
  #tablesVersion = "";
  /** The sequences from which the open transaction has IDs, by generation. */
  readonly #held = new Map<bigint, RowIdSequence>();
  /** The sequences of the tables that the running statement inserts into, by the pointer to the table's name. */
  readonly #watched = new Map<number, RowIdSequence | null>();
  #isWatching = false;
  /** Null stands for a statement that is no INSERT. */
  readonly #known = new WeakMap<SqlStatement, KnownInsert | null>();
  /** The result of the last `#keyOf`. */
  #lastKey = { name: "", key: 0n };
  readonly #plans = new WeakMap<Statement, { readonly plan: StatementPlan | null; readonly generation: number }>();
  /** The plan of the last statement. */
  #plan: StatementPlan | null = null;
  /** The open transaction's statements from before any sequence was in use, which have not been explained yet. */
  readonly #postponed: Statement[] = [];
  /** The keys of the tables on whose order the open transaction depends. `#isAllOrdered` is set if they are unknown. */
  readonly #ordered = new Set<bigint>();
  #isAllOrdered = false;
  #hasWritten = false;
  /** The largest ID that the open transaction has given to a row, by table. */
  readonly #uncommitted = new Map<string, bigint>();
  /** Set while the running statement's row changes are followed. */
  #row: HookedRow | null = null;

  constructor(connection: Owner, schema: ParsedSchema) {
    this.#connection = connection;
    this.#schema = schema;
  }

  /** Call before each statement. */
  note(statement: Statement, sql: Uint8Array, tape: StatementTape | null): void {
    this.#hasWritten ||= !statement.readonly;
    const isParallel = this.#isParallel(tape);
    const isNeeded =
      statement.explain === 0 && (statement.info.facts.searchesRows || (isParallel && statement.countsChanges));
    if (isParallel || this.#connection.shared.sequences.isInUse) {
      for (const earlier of this.#postponed.splice(0)) this.#explain(earlier, earlier.text);
      this.#plan = isNeeded ? this.#explain(statement, sql) : null;
    } else if (isNeeded && this.#postponed.length < postponedMax) this.#postponed.push(statement);
    else this.#isAllOrdered ||= isNeeded;
  }

  /** Whether a statement belongs to a parallel transaction, or is a write in its replay. */
  #isParallel(tape: StatementTape | null): boolean {
    return this.source === "reserved" || typeof tape?.original?.effects === "bigint";
  }

  #explain(statement: Statement, sql: Uint8Array): StatementPlan | null {
    const { tenant, attached } = this.#connection;
    const { generation } = this.#schema;
    // An alias may stand for another database next time.
    const known = attached.size > 0 ? undefined : this.#plans.get(statement);
    const plan = (known?.generation === generation ? known.plan : null) ?? planOf(this.#connection, sql);
    if (plan !== known?.plan) this.#plans.set(statement, { plan, generation });
    this.#isAllOrdered ||= statement.info.facts.searchesRows && !plan?.ordered;
    for (const table of plan?.ordered ?? []) this.#ordered.add(this.#keyOf(tenant?.name, table));
    return plan;
  }

  /** Call last before a statement that changes rows. Reports the changes of a parallel transaction to its tape. */
  follow(tape: StatementTape | null): void {
    if (!this.#isParallel(tape)) return;
    const { heap, shared, database, number } = this.#connection;
    if (tape !== null) tape.record.effects = 0n;
    this.#row = new HookedRow(this.#connection);
    heap.exports.sqlite3_preupdate_hook(database, shared.writeHooks().preupdate, number);
  }

  /** SQLite's pre-update hook. `tableName` is a pointer. */
  rowChanges(operation: number, tableName: number, oldRowId: bigint, newRowId: bigint): void {
    const row = this.#row;
    if (row === null) return;
    row.set(operation, tableName, oldRowId, newRowId);
    const table = foldCase(row.tableName);
    const isNew = row.operation === "insert" || oldRowId !== newRowId || table === "sqlite_sequence";
    if (isNew) this.#gave(table, newRowId);
    const [{ heap, database, tape }, plan] = [this.#connection, this.#plan];
    if (plan?.tables.has(table) !== false) tape?.changed(row, heap.exports.sqlite3_preupdate_depth(database) > 0);
    else if (isRowOfVirtual(`${row.operation} ${table}`, plan, tape?.original !== undefined)) tape?.changed(row, true);
  }

  #gave(table: string, id: bigint): void {
    if (id > (this.#uncommitted.get(table) ?? 0n)) this.#uncommitted.set(table, id);
  }

  /** Call after each statement. */
  ended(): void {
    const { heap, shared, database, number, observed, isAborted, tenant, attached } = this.#connection;
    if (this.#row !== null && observed?.isOn !== true && !isAborted)
      heap.exports.sqlite3_preupdate_hook(database, 0, number);
    const { insert } = this;
    if (insert !== null && insert.block !== null && insert.block !== "refused") insert.sequence?.giveBack(insert.block);
    this.insert = this.#row = null;
    if (!this.#hasWritten) return;
    for (const key of this.#ordered) shared.sequences.find(key)?.fixOrder();
    if (this.#isAllOrdered && shared.sequences.isInUse)
      for (const name of [tenant?.name, ...attached.values()]) shared.sequences.fixOrder(this.#keyOf(name, ""));
  }

  /** Call before each statement that changes rows. Returns false if no sequence can concern it. */
  watch(tape: StatementTape | null): boolean {
    const { shared, heap, database, number } = this.#connection;
    const isOn = this.source === "reserved" || shared.sequences.isInUse || tape?.original !== undefined;
    if (isOn !== this.#isWatching) heap.exports.sqlite3_update_hook(database, isOn ? shared.insertHook() : 0, number);
    this.#isWatching = isOn;
    if (isOn) this.#watched.clear();
    return isOn;
  }

  /** Returns the SQL to run instead of a statement and sets `insert`, or returns null. */
  rewrite(statement: Statement, sql: Uint8Array, tape: StatementTape | null): Uint8Array | null {
    const { shared, tenant, settings } = this.#connection;
    const original = tape?.original;
    const mayReserve = original === undefined ? this.source !== "sqlite" : original.rowIds.length > 0;
    const known = mayReserve && sql.length <= rewrittenBytesMax ? this.#know(statement, sql) : null;
    if (known === null) return null;
    const { name } = known;
    const key = this.#keyOf(tenant?.name, name);
    let sequence = this.source === "reserved" ? null : shared.sequences.find(key);
    // A write that depends on the order of the rows may also count on the next ID.
    const isUsual = sequence?.isHeld !== true || this.#ordered.has(key) || this.#isAllOrdered;
    if (this.source === "shared" && original === undefined && isUsual) return null;
    const version = this.#integer("PRAGMA main.schema_version");
    const table = version === null ? null : this.#table(name, `${version} ${this.#schema.generation}`);
    if (table !== known.table) {
      known.rewritten = table && this.#rewritten(sql, table);
      known.table = table;
    }
    const { rewritten } = known;
    const largest = table && rewritten && this.#integer(table.largestSql);
    if (version === null || table === null || rewritten === null || largest === null) return null;
    const schema = (BigInt(settings.identity) << 10n) ^ version;
    if (this.source === "reserved")
      sequence = this.#hold(shared.sequences.use(key, schema, () => this.#keyOf(tenant?.name, "")));
    // Only a connection that sees all writes knows the table's largest ID.
    const voided = this.source === "shared" ? sequence?.voidedThrough(largest) : undefined;
    const isOwn = sequence?.generation === original?.generation;
    const isFree = (id: bigint): boolean =>
      id > largest || (isOwn && id > (voided ?? id) && this.#integer(table.existsSql, id) === 0n);
    const replayed = original?.rowIds.every(isFree) === true ? original.rowIds.toReversed() : [];
    if (tape !== null) tape.record.generation = sequence?.generation ?? 0n;
    this.insert = {
      table: name,
      sequence,
      tape,
      replayed,
      own: new Set(isOwn ? replayed : []),
      previous: largest,
      largest,
      isForTrigger: table.hasBeforeTrigger,
      rowsLeft: rewritten.rowCount,
      block: null,
      reusesIds: rewritten.reusesIds,
      offered: null,
      spent: new Set(),
    };
    return rewritten.sql;
  }

  #rewritten(sql: Uint8Array, table: Table): Rewritten | null {
    const insert = withRowIds(sql, table, rowIdFunction);
    if (insert === null) return null;
    const { pieces, rowCount } = insert;
    const mayReuse = rowCount > 1 && !table.isAutoincrement && (insert.maySkipRows || table.maySkipRows);
    return { sql: joinBytes(pieces), rowCount, reusesIds: mayReuse && insertsRowByRow(this.#connection, sql) };
  }

  #know(statement: Statement, sql: Uint8Array): KnownInsert | null {
    // The rewritten text has this client's literals, so the next user of the statement must not get it.
    if (statement.hasLiterals) return readInsert(sql);
    if (!this.#known.has(statement)) this.#known.set(statement, readInsert(sql));
    return this.#known.get(statement) ?? null;
  }

  /** Implements `rowIdFunction`. `given` is the row's explicit ID, if it has one. A null result lets SQLite choose. */
  idOf(given: bigint | null): bigint | null {
    const { insert } = this;
    if (insert === null) return given;
    if (insert.isForTrigger) {
      insert.isForTrigger = false;
      return given;
    }
    const id = given ?? replayedId(insert) ?? this.#nextId(insert);
    insert.rowsLeft--;
    if (id === null) return null;
    this.#gave(insert.table, id);
    const { block } = insert;
    if (block !== null && block !== "refused" && id >= block.first && id <= block.last) {
      insert.own.add(id);
      if (id > block.used) block.used = id;
    }
    if (given === null) insert.tape?.record.rowIds.push(id);
    if (insert.reusesIds) insert.offered = id;
    else spend(insert, id);
    return id;
  }

  /** A statement needs a second block only if an explicit ID has jumped ahead. */
  #nextId(insert: Insert): bigint | null {
    const { block, largest, rowsLeft, sequence } = insert;
    if (block === "refused") return null;
    const current =
      block !== null && largest < block.last
        ? block
        : sequence?.reserve(BigInt(Math.max(1, rowsLeft)), largest, this.#isLargestCommitted(insert));
    insert.block = current ?? "refused";
    if (!current) return null;
    return largest < current.first ? current.first : largest + 1n;
  }

  /** Only parallel transactions keep track of the IDs that a rollback would take away. */
  #isLargestCommitted({ table, largest }: Insert): boolean {
    const own = this.#uncommitted;
    return this.source === "reserved" && largest > (own.get(table) ?? 0n) && !own.has("sqlite_sequence");
  }

  /** SQLite's update hook for each new row, including those of triggers. The names are pointers. */
  inserted(schemaName: number, tableName: number, id: bigint): void {
    let sequence = this.#watched.get(tableName);
    if (sequence === undefined) {
      const { heap, shared, attached, tenant } = this.#connection;
      const database = attached.get(heap.string(schemaName)) ?? tenant?.name;
      sequence = shared.sequences.find(this.#keyOf(database, foldCase(heap.string(tableName))));
      this.#watched.set(tableName, sequence);
    }
    const { insert } = this;
    this.stored(tableName, id);
    if (insert?.sequence?.generation !== sequence?.generation || insert?.own.has(id) !== true) sequence?.taken(id);
    else if (insert.tape !== null && id < insert.previous) insert.tape.record.isLate = true;
  }

  /** Called for each new or updated row, because an upsert can move a row to the ID that its skipped insert was offered, or beyond. */
  stored(tableName: number, id: bigint): void {
    const { insert } = this;
    if (insert === null || insert.offered === null || id < insert.offered) return;
    if (id === insert.offered || foldCase(this.#connection.heap.string(tableName)) === insert.table) spend(insert, id);
  }

  release(): void {
    for (const sequence of this.#held.values()) sequence.hold(-1n);
    // Clearing allocates, and the writer gets here with every request.
    for (const kept of [this.#held, this.#ordered, this.#uncommitted]) if (kept.size > 0) kept.clear();
    this.#postponed.length = 0;
    this.#hasWritten = this.#isAllOrdered = false;
  }

  #hold(sequence: RowIdSequence | null): RowIdSequence | null {
    if (sequence === null || this.#held.has(sequence.generation)) return sequence;
    sequence.hold(1n);
    this.#held.set(sequence.generation, sequence);
    return sequence;
  }

  #keyOf(database: string | undefined, table: string): bigint {
    const name = `${database ?? ""}.${table}`;
    if (name !== this.#lastKey.name)
      this.#lastKey = { name, key: BigInt.asIntN(64, this.#connection.hasher.hash64(encoder.encode(name))) };
    return this.#lastKey.key;
  }

  /** Returns a query's only value, or null if it fails. */
  #integer(sql: string, parameter?: bigint): bigint | null {
    const result = this.#connection.runNested(
      sql,
      (statement) => parameter === undefined || statement.bindInteger(1, parameter),
      (row) => row.columnBigInt(0),
    );
    return result.ok ? result.value : null;
  }

  #table(name: string, version: string): Table | null {
    if (version !== this.#tablesVersion) this.#tables.clear();
    this.#tablesVersion = version;
    const table = this.#tables.has(name) ? this.#tables.get(name) : this.#describe(name);
    if (table !== undefined) this.#tables.set(name, table);
    return table ?? null;
  }

  /** Returns undefined if a query has failed. */
  #describe(name: string): Table | null | undefined {
    const connection = this.#connection;
    const [quoted, isNamed] = [quotedName(name), `name = '${name.replaceAll("'", "''")}' COLLATE NOCASE`];
    const stored = textRows(connection, `SELECT sql FROM main.sqlite_schema WHERE rootpage > 0 AND ${isNamed}`);
    const info = textRows(connection, `PRAGMA main.table_xinfo(${quoted})`);
    const indexes = textRows(connection, `PRAGMA main.index_list(${quoted})`);
    if (!stored.ok || !info.ok || !indexes.ok) return undefined;
    const all = info.value.map(([, column = "", , , , key, hidden]) => ({ name: foldCase(column), key, hidden }));
    const isAutoincrement = this.#schema.isAutoincrement(name);
    if (stored.value.length === 0 || isAutoincrement === null || all.some(({ name }) => name === "_rowid_"))
      return null;
    const isTriggered = hasBeforeTrigger(connection, name);
    if (isTriggered === null) return undefined;
    // A primary key is the row ID exactly if it needs no index.
    const hasKeyIndex = indexes.value.some(([, , , origin]) => origin === "pk");
    const largest = `SELECT max(_rowid_) FROM main.${quoted}`;
    const given = `SELECT seq FROM main.sqlite_sequence WHERE ${isNamed}`;
    return {
      columns: all.filter(({ hidden }) => hidden === "0").map(({ name }) => name),
      key: hasKeyIndex ? null : (all.find(({ key }) => key === "1")?.name ?? null),
      hasBeforeTrigger: isTriggered,
      isAutoincrement,
      maySkipRows: hasIgnore(stored.value[0]?.[0] ?? ""),
      largestSql: isAutoincrement ? `SELECT max(ifnull((${largest}), 0), ifnull((${given}), 0))` : largest,
      existsSql: `SELECT count(*) FROM main.${quoted} WHERE _rowid_ = ?`,
    };
  }
}
