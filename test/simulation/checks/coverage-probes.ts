import type { NodeEffect, NodeEvent } from "../../../src/core/consensus/node/mod.ts";
import type { Message } from "../../../src/core/consensus/raft/mod.ts";
import type { FromEngine } from "../../../src/core/storage/work/mod.ts";
import type { Coverage } from "../harness/coverage.ts";

type Of<Union, Type> = Extract<Union, { readonly type: Type }>;

/** A node before the current step. */
export interface NodeBefore {
  readonly role: string;
  readonly term: number;
  readonly members: readonly { readonly id: string; readonly voter: boolean }[];
  /** The end of its log, including entries that are not on disk yet. */
  readonly lastIndex: number;
}

/** Finds rare states of a cluster in the inputs and outputs of the nodes and in the engines' messages. */
export class CoverageProbes {
  readonly #coverage: Coverage;
  /** Nodes that have a part of another node's database on their disks. */
  readonly #fetching = new Set<string>();
  /** The checkpoint with which each node has last started. */
  readonly #startedAt = new Map<string, number>();
  #hadLeader = false;

  constructor(coverage: Coverage) {
    this.#coverage = coverage;
  }

  wiped(name: string): void {
    this.#fetching.delete(name);
  }

  written(name: string, path: string): void {
    if (/\/(?:fetch|patch)\.tmp$/.test(path)) this.#fetching.add(name);
  }

  engineOutput(name: string, message: FromEngine): void {
    if (message.type === "recovered") {
      this.#startedAt.set(name, message.checkpointIndex);
      if (message.log.start.index < message.checkpointIndex) this.#hit("entries kept across a restart");
    }
    if (message.type === "snapshot-installed" && message.entryFrames.beneath !== undefined)
      this.#hit("snapshot installed as a patch");
    if (message.type !== "entries") return;
    const { entries } = message;
    this.#hit(
      entries === null
        ? "entries gone that a follower wants"
        : "entries read from the disk for a follower that is behind",
    );
    if (entries !== null && entries.first <= (this.#startedAt.get(name) ?? 0))
      this.#hit("follower served from entries kept across a restart");
  }

  stepped(name: string, before: NodeBefore, event: NodeEvent, effects: readonly NodeEffect[]): void {
    this.#happened(event, before);
    for (const effect of effects) this.#decided(name, before, event, effect);
  }

  #happened(event: NodeEvent, { role }: NodeBefore): void {
    switch (event.type) {
      case "received":
        this.#received(event.message, role);
        break;
      case "read-index":
        this.#hit("index asked for by another node");
        break;
      case "read-at":
        this.#hit("linearizable read on a follower");
        break;
      case "snapshot-missed":
        this.#hit("snapshot missed");
        break;
      case "snapshot-unsent":
        this.#hit("snapshot that can't be offered");
        break;
      case "peer-gone":
        this.#hit("leader's process noticed to be gone");
        break;
    }
  }

  #received(message: Message, role: string): void {
    if (message.type === "pre-vote-response" && !message.voteGranted) this.#hit("pre-vote refused");
    if (message.type === "request-vote-response" && !message.voteGranted) this.#hit("vote refused");
    if (message.type === "append-entries-response" && !message.success && role === "leader")
      this.#hit("logs found to differ");
    if (message.type === "timeout-now") this.#hit("heir told to stand for election");
  }

  #decided(name: string, before: NodeBefore, event: NodeEvent, effect: NodeEffect): void {
    switch (effect.type) {
      case "send-ahead":
        this.#hit("heartbeat ahead of entries");
        break;
      case "tell-role":
        this.#told(before, event, effect);
        break;
      case "tell-configuration":
        if (before.role === "leader") this.#configured(before, effect);
        break;
      case "store":
        if (effect.truncateFrom !== null) this.#hit("conflicting entries cut off");
        if (hasImages(effect.bodies)) this.#hit("loaded database sent to a follower");
        break;
      case "truncate":
        if (effect.from <= before.lastIndex) this.#hit("entries cut off that nobody else had");
        break;
      case "fetch-snapshot":
        this.#hit(this.#fetching.has(name) ? "snapshot fetched on from where it stopped" : "snapshot fetched");
        break;
      case "restore":
        this.#hit("snapshot installed");
        this.#fetching.delete(name);
        break;
      case "discard-snapshot":
        this.#hit("snapshot fetched in vain");
        this.#fetching.delete(name);
        break;
      case "release":
        if (before.role !== "leader") this.#hit("write of a deposed leader found committed");
        break;
      case "drop":
        this.#hit("write of a deposed leader found never to have been");
        break;
      case "lose":
        this.#hit("write whose fate nobody knows");
        break;
      case "decline":
        this.#hit(`declined: ${effect.reason}`);
        break;
    }
  }

  #told({ role, term }: NodeBefore, event: NodeEvent, now: Of<NodeEffect, "tell-role">): void {
    if (now.role === "pre-candidate" && role !== "pre-candidate") this.#hit("pre-vote");
    if (now.role === "leader" && role !== "leader" && this.#hadLeader) this.#hit("leader after a leader");
    if (now.role === "leader") this.#hadLeader = true;
    if (role !== "leader" || now.role === "leader") return;
    if (now.term > term) this.#hit("leader deposed by a higher term");
    else if (event.type === "tick") this.#hit("leader steps down whom nobody answers");
    else this.#hit("leader that was removed steps down");
  }

  #configured({ members }: NodeBefore, { latest, joining }: Of<NodeEffect, "tell-configuration">): void {
    if (joining !== null) this.#hit("new voter caught up first");
    const now = latest.configuration.members;
    const isIn = (id: string): boolean => members.some((member) => member.id === id);
    for (const { id, voter } of now) if (!isIn(id)) this.#hit(voter ? "voter joined" : "replica joined");
    for (const { id, voter } of members)
      if (!now.some((member) => member.id === id)) this.#hit(voter ? "voter removed" : "replica removed");
  }

  #hit(name: string): void {
    this.#coverage.hit(name);
  }
}

const hasImages = (bodies: unknown): boolean =>
  typeof bodies === "object" &&
  bodies !== null &&
  "images" in bodies &&
  Array.isArray(bodies.images) &&
  bodies.images.length > 0;
