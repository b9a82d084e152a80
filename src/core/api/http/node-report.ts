import { formatGoDuration } from "../../base/mod.ts";
import type { NodeReport, PlainStruct, PlainValue } from "../../service/mod.ts";

/** Returns a node's JSON object. Members are in the order of rqlite. */
export function nodeStruct({ id, addr, voter, leader, probe, guests }: NodeReport): PlainStruct {
  const members = new Map<string, PlainValue>();
  if (id !== "") members.set("id", id);
  if (probe.reachable) members.set("api_addr", probe.apiUrl);
  if (addr !== "") members.set("addr", addr);
  members.set("version", probe.reachable ? (probe.version === "" ? "unknown" : probe.version) : "");
  members.set("voter", voter);
  members.set("reachable", probe.reachable);
  members.set("leader", leader);
  if (probe.reachable) {
    members.set("time", Number(probe.roundTripNs) / 1e9);
    members.set("time_s", formatGoDuration(probe.roundTripNs));
  } else {
    members.set("error", probe.error);
  }
  if (guests === undefined) return members;
  members.set("guests_status", guests.status);
  if (guests.status !== "ok") members.set("guests_error", guests.error);
  members.set("guests", guests.status === "ok" ? guests.rows.map((row) => new Map(Object.entries(row))) : null);
  return members;
}
