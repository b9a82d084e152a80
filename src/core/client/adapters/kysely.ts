/** `quolite/kysely`: a dialect for Kysely. */
import { SqliteAdapter, SqliteIntrospector, SqliteQueryCompiler } from "kysely";
import { protocolTexts } from "../../base/mod.ts";
import type { SqlInput } from "../../sql/extensions/mod.ts";
import {
  type CallOptions,
  checkedMode,
  type Database,
  encodeExecution,
  executionOf,
  hasCode,
  retryConflicts,
  rowsOf,
  sql,
  type TransactionAttempt,
  type TransactionMode,
} from "../mod.ts";
import { type AdapterOptions, Connection, Pool } from "./connections.ts";

interface CompiledQuery {
  readonly sql: string;
  readonly parameters: readonly SqlInput[];
  readonly query?: { readonly kind: string };
}

/** The parts of a Kysely instance that this file uses. */
interface Executing {
  getExecutor(): { provideConnection<T>(use: (connection: KyselyConnection) => Promise<T>): Promise<T> };
  connection(): { execute<T>(use: (bound: Executing) => Promise<T>): Promise<T> };
  transaction(): { execute(work: unknown): Promise<unknown> };
}

/** A migrator's attempts to get the write lock. By default they outlast `-tx-age-max`, and so any other migration. */
const migrationAttemptsMax = 40;
const nothing = async (): Promise<void> => undefined;

class KyselyConnection {
  readonly #database: Database;
  readonly own: Connection;
  readonly defaultMode: TransactionMode;
  /** Set by `transaction` for the next BEGIN. */
  next: TransactionAttempt | null = null;
  isMigrating = false;
  /** The signal has already cancelled the statement, but Kysely refuses these abort strategies if the methods are missing. */
  readonly cancelQuery = nothing;
  readonly killSession = nothing;

  constructor(database: Database, pool: Pool) {
    this.#database = database;
    this.own = new Connection(pool);
    this.defaultMode = pool.mode;
  }

  async executeQuery({ sql: given, parameters, query }: CompiledQuery, { signal }: CallOptions = {}): Promise<object> {
    const text = this.isMigrating ? protocolTexts.migrationMark + given : given;
    try {
      if (query?.kind === "SelectQueryNode" && this.own.isPlainRead(text))
        return { rows: await this.#database.query(text, ...parameters, { signal }) };
      const result = await this.own.run(encodeExecution(text, parameters, true), signal);
      const { rowsAffected, lastInsertId } = executionOf(result);
      const insertId = lastInsertId === null ? undefined : BigInt(lastInsertId);
      return { rows: rowsOf(result), numAffectedRows: BigInt(rowsAffected), insertId };
    } catch (error) {
      // Kysely has rejected the call with the signal's reason, and would print this error.
      if (signal?.aborted === true) return { rows: [] };
      throw error;
    }
  }

  async *streamQuery(compiled: CompiledQuery, _rows?: number, options: CallOptions = {}): AsyncGenerator<object, void> {
    const { signal } = options;
    // Results that depend on the connection's state are not streamed.
    if (!this.own.isPlainRead(compiled.sql)) {
      yield await this.executeQuery(compiled, options);
      return;
    }
    try {
      for await (const row of this.#database.iterate(compiled.sql, ...compiled.parameters, { signal }))
        yield { rows: [row] };
    } catch (error) {
      if (signal?.aborted !== true) throw error;
    }
  }

  async begin({ accessMode }: { readonly accessMode?: string }): Promise<void> {
    const needsLock = this.isMigrating || (accessMode === "read write" && this.defaultMode === "readonly");
    const mode = needsLock ? "immediate" : this.defaultMode;
    const attempt = this.next ?? { mode: accessMode === "read only" ? "readonly" : mode };
    this.next = null;
    await this.#begin(attempt);
    // This no-op DDL marks the transaction as a migration, so it may exceed `-tx-lock-max` even if it changes only
    // rows.
    if (this.isMigrating) await this.own.run(encodeExecution('DROP INDEX IF EXISTS "quolite migration"', [], false));
  }

  /** A migrator retries while another process is migrating. */
  async #begin(attempt: TransactionAttempt): Promise<void> {
    for (let attempts = 1; ; attempts++) {
      try {
        return await this.own.begin(attempt);
      } catch (error) {
        if (!this.isMigrating || !hasCode(error, "SQLITE_BUSY") || attempts === migrationAttemptsMax) throw error;
      }
    }
  }
}

/** Migrations run in a transaction, so that each runs only once when several processes start together. */
class Adapter extends SqliteAdapter {
  get supportsTransactionalDdl(): boolean {
    return true;
  }

  get supportsMultipleConnections(): boolean {
    return true;
  }

  acquireMigrationLock(kysely: Executing): Promise<void> {
    return kysely.getExecutor().provideConnection(async (connection) => {
      connection.isMigrating = true;
    });
  }
}

const savepointCall = (verb: string) => async (connection: KyselyConnection, name: string) =>
  void (await connection.executeQuery({ sql: `${verb} ${sql.identifier(name).text}`, parameters: [] }));

/** Like `kysely.transaction().execute(work)`, which gives a dialect no way to run `work` again after a conflict. */
export function transaction(kysely: Executing, work: unknown, mode?: TransactionMode): Promise<unknown> {
  return kysely.connection().execute(async (bound) => {
    const connection = await bound.getExecutor().provideConnection(async (provided) => provided);
    return retryConflicts(checkedMode(mode ?? connection.defaultMode), (attempt) => {
      connection.next = attempt;
      return bound.transaction().execute(work);
    });
  });
}

/** Returns the `dialect` option for Kysely. `destroy` leaves the database open. */
export function dialect(database: Database, { transactionMode }: AdapterOptions = {}): object {
  const pool = new Pool(database, transactionMode);
  const driver = {
    init: nothing,
    acquireConnection: async () => new KyselyConnection(database, pool),
    beginTransaction: (connection: KyselyConnection, settings: object) => connection.begin(settings),
    commitTransaction: ({ own }: KyselyConnection) => own.end("commit"),
    rollbackTransaction: ({ own }: KyselyConnection) => own.end("rollback"),
    savepoint: savepointCall("SAVEPOINT"),
    rollbackToSavepoint: savepointCall("ROLLBACK TO"),
    releaseSavepoint: savepointCall("RELEASE"),
    releaseConnection: ({ own }: KyselyConnection) => own.release(),
    destroy: () => pool.close(),
  };
  return {
    createDriver: () => driver,
    createAdapter: () => new Adapter(),
    createQueryCompiler: () => new SqliteQueryCompiler(),
    createIntrospector: (kysely: object) => new SqliteIntrospector(kysely),
  };
}
