const delayMsMin = 500;
const delayMsMax = 60_000;
/** A dial that reaches nobody costs a few packets, so it can stay frequent. */
const unreachedMsMax = 5_000;

export interface Outage {
  /** `unreached`: no connection came about. `refused`: the hub has rejected this guest. `broken`: anything else. */
  readonly type: "unreached" | "refused" | "broken";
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
  const backoffMs = Math.min(Math.max(delayMsMin, wantedMs), type === "unreached" ? unreachedMsMax : delayMsMax);
  return backoffMs / 2 + random * Math.max(backoffMs / 2, Math.min(spreadMs, delayMsMax / 2));
}
