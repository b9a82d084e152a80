/** A client's idempotency key, and the refusals that concern it. `RequestKeys` stores the keys. */
import type { Once } from "./options.ts";
import type { TextReply } from "./reply.ts";

/** Returns a user's key. The user is "" if the client is anonymous. */
export const onceOf = (user: string, key: string, seq: number | null): Once => ({
  key: `${user.length}:${user}${key}`,
  seq,
});

/** Whether a client of quolite has made the key, which it uses for one call only. */
export const isAutomatic = ({ key, seq }: Once): boolean => seq !== null && key.startsWith("0:quolite-");

/** The longest key that a client may send. */
export const keyLengthMax = 255;

const statuses = {
  IDEMPOTENCY_SEQ_STALE: 409,
  IDEMPOTENCY_KEY_REUSED: 422,
  IDEMPOTENCY_UNSUPPORTED: 501,
} as const;

/** Returns the refusal of a request because of its key. The request has had no effect. */
export const keyRefusal = (code: keyof typeof statuses, message: string): TextReply => ({
  type: "text",
  status: statuses[code],
  message,
  code,
});

/** The error for a retry whose first answer was not kept. */
export const answerTooLong = "this request was carried out, but its answer is lost: it was too long to be kept";

/** The kind of libSQL request that can't have a key. */
export const sessionWrite = "a write that leaves a transaction open or creates temporary objects";
