import { protocolTexts } from "../base/mod.ts";
import { type DatabaseError, failure, fromCall, refusalCode, type TokenInfo, type Tokens } from "./calls/mod.ts";
import type { TokenRequest } from "./transport.ts";

const codes: Readonly<Record<number, string>> = {
  400: "ARGS_INVALID",
  401: "UNAUTHORIZED",
  500: "OUTCOME_UNKNOWN",
};

/** Returns the error for a refused `TokenRequest`. */
export function tokenFailure({ type }: TokenRequest, status: number, message: string): DatabaseError {
  if (status === 405) return failure("UNSUPPORTED", "this node is too old to change tokens: upgrade all nodes first");
  if (status === 409) return failure(type === "create" ? "TOKEN_EXISTS" : "FAILED", message);
  if (message.startsWith(protocolTexts.noSuchToken)) return failure("NO_SUCH_TOKEN", message);
  return failure(codes[status] ?? refusalCode(status, message), message);
}

/** JSON drops members with these values, so a restriction would vanish before the node could refuse it. */
function keepVisible(_: string, value: unknown): unknown {
  if (value === undefined) return null;
  return typeof value === "function" || typeof value === "symbol" ? {} : value;
}

const plainData = (value: object): object => JSON.parse(JSON.stringify(value, keepVisible));

/** An undefined member stays as it is, whereas null would lift a restriction. */
const changesIn = (changes: object | undefined): object =>
  plainData(Object.fromEntries(Object.entries(changes ?? {}).filter(([, value]) => value !== undefined)));

/** A token as the HTTP API spells it. */
export interface TokenOverHttp extends Omit<TokenInfo, "overlapEnds" | "seen"> {
  readonly overlap_ends?: string;
  readonly seen?: {
    readonly at: string;
    readonly connected: boolean;
    readonly outbox_pending: number | null;
    readonly outbox_rejected: number | null;
  };
}

function infoOf<T extends TokenOverHttp>({ overlap_ends, seen, ...rest }: T) {
  const { at = "", connected = false, outbox_pending = null, outbox_rejected = null } = seen ?? {};
  return {
    ...rest,
    ...(overlap_ends !== undefined && { overlapEnds: overlap_ends }),
    ...(seen && { seen: { at, connected, outboxPending: outbox_pending, outboxRejected: outbox_rejected } }),
  };
}

/** See `Tokens`. The node validates the options. */
export function tokensOver(send: (request: TokenRequest) => Promise<unknown>, database?: string): Tokens {
  async function ask<T>(request: TokenRequest): Promise<T> {
    try {
      // A URL would turn `undefined` into a valid name.
      if ("name" in request && typeof request.name !== "string")
        throw tokenFailure(request, 400, "the name must be a string");
      return (await send(request)) as T;
    } catch (error) {
      throw fromCall(ask, error);
    }
  }
  return {
    async create(name, options) {
      const bound = database === undefined ? { ...options } : { ...options, db: options?.db ?? database };
      return ask({ type: "create", name, body: plainData(bound) });
    },
    update: async (name, changes) =>
      infoOf(await ask<TokenOverHttp>({ type: "change", name, db: database, body: changesIn(changes) })),
    async rotate(name, options) {
      const { overlap = null, ...changes } = { ...options };
      const body = changesIn({ ...changes, rotate: overlap });
      return infoOf(await ask<TokenOverHttp & { secret: string }>({ type: "change", name, db: database, body }));
    },
    async *list({ db = database } = {}) {
      for (let after: string | null = ""; after !== null;) {
        const page: { tokens: TokenOverHttp[]; next: string | null } = await ask({ type: "list", db, after });
        yield* page.tokens.map(infoOf);
        after = page.next;
      }
    },
    drop: async (name) => void (await ask({ type: "drop", name, db: database })),
  };
}
