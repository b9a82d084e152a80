/** Each node knows only the guests that it serves, so `/nodes?guests` asks every member. One that doesn't tell is never shown as having none. */
import type { NodeHost } from "../../cluster/host/mod.ts";
import { readJsonBody } from "../../peers/transport/mod.ts";
import type { GuestList, GuestRow, LocalGuests, NodeReport } from "../../service/mod.ts";
import { silenceOf } from "./cluster-workload.ts";

interface GuestSources {
  readonly host: Pick<NodeHost, "cluster" | "network">;
  readonly guests: LocalGuests;
}

/** The member's probe has already shown whether it is the node at that address. */
export async function guestsOf(
  { host, guests }: GuestSources,
  { id, addr, probe }: NodeReport,
  timeoutMs: number,
): Promise<GuestList> {
  if (host.cluster.isGuest) return { status: "unreachable", error: "a guest can't list guests: ask the hub" };
  if (id === host.cluster.id) return { status: "ok", rows: guests.list() };
  if (!probe.reachable) return { status: "unreachable", error: probe.error };
  const result = await host.network.call(addr, "guests", {}, { timeoutMs, isTransfer: true });
  if (result.type !== "answered") {
    const { status, error } = silenceOf(result);
    return { status, error };
  }
  try {
    return { status: "ok", rows: await readJsonBody<readonly GuestRow[]>(result.body) };
  } catch {
    return { status: "unreachable", error: "its reply broke off" };
  }
}
