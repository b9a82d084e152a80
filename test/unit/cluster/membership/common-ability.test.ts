import { expect, test } from "vitest";
import { logIndex, nodeId, outboundAddress, term } from "../../../../src/core/base/mod.ts";
import { AbilityFile, CommonAbility } from "../../../../src/core/cluster/membership/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/mod.ts";
import type { PeerNetwork } from "../../../../src/core/peers/transport/mod.ts";
import { abilities } from "../../../../src/core/peers/wire/mod.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";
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
  const ports = {
    timers: harness.timers,
    signal: new AbortController().signal,
    file: new AbilityFile(new FaultyFiles(), "data"),
  };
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
    {
      "split-differences": "not-all",
      "log-differences": "all",
      receipts: "not-all",
      "ticket-renewal": "not-all",
      "provisional-tickets": "not-all",
      "hashed-keys": "not-all",
      "vector-indexes": "not-all",
    },
  ]);
  old.clear();
  expect(await change("abc")).toEqual([true]);
  // A node that rejoins may run another release.
  expect(await change("ab")).toEqual([]);
  old.add("c");
  expect(await change("abc")).toEqual([false]);
});

test("a read replica's abilities outlive the leader's process, but not its own data directory or damage to the file", async () => {
  const files = new FaultyFiles();
  files.makeDir("data/raft");
  const stateAfterStart = async (names: readonly string[] | null, dataDirId = "first") => {
    const harness = new Loopback();
    const replica = { id: nodeId("r"), address: "r", voter: false, dataDirId };
    const cluster = new ClusterState(nodeId("a"), { members: [...membersOf("a").members, replica] });
    const call = async () => (names === null ? { type: "unsent" } : { type: "answered", value: { names }, body: null });
    const ports = {
      timers: harness.timers,
      signal: new AbortController().signal,
      file: new AbilityFile(files, "data"),
    };
    const common = new CommonAbility(
      { cluster, network: { call: call as PeerNetwork["call"] } },
      ports,
      () => undefined,
    );
    cluster.setRole({ type: "tell-role", role: "leader", term: term(1), leader: nodeId("a"), ticking: true });
    await harness.run(100);
    return common.states["vector-indexes"];
  };
  expect(await stateAfterStart(null)).toBe("unknown");
  for (const [names, state] of [
    [abilities, "all"],
    [["receipts"], "not-all"],
  ] as const) {
    expect(await stateAfterStart(names)).toBe(state);
    expect(await stateAfterStart(null)).toBe(state);
  }
  await stateAfterStart(abilities);
  expect(await stateAfterStart(null, "second")).toBe("unknown");
  await stateAfterStart(abilities);
  files.put("data/raft/abilities.json", new Uint8Array(100));
  expect(await stateAfterStart(null)).toBe("unknown");
});

test("only a voter counts as lacking hashed keys, and not an outbound-only replica that is away", async () => {
  const harness = new Loopback();
  const membersWith = (voter: boolean, address: string) => ({
    members: [...membersOf("a").members, { id: nodeId("r"), address, voter }],
  });
  const cluster = new ClusterState(nodeId("a"), membersOf("a"));
  const call = async (address: string) =>
    address === "old" ? { type: "answered", value: { names: ["receipts"] }, body: null } : { type: "unsent" };
  const file = new AbilityFile(new FaultyFiles(), "data");
  const ports = { timers: harness.timers, signal: new AbortController().signal, file };
  const common = new CommonAbility({ cluster, network: { call: call as PeerNetwork["call"] } }, ports, () => undefined);
  cluster.setRole({ type: "tell-role", role: "leader", term: term(1), leader: nodeId("a"), ticking: true });
  const stateWith = async (voter: boolean, address: string): Promise<string> => {
    const latest = { index: logIndex(1), configuration: membersWith(voter, address) };
    cluster.setConfiguration({ type: "tell-configuration", latest, joining: null } as Parameters<
      ClusterState["setConfiguration"]
    >[0]);
    await harness.run(100);
    return common.states["hashed-keys"];
  };
  expect(await stateWith(false, outboundAddress("r"))).toBe("unknown");
  expect(await stateWith(false, "old")).toBe("unknown");
  expect(await stateWith(true, "old")).toBe("not-all");
});

test("an older member is an obstacle, and a silent one only if it votes and was never seen with the ability", async () => {
  const replica = { id: nodeId("r"), address: "r", voter: false };
  const cluster = new ClusterState(nodeId("a"), { members: [...membersOf("ab").members, replica] });
  let running: Record<string, readonly string[]> = {};
  const call = async (address: string) =>
    address in running ? { type: "answered", value: { names: running[address] }, body: null } : { type: "unsent" };
  const file = new AbilityFile(new FaultyFiles(), "data");
  const ports = { timers: new Loopback().timers, signal: new AbortController().signal, file };
  const common = new CommonAbility({ cluster, network: { call: call as PeerNetwork["call"] } }, ports, () => undefined);
  cluster.setRole({ type: "tell-role", role: "leader", term: term(1), leader: nodeId("a"), ticking: true });
  const obstacleWith = (members: typeof running): Promise<string | null> => {
    running = members;
    return common.obstacleTo("table-rules");
  };
  expect(await obstacleWith({})).toMatch(/node b .* does not answer/);
  expect(await obstacleWith({ b: abilities, r: ["tokens"] })).toMatch(/node r .* too old/);
  expect(await obstacleWith({})).toBeNull();
  expect(await obstacleWith({ b: ["tokens"] })).toMatch(/node b .* too old/);
  expect(await obstacleWith({})).toMatch(/node b .* does not answer/);
});
