import { createHasher, logIndex, type NodeId, nodeId, term } from "../../../../src/core/base/mod.ts";
import type { JoinAddresses } from "../../../../src/core/cluster/discovery/mod.ts";
import { Formation, type FormationOutcome } from "../../../../src/core/cluster/membership/formation.ts";
import type { Config } from "../../../../src/core/config/mod.ts";
import { ClusterState } from "../../../../src/core/consensus/node/cluster-state.ts";
import {
  type Configuration,
  configuration,
  isOtherDataDir,
  type Member,
  noConfiguration,
} from "../../../../src/core/consensus/raft/mod.ts";
import type { IncomingCall, OutgoingReply } from "../../../../src/core/peers/transport/call-types.ts";
import { PeerNetwork } from "../../../../src/core/peers/transport/peer-network.ts";
import type { CallName } from "../../../../src/core/peers/wire/mod.ts";
import type { ChangeResult } from "../../../../src/core/requests/local/mod.ts";
import { compression } from "../../../../src/runtime/shared/compression.ts";
import { configOf } from "../../../support/config-fixture.ts";
import { Loopback } from "../../peers/transport/loopback.ts";

const hasher = await createHasher();

export const configFrom = (flags: string): Config => configOf(flags.split(" ").filter((flag) => flag !== ""));

/** Nodes with a network and without a log. The test sets the leader and the configuration. */
export class Machines {
  readonly harness = new Loopback();
  readonly nodes = new Map<string, Machine>();
  /** The addresses that DNS returns, not those that the nodes advertise. */
  readonly listed: string[] = [];

  async add(name: string, flags: string, known: Configuration = noConfiguration): Promise<Machine> {
    const machine = new Machine(
      this,
      configFrom(`-node-id ${name} -http-addr ${name}:4001 -raft-addr ${name}:4002 ${flags}`),
      known,
    );
    this.nodes.set(name, machine);
    await machine.network.listen();
    return machine;
  }

  /** Sets the leader and the configuration on every node, as replication would. */
  lead(leader: NodeId, of: Configuration): void {
    for (const member of of.members) {
      const { id } = member;
      const node = this.nodes.get(id);
      const cluster = isOtherDataDir(member, { dataDirId: node?.nonce }) ? undefined : node?.cluster;
      const role = id === leader ? "leader" : "follower";
      cluster?.setConfiguration({
        type: "tell-configuration",
        latest: { index: logIndex(1), configuration: of },
        joining: null,
      });
      cluster?.setRole({ type: "tell-role", role, term: term(1), leader, ticking: true });
    }
  }
}

export class Machine {
  readonly cluster: ClusterState;
  readonly network: PeerNetwork;
  readonly formation: Formation;
  readonly copy: { problem: string | null } = { problem: null };
  readonly stop = new AbortController();
  readonly output: string[] = [];
  readonly clusterIds: string[] = [];
  readonly nonce: string;
  readonly credentials = { own: null };
  readonly joinAddresses: JoinAddresses;
  /** Nodes that have asked to join. */
  readonly joined: Member[] = [];
  readonly removed = new Set<string>();
  /** How many of the next joining nodes are removed before they learn that they have joined. */
  removesNext = 0;
  /** The reason with which it refuses joins while it leads. */
  refusal: string | null = null;
  clusterId: () => string | null = () => null;
  commitIndex = () => logIndex(1);
  readonly committedConfiguration: () => Configuration;
  isRestoring = () => false;
  isDownloading = () => false;
  foundingRefusal = async (): Promise<string | null> => null;
  isOpen = true;
  end: FormationOutcome | null = null;
  readonly #machines: Machines;

  constructor(machines: Machines, config: Config, members: Configuration) {
    const { harness } = machines;
    this.#machines = machines;
    const { nodeId: id, raftAddress, join } = config;
    const known = config.discovery === null ? join : machines.listed;
    this.joinAddresses = {
      known,
      areFounders: config.discovery === null,
      update: async () => undefined,
      status: () => null,
    };
    this.nonce = id;
    this.committedConfiguration = () => members;
    this.cluster = new ClusterState(id, members);
    const log = { log: (_module: string, text: string) => this.output.push(text) };
    const ports = { clock: harness.clock, timers: harness.timers };
    this.network = new PeerNetwork(
      { ...ports, compression, peers: harness.peers() },
      {
        id,
        dataDirId: id,
        address: raftAddress.text,
        listenHost: raftAddress.host,
        listenPort: raftAddress.port ?? 0,
        connectTimeoutMs: 1_000,
        tls: null,
        hasher,
        clusterId: () => this.clusterId(),
      },
      { raft: () => {}, called: (name, call) => this.#called(name, call), memberStopped: () => {}, log: () => {} },
    );
    const entropy = { fill: (into: Uint8Array) => into.fill(harness.prng.below(256)) };
    this.formation = new Formation(this, config, { ...ports, entropy, hasher, log }, this.stop.signal);
  }

  run(): void {
    this.formation.run().then((end) => {
      this.end = end;
    });
  }

  bootstrap(clusterId: string, of: Configuration) {
    this.clusterIds.push(clusterId);
    const [first] = of.members;
    // The first founder writes the entry, and a majority has it soon.
    if (first !== undefined) this.#machines.harness.later(50, () => this.#machines.lead(first.id, of));
    return Promise.resolve({ type: "completed" } as const);
  }

  recordSelf(): Promise<ChangeResult> {
    return Promise.resolve({ type: this.cluster.role === "leader" ? "done" : "not-leader" });
  }

  async #called<N extends CallName>(name: N, call: IncomingCall<N>): Promise<OutgoingReply<N>> {
    const answered = { type: "answered", value: {}, body: null } as OutgoingReply<N>;
    if (!this.isOpen) return { type: "failed", error: { type: "not-open" } };
    if (name === "read-index") {
      const value = { index: this.removed.has(call.from.id) ? null : logIndex(1) };
      return { type: "answered", value, body: null } as OutgoingReply<N>;
    }
    const { args } = call as IncomingCall<"join" | "notify">;
    if ("nonce" in args) {
      const code = this.formation.notified(args);
      if (code !== null) return { type: "failed", error: { type: "refused", message: "in no compared words", code } };
    } else {
      const { role, id, leaderMember } = this.cluster;
      if (role !== "leader") return { type: "failed", error: { type: "not-leader", leader: leaderMember } };
      if (this.refusal !== null) return { type: "failed", error: { type: "refused", message: this.refusal } };
      this.joined.push(args);
      if (this.removesNext-- > 0) return answered;
      const members = configuration([
        ...this.cluster.configuration.members.filter((member) => member.id !== args.id),
        args,
      ]);
      if (members.ok) this.#machines.lead(id, members.value);
      else return { type: "failed", error: { type: "refused", message: members.error } };
    }
    return answered;
  }
}

export const voter = (name: string): Member => ({ id: nodeId(name), address: `${name}:4002`, voter: true });
export const replica = (name: string): Member => ({ ...voter(name), voter: false });
export const formed = { type: "formed" };
