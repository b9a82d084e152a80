/**
 * Notices that a node which never votes has another history than its leader, whose disk has lost writes or come back from an image.
 *
 * Usually a message names another term for a committed entry, or an entry doesn't fit the pages. But a leader that has also forgotten
 * its term uses that term again, and its log then looks like a part of this node's. So a member asks a leader that seems to be behind
 * for its commit index, and compares checksums with a leader that has sent no pages since they got in touch.
 *
 * An entry carries the checksum that the database has once the entry is applied, but not the one before. So an entry that overwrites
 * everything that differs fits, and the lost writes go unnoticed. Holding entries back until the checksums are compared would close that
 * gap, but delay every replica after every reconnection.
 *
 * This class gathers that evidence, and retries a member's replacement until it succeeds. A guest leaves both to its hub.
 */
import { logIndex, type NodeId } from "../../base/mod.ts";
import type { EntryId, Message } from "../../consensus/raft/mod.ts";
import type { Logger } from "../../ports/mod.ts";
import type { CopyHost } from "./copy-host.ts";

type CheckedNode = Pick<CopyHost, "node" | "cluster" | "network" | "store" | "nowMs">;

/** The part of `CopyKeeper` that acts on the evidence. */
interface CheckedCopy {
  readonly needsReplacement: boolean;
  contradict(reason: string): void;
  replace(from: NodeId, snapshot: EntryId): Promise<string | null>;
}

const callOptions = { timeoutMs: 10_000 };
const pauseMsMin = 500;
const pauseMsMax = 60_000;

export class HistoryCheck {
  readonly #host: CheckedNode;
  readonly #copy: CheckedCopy;
  readonly #log: Logger;
  /** The database's checksum when the leader got in touch. Null once both are known to have the same pages. */
  #unconfirmed: bigint | null = null;
  /** The highest that the leader has named since it got in touch. Its latest message may have been overtaken by a heartbeat. */
  #leaderCommit = logIndex(0);
  /** The leader is asked nothing before this time, which is infinite while an attempt runs. */
  #nextAttemptMs = 0;
  #pauseMs = pauseMsMin;

  constructor(host: CheckedNode, copy: CheckedCopy, log: Logger) {
    this.#host = host;
    this.#copy = copy;
    this.#log = log;
  }

  /** Whether the node is known to have the same pages as its leader. */
  get isConfirmed(): boolean {
    return this.#unconfirmed !== this.#host.store.history.shape.checksum;
  }

  /** Called for each message, before the node receives it. */
  heard(message: Message): void {
    const { node, cluster, store } = this.#host;
    if (message.type !== "append-entries" || message.term < cluster.term) return;
    const { from, term, leaderCommit } = message;
    const isNewContact = cluster.leader !== from || cluster.term !== term;
    if (isNewContact || leaderCommit > this.#leaderCommit) this.#leaderCommit = leaderCommit;
    // A leader soon commits an entry of its own term, and refuses to describe this snapshot until then.
    const newest = { index: this.#leaderCommit, term };
    if (this.#copy.needsReplacement) return void this.#attempt(() => this.#replace(from, newest));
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
      if (index < commitIndex) this.#copy.contradict(`it has committed ${index} entries, and this node ${commitIndex}`);
    } else {
      const answer = await network.call(address, "snapshot-describe", newest, callOptions);
      if (answer.type !== "answered") return false;
      if (answer.value.checksum === checksum) this.#unconfirmed = null;
      else this.#copy.contradict(`it has other pages after entry ${commitIndex}`);
    }
    return this.#copy.needsReplacement ? this.#replace(from, newest) : true;
  }

  async #replace(from: NodeId, newest: EntryId): Promise<boolean> {
    const error = await this.#copy.replace(from, newest);
    if (error !== null) this.#log.log("store", `failed to copy the database of ${from}, will try again: ${error}`);
    return error === null;
  }
}
