/** `db.outbox`. It lives here and not in `client`, because only an embedded node has one, and `quolite/client` must stay small. */
import { parseJson } from "../base/mod.ts";
import {
  type BatchStatement,
  type ClientDatabase,
  type Database,
  decodeValue,
  type EncodedStatement,
  encodeBatch,
  failure,
  type Outbox,
  type OutboxStatus,
  rawCalls,
} from "../client/mod.ts";
import type { OutboxStatus as NodeStatus, OutboxCall } from "../service/mod.ts";
import type { NodeTransport } from "./node-transport.ts";

const flushMsDefault = 30_000;
const encoder = new TextEncoder();

type Send = NodeTransport["outbox"];
type Settings = Readonly<Record<string, string>>;

const volatileText =
  "only a guest that is opened with dir and hub has an outbox, because memory: true would lose its writes";
export const volatileOutbox: Send = () => Promise.reject(failure("UNSUPPORTED", volatileText));

/** Gives a database its outbox, and so each named database that it returns. */
export function withOutbox(database: ClientDatabase, send: Send, name?: string): Database {
  const named = database.database.bind(database);
  return Object.assign(database, {
    outbox: outboxOver(send, name, database[rawCalls].settings),
    database: (other: string) => withOutbox(named(other), send, other),
  });
}

function outboxOver(send: Send, database: string | undefined, settings: () => Settings): Outbox {
  const status = async (call: OutboxCall): Promise<OutboxStatus> => statusOf(await send<NodeStatus>(call));
  const count = async (call: OutboxCall): Promise<number> => (await send<{ count: number }>(call)).count;
  return {
    add: async (statements) => send({ type: "add", format: "single", body: bodyOf(statements, settings()), database }),
    status: async ({ after, limit } = {}) => status({ type: "status", after: after ?? null, limit }),
    flush: async ({ timeoutMs = flushMsDefault } = {}) => status({ type: "flush", timeoutMs }),
    resendRejected: async (...id) => count({ type: "resend", id: chosenId(id) }),
    forgetRejected: async (...id) => count({ type: "forget", id: chosenId(id) }),
    rejectHeld: () => count({ type: "reject-held" }),
  };
}

/** An ID that is `undefined` by mistake must not stand for all writes. */
function chosenId(given: readonly unknown[]): string | null {
  const [id] = given;
  if (given.length === 0) return null;
  if (typeof id === "string") return id;
  throw failure("ARGS_INVALID", "expected the ID of a rejected write, or no argument for all of them");
}

interface Steps {
  readonly batch: { readonly steps: readonly { readonly stmt: EncodedStatement; readonly kept?: true }[] };
}

/**
 * Returns the steps of `batch` without its BEGIN, COMMIT and ROLLBACK. Unlike rqlite's JSON, this format keeps every value's type.
 * The kept PRAGMAs come first, as steps, because a hub of 0.8.0 would ignore them in a baton.
 */
function bodyOf(statements: readonly BatchStatement[], settings: Settings): Uint8Array {
  const steps = (encodeBatch(statements) as Steps).batch.steps.slice(1, -2);
  const plain = steps.map(({ stmt: { want_rows: _, ...stmt } }) => ({ stmt }));
  const pragmas = Object.entries(plain.length === 0 ? {} : settings).map(([name, value]) => ({
    stmt: { sql: `PRAGMA ${name} = ${value}` },
    kept: true,
  }));
  return encoder.encode(JSON.stringify({ batch: { steps: [...pragmas, ...plain] } }));
}

/** Reverses `bodyOf`. Returns null for any other body. */
function statementsOf(body: string): readonly BatchStatement[] | null {
  const parsed = parseJson(body);
  try {
    if (!parsed.ok) return null;
    return (parsed.value as Steps).batch.steps.filter(({ kept }) => !kept).map(({ stmt }) => statementOf(stmt));
  } catch {
    return null;
  }
}

function statementOf({ sql, args = [], named_args: named }: EncodedStatement): BatchStatement {
  if (named === undefined) return [sql, ...args.map(decodeValue)];
  return [sql, Object.fromEntries(named.map(({ name, value }) => [name, decodeValue(value)]))];
}

const statusOf = ({ rejected_count: rejectedCount, rejected, ...others }: NodeStatus): OutboxStatus => ({
  ...others,
  rejectedCount,
  rejected: rejected.map((write) => ({ ...write, statements: statementsOf(write.body) })),
});
