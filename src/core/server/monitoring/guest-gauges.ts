import type { Reading, Registry } from "../../metrics/mod.ts";
import type { GuestRow, LocalGuests } from "../../service/mod.ts";

/** Registers metrics that appear with the first guest. A token's series ends with its last connection, so an absent device fires no alert. */
export function addGuestGauges(registry: Registry, guests: LocalGuests): void {
  /** `read` returns null for a guest that needs no series, so that a fleet pays nothing for a feature that it doesn't use. */
  function highestByToken(read: (guest: GuestRow) => number | null): Reading {
    const highest = new Map<string, number>();
    for (const guest of guests.list()) {
      const value = read(guest);
      if (value !== null) highest.set(guest.token, Math.max(value, highest.get(guest.token) ?? 0));
    }
    return highest.size === 0 ? null : Array.from(highest, ([token, value]) => ({ labels: { token }, value }));
  }

  registry.gauge("quolite_guests", "Guests connected to this node", () => guests.counts?.connected ?? null);
  registry.counter(
    "quolite_guest_refusals_total",
    "Connections of guests that this node has refused",
    () => guests.counts?.refusals ?? null,
  );
  registry.gauge("quolite_guest_lag_entries", "Committed entries that a connected guest lacks, by token", () =>
    highestByToken((guest) => guest.lag_entries),
  );
  registry.gauge("quolite_guest_lag_seconds", "Time for which a connected guest has lacked a commit, by token", () =>
    highestByToken((guest) => guest.lag_ms / 1000),
  );
  registry.gauge("quolite_guest_outbox_pending", "Writes that wait in the outbox of a connected guest, by token", () =>
    highestByToken((guest) => guest.outbox_pending || null),
  );
  registry.gauge("quolite_guest_outbox_rejected", "Rejected writes that a connected guest keeps, by token", () =>
    highestByToken((guest) => guest.outbox_rejected || null),
  );
}
