import type { Mutant } from "./mutant.ts";

const onSlowLinks = { where: { voters: null, replicas: null, hasSlowLinks: true }, seedsMax: 40 } as const;

export const edgeMutants: readonly Mutant[] = [
  {
    name: "ping-waits-behind-entry",
    about: "a connection that is busy with a large entry is closed as dead, and the entry starts again",
    file: "src/core/peers/transport/peer-connection.ts",
    from: "if (this.#liveness.isReportDue(nowMs, !this.#isGuestLink)) this.#pong();",
    to: "",
    ...onSlowLinks,
  },
  {
    name: "arriving-entry-is-no-contact",
    about: "a large entry causes an election, because the heartbeats wait behind it",
    file: "src/core/consensus/raft/raft.ts",
    from: "leaderSending(server, input.id);",
    to: "",
    ...onSlowLinks,
  },
  {
    name: "chunks-expire-in-queue",
    about: "the chunks of a snapshot time out while they are on their way, and are requested again",
    file: "src/core/cluster/replication/snapshot-receiver.ts",
    from: "isTransfer: true",
    to: "isTransfer: false",
    ...onSlowLinks,
  },
  {
    name: "dead-replica-keeps-pin",
    about: "a replica that dies during its copy holds back the leader's checkpoints",
    file: "src/core/consensus/raft/leader.ts",
    from: "withdrawOffer(server, progress);",
    to: "resendOffer(server, leader, id);",
    ...onSlowLinks,
  },
  {
    name: "slow-replica-keeps-pin",
    about: "the leader's log grows for as long as a slow replica copies",
    file: "src/core/cluster/replication/snapshot-server.ts",
    from: "return index > snapshot.index && heldBytes",
    to: "return index < snapshot.index && heldBytes",
    ...onSlowLinks,
  },
  {
    name: "lease-ends-before-first-response",
    about: "voters that are 600 ms apart never keep a leader",
    file: "src/core/consensus/raft/leader.ts",
    from: "server.nowTick + electionTicks",
    to: "server.nowTick",
    ...onSlowLinks,
  },
  {
    name: "entries-resent-during-image",
    about: "the entries after a load are sent again and again while the follower downloads its file",
    file: "src/core/cluster/replication/snapshot-receiver.ts",
    from: "message.term === awaited.term &&",
    to: "message.term < awaited.term &&",
    ...onSlowLinks,
  },
  {
    name: "chunks-sent-in-bursts",
    about: "a download from the leader starves the other voters of heartbeats",
    file: "src/core/peers/transport/peer-connection.ts",
    from: "this.#pacer.reported(report.bytesPerMs)",
    to: "this.#pacer.reported(Infinity)",
    ...onSlowLinks,
  },
];
