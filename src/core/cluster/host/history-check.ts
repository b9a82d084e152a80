/**
 * Notices that a node which never votes has another history than its leader, whose disk has lost writes or come back from an image.
 *
 * Usually a message names another term for a committed entry, or an entry doesn't fit the pages. But a leader that has also forgotten
 * its term uses that term again, and its log then looks like a part of this node's. So a member asks a leader that seems to be behind
 * for its commit index, and compares checksums with a leader that has sent no pages since they got in touch.
 *
 * A contradicted node takes no more messages, and serves its copy until that is replaced. A member sees to the replacement itself.
 */
import { logIndex, type NodeId } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { ClusterNode, ClusterState } from "../../consensus/node/mod.ts";
import type { AppendEntries, EntryId, Message } from "../../consensus/raft/mod.ts";
import type { Network } from "../../peers/transport/mod.ts";
import type { Logger } from "../../ports/mod.ts";
import type { OpenStore } from "./open-store.ts";

interface CheckedNode {
  readonly node: ClusterNode;
  readonly cluster: ClusterState;
  readonly network: Network;
  readonly store: OpenStore;
  nowMs(): number;
  peerGone(id: NodeId): void;
  replaceCopy(from: NodeId, snapshot: EntryId): Promise<string | null>;
}

const callOptions = { timeoutMs: 10_000 };
const pauseMsMin = 500;
const pauseMsMax = 60_000;

export class HistoryCheck {
  readonly #host: CheckedNode;
  readonly #config: Config;
  readonly #log: Logger;
  #isContradicted = false;
  /** The database's checksum when the leader got in touch. Null once both are known to have the same pages. */
  #unconfirmed: bigint | null = null;
  /** The highest that the leader has named since it got in touch. Its latest message may have been overtaken by a heartbeat. */
  #leaderCommit = logIndex(0);
  /** The leader is asked nothing before this time, which is infinite while an attempt runs. */
  #nextAttemptMs = 0;
  #pauseMs = pauseMsMin;

  constructor(host: CheckedNode, config: Config, log: Logger) {
    this.#host = host;
    this.#config = config;
    this.#log = log;
  }

  get isContradicted(): boolean {
    return this.#isContradicted;
  }

  get neverVotes(): boolean {
    return !this.#config.voter && this.#host.cluster.own?.voter !== true;
  }

  get #isMember(): boolean {
    if (this.#host.cluster.isGuest) return false;
    return this.#host.cluster.own !== null || this.#config.join.length > 0 || this.#config.discovery !== null;
  }

  /** Returns whether the node may receive the message. */
  admits(message: Message): boolean {
    if (!this.neverVotes) return true;
    const { node, cluster } = this.#host;
    // The survivors of a recovery have their own procedure, whether they vote or not.
    const isSurvivor = this.#isMember && (node.isContradictedBy(message) || node.mayLoseEntriesTo(message));
    if (!isSurvivor && node.isCommitDeniedBy(message)) this.contradict("it lacks entries that were committed");
    if (this.#isMember && message.type === "append-entries" && message.term >= cluster.term) this.#heard(message);
    return !this.#isContradicted;
  }

  /** Has a node that has lost its copy get a whole one. Replaying the leader's log instead would show old states, and reuse no page. */
  requireCopy(): void {
    this.#isContradicted = true;
  }

  contradict(reason: string): void {
    if (this.#isContradicted) return;
    this.#isContradicted = true;
    this.#log.log("store", `the leader contradicts this node's copy, which is served until it is replaced: ${reason}`);
    // The leader's indexes say nothing about this copy, so no read may rely on them.
    const { leader } = this.#host.cluster;
    if (leader !== null) this.#host.peerGone(leader);
  }

  #heard({ from, term, leaderCommit }: AppendEntries): void {
    const { node, cluster, store } = this.#host;
    const isNewContact = cluster.leader !== from || cluster.term !== term;
    if (isNewContact || leaderCommit > this.#leaderCommit) this.#leaderCommit = leaderCommit;
    // A leader soon commits an entry of its own term, and refuses to describe this snapshot until then.
    const newest = { index: this.#leaderCommit, term };
    if (this.#isContradicted) return void this.#attempt(() => this.#replace(from, newest));
    const { checksum } = store.history.shape;
    if (isNewContact || newest.index < node.commitIndex) this.#unconfirmed = checksum;
    // Storing pages verifies the checksum of the whole database.
    if (this.#unconfirmed !== checksum) this.#unconfirmed = null;
    else if (node.commitTerm === term && newest.index <= node.commitIndex)
      void this.#attempt(() => this.#compare(from, newest));
  }

  /** Runs one attempt at a time, and backs off while they resolve with false. */
  async #attempt(run: () => Promise<boolean>): Promise<void> {
    if (this.#host.nowMs() < this.#nextAttemptMs) return;
    this.#nextAttemptMs = Number.POSITIVE_INFINITY;
    this.#pauseMs = (await run()) ? pauseMsMin : Math.min(2 * this.#pauseMs, pauseMsMax);
    this.#nextAttemptMs = this.#host.nowMs() + this.#pauseMs;
  }

  async #compare(from: NodeId, newest: EntryId): Promise<boolean> {
    const { node, cluster, network, store } = this.#host;
    const { commitIndex } = node;
    const { checksum } = store.history.shape;
    const address = network.addressOf(from) ?? cluster.addressOf(from);
    if (address === null) return false;
    if (newest.index < commitIndex) {
      const answer = await network.call(address, "node-meta", {}, callOptions);
      if (answer.type !== "answered" || answer.value.leader?.id !== from || cluster.term !== newest.term) return false;
      // Neither is proof alone: a message can be overtaken, and the answer counts only entries that the leader has synced.
      const index = Math.max(answer.value.commitIndex, this.#leaderCommit);
      if (index < commitIndex) this.contradict(`it has committed ${index} entries, and this node ${commitIndex}`);
    } else {
      const answer = await network.call(address, "snapshot-describe", newest, callOptions);
      if (answer.type !== "answered") return false;
      if (answer.value.checksum === checksum) this.#unconfirmed = null;
      else this.contradict(`it has other pages after entry ${commitIndex}`);
    }
    return this.#isContradicted ? this.#replace(from, newest) : true;
  }

  async #replace(from: NodeId, newest: EntryId): Promise<boolean> {
    const error = await this.#host.replaceCopy(from, newest);
    if (error !== null) this.#log.log("store", `failed to copy the database of ${from}, will try again: ${error}`);
    return error === null;
  }
}
