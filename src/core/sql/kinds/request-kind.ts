/**
 * Every kind of request, in one table. A kind combines the rules by which a request runs with the format of its body, and only the
 * combinations in `kinds` exist. Code asks a kind for its `type` or for a trait. Its `endpoint` and `format` are names for the wire, for
 * counters and for the parsers.
 */
import { present } from "../../base/mod.ts";

/** The route whose rules apply to a client's statements. */
export type StatementEndpoint = "execute" | "query" | "request" | "load";

/**
 * The format of a request's body.
 * - `json`: an array of statements. `text`: one SQL string. `batch`: the JSON bodies of queued writes (`joinBatch`).
 * - `HranaFormat`: a libSQL request. It enforces foreign keys, except with the endpoint `execute`, where the node's default applies.
 * - `transaction`: a `json` or `text` body for a session (`encodeContinuation`).
 */
export type BodyFormat = "json" | "text" | "batch" | HranaFormat | "transaction";

/**
 * Form of a libSQL client's request. `pipeline`: any requests on a stream. `cursor`: one batch, whose results are lines of
 * JSON. `single`: one statement or batch on a stream of its own.
 */
export type HranaFormat = StreamFormat | "single";
type StreamFormat = "pipeline" | "cursor";

export const isStreamFormat = (format: BodyFormat | null): format is StreamFormat =>
  format === "pipeline" || format === "cursor";

interface KindOf<Type, Format = null> {
  readonly type: Type;
  /** Stands for the kind in messages between threads (`kindOfCode`). */
  readonly code: number;
  readonly endpoint: StatementEndpoint;
  /** Null if the body is not SQL. */
  readonly format: Format;
  /** True if it can't change anything, whatever its SQL says. */
  readonly isReadOnly: boolean;
  /** True if it goes to the writer, whatever its SQL says. */
  readonly isWrite: boolean;
  /** True if its SQL decides whether it reads or writes. */
  readonly isMixed: boolean;
  /** True for a SQL dump, which runs alone, without a time limit, and by rules of its own. */
  readonly isLoad: boolean;
  /** True if it comes in libSQL's dialect rather than rqlite's. */
  readonly isHrana: boolean;
  /** True if it belongs to a libSQL stream, which may outlive it. */
  readonly isOfStream: boolean;
  /** True for the queued writes of several requests, which must stay in order. */
  readonly isBatch: boolean;
  /** True for a body in rqlite's dialect that continues an open transaction. */
  readonly isContinuation: boolean;
}

/** Statements as a client sends them, which run and return results. The node's own SQL has these kinds too. */
export type ClientSqlKind<Format = BodyFormat> = KindOf<"statements", Format>;
/**
 * `analyse` is `/db/sql`, which runs nothing. `check` only validates the body. `watch` runs live queries (`runWatched`). The last two take
 * writes of a guest's outbox: `compile` checks one against the schema, and `extend` runs some on an `Overlay`.
 */
export type SqlKind = ClientSqlKind | KindOf<"analyse" | "check" | "watch" | "compile" | "extend", BodyFormat>;
/** A `DatabaseCommand`, as JSON because followers forward it. */
export type CatalogKind = KindOf<"catalog">;
/** A commit by changed pages. It never leaves the leader. */
export type CommitKind = KindOf<"commit">;
/** A commit by replaying an encoded `TransactionRecord`. It never leaves the leader. */
export type ReplayKind = KindOf<"record">;
/** A write of the embedded library with its values, which needs no JSON if it runs inline. */
export type ValuesKind = KindOf<"values">;
export type RequestKind = SqlKind | CatalogKind | CommitKind | ReplayKind | ValuesKind;

const byCode: KindOf<RequestKind["type"], BodyFormat | null>[] = [];

function kind<Type extends RequestKind["type"], Format extends BodyFormat | null>(
  type: Type,
  endpoint: StatementEndpoint,
  format: Format,
): KindOf<Type, Format> {
  const isWrite = format === null || endpoint === "execute" || endpoint === "load";
  const isReadOnly = endpoint === "query";
  const made = Object.freeze({
    type,
    code: byCode.length,
    endpoint,
    format,
    isReadOnly,
    isWrite,
    isMixed: !isWrite && !isReadOnly,
    isLoad: endpoint === "load",
    isHrana: isStreamFormat(format) || format === "single",
    isOfStream: isStreamFormat(format),
    isBatch: format === "batch",
    isContinuation: format === "transaction",
  });
  byCode.push(made);
  return made;
}

type KindsByFormat<Format extends BodyFormat> = { readonly [Name in Format]: ClientSqlKind<Name> };

function statementKinds<Format extends BodyFormat>(
  endpoint: StatementEndpoint,
  formats: readonly Format[],
): KindsByFormat<Format> {
  const entries = formats.map((format) => [format, kind("statements", endpoint, format)]);
  return Object.fromEntries(entries);
}

type ClientFormat = Exclude<BodyFormat, "batch">;

interface Kinds {
  readonly execute: KindsByFormat<Exclude<BodyFormat, "cursor">>;
  readonly query: KindsByFormat<ClientFormat>;
  readonly request: KindsByFormat<ClientFormat>;
  readonly load: KindsByFormat<"text" | "transaction">;
  readonly analyse: Readonly<Record<"json" | "text", SqlKind>>;
  readonly check: SqlKind;
  readonly watch: SqlKind;
  readonly compile: SqlKind;
  readonly extend: SqlKind;
  readonly catalog: CatalogKind;
  readonly commit: CommitKind;
  readonly record: ReplayKind;
  readonly values: ValuesKind;
}

export const kinds: Kinds = {
  execute: statementKinds("execute", ["json", "text", "transaction", "pipeline", "single", "batch"]),
  query: statementKinds("query", ["json", "text", "transaction", "pipeline", "single", "cursor"]),
  request: statementKinds("request", ["json", "text", "transaction", "pipeline", "single", "cursor"]),
  load: statementKinds("load", ["text", "transaction"]),
  analyse: { json: kind("analyse", "query", "json"), text: kind("analyse", "query", "text") },
  check: kind("check", "query", "json"),
  watch: kind("watch", "query", "json"),
  compile: kind("compile", "query", "batch"),
  extend: kind("extend", "query", "batch"),
  catalog: kind("catalog", "execute", null),
  commit: kind("commit", "request", null),
  record: kind("record", "request", null),
  values: kind("values", "request", null),
};

/** Returns the kind with this code, which the caller knows to be a `Kind`. */
export const kindOfCode = <Kind extends RequestKind>(code: number): Kind =>
  present(byCode[code], "a code stands for a kind") as Kind;

/** Returns the kind that another node has named, or null if there is none. */
export function namedKind(endpoint: StatementEndpoint, format: BodyFormat): ClientSqlKind | null {
  const byFormat: Partial<KindsByFormat<BodyFormat>> = kinds[endpoint];
  return byFormat[format] ?? null;
}

interface WithKind<Kind = RequestKind> {
  readonly kind: Kind;
}

/** Narrows a request, and so its body, by the type of its kind. */
export const hasType = <Request extends WithKind, Type extends Exclude<RequestKind, SqlKind>["type"]>(
  request: Request,
  type: Type,
): request is Extract<Request, WithKind<KindOf<Type>>> => request.kind.type === type;

export const hasSql = <Request extends WithKind>(request: Request): request is Extract<Request, WithKind<SqlKind>> =>
  request.kind.format !== null;
