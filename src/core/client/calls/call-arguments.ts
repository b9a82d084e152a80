import { unlessAborted } from "../../ports/mod.ts";
import { tokensOf } from "../../sql/words/mod.ts";
import type { CallOptions, CallParameters, Sql, SqlParameters } from "./database.ts";
import { isSql } from "./sql-template.ts";
import { invalidArgument } from "./values.ts";

export interface Call {
  readonly text: string;
  readonly values: SqlParameters;
  readonly signal: AbortSignal | null;
  readonly key: string | undefined;
}

const hasKeyParameter = (sql: string): boolean =>
  sql.includes("key") && tokensOf(sql).some(({ type, text }) => type === "parameter" && text.slice(1) === "key");

/** Splits a call's arguments into SQL, values and trailing options. */
export function splitCall(sql: string | Sql<object>, parameters: CallParameters): Call {
  const last = parameters.at(-1);
  const hasOptions = isOptions(last, isSql(sql) || parameters.length > 1 ? "" : sql);
  const values = (hasOptions ? parameters.slice(0, -1) : parameters) as SqlParameters;
  const signal = hasOptions ? (last.signal ?? null) : null;
  const key = hasOptions ? last.key : undefined;
  if (!isSql(sql)) return { text: sql, values, signal, key };
  if (values.length > 0) throw invalidArgument("a statement made with the sql template takes no further values");
  return { text: sql.text, values: sql.values, signal, key };
}

/**
 * A signal can't be confused with a named parameter, because neither it nor `undefined` is a valid SQL value. A key can,
 * so on its own it is an option only if `unbound`, the SQL that still needs values, has no parameter of that name.
 */
function isOptions(last: CallParameters[number] | undefined, unbound: string): last is CallOptions {
  if (typeof last !== "object" || last === null) return false;
  if (!("signal" in last) && (!("key" in last) || hasKeyParameter(unbound))) return false;
  if (Object.keys(last).some((name) => name !== "signal" && name !== "key")) return false;
  const { signal } = last as CallOptions;
  return signal === undefined || (typeof signal === "object" && signal !== null && "aborted" in signal);
}

/** Validates the application's idempotency key. */
export function checkedKey(key: string | undefined): string | undefined {
  if (key === undefined || (typeof key === "string" && key.length >= 1 && key.length <= 255)) return key;
  throw invalidArgument("key must be a string of 1 to 255 characters");
}

/** Returns a call's options. Throws if they have a misnamed key, which would leave the write unprotected. */
export function checkedOptions(options: CallOptions): CallOptions {
  const misnamed = Object.keys(options).find((name) => /^idempoten/i.test(name));
  if (misnamed !== undefined) throw invalidArgument(`the option ${misnamed} is called key`);
  return options;
}

/** Returns the options of a call that can't honor a key, and throws if they have one. */
export function withoutKey<T extends Pick<CallOptions, "key">>(options: T): T {
  if (options.key === undefined) return options;
  throw invalidArgument("a transaction or a statement in one can't have a key: use batch()");
}

/** Settles like `call`, but rejects with the reason of `signal` once it is aborted. */
export const untilAborted = <T>(signal: AbortSignal | null, call: () => Promise<T>): Promise<T> =>
  signal === null ? call() : race(signal, call);

async function race<T>(signal: AbortSignal, call: () => Promise<T>): Promise<T> {
  signal.throwIfAborted();
  return unlessAborted(signal, call());
}
