/**
 * Enforces a token's table rules on one connection. It gathers the facts, and `sql/access` decides.
 *
 * Preparing proves nothing, because a cached statement skips the authorizer, and SQLite silently prepares a statement again after a
 * schema change. So a statement is checked just before its first step, on the snapshot on which it will run, by compiling its EXPLAIN.
 * An approval is remembered for those rules and that version of the schema.
 *
 * There are three layers. The authorizer refuses DDL, ATTACH and unlisted PRAGMAs while a statement is prepared, and also checks the SQL
 * that runs inside a statement, such as the search of `vector_top_k`. The bytecode shows what the authorizer misses, and a statement that
 * can't be inspected is refused. Before each run, a probe query tells whether the schema has changed since the approval. SQL that a C
 * extension runs passes only the first layer, so an extension that evaluates a client's SQL defeats the rules.
 *
 * The rules travel with each request as one canonical string, `options.tableRules`, which the executor sets on the connection for its
 * duration. A session keeps the rules of its first request, and its record takes them to the writer for a replay.
 *
 * For a token with `tables`, the check of permissions returns a `Binding` instead of `allow`, so code that is unaware of the rules
 * refuses it. `admitted` copies the rules into the request's options, and routes and peer calls opt in (`keepsTableRules`). The rules
 * never cross the network, because the leader derives them from the forwarded credentials. A follower uses the call `restricted`, which a
 * leader refuses if it finds no rules, even if it checks no permissions. A token can be created again under the same name,
 * so its rules also count for the owner of a transaction, the digest of an idempotency key, and the key under which clients share a live
 * query.
 */
import {
  done,
  failed,
  joinBytes,
  type Outcome,
  rightsOf,
  type TableAction,
  type TableRights,
  type TableRules,
} from "../../base/mod.ts";
import {
  type Access,
  nestedRefusal,
  type Program,
  pragmaRefusal,
  Relations,
  type SchemaRow,
  type StatementShape,
  schemaRefusal,
  shapeOf,
  statementRefusal,
  verbRefusal,
} from "../access/mod.ts";
import { Action, outOfMemory, ResultCode } from "../bindings/mod.ts";
import { foldCase, quotedName } from "../words/mod.ts";
import type { SqlError, SqlStatement } from "./api.ts";
import { ownerFinder } from "./inner-tables.ts";
import type { NativeConnection } from "./instance-state.ts";
import type { ParsedSchema } from "./parsed-schema.ts";
import { textRows } from "./text-rows.ts";

interface Owner extends NativeConnection {
  readonly schema: ParsedSchema;
}

interface Guarded {
  readonly pointer: number;
  readonly kind: SqlStatement["kind"];
}

interface KnownSchema {
  readonly generation: number;
  readonly relations: Relations;
  readonly approvals: WeakMap<TableRights, WeakSet<Guarded>>;
}

/** The facts about the statement that is being inspected. */
interface Findings {
  readonly relations: Relations;
  readonly accesses: Map<string, Access>;
  readonly functions: Set<string>;
}

const rowActions: ReadonlyMap<number, TableAction> = new Map([
  [Action.read, "read"],
  [Action.insert, "insert"],
  [Action.update, "update"],
  [Action.delete, "delete"],
]);
const harmlessActions: readonly number[] = [
  Action.select,
  Action.call,
  Action.recursive,
  Action.transaction,
  Action.savepoint,
];
const schemaRows = `SELECT type, tbl_name, rootpage, iif(type = 'table' AND rootpage > 0, '', sql)
  FROM main.sqlite_schema WHERE type <> 'trigger'`;
/** The columns of EXPLAIN. */
const column = { address: 0, opcode: 1, p1: 2, p2: 3, p3: 4, p4: 5 } as const;
/** `OPFLAG_ISUPDATE`: the instruction `Delete` only makes way for the row's new version. */
const isUpdateFlag = 4;
const explain = new TextEncoder().encode("EXPLAIN ");
const decoder = new TextDecoder();

const refused = (message: string | null): SqlError | null =>
  message === null ? null : { code: ResultCode.auth, message, hasNotBegun: true };

function add({ accesses }: Findings, table: string, action: TableAction): void {
  accesses.set(`${action} ${table}`, { table, action });
}

export class TableGuard {
  /** Null while the connection serves a user without table rules. */
  rights: TableRights | null = null;
  readonly #owner: Owner;
  #schema: KnownSchema | null = null;
  #findings: Findings | null = null;
  /** The statement that was approved last, until it is released. */
  #running: Guarded | null = null;

  constructor(owner: Owner) {
    this.#owner = owner;
  }

  setRules(rules: TableRules | undefined): void {
    this.rights = rules === undefined ? null : rightsOf(rules);
  }

  get isInspecting(): boolean {
    return this.#findings !== null;
  }

  /** Call before each step. Returns the reason why the statement must not run, or null. */
  admit(statement: Guarded): SqlError | null {
    const { rights } = this;
    if (rights === null || statement.kind === "transaction" || statement.kind === "pragma") return null;
    if (this.#isUnderWay(statement)) return null;
    const schema = this.#currentSchema();
    if (!schema.ok) return schema.error;
    const { relations, approvals } = schema.value;
    const approved = approvals.get(rights) ?? new WeakSet();
    if (!approved.has(statement)) {
      const error = this.#check(statement, rights, relations);
      if (error !== null) return error;
      approvals.set(rights, approved.add(statement));
    }
    this.#running = statement;
    return null;
  }

  released(statement: Guarded): void {
    if (this.#running === statement) this.#running = null;
  }

  /** Returns the reason to refuse an authorizer call, or null. `first` and `second` are pointers, or 0. */
  refusal(rights: TableRights, code: number, first: number, second: number): string | null {
    const { heap } = this.#owner;
    if (harmlessActions.includes(code)) return null;
    // This can't wait for the first step, because a PRAGMA may take effect while it is prepared.
    if (code === Action.pragma) return pragmaRefusal(foldCase(heap.string(first)), heap.stringOrNull(second));
    if (code === Action.attach || code === Action.detach)
      return verbRefusal(code === Action.attach ? "attach" : "detach");
    const action = rowActions.get(code);
    if (action === undefined) return schemaRefusal(heap.stringOrNull(code === Action.alterTable ? second : first));
    // Unless a statement is under way, the call is about the client's own statement, which is left to `admit`.
    if (this.#schema === null || this.#running === null || !this.#isUnderWay(this.#running)) return null;
    const { relations } = this.#schema;
    const table = foldCase(heap.string(first));
    const isSubquery = action === "read" && !relations.has(table);
    return isSubquery ? null : nestedRefusal(rights, relations, { table, action });
  }

  /** Records an authorizer call while `isInspecting`. `context` points to the name of a trigger, a view or a CTE, or is 0. */
  note(code: number, first: number, second: number, context: number): void {
    const findings = this.#findings;
    if (findings === null) return;
    const nameAt = (pointer: number): string => foldCase(this.#owner.heap.string(pointer));
    const action = rowActions.get(code);
    if (code === Action.call) findings.functions.add(nameAt(second));
    else if (context !== 0) {
      // The bytecode shows what views and CTEs read, but not the views themselves.
      if (code === Action.select && findings.relations.isView(nameAt(context))) add(findings, nameAt(context), "read");
    } else if (action !== undefined && this.#isAboutTable(findings.relations, action, nameAt(first), second))
      add(findings, nameAt(first), action);
  }

  /** SQLite also reports reads of some subqueries, and of a CTE from which no column is used, even if a table has the same name. */
  #isAboutTable(relations: Relations, action: TableAction, name: string, columnName: number): boolean {
    if (action !== "read" || name.startsWith("pragma_")) return true;
    return relations.has(name) && this.#owner.heap.bytes[columnName] !== 0;
  }

  #isUnderWay({ pointer }: Guarded): boolean {
    return this.#owner.heap.exports.sqlite3_stmt_busy(pointer) !== 0;
  }

  #currentSchema(): Outcome<KnownSchema, SqlError> {
    const owner = this.#owner;
    // A session may have moved to a newer snapshot since the statement was prepared.
    if (!owner.schema.verify()) return failed({ code: ResultCode.noMemory, message: outOfMemory });
    if (this.#schema?.generation === owner.schema.generation) return done(this.#schema);
    const loaded = owner.schema.load();
    if (!loaded.ok) return loaded;
    // If this could be interrupted, every request with a short time limit would begin it again.
    const relations = owner.uninterrupted(() => readRelations(owner));
    if (!relations.ok) return relations;
    this.#schema = { generation: owner.schema.generation, relations: relations.value, approvals: new WeakMap() };
    return done(this.#schema);
  }

  #check({ pointer }: Guarded, rights: TableRights, relations: Relations): SqlError | null {
    const { heap } = this.#owner;
    // The text stays in bytes, because decoding could make two names with invalid UTF-8 equal.
    const sql = heap.text(heap.exports.sqlite3_sql(pointer)).slice();
    const shape = shapeOf(sql);
    if (shape.subject !== "rows") return refused(shape.subject === "control" ? null : verbRefusal(shape.verb));
    const decide = (): SqlError | null => {
      const program = this.#inspect(sql, shape, relations);
      return program.ok ? refused(statementRefusal(rights, relations, shape, program.value)) : program.error;
    };
    const error = decide();
    // The refusal may be due to a virtual table's module, which prepares its own statements on first use.
    return error?.code === ResultCode.auth ? decide() : error;
  }

  #inspect(sql: Uint8Array, { start }: StatementShape, relations: Relations): Outcome<Program, SqlError> {
    const findings: Findings = { relations, accesses: new Map(), functions: new Set() };
    let opened: Outcome<ReadonlySet<string>, SqlError>;
    this.#findings = findings;
    try {
      opened = readBytecode(this.#owner, joinBytes([explain, sql.subarray(start)]), findings);
    } finally {
      this.#findings = null;
    }
    if (!opened.ok) return opened;
    const named = relations.namedIn(decoder.decode(sql));
    for (const name of opened.value.size === 0 ? [] : named)
      if (relations.isVirtual(name) && mayBeAmong(this.#owner, name, opened.value)) add(findings, name, "read");
    return done({ accesses: [...findings.accesses.values()], functions: findings.functions, named });
  }
}

function readRelations(connection: NativeConnection): Outcome<Relations, SqlError> {
  const listed = textRows(connection, schemaRows);
  if (!listed.ok) return listed;
  const modules = textRows(connection, "PRAGMA module_list");
  if (!modules.ok) return modules;
  const definitions = listed.value.flatMap(([, name = "", rootPage, sql = ""]) =>
    Number(rootPage) > 0 ? [] : { name, sql },
  );
  const ownerOf = ownerFinder(connection, definitions);
  const rows = listed.value.map(
    ([type = "", table = "", rootPage, sql = ""]): SchemaRow => ({
      type,
      table,
      rootPage: Number(rootPage),
      sql,
      owner: ownerOf(table)?.name ?? null,
    }),
  );
  return done(new Relations(rows, modules.value.flat()));
}

/** Adds the reads and deletions of a statement's main program, and returns the addresses of the virtual tables that it reads. */
function readBytecode(
  connection: NativeConnection,
  explained: Uint8Array,
  findings: Findings,
): Outcome<ReadonlySet<string>, SqlError> {
  const virtualTables = new Set<string>();
  const writeCursors = new Map<number, string>();
  const openedBy = (row: SqlStatement): string => {
    const rootPage = row.columnNumber(column.p2);
    const isKnown = row.columnNumber(column.p3) === 0 || rootPage === 1;
    // No rule can allow a name with this prefix.
    return (isKnown ? findings.relations.tableAt(rootPage) : undefined) ?? "sqlite_unknown";
  };
  let count = 0;
  const read = connection.read(explained, (row) => {
    // The programs of triggers and foreign key actions follow, with addresses of their own.
    if (row.columnNumber(column.address) !== count++) return;
    const opcode = decoder.decode(row.columnBytes(column.opcode));
    if (opcode === "OpenRead" || opcode === "ReopenIdx") add(findings, openedBy(row), "read");
    else if (opcode === "OpenWrite") writeCursors.set(row.columnNumber(column.p1), openedBy(row));
    else if (opcode === "VOpen") virtualTables.add(decoder.decode(row.columnBytes(column.p4)));
    else if (opcode === "Delete" && (row.columnNumber(column.p2) & isUpdateFlag) === 0) {
      const table = writeCursors.get(row.columnNumber(column.p1));
      if (table !== undefined) add(findings, table, "delete");
    }
  });
  return read.ok ? done(virtualTables) : read;
}

/** Bytecode shows only the address of a virtual table, so this compares it with the address in a query of that table alone. */
function mayBeAmong(connection: NativeConnection, table: string, addresses: ReadonlySet<string>): boolean {
  const program = textRows(connection, `EXPLAIN SELECT 1 FROM main.${quotedName(table)}`);
  const address = program.ok ? program.value.find((row) => row[column.opcode] === "VOpen")?.[column.p4] : undefined;
  if (address !== undefined) return addresses.has(address);
  // Most modules can't be used as a table.
  return program.ok || program.error.message !== `no such table: main.${table}` || table.includes("\ufffd");
}
