/** `db.outbox`. It lives here and not in `client`, because only an embedded node has one, and `quolite/client` must stay small. */
import {
  type BatchStatement,
  type ClientDatabase,
  checkedKey,
  type Database,
  type DrizzleInput,
  type DrizzleSql,
  decodeWrite,
  drizzleInputOf,
  encodeWrite,
  failure,
  hasCode,
  type Outbox,
  type OutboxSnapshot,
  type OutboxStatement,
  type OutboxStatus,
  type OutboxWrite,
  type RejectedWrite,
  rawCalls,
  untilAborted,
} from "../client/mod.ts";
import type { OutboxStatus as NodeStatus, OutboxCall, OutboxPage, OutboxRow, WriteBody } from "../service/mod.ts";
import { idempotencyKeyOf } from "../sql/results/mod.ts";
import type { NodeTransport } from "./node-transport.ts";

const flushMsDefault = 30_000;
const pageLength = 1_000;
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
  const write = (statements: readonly OutboxStatement[]): WriteBody => ({
    format: "single",
    body: bodyOf(statements, settings()),
  });
  return {
    async add(statements, options) {
      const key = checkedKey(known(options, ["key"]).key);
      const qualified = key === undefined ? undefined : idempotencyKeyOf("", key, null).key;
      return send({ type: "add", ...write(statements), database, key: qualified });
    },
    status: async ({ after, limit } = {}) => status({ type: "status", after: after ?? null, limit }),
    list: (options) => allWrites(send, options),
    watch: (options) => snapshots(send, options),
    flush: async ({ timeoutMs = flushMsDefault } = {}) => status({ type: "flush", timeoutMs }),
    async resendRejected(...given) {
      const id = chosenId(given);
      const options = known(given[1], ["statements"]);
      if (id === null || !("statements" in options)) return count({ type: "resend", id });
      return count({ type: "replace", id, ...write(options.statements) });
    },
    forgetRejected: async (...id) => count({ type: "forget", id: chosenId(id) }),
    rejectHeld: () => count({ type: "reject-held" }),
    forgetLost: () => count({ type: "forget-lost" }),
  };
}

/** An option that is ignored, such as a misspelled key, would leave a write unprotected. */
function known<Options extends object>(options: Options | undefined, names: readonly string[]): Partial<Options> {
  if (options === undefined) return {};
  const isObject = typeof options === "object" && options !== null && !Array.isArray(options);
  const unknown = isObject ? Object.keys(options).find((name) => !names.includes(name)) : undefined;
  if (isObject && unknown === undefined) return options;
  const mistake = isObject ? `there is no option ${unknown}` : "the options must be an object";
  throw failure("ARGS_INVALID", `${mistake}: this call takes { ${names.join(", ")} }`);
}

async function* allWrites(send: Send, options: Parameters<Outbox["list"]>[0]): AsyncGenerator<OutboxWrite> {
  const { state = null } = known(options, ["state"]);
  let after: string | null = null;
  do {
    const page: OutboxPage = await send({ type: "list", state, after, limit: pageLength });
    yield* page.writes.map(writeOf);
    after = page.next;
  } while (after !== null);
}

async function* snapshots(send: Send, options: Parameters<Outbox["watch"]>[0]): AsyncGenerator<OutboxSnapshot> {
  const { state = null, limit, signal = null } = known(options, ["state", "limit", "signal"]);
  const ask = (unlike?: string): Promise<OutboxPage> =>
    untilAborted(signal, () => send({ type: "list", state, after: null, limit, unlike }));
  // A node that stops or restarts interrupts the wait, and the next call tells which it is.
  const afterInterruption = (error: unknown): Promise<OutboxPage> =>
    hasCode(error, "UNAVAILABLE") || hasCode(error, "OUTCOME_UNKNOWN") ? ask() : Promise.reject(error);
  let page = await ask();
  try {
    for (;;) {
      const { version, pending, bytes, problem, rejected_count: rejectedCount, writes, next } = page;
      yield { pending, bytes, problem, rejectedCount, writes: writes.map(writeOf), hasMore: next !== null };
      while (page.version === version) page = await ask(version).catch(afterInterruption);
    }
  } catch (error) {
    if (!hasCode(error, "CLOSED")) throw error;
  }
}

/** An ID that is `undefined` by mistake must not stand for all writes. */
function chosenId(given: readonly unknown[]): string | null {
  const [id] = given;
  if (given.length === 0) return null;
  if (typeof id === "string") return id;
  throw failure("ARGS_INVALID", "expected the ID of a rejected write, or no argument for all of them");
}

function bodyOf(statements: readonly OutboxStatement[], settings: Settings): Uint8Array {
  if (!Array.isArray(statements)) throw failure("ARGS_INVALID", "a write must be an array of statements");
  return encoder.encode(encodeWrite(statements.map(batchStatementOf), settings));
}

/** Takes the SQL and the values out of a query of Drizzle or Kysely, without running it. */
function batchStatementOf(statement: OutboxStatement): BatchStatement {
  if (typeof statement !== "object" || statement === null) return statement;
  if ("toSQL" in statement) return withValues(statement.toSQL());
  // Drizzle's `run` and prepared queries have only this method.
  if ("getQuery" in statement) return withValues(statement.getQuery());
  if ("isRawBuilder" in statement)
    throw failure("ARGS_INVALID", "Kysely's sql template has no dialect yet: pass the result of its compile(kysely)");
  if ("queryChunks" in statement)
    throw failure("ARGS_INVALID", "Drizzle's sql template has no dialect yet: pass it to run(), and don't await that");
  if ("then" in statement)
    throw failure("ARGS_INVALID", "expected a query that has not been run, found a promise: don't call execute()");
  const compiled = "compile" in statement ? statement.compile() : statement;
  return "parameters" in compiled ? ([compiled.sql, ...compiled.parameters] as BatchStatement) : compiled;
}

const withValues = ({ sql, params }: DrizzleSql): BatchStatement => [
  sql,
  ...(params as readonly DrizzleInput[]).map(drizzleInputOf),
];

const writeOf = ({ added_at: addedAt, ...row }: OutboxRow): OutboxWrite =>
  ({
    ...row,
    addedAt,
    statements: row.code === "WRITE_DAMAGED" ? null : decodeWrite(row.body),
  }) as OutboxWrite;

const statusOf = ({ rejected_count: rejectedCount, rejected, ...others }: NodeStatus): OutboxStatus => ({
  ...others,
  rejectedCount,
  rejected: rejected.map(writeOf) as readonly RejectedWrite[],
});
