/** What clients can ask about leases, and the limits of those requests. */
import { done, failed, goDuration, isJsonObject, type LeaseId, type Outcome, parseGoDuration } from "../../base/mod.ts";

export const leaseTtlMs = { min: 1_000, max: 3_600_000 } as const;
export const leaseWaitMs = { min: 0, max: 60_000 } as const;
export const leaseTextLengthMax = 255;

export interface LeaseTerms {
  readonly ttlMs: number;
  /** Only one lease at a time can have a name. */
  readonly name: string | null;
  readonly holder: string | null;
}

export type LeaseRequest =
  /** `waitMs` is the time to wait if another lease has the name. */
  | { readonly type: "grant"; readonly terms: LeaseTerms; readonly waitMs: number }
  | { readonly type: "renew" | "release"; readonly id: LeaseId };

/** Parses a duration such as `10s` into whole milliseconds. `name` is for the error message. */
export function durationWithin(
  name: string,
  text: unknown,
  { min, max }: { readonly min: number; readonly max: number },
): Outcome<number> {
  const parsed = typeof text === "string" ? parseGoDuration(text) : null;
  const timeMs = parsed?.ok ? Math.ceil(Number(parsed.value) / 1e6) : Number.NaN;
  if (timeMs >= min && timeMs <= max) return done(timeMs);
  return failed(`${name} must be a duration from ${goDuration(min)} to ${goDuration(max)}, such as "10s"`);
}

const isLabel = (value: unknown): value is string | null =>
  value === null ||
  (typeof value === "string" && /^[^\0\p{Surrogate}]+$/u.test(value) && value.length <= leaseTextLengthMax);

/** Validates the body of a grant. */
export function parseLeaseTerms(body: unknown): Outcome<LeaseTerms> {
  if (!isJsonObject(body)) return failed('expected a JSON object, such as {"ttl":"10s"}');
  const { ttl, name = null, holder = null, ...others } = body;
  const [unknown] = Object.keys(others);
  if (unknown === "wait") return failed("wait belongs in the URL, as in /db/leases?wait=30s");
  if (unknown !== undefined) return failed(`a lease has ttl, name and holder, but no ${JSON.stringify(unknown)}`);
  if (!isLabel(name) || !isLabel(holder))
    return failed(`${isLabel(name) ? "holder" : "name"} must be a string of 1 to ${leaseTextLengthMax} characters`);
  const ttlMs = durationWithin("ttl", ttl, leaseTtlMs);
  return ttlMs.ok ? done({ ttlMs: ttlMs.value, name, holder }) : ttlMs;
}
