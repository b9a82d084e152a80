import {
  type DatabaseError,
  decodeWrite,
  encodeWrite,
  failure,
  fromCall,
  type Rejection,
  type Rejections,
} from "./calls/mod.ts";
import type { RejectionRequest } from "./transport.ts";

type Row = Omit<Rejection, "addedAt" | "rejectedAt" | "statements"> & {
  readonly added_at: string | null;
  readonly rejected_at: string;
};

/** Returns the error for a refused `RejectionRequest`. */
export const rejectionFailure = (code: string, message: string): DatabaseError =>
  failure(code.startsWith("INVALID_") ? "ARGS_INVALID" : code, message);

/** See `Rejections`. `settings` returns the PRAGMAs that the database keeps. */
export function rejectionsOver(
  send: (request: RejectionRequest) => Promise<unknown>,
  settings: () => Readonly<Record<string, string>>,
): Rejections {
  async function ask<T>(request: RejectionRequest): Promise<T> {
    try {
      if ("id" in request && typeof request.id !== "string") throw failure("ARGS_INVALID", "the ID must be a string");
      return (await send(request)) as T;
    } catch (error) {
      throw fromCall(ask, error);
    }
  }
  return {
    async *list() {
      let after: string | null = null;
      do {
        const page: { rejections: Row[]; next: string | null } = await ask({ type: "list", after });
        for (const { added_at: addedAt, rejected_at: rejectedAt, ...row } of page.rejections)
          yield { ...row, addedAt, rejectedAt, statements: decodeWrite(row.body ?? "") };
        after = page.next;
      } while (after !== null);
    },
    async retry(id, options = {}) {
      // Ignoring a misspelled option would apply the statements that it was meant to replace.
      const hasOptions = options === null || Object.keys(options).length > 0;
      await ask({ type: "retry", id, body: hasOptions ? encodeWrite(Object(options).statements, settings()) : null });
    },
    discard: async (id) => void (await ask({ type: "discard", id })),
  };
}
