/**
 * Changes of a token under its name: new terms, a new secret, or both.
 *
 * A secret that outlives its rotation has a row of its own, which grants nothing but names the hash of the token's present secret. So it
 * always has the token's name and present rights, and ends with the token. Each rotation keeps the earlier secrets whose overlap is still
 * running, because a client that has lost the response must be able to repeat it without cutting off the device.
 */
import { done, failed, isJsonObject, type JsonObject, type Outcome } from "../../base/mod.ts";
import { durationWithin, type TokenRow } from "../../sql/request/mod.ts";
import { refusal, type TextReply } from "../../sql/results/mod.ts";
import { decodeRights } from "./stored-rights.ts";
import { lifetimeMs, parseTerms } from "./token-terms.ts";

const successorPrefix = "successor:";
const formersMax = 8;
const fields = ["perms", "tables", "expires", "rotate"];

export type UnsealedRow = Omit<TokenRow, "seal">;

export interface TokenRows {
  readonly token: UnsealedRow;
  readonly formers: readonly UnsealedRow[];
}

/** Returns the hash of the token's present secret if the row is that of a former one, or else null. */
export const successorOf = ({ perms }: UnsealedRow): string | null =>
  perms.startsWith(successorPrefix) ? perms.slice(successorPrefix.length) : null;

/** Applies the body of `PATCH /tokens/NAME`. The result passes the checks of a new token. `newHash` is used only by a rotation. */
export function planChange(
  old: TokenRows,
  body: unknown,
  newHash: string,
  nowMs: number,
): Outcome<TokenRows, TextReply> {
  const change = parseChange(body);
  if (!change.ok) return invalid(change.error);
  const { given, overlapMs } = change.value;
  const { name, hash, db, perms, subject, expires } = old.token;
  const terms = parseTerms({ ...(db !== null && { db }), subject, ...decodeRights(perms), ...given }, nowMs);
  if (!terms.ok) return invalid(terms.error);
  const token = { name, hash, ...terms.value, ...(!("expires" in given) && { expires }) };
  if (overlapMs === null) return done({ token, formers: old.formers.filter((row) => isValidAt(row, nowMs)) });
  if (subject !== null) return invalid("a token with subject has no secret to rotate");
  if (!isValidAt(token, nowMs)) return conflict(`token ${name} has expired, so its new secret needs expires too`);
  const formers = [...old.formers, old.token]
    .map((row) => ({
      ...row,
      name: `${name}~${row.hash.slice(0, 16)}`,
      perms: successorPrefix + newHash,
      expires: Math.min(row.expires ?? Number.POSITIVE_INFINITY, Math.floor(nowMs) + overlapMs),
    }))
    .filter((row) => isValidAt(row, nowMs));
  if (formers.length > formersMax)
    return conflict(
      `token ${name} already has ${formersMax} old secrets: wait for one to expire, or end all with an overlap of "0s"`,
    );
  return done({ token: { ...token, hash: newHash }, formers });
}

const isValidAt = ({ expires }: UnsealedRow, nowMs: number): boolean => expires === null || nowMs < expires;
const invalid = (message: string): Outcome<never, TextReply> => failed(refusal("INVALID_REQUEST", message));
const conflict = (message: string): Outcome<never, TextReply> => failed(refusal("CONFLICT", message));

/** `overlapMs` is null unless the secret is to be rotated. */
function parseChange(body: unknown): Outcome<{ readonly given: JsonObject; readonly overlapMs: number | null }> {
  if (!isJsonObject(body) || Object.keys(body).length === 0)
    return failed(`expected a JSON object with some of ${fields.join(", ")}`);
  const other = Object.keys(body).find((name) => !fields.includes(name));
  if (other === "db" || other === "subject") return failed(`a token's ${other} can't change: create another token`);
  if (other !== undefined) return failed(`a change has ${fields.join(", ")}, but no ${JSON.stringify(other)}`);
  const { rotate, ...given } = body;
  if (rotate === undefined) return done({ given, overlapMs: null });
  const overlapMs = durationWithin("the overlap of a rotation", rotate, { min: 0, max: lifetimeMs.max });
  return overlapMs.ok ? done({ given, overlapMs: overlapMs.value }) : overlapMs;
}
