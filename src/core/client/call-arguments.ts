import { unlessAborted } from "../ports/mod.ts";
import type { CallOptions, CallParameters, Sql, SqlParameters } from "./database.ts";
import { isSql } from "./sql-template.ts";
import { invalidArgument } from "./values.ts";

/** The arguments of a call. */
export interface Call {
  readonly text: string;
  readonly values: SqlParameters;
  readonly signal: AbortSignal | null;
}

/** Splits a call's arguments into SQL, values and trailing options. */
export function splitCall(sql: string | Sql<object>, parameters: CallParameters): Call {
  const last = parameters.at(-1);
  const hasOptions = isOptions(last);
  const values = (hasOptions ? parameters.slice(0, -1) : parameters) as SqlParameters;
  const signal = hasOptions ? (last.signal ?? null) : null;
  if (!isSql(sql)) return { text: sql, values, signal };
  if (values.length > 0) throw invalidArgument("a statement of the template sql has its values already");
  return { text: sql.text, values: sql.values, signal };
}

/** Options can't be confused with named parameters, because neither a signal nor `undefined` is a valid SQL value. */
function isOptions(last: CallParameters[number] | undefined): last is CallOptions {
  if (typeof last !== "object" || last === null || !("signal" in last) || Object.keys(last).length !== 1) return false;
  const { signal } = last;
  return signal === undefined || (typeof signal === "object" && signal !== null && "aborted" in signal);
}

/** Settles like `call`, but rejects with the reason of `signal` once it is aborted. */
export const untilAborted = <T>(signal: AbortSignal | null, call: () => Promise<T>): Promise<T> =>
  signal === null ? call() : race(signal, call);

async function race<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  return unlessAborted(signal, call());
}
