/** The statements on the table of leases. They run with `OwnSql.batch`, because it enforces foreign keys whatever `-fk` says. */

import { leaseRefusal } from "../../requests/forwarding/mod.ts";
import { type OwnFailure, type OwnStatement, type Refusal, refusalOf } from "../../service/mod.ts";
import { nextLeaseIdSql } from "../../sql/dump/mod.ts";
import { type LeaseTerms, leaseTextLengthMax, leaseTtlMs } from "../../sql/request/mod.ts";
import { wholeSchema } from "../../sql/words/mod.ts";

/** Clamps the TTL, because SQL can store anything in the table. */
const selectSql = `SELECT id, max(${leaseTtlMs.min}, min(${leaseTtlMs.max}, ifnull(CAST(ttl_ms AS INTEGER), 0))) FROM quolite_leases`;
export const findSql = `${selectSql} WHERE id = ?1 LIMIT 1`;
export const listSql = `${selectSql} WHERE typeof(id) = 'integer' AND id BETWEEN 1 AND ${Number.MAX_SAFE_INTEGER} LIMIT ?1`;
export const tablesSql = `SELECT count(*) n FROM ${wholeSchema} WHERE name IN ('quolite_leases', 'sqlite_databases')`;
export const deleteSql = "DELETE FROM quolite_leases WHERE id = ?1 RETURNING id";

const insertSql = `INSERT INTO quolite_leases(id, name, holder, ttl_ms) SELECT next, ?1, ?2, ?3 FROM (${nextLeaseIdSql})
  WHERE next <= ${Number.MAX_SAFE_INTEGER} AND NOT EXISTS (SELECT 1 FROM quolite_leases WHERE name = ?1) RETURNING id`;
const holderSql = `SELECT id, substr(holder, 1, ${leaseTextLengthMax}) FROM quolite_leases WHERE name = ?1 LIMIT 1`;

/** The first statement returns the new ID, if any, and the second one the lease that has the name. */
export const grantStatements = ({ name, holder, ttlMs }: LeaseTerms): readonly OwnStatement[] => [
  [insertSql, name, holder, ttlMs],
  [holderSql, name],
];

/** A statement that fails is a conflict, because the database's schema or quota is the cause. */
export function refusalOfLease(failure: OwnFailure): Refusal {
  const refused = refusalOf(failure, "CONFLICT");
  return failure.type === "error" && refused.type === "text" ? leaseRefusal(refused) : refused;
}

export const lacksTable = (failure: OwnFailure): boolean =>
  failure.type === "statement" && ["quolite_leases", "sqlite_databases"].includes(failure.missingTable ?? "");

/** Whether the table or its database does not exist. */
export const isMissing = (failure: OwnFailure): boolean =>
  lacksTable(failure) || (failure.type === "text" && failure.code === "NO_SUCH_DATABASE");
