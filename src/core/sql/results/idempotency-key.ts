/** A client's idempotency key, and the refusals that concern it. `RequestKeys` stores the keys. */

import { protocolTexts } from "../../base/mod.ts";
import { resumedKey } from "../../base/protocol/mod.ts";
import type { Failure } from "./failure.ts";
import type { IdempotencyKey } from "./options.ts";

/** Returns a user's key. The user is "" if the client is anonymous. Embedded clients pass `error.key` on like any other key. */
export function idempotencyKeyOf(user: string, key: string, seq: number | null): IdempotencyKey {
  const resumed = seq === null ? resumedKey(key) : null;
  if (resumed !== null && Number.isSafeInteger(resumed[1])) return idempotencyKeyOf("", ...resumed);
  return { key: `${user.length}:${user}${key}`, seq };
}

/** Whether a client of quolite has made the key, which it uses for one call only. */
export const isAutomatic = ({ key, seq }: IdempotencyKey): boolean => seq !== null && key.startsWith("0:quolite-at-");

/** The longest key that a client may send. */
export const keyLengthMax = 255;

/** The error for a retry whose first answer was not kept. */
export const answerTooLong: Failure = { code: "ANSWER_TOO_LONG", message: protocolTexts.answerTooLong };
