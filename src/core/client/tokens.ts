import { protocolTexts } from "../base/mod.ts";
import {
  type DatabaseError,
  failure,
  fromCall,
  refusalCode,
  type TokenInfo,
  type TokenOptions,
  type Tokens,
} from "./calls/mod.ts";
import type { TokenRequest } from "./transport.ts";

const codes: Readonly<Record<number, string>> = {
  400: "ARGS_INVALID",
  401: "UNAUTHORIZED",
  409: "TOKEN_EXISTS",
  500: "OUTCOME_UNKNOWN",
};

/** Returns the error for a refused `TokenRequest`. */
export const tokenFailure = (status: number, message: string): DatabaseError =>
  failure(
    codes[status] ?? (message.startsWith(protocolTexts.noSuchToken) ? "NO_SUCH_TOKEN" : refusalCode(status, message)),
    message,
  );

/** See `Tokens`. The node validates the options. */
export function tokensOver(send: (request: TokenRequest) => Promise<unknown>, database?: string): Tokens {
  async function ask<T>(request: TokenRequest): Promise<T> {
    try {
      // A URL would turn `undefined` into a valid name.
      if ("name" in request && typeof request.name !== "string") throw tokenFailure(400, "the name must be a string");
      return (await send(request)) as T;
    } catch (error) {
      throw fromCall(ask, error);
    }
  }
  // JSON would drop `undefined`, and the node could not tell an unset variable from the wish for a token for all databases.
  const databaseOf = (options: TokenOptions): string | null | undefined =>
    options?.db ?? database ?? ("db" in Object(options) ? null : undefined);
  return {
    create: (name: string, options: TokenOptions) =>
      ask<TokenInfo & { secret: string }>({ type: "create", name, body: { ...options, db: databaseOf(options) } }),
    async *list({ db = database } = {}) {
      for (let after: string | null = ""; after !== null;) {
        const page: { tokens: TokenInfo[]; next: string | null } = await ask({ type: "list", db, after });
        yield* page.tokens;
        after = page.next;
      }
    },
    drop: async (name) => void (await ask({ type: "drop", name, db: database })),
  };
}
