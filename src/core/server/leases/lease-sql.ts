/** The statements on the table of leases. They use Hrana's format, because it enforces foreign keys whatever `-fk` says. */

import { done, failed, type LeaseId, type Outcome } from "../../base/mod.ts";
import type { LocalReply, NotLeader } from "../../requests/local/mod.ts";
import type { Refusal } from "../../service/mod.ts";
import { type LeaseTerms, leaseTextLengthMax, leaseTtlMs } from "../../sql/request/mod.ts";
import { wholeSchema } from "../../sql/words/mod.ts";

export type Rows = readonly (readonly (string | null)[])[];
export type Failure = Refusal | NotLeader;

const [encoder, decoder] = [new TextEncoder(), new TextDecoder()];

/** Without the first NOT NULL, `drizzle-kit push` would rebuild the table to match its own definition. */
export const createSql =
  "CREATE TABLE IF NOT EXISTS quolite_leases(id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, name TEXT UNIQUE, holder TEXT, ttl_ms INTEGER NOT NULL)";
/** Clamps the TTL, because SQL can store anything in the table. */
const selectSql = `SELECT id, max(${leaseTtlMs.min}, min(${leaseTtlMs.max}, ifnull(CAST(ttl_ms AS INTEGER), 0))) FROM quolite_leases`;
export const findSql = `${selectSql} WHERE id = ?1 LIMIT 1`;
export const listSql = `${selectSql} WHERE typeof(id) = 'integer' AND id BETWEEN 1 AND ${Number.MAX_SAFE_INTEGER} LIMIT ?1`;
export const tablesSql = `SELECT count(*) n FROM ${wholeSchema} WHERE name IN ('quolite_leases', 'sqlite_databases')`;
export const deleteSql = "DELETE FROM quolite_leases WHERE id = ?1 RETURNING id";

/** An ID is at least the time in microseconds, so that IDs keep growing after a restore has set the sequence back. */
const insertSql = `INSERT INTO quolite_leases(id, name, holder, ttl_ms) SELECT next, ?1, ?2, ?3
  FROM (SELECT max(ifnull(max(seq), 0) + 1, CAST(unixepoch('subsec') * 1000 AS INTEGER) * 1000) AS next
    FROM sqlite_sequence WHERE name = 'quolite_leases')
  WHERE next <= ${Number.MAX_SAFE_INTEGER} AND NOT EXISTS (SELECT 1 FROM quolite_leases WHERE name = ?1) RETURNING id`;
const holderSql = `SELECT id, substr(holder, 1, ${leaseTextLengthMax}) FROM quolite_leases WHERE name = ?1 LIMIT 1`;

export type Statement = readonly [sql: string, ...values: readonly (string | number | LeaseId | null)[]];

/** The first statement returns the new ID, if any, and the second one the lease that has the name. */
export const grantStatements = ({ name, holder, ttlMs }: LeaseTerms): readonly Statement[] => [
  [insertSql, name, holder, ttlMs],
  [holderSql, name],
];

/** Returns a body in the format `single`. */
export function bodyOf(statements: readonly Statement[]): Uint8Array<ArrayBuffer> {
  const argOf = (value: Statement[number]): object =>
    value === null ? { type: "null" } : { type: typeof value === "number" ? "integer" : "text", value: String(value) };
  const steps = statements.map(([sql, ...values]) => ({ stmt: { sql, args: values.map(argOf) } }));
  return encoder.encode(JSON.stringify({ batch: { steps } }));
}

interface BatchAnswer {
  readonly message?: string;
  readonly result?: {
    readonly step_results: readonly { readonly rows: readonly (readonly { readonly value?: string }[])[] }[];
    readonly step_errors: readonly ({ readonly message: string } | null)[];
  };
}

export const unavailable = (message: string): Refusal => ({ type: "text", status: 503, message });

/** Returns the rows of each statement. A statement that fails is a 409, because the database's schema or quota is the cause. */
export async function resultsOf(reply: LocalReply): Promise<Outcome<readonly Rows[], Failure>> {
  if (reply.type === "error") return failed(unavailable(reply.message));
  if (reply.type !== "json" && reply.type !== "stream") return failed(reply);
  const { result, message = "the result has ended early" }: BatchAnswer = JSON.parse(
    reply.type === "json" ? decoder.decode(reply.body) : await new Response(reply.body).text().catch(() => "{}"),
  );
  if (result === undefined) return failed(unavailable(message));
  const error = result.step_errors.find((one) => one !== null);
  if (error !== undefined) return failed({ type: "text", status: 409, message: error.message });
  return done(result.step_results.map(({ rows }) => rows.map((row) => row.map(({ value = null }) => value))));
}

export const lacksTable = (failure: Failure): boolean =>
  failure.type === "text" && /no such table: (?:quolite_leases|sqlite_databases)$/.test(failure.message);

/** Whether the table or its database does not exist. */
export const isMissing = (failure: Failure): boolean =>
  lacksTable(failure) || (failure.type === "text" && failure.status === 404);
