import type { HranaError, HranaFormat } from "../results/mod.ts";
import type { HranaStream } from "./hrana-stream.ts";
import type { Items, ParsedStatement, Statements } from "./parsed-body.ts";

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

/** A request on a stream. The parser has replaced numbers of stored texts by the texts. */
export type HranaRequest =
  | { readonly type: "execute"; readonly statement: HranaStatement }
  | { readonly type: "batch"; readonly steps: Items<HranaStep> }
  | { readonly type: "sequence" | "describe"; readonly sql: Uint8Array }
  | { readonly type: "get_autocommit" | "close" | "close_sql" }
  /** The error of a text that is not stored, or null. */
  | { readonly type: "store_sql"; readonly error: HranaError | null };

/** Requests of one libSQL client, which run in order on its stream. */
export interface HranaBody {
  readonly form: HranaFormat;
  /** Those of a long body, and their steps, are parsed again for each iteration. */
  readonly requests: Iterable<HranaRequest>;
  /** The SQL texts of all requests that run any. */
  readonly statements: Statements;
  /** True if the last request closes the stream. */
  readonly isClosed: boolean;
  /** The stream's state before the requests. */
  readonly stream: HranaStream;
  /** Texts that stay stored after the requests. */
  readonly texts: HranaStream["texts"];
}
