import { expect, test } from "vitest";
import { logIndex, nodeId, term } from "../../../../src/core/base/mod.ts";
import { CommonAbility } from "../../../../src/core/cluster/membership/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import type { PeerNetwork } from "../../../../src/core/peers/transport/mod.ts";
import { abilities } from "../../../../src/core/peers/wire/mod.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

const membersOf = (ids: string) => ({
  members: [...ids].map((id) => ({ id: nodeId(id), address: id, voter: true })),
});

test("the leader enables a feature only while every member reports that it supports it", async () => {
  const harness = new Loopback();
  const cluster = new ClusterState(nodeId("a"), membersOf("a"));
  const old = new Set(["c"]);
  const asked: string[] = [];
  const call = async (address: string) => {
    asked.push(address);
    return { type: "answered", value: { names: old.has(address) ? ["log-differences"] : abilities }, body: null };
  };
  const switches: boolean[] = [];
  const network = { call: call as PeerNetwork["call"] };
  const ports = { timers: harness.timers, signal: new AbortController().signal };
  const common = new CommonAbility(
    { cluster, network },
    ports,
    (ability, isOn) => ability === "receipts" && switches.push(isOn),
  );
  const change = async (ids: string): Promise<boolean[]> => {
    const latest = { index: logIndex(1), configuration: membersOf(ids) };
    cluster.setConfiguration({ type: "tell-configuration", latest, joining: null } as Parameters<
      ClusterState["setConfiguration"]
    >[0]);
    await harness.run(6_000);
    return switches.splice(0);
  };
  expect(await change("a")).toEqual([]);
  cluster.setRole({ type: "tell-role", role: "leader", term: term(1), leader: nodeId("a"), ticking: true });
  expect(await change("a")).toEqual([true]);
  expect(await change("abc")).toEqual([false]);
  expect([asked, common.states]).toEqual([
    ["b", "c", "c"],
    { "log-differences": "all", receipts: "not-all", "ticket-renewal": "not-all", "vector-indexes": "not-all" },
  ]);
  old.clear();
  expect(await change("abc")).toEqual([true]);
  // A node that rejoins may run another release.
  expect(await change("ab")).toEqual([]);
  old.add("c");
  expect(await change("abc")).toEqual([false]);
});
