/** The procedures that replace or empty a node's copy, and the events that lead to each. */
import type { Host, Site } from "./site.ts";

/** The node that goes through the procedure. */
export const subjectName = "subject";

export const salesSql = "SELECT group_concat(item) || ' ' || sum(length(note)) FROM sales";
/** What `salesSql` finds in each state that a cluster has had. */
export const states = {
  shared: "shared,shared 6000",
  old: "shared,shared,lost,lost 12000",
  new: "shared,shared,new,new 12000",
} as const;

export interface Procedure {
  readonly name: string;
  /** The healthy nodes, whose database is in the state `new`. */
  readonly others: readonly string[];
  readonly flags: readonly string[];
  /** What the node may serve before it has the state `new`. */
  readonly mayServe: readonly (keyof typeof states)[];
  /** The paths of the SQLite files of which one must have the state `old` in the end. Null if no writes were lost. */
  readonly savedAs: RegExp | null;
  /** A file that the node has at some time, unless the events have led it into another procedure. */
  readonly passes: RegExp;
  readonly keepsVote: boolean;
  readonly needsRepair: boolean;
  /** Leaves the disks on which the procedure begins with the node's next start. */
  prepare(site: Site): Promise<void>;
}

const joinFlags = ["-join=n1:4002"];
const replicaFlags = ["-raft-non-voter", ...joinFlags];
const tokenFile = "hub.token";
const guestFlags = ["-hub=wss://n1:4001", `-hub-token=${tokenFile}`, "-http-addr=localhost:4001"];
/** Long enough for every node to record what is committed. */
const settleMs = 5_000;

/** Adds two rows, each on a page of its own, so that a mix of two databases shows. */
async function sell(site: Site, host: Host, item: string, target = "/db/execute"): Promise<void> {
  const insert = `INSERT INTO sales VALUES('${item}', printf('%.3000c', '${item}'))`;
  await host.reachLeader();
  await host.fetch("POST", target, [insert, insert]);
  await site.sim.sleep(settleMs);
}

/** Starts a cluster in the state `shared`. The node has a checkpoint, a log, recorded changes and a finished erasure. */
async function found(site: Site, voters: readonly string[], flags: readonly string[]): Promise<void> {
  const first = site.host("n1");
  const subject = site.host(subjectName);
  for (const host of voters.map((name) => site.host(name))) {
    host.start(host === first ? [] : joinFlags);
    await host.reachLeader();
  }
  const token = await first.fetch("POST", "/tokens/till", { perms: ["replicate", "query", "execute"] });
  subject.put(tokenFile, JSON.parse(token).secret);
  subject.start(flags);
  await subject.reachLeader();
  await first.fetch("POST", "/db/execute", ["CREATE TABLE sales(item, note)"]);
  await first.fetch("POST", "/databases/dropped");
  await first.fetch("DELETE", "/databases/dropped");
  await first.fetch("POST", "/erase");
  await subject.send("GET", "/db/changes", {}, 1_000);
  await sell(site, first, "shared");
}

/** Only the node has the last writes, and `moreEntries` before them. The cluster is recovered without it. */
async function recoverWithout(site: Site, moreEntries: number): Promise<void> {
  const names = ["n1", "n2", subjectName];
  await found(site, ["n1", "n2"], joinFlags);
  site.host("n2").node.kill();
  for (let nth = 1; nth <= moreEntries; nth++)
    await site.host("n1").fetch("POST", "/db/execute", [`PRAGMA user_version = ${nth}`]);
  await sell(site, site.host("n1"), "lost");
  site.killAll();
  site.host("n1").restore(new Map());
  const peers = JSON.stringify(names.map((id) => ({ id, address: `${id}:4002` })));
  for (const name of names) site.host(name).put("data/raft/peers.json", peers);
  for (const name of ["n1", "n2"]) site.host(name).start();
  await sell(site, site.host("n2"), "new");
}

/** The only voter comes back from an older image of its disk, and takes other writes. */
async function contradict(site: Site, flags: readonly string[]): Promise<void> {
  const hub = site.host("n1");
  await found(site, ["n1"], flags);
  const image = hub.disk;
  await sell(site, hub, "lost");
  site.killAll();
  hub.restore(image);
  hub.start();
  await sell(site, hub, "new");
}

/** The node stops and its hard state is destroyed, while the others go on. */
async function damage(site: Site, voters: readonly string[], flags: readonly string[]): Promise<void> {
  const subject = site.host(subjectName);
  await found(site, voters, flags);
  subject.node.kill();
  subject.put("data/hard-state", subject.node.disk.bytes("data/hard-state").fill(0xff));
  await sell(site, site.host("n1"), "new");
}

/** The node is away while the cluster takes a few writes and clears its log, so that a snapshot differs in some pages only. */
async function fallBehind(site: Site, flags: readonly string[]): Promise<void> {
  const hub = site.host("n1");
  const subject = site.host(subjectName);
  await found(site, ["n1"], flags);
  await hub.fetch("POST", "/db/execute", ["CREATE TABLE stock AS SELECT randomblob(100000)"]);
  await site.sim.sleep(settleMs);
  await subject.fetch("POST", "/snapshot");
  subject.node.kill();
  await sell(site, hub, "new");
  await hub.fetch("POST", "/databases/dropped");
  await hub.fetch("DELETE", "/databases/dropped");
  await hub.send("POST", "/erase", {}, settleMs);
}

const usual = { others: ["n1"], mayServe: [], savedAs: null, keepsVote: false, needsRepair: false } as const;

const survivor = (position: string, moreEntries: number, passes: RegExp): Procedure => ({
  ...usual,
  name: `survivor-${position}`,
  others: ["n1", "n2"],
  flags: [],
  mayServe: ["old"],
  savedAs: /^data\/before-recovery-.*\.sqlite$/,
  passes,
  keepsVote: true,
  prepare: (site) => recoverWithout(site, moreEntries),
});

const contradicted = (role: string, flags: readonly string[]): Procedure => ({
  ...usual,
  name: `contradicted-${role}`,
  flags,
  mayServe: ["old"],
  savedAs: /^data\/replaced.*\.sqlite$/,
  passes: /^data\/replacement$/,
  prepare: (site) => contradict(site, flags),
});

const damaged = (role: string, flags: readonly string[]): Procedure => ({
  ...usual,
  name: `damaged-${role}`,
  flags,
  passes: /^data\/raft\/set-aside$/,
  prepare: (site) => damage(site, ["n1"], flags),
});

const behind = (role: string, flags: readonly string[]): Procedure => ({
  ...usual,
  name: `behind-${role}`,
  flags,
  mayServe: ["shared"],
  passes: /^data\/image-\d+\.patch$/,
  prepare: (site) => fallBehind(site, flags),
});

export const procedures: readonly Procedure[] = [
  // The leader's snapshot can replace a shorter log, but a longer one has to be discarded first.
  survivor("behind", 0, /^data\/snapshot$/),
  survivor("ahead", 20, /^data\/raft\/superseded$/),
  contradicted("replica", replicaFlags),
  contradicted("guest", guestFlags),
  behind("replica", replicaFlags),
  behind("guest", guestFlags),
  damaged("replica", replicaFlags),
  damaged("guest", guestFlags),
  {
    ...usual,
    name: "repair",
    others: ["n1", "n2"],
    flags: ["-join=n1:4002,n2:4002"],
    passes: /^data\/damaged-1\//,
    needsRepair: true,
    prepare: (site) => damage(site, ["n1", "n2"], joinFlags),
  },
];

export const procedureNames = procedures.map(({ name }) => name);
