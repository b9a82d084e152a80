/** The library's writes as an outbox stores them, and as a hub keeps those that it has rejected. */
import { encodeBatch } from "./batch.ts";
import type { BatchStatement } from "./database.ts";
import { decodeValue, type EncodedStatement } from "./values.ts";

interface Steps {
  readonly batch: { readonly steps: readonly { readonly stmt: EncodedStatement; readonly kept?: true }[] };
}

/**
 * Returns the steps of `batch` without its BEGIN, COMMIT and ROLLBACK. Unlike rqlite's JSON, this format keeps every value's type.
 * The kept PRAGMAs come first, as steps, because a hub of 0.8.0 would ignore them in a baton.
 */
export function encodeWrite(statements: readonly BatchStatement[], settings: Readonly<Record<string, string>>): string {
  const steps = (encodeBatch(statements) as Steps).batch.steps.slice(1, -2);
  const plain = steps.map(({ stmt: { want_rows: _, ...stmt } }) => ({ stmt }));
  const pragmas = Object.entries(plain.length === 0 ? {} : settings).map(([name, value]) => ({
    stmt: { sql: `PRAGMA ${name} = ${value}` },
    kept: true,
  }));
  return JSON.stringify({ batch: { steps: [...pragmas, ...plain] } });
}

/** Reverses `encodeWrite`. Returns null for any other body. */
export function decodeWrite(body: string): readonly BatchStatement[] | null {
  try {
    return (JSON.parse(body) as Steps).batch.steps.filter(({ kept }) => !kept).map(({ stmt }) => statementOf(stmt));
  } catch {
    return null;
  }
}

function statementOf({ sql, args = [], named_args: named }: EncodedStatement): BatchStatement {
  if (named === undefined) return [sql, ...args.map(decodeValue)];
  return [sql, Object.fromEntries(named.map(({ name, value }) => [name, decodeValue(value)]))];
}
