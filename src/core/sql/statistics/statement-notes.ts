/** What a thread tells the main thread for the logs. Only the main thread knows who has sent a request, and whether it gets committed. */
import type { RequestId } from "../../base/mod.ts";

/** A statement that has changed the schema. */
export interface SchemaStatement {
  /** Without values. */
  readonly sql: string;
  /** A `drop` destroys a table or a column. Drops have limits of their own, so that other changes can't crowd them out. */
  readonly kind: "drop" | "change";
  readonly db: string | null;
  /** The position of a queued write in its batch. Meaningless for other requests. */
  readonly part: number;
  /** Unix time at which it began, which is never after the time of its commit. */
  readonly beganMs: number;
  /** The number of later statements of its kind that are not listed. */
  more: number;
}

/** Lines of `-query-log`, which may be of several requests. */
export interface QueriesNote {
  readonly type: "queries";
  readonly lines: readonly string[];
}

/** A null `part` means the request as a whole. */
export type StatementNote =
  | QueriesNote
  | { readonly type: "slow"; readonly part: number | null; readonly text: string; readonly skipped: number }
  | { readonly type: "refusal"; readonly part: number; readonly db: string | null; readonly reason: string }
  /** What the request's next commit contains. It replaces the note of an earlier attempt. */
  | { readonly type: "schema"; readonly statements: readonly SchemaStatement[] };

export type SendNote = (request: RequestId | null, note: StatementNote) => void;

/** For each kind, in one request or transaction. */
const listedMax = 50;

/** Appends a statement, or only counts it if its request has too many. */
export function addSchemaStatement(list: SchemaStatement[], statement: SchemaStatement): void {
  const own = list.slice(list.findLastIndex(({ part }) => part !== statement.part) + 1);
  const last = own.filter(({ kind }) => kind === statement.kind)[listedMax - 1];
  if (last === undefined) list.push(statement);
  else last.more += 1 + statement.more;
}
