import type { SqlInput, SqlValue } from "../sql/extensions/mod.ts";

// The published package has a copy of these types, so only other such types are imported.

/** Values for `?`, in order, or one object with the values for names such as `:name`. */
export type SqlParameters = readonly SqlInput[] | readonly [Readonly<Record<string, SqlInput>>];

/** Options of a call, behind its values. */
export interface CallOptions {
  /** Stops the call, which rejects with the signal's reason. A write may have happened all the same. */
  readonly signal?: AbortSignal | undefined;
}

/** Values of a statement, and the options of its call. */
export type CallParameters =
  | SqlParameters
  | readonly [...SqlInput[], CallOptions]
  | readonly [Readonly<Record<string, SqlInput>>, CallOptions];

/** A row by the names of its columns. */
export type Row = Record<string, SqlValue>;

/** A statement with its values, or a part of one. Only the template `sql` makes it. */
export interface Sql<T extends object = Row> {
  /** SQL with a `?` for each value. */
  readonly text: string;
  readonly values: readonly SqlInput[];
  /** Type of the rows. It has no value. */
  readonly rowType?: T;
}

/** The template `sql`. */
export interface SqlTemplate {
  /** Returns a statement whose values never become SQL. An array becomes a list in brackets, for `IN`. */
  <T extends object = Row>(
    texts: TemplateStringsArray,
    ...values: readonly (SqlInput | readonly SqlInput[] | Sql<object>)[]
  ): Sql<T>;
  /** Returns the quoted name of a table or column. */
  identifier(name: string): Sql;
  /** Returns the parts one after another, with commas or the separator between them. */
  join(parts: readonly (SqlInput | readonly SqlInput[] | Sql<object>)[], separator?: Sql<object>): Sql;
}

/** Effect of a statement. */
export interface Execution {
  readonly rowsAffected: number;
  /** Null: the statement has inserted nothing. */
  readonly lastInsertId: number | bigint | null;
}

/** A statement, or a list of the statement and its values. */
export type BatchStatement = string | Sql<object> | readonly [sql: string, ...parameters: SqlParameters];

/** Effect and rows of a statement. */
export interface BatchResult extends Execution {
  readonly rows: readonly Row[];
}

/** Options of all databases. */
export interface CommonOptions {
  /** Statements that run before `open` resolves, each time. So write `CREATE TABLE IF NOT EXISTS`, unless the database is in memory. */
  readonly schema?: string | undefined;
  /** Name of the database to open, which must exist. By default, the first database of the node or cluster. */
  readonly database?: string | undefined;
}

/** Options of a database whose nodes run elsewhere. */
export interface RemoteOptions extends CommonOptions {
  /** URLs of nodes, or of a load balancer: a list, or a text with commas. */
  readonly url: string | readonly string[];
  /** `name:password`, or a JSON Web Token. */
  readonly auth?: string | undefined;
  /** Sends the requests instead of the global `fetch`, for instance with a client's certificate. */
  readonly fetch?: ((url: string, options: RequestInit) => Promise<Response>) | undefined;
}

/** Error of a database. */
export interface DatabaseError extends Error {
  /**
   * `SQLITE_CONSTRAINT`, `SQLITE_BUSY` and the like, or `CLOSED`, `OPEN_FAILED`, `NO_SUCH_DATABASE`, `DATABASE_EXISTS`,
   * `UNAVAILABLE`, `FAILED`. After `OUTCOME_UNKNOWN` the write may have happened.
   */
  readonly code: string;
  /** The broken constraint: `SQLITE_CONSTRAINT_UNIQUE`, `SQLITE_CONSTRAINT_FOREIGNKEY` and the like. */
  readonly extendedCode?: string;
}

interface Statements {
  /** Runs one statement. Resolves once its changes are safe on the disk. */
  execute(sql: string | Sql<object>, ...parameters: CallParameters): Promise<Execution>;
  /** Runs one statement and returns its rows. The statement may write: `INSERT … RETURNING`. */
  query<T extends object = Row>(sql: string | Sql<T>, ...parameters: CallParameters): Promise<T[]>;
  /** Runs all statements of a text, such as a schema. If one fails, those before it stay, unless they are in a transaction. */
  exec(sql: string, options?: CallOptions): Promise<void>;
}

/**
 * A transaction. Its statements run one after another. Each sees the changes of those before, which nobody else sees until the
 * transaction is committed. If a signal stops one of them, the whole transaction is rolled back.
 */
export interface Transaction extends Statements {}

/**
 * Kind of a transaction. `immediate`: other writes wait from its beginning. `deferred` and `concurrent`: they wait from its first
 * write, which fails if the database has changed since the beginning. `readonly`: it can't write, and nobody waits.
 */
export type TransactionMode = "immediate" | "deferred" | "concurrent" | "readonly";

/** A change of a row, or of the schema. */
export interface Change {
  readonly op: "INSERT" | "UPDATE" | "DELETE" | "SCHEMA";
  /** Missing in the first database. */
  readonly database?: string;
  /** Missing for `SCHEMA`. */
  readonly table?: string;
  readonly before?: Row;
  readonly after?: Row;
  /** Statement that has changed the schema. */
  readonly sql?: string;
}

/**
 * Event of `changes`. `position`: no change after the log entry `index` will be missed. `commit`: the changes of one log entry, or
 * a part of them. `reset`: changes are missing, so read your tables again.
 */
export type ChangeEvent =
  | { readonly type: "position"; readonly index: number }
  | { readonly type: "commit"; readonly index: number; readonly events: readonly Change[]; readonly more?: true }
  | {
      readonly type: "reset";
      readonly index: number;
      readonly reason: "load" | "gap" | "cluster" | "created" | "dropped";
    };

/** Options of `changes`. */
export interface ChangesOptions {
  /** Names of tables. By default, changes of all tables come. */
  readonly tables?: readonly string[] | undefined;
  /** Index of the last event that you have. By default, only new changes come. */
  readonly since?: number | undefined;
  /** Ends the loop, which throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** The content of a CSV, TSV, NDJSON or Excel file, also compressed with gzip. */
export type ImportData = string | Uint8Array | Blob | ReadableStream<Uint8Array>;

/** Options of `import`. Those that are missing are guessed. */
export interface ImportOptions extends CallOptions {
  /** Whether the first row has the names of the columns. */
  readonly header?: boolean | undefined;
  /** The number of lines, or rows of a sheet, above the table. */
  readonly skip?: number | undefined;
  /** Stores last lines that look like totals or notes, which are otherwise left out. */
  readonly footer?: "keep" | undefined;
  /** For each column of the file, the name to store it under, or null to leave it out. */
  readonly columns?: readonly (string | null)[] | undefined;
  /** One character. */
  readonly separator?: string | undefined;
  readonly decimal?: "." | "," | undefined;
  /** Day first, month first, or no conversion. */
  readonly dates?: "dmy" | "mdy" | "keep" | undefined;
  /** A name that `TextDecoder` takes. */
  readonly encoding?: string | undefined;
  /** The types of the file's columns in their order. An undefined one is guessed. */
  readonly types?: readonly ("integer" | "real" | "text" | "blob" | undefined)[] | undefined;
  /** Whether the file is a lossless export, whose values are stored exactly as they are. */
  readonly lossless?: boolean | undefined;
  /** Name of an Excel file's sheet. By default, the first one with cells is read. */
  readonly sheet?: string | undefined;
}

/** Effect of an import. */
export interface ImportResult {
  readonly table: string;
  readonly created: boolean;
  readonly rows: number;
  /** The columns that the file has filled, and the `id` that a new table has got. */
  readonly columns: readonly { readonly name: string; readonly type: string }[];
  /** Guesses that somebody should check. */
  readonly warnings: readonly string[];
}

/** Limits of a named database. An absent one does not apply. */
export interface Limits {
  /** Size beyond which a write fails with `SQLITE_FULL`. */
  readonly bytesMax?: number;
  /** Time limit for the SQL of one call. */
  readonly timeoutMs?: number;
  /** Part of the writer's time, above 0 and up to 1, that it gets while other databases have writes. */
  readonly writerShare?: number;
}

/** A named database in their list. */
export interface DatabaseInfo {
  readonly name: string;
  readonly bytes: number;
  readonly limits: Limits;
}

/** The named databases of a node or cluster. A name has 1 to 64 characters: `a-z`, `0-9`, `-` and `_`. */
export interface Databases {
  /** Creates an empty database, or a copy of `from` with its limits, and returns it. */
  create(
    name: string,
    options?: { readonly from?: string | undefined; readonly limits?: Limits | undefined },
  ): Promise<Database>;
  /** Yields all databases in the order of their names, or those whose names begin with `prefix`. */
  list(options?: { readonly prefix?: string | undefined }): AsyncIterable<DatabaseInfo>;
  /** Returns null if there is no such database. */
  get(name: string): Promise<DatabaseInfo | null>;
  rename(name: string, newName: string): Promise<void>;
  /** Changes limits. Null removes one, and an absent one stays. */
  setLimits(name: string, limits: { readonly [Name in keyof Limits]?: number | null }): Promise<void>;
  /** Deletes a database with all its data. */
  drop(name: string): Promise<void>;
}

/** An open database. One in this process keeps the process running until `close`. */
export interface Database extends Statements {
  /**
   * Runs one statement and yields its rows while SQLite finds them, so that they need little memory. All are from the moment of
   * the first one. Leave the loop soon: it keeps old versions of the data.
   */
  iterate<T extends object = Row>(sql: string | Sql<T>, ...parameters: CallParameters): AsyncIterable<T>;
  /** Yields the rows of a query at once, and again whenever a commit has changed them. Ends with `close`. */
  live<T extends object = Row>(sql: string | Sql<T>, ...parameters: CallParameters): AsyncIterable<T[]>;
  /** Runs statements in one transaction and returns their results. If one fails, nothing has happened. */
  batch(statements: readonly BatchStatement[], options?: CallOptions): Promise<BatchResult[]>;
  /**
   * Runs `work` in a transaction, and commits it when the promise of `work` resolves. If it rejects, nothing has happened.
   * Within `work` use only the transaction: a write of the database itself would wait for its end.
   */
  transaction<T>(work: (transaction: Transaction) => Promise<T>, mode?: TransactionMode): Promise<T>;
  /** Adds the rows of a file to a table, all or none. Creates the table if it is missing. */
  import(table: string, data: ImportData, options?: ImportOptions): Promise<ImportResult>;
  /** Yields every committed change. Ends with `close`. The first event is a `position`. */
  changes(options?: ChangesOptions): AsyncIterable<ChangeEvent>;
  /**
   * Returns a named database on the same nodes. That costs next to nothing and creates none: calls fail if the name is unknown.
   * It needs no `close`, which would leave this one open. It ends with the database that `open` has returned.
   */
  database(name: string): Database;
  /** Creates, lists and drops named databases. */
  readonly databases: Databases;
  /**
   * Answers a request for the HTTP API, so that your own server can offer it: `app.all("/quolite/*", mount(db.fetch))` in
   * Hono. Without `auth` every request may do everything. It also takes an address, which may be just a path, and then options.
   */
  readonly fetch: (request: Request | URL | string, options?: RequestInit) => Promise<Response>;
  /** Finishes the statements under way, rolls back open transactions, and releases everything. */
  close(): Promise<void>;
}
