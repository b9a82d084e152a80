import { join } from "node:path";
import type { Hasher } from "../../../src/core/base/mod.ts";
import type { Rng } from "../../support/rng.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import type { HistoryFile } from "./history.ts";
import { Member } from "./member.ts";
import { openRoad, PeerProxies, type Road } from "./peer-proxy.ts";

/** A node's report in /status. */
export interface NodeState {
  readonly isLeader: boolean;
  readonly term: number;
  readonly commitIndex: number;
  readonly lastIndex: number;
  /** IDs of the members in its configuration. */
  readonly members: readonly string[];
}

/** A cluster of real processes and the network between them. */
export class Cluster {
  readonly history: HistoryFile;
  readonly proxies: PeerProxies;
  readonly members: readonly Member[];
  /** Members for the whole run. Others join and leave. */
  readonly residents: readonly Member[];
  readonly disks: ReadonlyMap<string, SmallDisk>;

  private constructor(
    history: HistoryFile,
    proxies: PeerProxies,
    members: readonly Member[],
    residents: readonly Member[],
    disks: ReadonlyMap<string, SmallDisk>,
  ) {
    this.history = history;
    this.proxies = proxies;
    this.members = members;
    this.residents = residents;
    this.disks = disks;
  }

  /**
   * Creates members without starting them. `runtimes` has one for each member; the first `residents` of them form the
   * cluster.
   */
  static async make(
    tempDir: string,
    runtimes: readonly RuntimeName[],
    residents: number,
    history: HistoryFile,
    hasher: Hasher,
    rng: Rng,
  ): Promise<Cluster> {
    const proxies = new PeerProxies(hasher, rng);
    const members: Member[] = [];
    const disks = new Map<string, SmallDisk>();
    for (const [at, runtime] of runtimes.entries()) {
      const id = `n${at + 1}`;
      const member = await Member.make(id, runtime, tempDir, history);
      const disk = SmallDisk.mount(join(tempDir, id));
      if (disk !== null) disks.set(id, disk);
      await proxies.listen(id, member.proxyPort, member.raftPort);
      member.isWanted = at < residents;
      members.push(member);
    }
    return new Cluster(history, proxies, members, members.slice(0, residents), disks);
  }

  /** Nodes that should be members now. */
  get wanted(): readonly Member[] {
    return this.members.filter(({ isWanted }) => isWanted);
  }

  get up(): readonly Member[] {
    return this.wanted.filter(({ isUp }) => isUp);
  }

  /** Addresses that a node may send its join to. */
  addressesBut(member: Member): string {
    return this.wanted
      .filter((other) => other !== member)
      .map(({ address }) => address)
      .join(",");
  }

  /** Flags with which a node joins, also after a restart. */
  joinFlags(member: Member): readonly string[] {
    return [
      // The node gives up only if there is no leader for longer than any run.
      ...["-join", this.addressesBut(member), "-join-attempts", "10000", "-join-interval", "1s"],
      ...(member.isReplica ? ["-raft-non-voter"] : []),
    ];
  }

  /** Flags for a restart. A node that may never have joined tries again. */
  startFlags(member: Member): readonly string[] {
    return member.isNew || !this.residents.includes(member) ? this.joinFlags(member) : [];
  }

  /** Starts all members for the first time. */
  form(): void {
    const addresses = this.residents.map(({ address }) => address).join(",");
    for (const member of this.residents) {
      member.isNew = false;
      member.start(["-bootstrap-expect", String(this.residents.length), "-join", addresses]);
    }
  }

  /** Sets the links between these nodes and those. */
  setRoads(from: readonly Member[], to: readonly Member[], road: Road = openRoad): void {
    for (const one of from) {
      for (const other of to) if (one !== other) this.proxies.setRoad(one.id, other.id, road);
    }
  }

  /** Returns null if there is no response in time. */
  async state(member: Member, limitMs = 1_000): Promise<NodeState | null> {
    if (!member.isUp) return null;
    try {
      const response = await fetch(`${member.url}/status?key=store`, { signal: AbortSignal.timeout(limitMs) });
      const store = (await response.json()) as StoreStatus;
      return {
        isLeader: store.raft.state === "Leader",
        term: store.raft.term,
        commitIndex: store.raft.commit_index,
        lastIndex: store.raft.last_log_index,
        members: store.nodes.map(({ id }) => id),
      };
    } catch {
      return null;
    }
  }

  /** Returns the node that reports itself as leader in the highest term, or null. */
  async leader(): Promise<Member | null> {
    const states = await Promise.all(this.wanted.map(async (member) => ({ member, state: await this.state(member) })));
    let leader: Member | null = null;
    let term = -1;
    for (const { member, state } of states) {
      if (state === null || !state.isLeader || state.term <= term) continue;
      leader = member;
      term = state.term;
    }
    return leader;
  }

  /** Sends a request that is not part of the history. Returns the status, or 0 if there was no answer. */
  async ask(member: Member, method: string, path: string, body: string | null, limitMs: number): Promise<Answer> {
    try {
      const response = await fetch(`${member.url}${path}`, {
        method,
        ...(body === null ? {} : { body, headers: { "content-type": "application/json" } }),
        signal: AbortSignal.timeout(limitMs),
      });
      return { status: response.status, text: await response.text() };
    } catch (error) {
      return { status: 0, text: String(error) };
    }
  }

  /** Asks running nodes repeatedly to remove a node. Returns false if none could in this time. */
  async remove(member: Member, limitMs: number): Promise<boolean> {
    const endMs = performance.now() + limitMs;
    for (let round = 0; performance.now() < endMs; round++) {
      const others = this.up.filter((other) => other !== member);
      const via = others[round % Math.max(1, others.length)];
      if (via !== undefined) {
        const removed = await this.ask(via, "DELETE", "/remove", JSON.stringify({ id: member.id }), 5_000);
        if (removed.status === 200) return true;
      }
      await new Promise((resolve) => setTimeout(resolve, 300));
    }
    return false;
  }

  /** Ends all processes. */
  async close(): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    this.proxies.close();
    for (const disk of this.disks.values()) disk.unmount();
  }
}

export interface Answer {
  readonly status: number;
  readonly text: string;
}

interface StoreStatus {
  readonly nodes: readonly { readonly id: string }[];
  readonly raft: {
    readonly state: string;
    readonly term: number;
    readonly commit_index: number;
    readonly last_log_index: number;
  };
}
