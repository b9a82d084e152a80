import type { Reading, Registry } from "../../metrics/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { GuestRow, LocalGuests } from "../../service/mod.ts";
import type { TokenReadings } from "../tokens/mod.ts";

interface GuestSources {
  readonly guests: LocalGuests;
  /** Null without a cluster key. */
  readonly tokens: { readonly gauges: { readonly readings: TokenReadings } } | null;
}

/** Returns null for a guest that needs no series, so that a fleet pays nothing for a feature that it doesn't use. */
type Read<Row> = (row: Row) => number | null;

/** Registers the metrics with a series for each token. A node reports its connected guests, and the leader adds the records of all others. */
export function addGuestGauges(registry: Registry, { guests, tokens }: GuestSources, clock: Clock): void {
  function byToken(ofConnected: Read<GuestRow>, ofRecorded: Read<TokenReadings["seen"][number]> = () => null): Reading {
    const values = new Map(tokens?.gauges.readings.seen.map((row) => [row.name, ofRecorded(row)]));
    for (const [token, rows] of Map.groupBy(guests.list(), (guest) => guest.token)) {
      const known = rows.map(ofConnected).filter((value) => value !== null);
      values.set(token, known.length === 0 ? null : Math.max(...known));
    }
    return samplesOf(values);
  }

  registry.gauge("quolite_guests", "Guests connected to this node", () => guests.counts?.connected ?? null);
  registry.counter(
    "quolite_guest_refusals_total",
    "Connections of guests that this node has refused",
    () => guests.counts?.refusals ?? null,
  );
  registry.gauge("quolite_guest_lag_entries", "Committed entries that a connected guest lacks, by token", () =>
    byToken((guest) => guest.lag_entries),
  );
  registry.gauge("quolite_guest_lag_seconds", "Time for which a connected guest has lacked a commit, by token", () =>
    byToken((guest) => guest.lag_ms / 1000),
  );
  registry.gauge("quolite_guest_last_seen_seconds", "When a guest was last seen, in Unix time, by token", () =>
    byToken(
      () => Math.floor(clock.nowMs() / 1000),
      ({ at }) => Math.floor(at / 1000),
    ),
  );
  registry.gauge(
    "quolite_guest_outbox_pending",
    "Writes that wait in a guest's outbox, as last reported, by token",
    () =>
      byToken(
        (guest) => guest.outbox_pending || null,
        ({ pending }) => pending || null,
      ),
  );
  registry.gauge(
    "quolite_guest_outbox_rejected",
    "Rejected writes that a guest keeps, as last reported, by token",
    () =>
      byToken(
        (guest) => guest.outbox_rejected || null,
        ({ rejected }) => rejected || null,
      ),
  );
  registry.gauge("quolite_token_expiry_seconds", "On the leader: expiry of a token, in Unix time, by token", () =>
    samplesOf(new Map(tokens?.gauges.readings.expiring.map(({ name, expires }) => [name, expires / 1000]))),
  );
}

function samplesOf(values: ReadonlyMap<string, number | null>): Reading {
  const samples = [...values].flatMap(([token, value]) => (value === null ? [] : { labels: { token }, value }));
  return samples.length === 0 ? null : samples;
}
