import type { TableRules } from "../../base/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import type { StatementWork } from "../local/mod.ts";
import { failure } from "./transaction-errors.ts";

const notYours = failure("another user has begun this transaction", "SQLITE_AUTH");
const elsewhere = failure(
  "this transaction belongs to another database: name the same one in each of its requests",
  "SQLITE_AUTH",
);

/** Who sends a request, and to where. Only the owner of a stream's first request may continue the stream. */
export interface StreamOwner {
  /** Null for a client without credentials. */
  readonly user: string | null;
  /** A token can be created again under its name with other rules. */
  readonly tableRules: TableRules | undefined;
  /** Null for the default database. */
  readonly database: string | null;
  /** Whether the client can't attach other named databases. */
  readonly isConfined: boolean;
}

export function ownerOf({ requestOptions: { options } }: StatementWork, user: string | null): StreamOwner {
  const { tableRules, database = null, isConfined } = options.target;
  return { user, tableRules, database, isConfined: database !== null && isConfined };
}

/** Returns why a sender may not continue the owner's stream, or null if it may. */
export function refusalOf(owner: StreamOwner, sender: StreamOwner): Failure | null {
  if (owner.user !== sender.user || owner.tableRules !== sender.tableRules) return notYours;
  return owner.database === sender.database && owner.isConfined === sender.isConfined ? null : elsewhere;
}

/** Returns a value that is equal for equal owners. */
export function keyOf({ user, tableRules, database, isConfined }: StreamOwner): string | null {
  if (database === null && tableRules === undefined) return user;
  return `${database ?? ""}${isConfined ? "" : "+"}\n${tableRules ?? ""}\n${user}`;
}
