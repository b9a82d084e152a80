import { isBytes } from "../base/mod.ts";
import { type Execution, executionWith, failure, hasNames, ownParameters, type SqlParameters } from "../client/mod.ts";
import type { DirectEffect, DirectWrite } from "../service/mod.ts";
import type { SqlInput } from "../sql/extensions/mod.ts";
import { hranaSqlError } from "../sql/results/mod.ts";
import { beginsWith } from "../sql/words/mod.ts";

/** Larger statements are sent as requests. */
const bytesMax = 4 * 1024;
const isWrite = beginsWith("insert", "update", "delete", "replace");

/** Prepares a small write that skips JSON. Returns null for other statements, and for values that SQLite may reject. */
export function directWrite(sql: string, parameters: SqlParameters): DirectWrite | null {
  const bytes = isWrite(sql) ? directBytes(sql, parameters) : null;
  return bytes === null ? null : { sql, values: ownParameters(parameters), bytes };
}

/** Returns the approximate size of a statement, or null if it is too large for the main thread or SQLite may reject its values. */
export function directBytes(sql: string, parameters: SqlParameters): number | null {
  const [first] = parameters;
  if (Array.isArray(first) || sql.length > bytesMax) return null;
  const isNamed = hasNames(first);
  if (isNamed && parameters.length > 1) return null;
  let bytes = sql.length;
  for (const value of isNamed ? Object.values(first) : (parameters as readonly SqlInput[])) {
    bytes += typeof value === "string" || isBytes(value) ? value.length : 8;
    if (bytes > bytesMax || !isPlain(value)) return null;
  }
  return bytes;
}

function isPlain(value: SqlInput): boolean {
  switch (typeof value) {
    case "string":
    case "boolean":
      return true;
    case "number":
      return Number.isFinite(value);
    case "bigint":
      return BigInt.asIntN(64, value) === value;
    default:
      return value === null || isBytes(value);
  }
}

/** Returns the effect of a direct write, or throws its constraint violation. */
export function executionOfDirect(effect: DirectEffect): Execution {
  if (effect.type === "done") return executionWith(effect.changes, effect.lastInsertRowid);
  const { code, extendedCode } = hranaSqlError(effect.error);
  throw failure(code, effect.error.message, extendedCode);
}
