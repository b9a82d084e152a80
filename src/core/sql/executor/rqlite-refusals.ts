/**
 * rqlite's errors for statements that both it and quolite refuse. Programs compare these texts, so they replace our explanations, but only
 * in requests that rqlite could have received.
 */
import { isSqlError, type StatementError, type StatementOptions } from "../results/mod.ts";
import { ResultCode, type SqlError } from "../sqlite/mod.ts";
import { WordReader } from "../words/mod.ts";

const notAuthorized: SqlError = { code: ResultCode.auth, message: "not authorized" };
const authorizationDenied: SqlError = { code: ResultCode.auth, message: "authorization denied" };
/** rqlite's readers can't attach a temporary database, which a VACUUM needs too. */
const noAttachment: SqlError = { code: ResultCode.error, message: "too many attached databases - max 0" };

/** Returns the error that rqlite has in place of `error`, for the statement at `from`. That is usually `error` itself. */
export function asInRqlite(
  error: StatementError,
  sql: Uint8Array,
  from: number,
  isQuery: boolean,
  { target: { isStrict, database, tableRules } }: StatementOptions,
): StatementError {
  if (isStrict || database !== undefined || tableRules !== undefined || !isSqlError(error)) return error;
  if (error.code !== ResultCode.auth && error.code !== ResultCode.readOnly) return error;
  const words = new WordReader(sql, from);
  if (words.take("pragma")) return notAuthorized;
  if (words.take("attach")) {
    words.take("database");
    return isQuery && words.name() === "" ? noAttachment : notAuthorized;
  }
  if (!words.take("vacuum")) return error;
  words.take("main");
  return words.take("into") && words.name() !== "" ? authorizationDenied : noAttachment;
}
