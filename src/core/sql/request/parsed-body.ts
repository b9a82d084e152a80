import type { HranaFormat } from "../kinds/mod.ts";
import type { Failure } from "../results/mod.ts";
import type { Decode, StorageClass } from "../sqlite/mod.ts";
import type { HranaStream } from "./hrana-stream.ts";

/** A value to bind, with its storage class. TEXT is UTF-8. Bytes may be a view of the request's body. */
type ParameterValue =
  | { readonly class: typeof StorageClass.integer; readonly value: number | bigint }
  | { readonly class: typeof StorageClass.real; readonly value: number }
  | {
      readonly class: typeof StorageClass.text | typeof StorageClass.blob;
      readonly value: Uint8Array;
      /** Set if `value` is still escaped or base64-encoded as in the body. */
      readonly decode?: Decode | undefined;
    }
  | { readonly class: typeof StorageClass.null; readonly value: null };

/** A parameter of a statement. `name` has no prefix character and is null for a positional parameter. */
export type Parameter = ParameterValue & { readonly name: string | null };

export interface ParsedStatement {
  /** UTF-8, up to the first U+0000. Empty SQL is skipped and gets no entry in the response. */
  readonly sql: Uint8Array;
  /** Also empty if the request has no parameter list, because rqlite doesn't distinguish the two cases. */
  readonly parameters: readonly Parameter[];
  /** The statement error for a parameter name that doesn't begin with a letter, or null. */
  readonly nameError: string | null;
}

/** The items of a JSON array. For a large body they are parsed again on each iteration. */
export interface Items<T> extends Iterable<T> {
  readonly length: number;
}

export type Statements = Items<ParsedStatement>;

export interface ParsedBody {
  readonly statements: Statements;
  /** True if a statement is a PRAGMA for which the whole request is refused. */
  readonly disallowedPragma: boolean;
  /** The requests of a batch, with their statements. */
  readonly parts?: readonly BatchPart[];
  /** True if `parts` are in libSQL's format, as the library's writes in an outbox are. */
  readonly hasHranaParts?: boolean;
  /** Time limit of each request in `parts`. Once that much time has passed, the batch also starts no further one (`notBegun`). */
  readonly partMsMax?: number;
  /** The number of statements after which an earlier run has reached its time limit. */
  readonly statementsInTime?: number;
  /** The requests of a libSQL client, with the same statements. */
  readonly hrana?: HranaBody;
}

/** Returns whether the body's statements enforce foreign keys; null: as the node is configured. libSQL always does. */
export const foreignKeysOf = ({ hrana, hasHranaParts }: ParsedBody): true | null =>
  hrana !== undefined || hasHranaParts ? true : null;

/** Stands in for SQL that starts with U+0000. Unlike an empty string, a blank one gets an entry in rqlite's response. */
const blank = new Uint8Array([0x20]);

/** Cuts SQL off at its first U+0000, where SQLite stops reading. */
export function upToNul(text: Uint8Array): Uint8Array {
  const end = text.indexOf(0);
  if (end < 0) return text;
  return end === 0 ? blank : text.subarray(0, end);
}

/** One request of a batch. */
export interface BatchPart {
  readonly statements: Statements;
  /** The error of a request that can't run; null if it can. */
  readonly fault: string | null;
  /** The code of `fault`, unless the request is merely invalid. */
  readonly code?: string;
  /** True if its own request has asked for `transaction`. */
  readonly isTransaction?: boolean;
  /** True if `fault` has ended an earlier run of the whole batch, as a crash or an abort of SQLite does. */
  readonly hasCrashed?: boolean;
}

/** One SQL statement of a client. Names of its parameters may have their prefix character. */
export interface HranaStatement extends ParsedStatement {
  readonly wantsRows: boolean;
}

/** Condition for a step of a batch. The numbers are those of earlier steps. */
export type HranaCondition =
  | { readonly type: "ok" | "error"; readonly step: number }
  | { readonly type: "not"; readonly condition: HranaCondition }
  | { readonly type: "and" | "or"; readonly conditions: readonly HranaCondition[] }
  | { readonly type: "is-autocommit" };

export interface HranaStep {
  /** Null: the step always runs. */
  readonly condition: HranaCondition | null;
  readonly statement: HranaStatement;
}

/** A request on a stream. The parser has already replaced each `sql_id` with the stored SQL. */
export type HranaRequest =
  | { readonly type: "execute"; readonly statement: HranaStatement }
  | { readonly type: "batch"; readonly steps: Items<HranaStep> }
  | { readonly type: "sequence" | "describe"; readonly sql: Uint8Array }
  | { readonly type: "get_autocommit" | "close" | "close_sql" }
  /** The error if the SQL could not be stored, or null. */
  | { readonly type: "store_sql"; readonly error: Failure | null };

/** Requests of one libSQL client, which run in order on its stream. */
export interface HranaBody {
  readonly form: HranaFormat;
  /** For a large body, the requests and their steps are parsed again on each iteration. */
  readonly requests: Iterable<HranaRequest>;
  /** The SQL of all requests that run any. */
  readonly statements: Statements;
  /** True if a batch has no effect when one of its steps is malformed, as for `POST /`. */
  readonly checksSyntax: boolean;
  /** True if the last request closes the stream. */
  readonly isClosed: boolean;
  /** The stream's state before the requests. */
  readonly stream: HranaStream;
  /** The stored SQL after the requests. */
  readonly texts: HranaStream["texts"];
}
