const delayMsMin = 500;
const delayMsMax = 60_000;
/** A dial that reaches nobody costs a few packets, so it can stay frequent. */
const unreachedMsMax = 5_000;

/**
 * Why a guest has no connection, from the least telling to the most. `unreached`: no connection came about. `broken`: it has ended.
 * `refused`: the hub has rejected this guest. `no-token`: there was none to dial with.
 */
const failureTypes = ["unreached", "broken", "refused", "no-token"] as const;

export interface LinkFailure {
  readonly type: (typeof failureTypes)[number];
  readonly reason: string;
}

/** Returns the failure to report when two of the hub's URLs have failed. */
export const moreTelling = (one: LinkFailure, other: LinkFailure): LinkFailure =>
  failureTypes.indexOf(other.type) > failureTypes.indexOf(one.type) ? other : one;

export interface Outage {
  readonly type: LinkFailure["type"];
  /** Time since the last connection that had lasted. */
  readonly durationMs: number;
  /** See `HubUpdate.redialSpreadMs`. */
  readonly spreadMs: number;
}

/**
 * Returns the pause before a guest dials again. It is a fraction of the outage so far, so that a short outage ends promptly, while a long
 * one costs few handshakes. `random` is between 0 and 1.
 */
export function redialDelayMs({ type, durationMs, spreadMs }: Outage, random: number): number {
  const wantedMs = type === "refused" ? durationMs : durationMs / 10;
  const isCheap = type === "unreached" || type === "no-token";
  const backoffMs = Math.min(Math.max(delayMsMin, wantedMs), isCheap ? unreachedMsMax : delayMsMax);
  return backoffMs / 2 + random * Math.max(backoffMs / 2, Math.min(spreadMs, delayMsMax / 2));
}
