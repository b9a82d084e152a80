import type { Member } from "../member.ts";
import { openRoad, type Road } from "../peer-proxy.ts";
import { type Fault, type Nemesis, namesOf } from "./fault.ts";

const blocked: Road = { ...openRoad, isBlocked: true };

type Cut = readonly [about: string, from: readonly Member[], to: readonly Member[], ways: "one" | "both"];

/** Blocks bytes between some members. Afterwards the connections go on or break. */
const cut = (name: string, weight: number, find: (nemesis: Nemesis) => Cut | null | Promise<Cut | null>): Fault => ({
  name,
  lane: "network",
  weight,
  run: async (nemesis, begun) => {
    const found = await find(nemesis);
    if (found === null) return;
    const [about, from, to, ways] = found;
    begun(about);
    const { cluster, rng } = nemesis;
    const flaps = rng.chance(0.15) ? rng.within(2, 6) : 0;
    for (let flap = 0; flap <= flaps && !nemesis.isOver; flap++) {
      cluster.setRoads(from, to, blocked);
      if (ways === "both") cluster.setRoads(to, from, blocked);
      await (flaps > 0 ? nemesis.hold(200, 2_000) : nemesis.hold(500, 10_000));
      cluster.proxies.heal(rng.chance(0.5));
      if (flaps > 0) await nemesis.hold(100, 2_000);
    }
  },
});

/** Returns one member, and all others. */
async function apart(nemesis: Nemesis, who: "leader" | "any"): Promise<readonly [Member, readonly Member[]] | null> {
  const { members, wanted } = nemesis.cluster;
  const one = who === "leader" ? await nemesis.cluster.leader() : (nemesis.shuffle(wanted)[0] ?? null);
  return one === null ? null : [one, members.filter((other) => other !== one)];
}

const isolate = (who: "leader" | "any", weight: number): Fault =>
  cut(who === "leader" ? "isolate leader" : "isolate", weight, async (nemesis) => {
    const found = await apart(nemesis, who);
    return found === null ? null : [found[0].id, [found[0]], found[1], "both"];
  });

/** Blocks only the messages that it sends, or only those that it receives. */
const oneWay = (who: "leader" | "any", weight: number): Fault =>
  cut(who === "leader" ? "leader one way" : "one way", weight, async (nemesis) => {
    const found = await apart(nemesis, who);
    if (found === null) return null;
    const [one, others] = found;
    return nemesis.rng.chance(0.5)
      ? [`${one.id} is not heard`, [one], others, "one"]
      : [`${one.id} hears nothing`, others, [one], "one"];
  });

const split = cut("partition", 1.5, (nemesis) => {
  const members = nemesis.shuffle(nemesis.cluster.members);
  const [few, many] = [members.slice(0, Math.floor(members.length / 2)), members.slice(Math.floor(members.length / 2))];
  return [`${namesOf(few)} | ${namesOf(many)}`, few, many, "both"];
});

/** Blocks one link between two members that can both reach the others. */
const pair = cut("cut link", 1.5, (nemesis) => {
  const [one, other] = nemesis.shuffle(nemesis.cluster.wanted);
  if (one === undefined || other === undefined) return null;
  return [`${one.id} - ${other.id}`, [one], [other], nemesis.rng.chance(0.5) ? "both" : "one"];
});

/** Degrades all links of one member, or all links. */
const bad = (name: string, weight: number, road: (nemesis: Nemesis) => Road): Fault => ({
  name,
  lane: "network",
  weight,
  run: async (nemesis, begun) => {
    const { cluster, rng } = nemesis;
    const { members } = cluster;
    const found = rng.chance(0.4) ? null : await apart(nemesis, rng.chance(0.5) ? "leader" : "any");
    const worse = road(nemesis);
    begun(`${found === null ? "all" : found[0].id}, ${JSON.stringify(worse)}`);
    const some = found === null ? members : [found[0]];
    cluster.setRoads(some, members, worse);
    if (rng.chance(0.7)) cluster.setRoads(members, some, worse);
    await nemesis.hold(2_000, 10_000);
    cluster.proxies.heal(false);
  },
});

export const networkFaults: readonly Fault[] = [
  isolate("any", 1),
  isolate("leader", 2),
  oneWay("any", 1),
  oneWay("leader", 2),
  split,
  pair,
  bad("slow", 2, ({ rng }) => ({
    ...openRoad,
    delayMs: rng.within(5, 400),
    bytesPerMs: rng.pick([Number.MAX_SAFE_INTEGER, 1_000, 30]),
  })),
  bad("lossy", 2, ({ rng }) => ({
    ...openRoad,
    delayMs: rng.within(0, 20),
    lossChance: rng.pick([0.02, 0.1, 0.3]),
    breakChance: rng.pick([0, 0.005, 0.03]),
  })),
];
