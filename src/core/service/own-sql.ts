import { done, failed, type JsonObject, type Outcome, plainMessage } from "../base/mod.ts";
import { kinds } from "../sql/kinds/mod.ts";
import {
  analyzeCandidates,
  type DatabaseCommand,
  type DatabaseCommandReply,
  type OptimizedDatabase,
  refreshStatistics,
} from "../sql/request/mod.ts";
import {
  asOwnSql,
  errorReply,
  type Failure,
  kindOf,
  plainFailure,
  plainOptions,
  textReply,
  unavailable,
} from "../sql/results/mod.ts";
import type { Caller, ReadLevel, Refusal, Reply, RequestOptions, Service, ServiceCall } from "./service.ts";

export type OwnRow = readonly (string | number | null)[];
export type OwnStatement = readonly [sql: string, ...values: OwnRow];

export type OwnFailure =
  | Exclude<Reply, { readonly type: "json" | "stream" }>
  /** SQLite has refused the statement at this position. */
  | { readonly type: "statement"; readonly at: number; readonly message: string; readonly missingTable: string | null };

type Result<T> = Promise<Outcome<T, OwnFailure>>;

interface Answer<Body> {
  readonly body: Body;
  readonly servedBy: string | undefined;
  /** The body's text if it is the stored answer for an idempotency key, and otherwise null. */
  readonly replayed: string | null;
}

interface Entries<Row> {
  readonly results: readonly {
    readonly rows?: Row[];
    readonly values?: Row[];
    readonly rows_affected?: number;
    readonly error?: string;
  }[];
}

interface Steps {
  readonly step_results: readonly { readonly rows: readonly (readonly { readonly value?: string }[])[] }[];
  readonly step_errors: readonly ({ readonly message: string } | null)[];
}

/** The caller of the node's internal requests. */
export const ownCaller: Caller = { isClosed: () => false, remoteAddress: "this node", authorization: null };
export const housekeeper: Caller = { ...ownCaller, isHousekeeping: true };

/** Returns the options for an internal request. One that may be forwarded needs a timeout. */
export const internalOptions = (level: ReadLevel, options = plainOptions, timeoutMs = Infinity): RequestOptions => ({
  options,
  level,
  freshnessMs: 0,
  freshnessStrict: false,
  timeoutMs,
  linearizableTimeoutMs: timeoutMs,
  redirect: false,
});

const encode = (value: unknown): Uint8Array<ArrayBuffer> => new TextEncoder().encode(JSON.stringify(value));
const decoder = new TextDecoder();

/** Runs the node's own SQL. It is encoded like a client's, so that it is forwarded in the same way. */
export class OwnSql {
  readonly #service: Pick<Service, "submit">;
  readonly #caller: Caller;

  constructor(service: Pick<Service, "submit">, caller = ownCaller) {
    this.#service = service;
    this.#caller = caller;
  }

  /** Returns the rows, as objects with the option `associative`. An internal table counts as empty until it is created. */
  async query<Row = OwnRow>(
    [sql, ...parameters]: OwnStatement,
    requestOptions: RequestOptions,
  ): Result<readonly Row[]> {
    const call = {
      kind: kinds.query.json,
      body: encode([[asOwnSql(sql), ...parameters]]),
      requestOptions,
    } as const;
    const answer = await this.#submit<Entries<Row>>(call);
    if (!answer.ok) return answer;
    const { rows, values = [], error } = answer.value.body.results[0] ?? {};
    const failure = error === undefined ? null : statementFailure(0, error);
    return failure === null || /^(?:main\.)?sqlite_/.test(failure.missingTable ?? "")
      ? done(rows ?? values)
      : failed(failure);
  }

  /** Runs one write, or a JSON array of them that is already encoded. Fails with the first statement that does. */
  async execute(
    sql: string | ServiceCall["body"],
    requestOptions: RequestOptions,
  ): Result<Answer<Partial<Entries<never>>>> {
    const body = typeof sql === "string" ? encode([this.#marked(sql)]) : sql;
    const answer = await this.#submit<Partial<Entries<never>>>({
      kind: kinds.execute.json,
      body,
      requestOptions,
    });
    for (const [at, { error }] of ((answer.ok && answer.value.body.results) || []).entries())
      if (error !== undefined) return failed(statementFailure(at, error));
    return answer;
  }

  /** Runs statements by libSQL's rules, which enforce foreign keys and let writes return rows. Integers come back as strings. */
  async batch(
    endpoint: "query" | "execute",
    statements: readonly OwnStatement[],
    requestOptions: RequestOptions,
  ): Result<readonly (readonly (readonly (string | null)[])[])[]> {
    const argOf = (value: OwnRow[number]): object =>
      value === null ? { type: "null" } : { type: typeof value === "number" ? "integer" : "text", value: `${value}` };
    const steps = statements.map(([sql, ...values]) => ({ stmt: { sql: this.#marked(sql), args: values.map(argOf) } }));
    const body = encode({ batch: { steps } });
    const answer = await this.#submit<{ result: Steps }>({ kind: kinds[endpoint].single, body, requestOptions });
    if (!answer.ok) return answer;
    const { step_results: results, step_errors: errors } = answer.value.body.result;
    for (const [at, error] of errors.entries()) if (error !== null) return failed(statementFailure(at, error.message));
    return done(results.map(({ rows }) => rows.map((row) => row.map(({ value = null }) => value))));
  }

  /** Prepares statements without running them. Returns the error of each, or null. */
  async prepareErrors(
    statements: readonly string[],
    requestOptions: RequestOptions,
  ): Result<readonly (string | null)[]> {
    const body = encode({ requests: [...statements.map((sql) => ({ type: "describe", sql })), { type: "close" }] });
    const call = { kind: kinds.query.pipeline, body, requestOptions } as const;
    const answer = await this.#submit<{ results: readonly { readonly error?: Failure }[] }>(call);
    return answer.ok
      ? done(answer.value.body.results.map(({ error }) => (error ? plainMessage(error) : null)))
      : answer;
  }

  /** Runs `refreshStatistics` in the database that the options name, and returns its number of tables. */
  optimize(requestOptions: RequestOptions): Result<number> {
    const kind = requestOptions.options.target.database === undefined ? "default" : "named";
    return this.#updateStatistics(requestOptions, (db) => refreshStatistics(db, kind));
  }

  /** Runs `analyzeCandidates` in the database that the options name, and returns its number of tables. */
  analyze(requestOptions: RequestOptions, limit: number): Result<number> {
    return this.#updateStatistics(requestOptions, (db) => analyzeCandidates(db, limit));
  }

  async #updateStatistics(
    requestOptions: RequestOptions,
    update: (db: OptimizedDatabase) => Promise<number>,
  ): Result<number> {
    const db: OptimizedDatabase = {
      query: async (sql) => orThrow(await this.query([sql], requestOptions)),
      execute: async (texts) => {
        const statements = texts.map((sql) => [sql] as const);
        return orThrow(await this.batch("execute", statements, requestOptions)).flat();
      },
    };
    try {
      return done(await update(db));
    } catch (thrown) {
      if (thrown instanceof OwnSqlError) return failed(thrown.failure);
      throw thrown;
    }
  }

  /** Changes the catalog of databases and tokens. The service validates a client's command. */
  catalog(
    command: DatabaseCommand | { readonly unchecked: JsonObject },
    requestOptions = internalOptions("weak"),
  ): Result<Answer<DatabaseCommandReply>> {
    const body = encode("unchecked" in command ? command.unchecked : command);
    const call = { kind: kinds.catalog, body, requestOptions } as const;
    return this.#submit(call, (failure) => textReply(failure, 500));
  }

  /** Writes on behalf of a client, such as those of an import, count as the client's statements. */
  #marked(sql: string): string {
    return this.#caller.isHousekeeping === true ? asOwnSql(sql) : sql;
  }

  async #submit<Body>(call: ServiceCall, wrap: (failure: Failure) => OwnFailure = errorReply): Result<Answer<Body>> {
    const reply = await this.#service.submit(call, this.#caller);
    if (reply.type !== "json" && reply.type !== "stream") return failed(reply);
    if (reply.type === "json" && reply.failure !== null) return failed(wrap(reply.failure));
    const text =
      reply.type === "json" ? decoder.decode(reply.body) : await new Response(reply.body).text().catch(() => "null");
    const body = JSON.parse(text);
    // A stream can fail after its first rows.
    const error = body === null ? "the result has ended early" : body.error;
    const failure = reply.failure ?? (error === undefined ? null : plainFailure(error));
    if (failure !== null) return failed(wrap(failure));
    return done({ body, servedBy: reply.servedBy, replayed: reply.isReplayed === true ? text : null });
  }
}

/** Carries a failure through code that expects exceptions. */
class OwnSqlError extends Error {
  readonly failure: OwnFailure;

  constructor(failure: OwnFailure) {
    super(failure.type);
    this.failure = failure;
  }
}

function orThrow<T>(outcome: Outcome<T, OwnFailure>): T {
  if (outcome.ok) return outcome.value;
  throw new OwnSqlError(outcome.error);
}

function statementFailure(at: number, message: string): Extract<OwnFailure, { type: "statement" }> {
  const missingTable = /^no such table: (.+)/.exec(plainMessage({ message }))?.[1] ?? null;
  return { type: "statement", at, message, missingTable };
}

/** Returns the rows in the entry of a live query, or none if it has failed. */
export const rowsOfEntry = (entry: Uint8Array): readonly OwnRow[] => JSON.parse(decoder.decode(entry)).values ?? [];

/** Returns what the writer has reported about a change of the catalog, or null if the change has failed. */
export const catalogResultOf = (reply: Reply): DatabaseCommandReply | null =>
  reply.type === "json" && reply.failure === null ? JSON.parse(decoder.decode(reply.body)) : null;

/** Passes a failure on to a client. A request that had no effect becomes a 503, and a refused statement gets `statementCode`. */
export function refusalOf(failure: OwnFailure, statementCode = "UNAVAILABLE"): Refusal {
  if (failure.type === "statement") return textReply({ code: statementCode, message: failure.message });
  if (failure.type !== "error") return failure;
  return kindOf(failure).effect === "none" ? unavailable(failure.message) : textReply(failure, 500);
}
