import { type Mutant, three } from "./mutant.ts";

/** Bugs in the handling of disks that hang. */
export const diskMutants: readonly Mutant[] = [
  {
    name: "hung-leader-stays",
    about: "a leader whose disk hangs blocks all writes, although the other voters are healthy",
    file: "src/core/consensus/raft/leader.ts",
    from: "if (hasMajority(server.voters, isHealthy)) resign(server, role);",
    to: "",
    where: three,
    seedsMax: 30,
  },
  {
    name: "hung-leader-always-resigns",
    about: "a leader whose disk hangs steps down although the other disks hang too",
    file: "src/core/consensus/raft/leader.ts",
    from: 'if (role.name !== "leader" || role.transfer !== null) return;',
    to: 'if (role.name !== "leader") return;\n  if (ticks >= options.diskStallTicks) resign(server, role);\n  if (server.role !== role) return;',
    where: three,
    seedsMax: 60,
  },
  {
    name: "slow-leader-stays",
    about: "a leader whose syncs each take seconds stays, because none of them counts as a hang",
    file: "src/core/consensus/raft/leader.ts",
    from: "return counts ? leader.diskLag.ticks : 0;",
    to: "return 0;",
    where: three,
    seedsMax: 60,
  },
  {
    name: "transfer-waits-for-hung-disk",
    about: "a leadership transfer waits for a group of writes whose sync hangs",
    file: "src/core/consensus/node/cluster-node.ts",
    from: "this.#transfer.tryStart(true);",
    to: "this.#transfer.tryStart();",
    where: three,
    seedsMax: 60,
  },
  {
    name: "voter-syncs-on-main-thread",
    about: "a voter takes the write lease, so that one slow sync stops its heartbeats and causes an election",
    file: "src/core/storage/threads/inline-writes.ts",
    from: " || this.#events.isInQuorum();",
    to: ";",
    where: { ...three, hangsAfterSmallWrites: true },
    seedsMax: 160,
  },
  {
    name: "segment-recorded-before-sync",
    about: "a new segment is recorded before it is on disk, so that a power loss makes a sound node refuse to start",
    file: "src/core/storage/files/log-writer.ts",
    from: "    spares.ask();",
    to: "    saveLogEnd(this.#options, { segment: this.#segment, sizeBytes: this.#capacity });\n    spares.ask();",
    where: { voters: 1, replicas: 0, httpThreads: 0, suffers: "power loss" },
    seedsMax: 160,
  },
];
