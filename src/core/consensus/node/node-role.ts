import { type LogIndex, logIndex, type NodeId, type Term, term } from "../../base/mod.ts";
import {
  type IndexedConfiguration,
  isOnlyVoter,
  isVoter,
  type Member,
  type RaftOutput,
  type RoleName,
} from "../raft/mod.ts";
import type { NodeEffect } from "./node-effect.ts";

/** The node's role, and the cluster's members. Reports changes to the host. */
export class NodeRole {
  readonly #id: NodeId;
  readonly #effects: NodeEffect[];
  #role: RoleName = "follower";
  #term = term(0);
  #leader: NodeId | null = null;
  #latest: IndexedConfiguration = { index: logIndex(0), configuration: { members: [] } };
  #joining: Member | null = null;
  #isTicking = false;
  #isSharing = false;
  /** Index of the first commit in the current leadership; null if there was none. */
  #firstCommitIndex: LogIndex | null = null;

  constructor(id: NodeId, effects: NodeEffect[]) {
    this.#id = id;
    this.#effects = effects;
  }

  get name(): RoleName {
    return this.#role;
  }

  get leads(): boolean {
    return this.#role === "leader";
  }

  get term(): Term {
    return this.#term;
  }

  get leader(): NodeId | null {
    return this.#leader;
  }

  get hasVote(): boolean {
    return isVoter(this.#latest.configuration, this.#id);
  }

  get isOnlyVoter(): boolean {
    return isOnlyVoter(this.#latest.configuration, this.#id);
  }

  /** True if the node is a leader with followers to replicate to. */
  get isSharing(): boolean {
    return this.#isSharing;
  }

  /** Returns true if leadership was lost. */
  became({ role, term: of, leader }: Extract<RaftOutput, { type: "became" }>): boolean {
    const { leads: led } = this;
    this.#role = role;
    this.#term = of;
    this.#leader = leader;
    if (!led) this.#firstCommitIndex = null;
    this.#updateSharing();
    this.#report();
    return led && !this.leads;
  }

  configured({ latest, joining }: Extract<RaftOutput, { type: "configured" }>): void {
    this.#latest = latest;
    this.#joining = joining;
    this.#effects.push({ type: "tell-configuration", latest, joining });
    this.#updateSharing();
    if (this.#isTicking !== this.#needsTicks) this.#report();
  }

  committed(index: LogIndex): void {
    if (this.leads) this.#firstCommitIndex ??= index;
  }

  /** Returns whether an entry from the current term of leadership is readable here, and with it every write ever acknowledged. */
  hasCommittedInTerm(readableIndex: LogIndex): boolean {
    return this.#firstCommitIndex !== null && this.#firstCommitIndex <= readableIndex;
  }

  /** False for the leader of a single-node cluster. */
  get #needsTicks(): boolean {
    return !this.leads || this.#hasOthers;
  }

  get #hasOthers(): boolean {
    return this.#joining !== null || this.#latest.configuration.members.some(({ id }) => id !== this.#id);
  }

  #report(): void {
    this.#isTicking = this.#needsTicks;
    this.#effects.push({
      type: "tell-role",
      role: this.#role,
      term: this.#term,
      leader: this.#leader,
      ticking: this.#isTicking,
    });
  }

  /** Makes the engine report entries before their sync whenever there are followers to send them to. */
  #updateSharing(): void {
    const isOn = this.leads && this.#hasOthers;
    if (isOn === this.#isSharing) return;
    this.#isSharing = isOn;
    this.#effects.push({ type: "share-entries", isOn });
  }
}
