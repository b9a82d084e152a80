import { createHash } from "node:crypto";
import type { Rng } from "../../support/rng.ts";
import { Client, keysOf, type Laboratory, listsOf } from "./client.ts";
import type { Cluster } from "./cluster.ts";
import { joined, leave, stopAll } from "./faults/cluster-faults.ts";
import type { Nemesis } from "./faults/fault.ts";
import type { Member } from "./member.ts";
import { audits } from "./statements.ts";

const progressLimitMs = 60_000;
const pause = (durationMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, durationMs));

/** Ends all faults. All nodes return, work, and must have the same data in the end. */
export async function comeToRest(nemesis: Nemesis, laboratory: Laboratory, rng: Rng): Promise<void> {
  const { cluster } = nemesis;
  cluster.proxies.heal(false);
  for (const disk of cluster.disks.values()) disk.empty();
  for (const member of cluster.members) {
    member.resume();
    if (member.isWanted && !member.isRunning) member.start(cluster.startFlags(member));
  }
  await progress(nemesis, laboratory, rng);
  for (const member of cluster.members) {
    if (cluster.residents.includes(member)) await readmit(nemesis, member);
    else if (member.isWanted) nemesis.check("a member can be removed", await leave(nemesis, member), member.id);
  }
  laboratory.isOver = true;
}

/** Lets a node join again with its data if it was removed and did not learn of it. */
async function readmit(nemesis: Nemesis, member: Member): Promise<void> {
  const { cluster } = nemesis;
  const leader = await cluster.leader();
  const state = leader === null ? null : await cluster.state(leader, 5_000);
  if (state === null || state.members.includes(member.id)) return;
  await member.stop(30_000);
  member.start(cluster.joinFlags(member));
  nemesis.check("a removed node can join again", await joined(nemesis, member, 120_000), member.id);
}

/** Checks that all nodes answer and take writes within a time. */
async function progress(nemesis: Nemesis, laboratory: Laboratory, rng: Rng): Promise<void> {
  const { cluster, history } = nemesis;
  const startedMs = history.elapsedMs;
  await Promise.all(
    cluster.wanted.map(async (member) => {
      const client = new Client(laboratory, `progress at ${member.id}`, rng);
      const key = keysOf(laboratory.period)[0] ?? "";
      let last = "";
      while (history.elapsedMs - startedMs < progressLimitMs) {
        const written = await client.carryOut({ kind: "write", key, value: laboratory.fresh() }, member);
        const read = await client.carryOut({ kind: "read", key, level: "linearizable" }, member);
        if (written.outcome === "done" && read.outcome === "done") {
          const tookMs = Math.round(history.elapsedMs - startedMs);
          nemesis.check("progress", true, `${member.id} works again after ${tookMs} ms`);
          return;
        }
        const failure = written.outcome === "done" ? read : written;
        last = failure.outcome === "done" ? "" : failure.reason;
        await pause(200);
      }
      nemesis.check("progress", false, `${member.id} does not work again: ${last}`);
    }),
  );
}

/** Reads all data once more after the last write, and compares the bytes of all nodes. */
export async function compare(nemesis: Nemesis, laboratory: Laboratory, rng: Rng): Promise<void> {
  const { cluster } = nemesis;
  const reader = new Client(laboratory, "last reader", rng);
  for (let period = 0; period <= laboratory.period; period++) {
    const any = (): Member => cluster.residents[rng.below(cluster.residents.length)] ?? fail();
    await reader.carryOut({ kind: "scan", period, level: "strong" }, any());
    for (const key of keysOf(period)) await reader.carryOut({ kind: "read", key, level: "linearizable" }, any());
    await reader.carryOut({ kind: "lists", lists: listsOf(period), level: "linearizable" }, any());
  }
  const index = await settled(cluster);
  nemesis.check("all nodes come to the same index", index !== null, `index ${index}`);
  const prints = await Promise.all(cluster.residents.map((member) => fingerprint(member)));
  const isSame = new Set(prints).size === 1;
  nemesis.check("all nodes have the same bytes", isSame, prints.map((print) => print.slice(0, 100)).join(" "));
  for (const member of cluster.residents) await audit(nemesis, member);
  await stopAll(nemesis);
}

function fail(): never {
  throw new Error("there are no nodes");
}

/** Returns the index that all nodes have reached, or null if they don't reach the same. */
async function settled(cluster: Cluster): Promise<number | null> {
  const endMs = performance.now() + 60_000;
  while (performance.now() < endMs) {
    const states = await Promise.all(cluster.residents.map((member) => cluster.state(member, 5_000)));
    const index = states[0]?.commitIndex;
    if (index !== undefined && states.every((state) => state?.commitIndex === index && state.lastIndex === index))
      return index;
    await pause(200);
  }
  return null;
}

/** Returns the SHA-256 of a node's database. */
async function fingerprint(member: Member): Promise<string> {
  const response = await fetch(`${member.url}/db/backup?noleader`, { signal: AbortSignal.timeout(60_000) });
  const bytes = Buffer.from(await response.arrayBuffer());
  return response.status === 200 ? createHash("sha256").update(bytes).digest("hex") : bytes.toString();
}

async function audit(nemesis: Nemesis, member: Member): Promise<void> {
  const { cluster } = nemesis;
  const statements = JSON.stringify([...audits, "SELECT * FROM pragma_integrity_check"]);
  const { text } = await cluster.ask(member, "POST", "/db/query?level=none", statements, 60_000);
  const values = [...text.matchAll(/"values":\[\[([^\]]*)\]\]/g)].map(([, value]) => value);
  const isRight = values.length === audits.length + 1 && values.slice(0, -1).every((value) => value === "0");
  nemesis.check("every snapshot is consistent", isRight, `${member.id}: ${text.slice(0, 300)}`);
  nemesis.check("databases are sound", values.at(-1) === `"ok"`, `${member.id}: ${text.slice(-300)}`);
}
