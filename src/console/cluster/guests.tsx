import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { sendOnce } from "../client/connection.ts";
import { unlessSilent } from "../client/link-activity.ts";
import { isVisible } from "../client/stream.ts";
import { Button } from "../parts/controls.tsx";
import { useLoading } from "../parts/loading.ts";
import { counted, durationText, grouped } from "../parts/wording.ts";

interface Guest
  extends Readonly<Record<"name" | "addr" | "version" | "node" | "connected_at", string>>,
    Readonly<Record<"lag_entries" | "lag_ms", number>> {
  /** Absent for a guest that copies all databases. */
  readonly db?: string;
  readonly copying: boolean;
  readonly outbox_pending: number;
  readonly outbox_rejected: number;
}

interface Member {
  readonly id: string;
  readonly guests?: readonly Guest[] | null;
  readonly guests_status?: "ok" | "unreachable";
}

interface Fleet {
  /** Those with rejected writes come first, and then those that are furthest behind. */
  readonly guests: readonly Guest[];
  readonly warning: string | null;
  /** Set if the last request for the list has failed. */
  readonly isOutdated?: true;
}

const rowsAtFirst = 10;
const rowsAdded = 100;
/** A large fleet is polled less often, which keeps the traffic below 40 kB a second. */
const pollMs = { least: 3000, perGuest: 5 } as const;
const silenceMsMax = 10_000;
/** A healthy guest of a busy hub always lacks the last few commits. */
const lagMsTolerated = 2000;
const names = new Intl.Collator("en", { numeric: true });

const behindMs = ({ lag_ms }: Guest): number => (lag_ms > lagMsTolerated ? lag_ms : 0);
const rejectedOf = (guest: Guest): number => guest.outbox_rejected ?? 0;

async function askFleet(signal: AbortSignal): Promise<Fleet> {
  const { nodes } = await sendOnce<{ nodes: readonly Member[] }>("nodes?guests&ver=2&timeout=3s", { signal });
  const silent = nodes.filter((node) => node.guests_status === "unreachable").map(({ id }) => id);
  return {
    guests: nodes
      .flatMap((node) => node.guests ?? [])
      .sort((a, b) => rejectedOf(b) - rejectedOf(a) || behindMs(b) - behindMs(a) || names.compare(a.name, b.name)),
    warning: silent.length === 0 ? null : `No answer from ${silent.join(", ")}, whose guests are unknown.`,
  };
}

/** Shows nothing until a guest has been seen. */
async function followFleet(show: (fleet: Fleet) => void, closed: AbortSignal): Promise<void> {
  let fleet: Fleet = { guests: [], warning: null };
  let hasSeenGuests = false;
  while (!closed.aborted) {
    if (isVisible.peek())
      fleet = await unlessSilent(silenceMsMax, askFleet).catch(() => ({
        ...fleet,
        warning: "This list is out of date.",
        isOutdated: true,
      }));
    hasSeenGuests ||= fleet.guests.length > 0;
    if (hasSeenGuests) show(fleet);
    await new Promise((resolve) => setTimeout(resolve, pollMs.least + fleet.guests.length * pollMs.perGuest));
  }
}

function lagText(guest: Guest): string {
  const { copying, lag_entries: entries, lag_ms: lagMs } = guest;
  if (copying) return "copying";
  if (behindMs(guest) === 0) return "in step";
  return `${durationText(lagMs)}, ${grouped(entries)} ${entries === 1 ? "entry" : "entries"}`;
}

function outboxText({ outbox_pending: pending, outbox_rejected: rejected }: Guest): string {
  const counts = Object.entries({ pending, rejected }).filter(([, count]) => count > 0);
  return counts.map(([state, count]) => `${grouped(count)} ${state}`).join(", ");
}

const guestRow = (guest: Guest, { isOutdated }: Fleet, timeMs: number, hasOutboxes: boolean): VNode => (
  <tr key={guest.name}>
    <td>{guest.name}</td>
    <td>{guest.db ?? <span class="quiet">all</span>}</td>
    <td class="wide">{guest.addr}</td>
    <td class="wide">{guest.version}</td>
    <td class="wide">{guest.node}</td>
    <td class={behindMs(guest) === 0 ? "quiet" : ""}>{isOutdated ? "unknown" : lagText(guest)}</td>
    {hasOutboxes && <td class={rejectedOf(guest) > 0 ? "bad" : ""}>{outboxText(guest)}</td>}
    <td class="right wide" title={guest.connected_at}>
      {durationText(timeMs - Date.parse(guest.connected_at))}
    </td>
  </tr>
);

/** The connected guests of all members. `timeMs` is the cluster's time. */
export function Guests({ timeMs }: { readonly timeMs: number }): VNode | null {
  const fleet = useLoading(followFleet, []).value;
  const [filter, setFilter] = useState("");
  const [rowsMax, setRowsMax] = useState(rowsAtFirst);
  if (fleet === undefined) return null;
  const { guests, warning } = fleet;
  const sought = filter.trim().toLowerCase();
  const found = guests.filter(({ name, db = "", addr, version, node }) =>
    `${name} ${db} ${addr} ${version} ${node}`.toLowerCase().includes(sought),
  );
  const copying = guests.filter((guest) => guest.copying).length;
  const behind = guests.filter((guest) => !guest.copying && behindMs(guest) > 0).length;
  const hasOutboxes = guests.some((guest) => outboxText(guest) !== "");
  return (
    <section class="guests" aria-label="Guests">
      <h2>Guests</h2>
      <p>
        <span class="quiet">
          {grouped(guests.length)} connected, {grouped(behind)} behind, {grouped(copying)} copying.
          {sought !== "" && ` Found ${counted(found.length, "guest")}.`}
        </span>
        <input
          type="search"
          aria-label="Filter guests"
          placeholder="Name, database, address, version or node"
          size={36}
          onInput={(event) => setFilter(event.currentTarget.value)}
        />
      </p>
      {warning !== null && <p class="bad">{warning}</p>}
      <table class="list">
        <thead>
          <tr>
            <th>Guest</th>
            <th>Database</th>
            <th class="wide">Address</th>
            <th class="wide">Version</th>
            <th class="wide">Node</th>
            <th>Behind</th>
            {hasOutboxes && <th>Outbox</th>}
            <th class="right wide">Connected for</th>
          </tr>
        </thead>
        <tbody>{found.slice(0, rowsMax).map((guest) => guestRow(guest, fleet, timeMs, hasOutboxes))}</tbody>
      </table>
      {found.length > rowsMax && <Button onClick={() => setRowsMax(rowsMax + rowsAdded)}>Show more</Button>}
    </section>
  );
}
