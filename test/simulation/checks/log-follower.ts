import { type Hasher, type LogIndex, logIndex } from "../../../src/core/base/mod.ts";
import type {
  CommittedEntry,
  CommittedLog,
  LogSubscription,
  Snapshot,
  Snapshots,
} from "../../../src/core/service/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import type { Thread } from "../harness/thread.ts";
import { DatabaseCopy } from "./database-copy.ts";
import type { RaftSafety } from "./raft-safety.ts";

/** The parts of a node that capabilities use. */
export interface FollowedNode {
  readonly committedLog: CommittedLog;
  readonly snapshots: Snapshots;
}

/** Entries as followers of any node have received them, by index. */
export type ReceivedEntries = Map<LogIndex, CommittedEntry>;

/** Chance that a follower is slow with an entry, and for how long at most. */
const slowChance = 0.03;
const slowMsMax = 3_000;
/** Chance that it brings its copy up to date after an entry. */
const refreshChance = 0.1;
const retryMs = 50;

/**
 * Follows the committed log of one machine through all its processes, and keeps a copy of the database from snapshots and
 * changed pages. Checks that every committed entry comes once, in order and alike on all nodes, and that they name every
 * changed page.
 */
export class LogFollower {
  /** While set, every entry refreshes the copy, because a node may still commit one of its own, such as for `PRAGMA optimize`. */
  isFinishing = false;
  readonly #sim: Simulation;
  readonly #safety: RaftSafety;
  readonly #name: string;
  readonly #received: ReceivedEntries;
  readonly #rng: Rng;
  readonly #copy: DatabaseCopy;
  /** Everything up to here was received, or is in the copy. */
  #index = logIndex(0);
  #process: { readonly node: FollowedNode; readonly thread: Thread } | null = null;
  #subscription: LogSubscription | null = null;

  constructor(sim: Simulation, hasher: Hasher, safety: RaftSafety, name: string, received: ReceivedEntries) {
    this.#sim = sim;
    this.#safety = safety;
    this.#name = name;
    this.#received = received;
    this.#rng = sim.rng(`follower of ${name}`);
    this.#copy = new DatabaseCopy(hasher);
  }

  hasReceived(index: number): boolean {
    return this.#subscription !== null && this.#subscription.index >= index;
  }

  /** Whether the copy is the database after the last entry that was received. */
  get hasCopied(): boolean {
    return this.#copy.isCurrent;
  }

  /** Checksum of the copy. */
  get checksum(): bigint {
    return this.#copy.checksum;
  }

  /** Goes on with a new process of the machine. */
  async follow(node: FollowedNode, thread: Thread): Promise<void> {
    this.#process = { node, thread };
    this.#subscription = null;
    while (this.#subscription === null) {
      const subscription = node.committedLog.follow(this.#index, {
        committed: (entry) => this.#committed(entry),
        compacted: () => {
          this.#sim.coverage.hit("slow follower told");
          this.#checkCompacted();
          return this.follow(node, thread);
        },
      });
      if (subscription !== "compacted") this.#subscription = subscription;
      else {
        this.#checkCompacted();
        await this.#copyWhole(node.snapshots);
      }
    }
  }

  /** Brings the copy up to date if no entry comes any more. */
  finish(): void {
    this.isFinishing = true;
    this.#process?.thread.at(this.#sim.nowMs, () => this.#refresh());
  }

  async #committed(entry: CommittedEntry): Promise<void> {
    this.#check(entry);
    this.#index = entry.index;
    this.#copy.note(entry);
    if (this.#rng.chance(slowChance)) await this.#sleep(this.#rng.random() * slowMsMax);
    if (this.#rng.chance(refreshChance) || this.isFinishing) await this.#refresh();
  }

  #check(entry: CommittedEntry): void {
    const { index, term } = entry;
    const committedIndex = this.#safety.commitIndexOf(this.#name);
    if (index > committedIndex)
      this.#fail("followers receive committed entries only", `entry ${index}; committed are ${committedIndex}`);
    if (index <= this.#index)
      this.#fail("followers receive every entry once", `entry ${index} after entry ${this.#index}`);
    for (let missed = this.#index + 1; missed < index; missed++)
      if (this.#safety.changesDatabase(missed))
        this.#fail("followers receive every entry", `entry ${index} after ${this.#index}, without ${missed}`);
    const known = this.#received.get(index);
    this.#received.set(index, entry);
    if (this.#safety.termOf(index) !== term || (known !== undefined && !isSame(known, entry)))
      this.#fail("followers of all nodes receive the same entries", `entry ${index} of term ${term} differs`);
  }

  #checkCompacted(): void {
    const start = this.#safety.logStartOf(this.#name);
    if (this.#index >= start)
      this.#fail(
        "followers lose their place only if the log begins later",
        `at ${this.#index}, and it begins at ${start}`,
      );
  }

  /** Takes the place of what could not be followed. */
  async #copyWhole(snapshots: Snapshots): Promise<void> {
    for (;;) {
      const snapshot = snapshots.open();
      const isCopied = snapshot !== null && (await this.#copy.replace(snapshot));
      snapshot?.release();
      if (isCopied) {
        this.#sim.coverage.hit("follower begins with a snapshot");
        this.#checkCopy(snapshot);
        this.#index = snapshot.index;
        return;
      }
      await this.#sleep(retryMs);
    }
  }

  /** Reads the changed pages, if the newest database is the one after the last entry that was received. */
  async #refresh(): Promise<void> {
    const snapshot = this.#process?.node.snapshots.open() ?? null;
    if (snapshot === null) return;
    if (snapshot.checksum === this.#copy.checksumDue && (await this.#copy.refresh(snapshot))) {
      this.#sim.coverage.hit("copy refreshed by changed pages");
      this.#checkCopy(snapshot);
    }
    snapshot.release();
  }

  #checkCopy({ index, checksum }: Snapshot): void {
    let last = index;
    while (last > 0 && !this.#safety.changesDatabase(last)) last = logIndex(last - 1);
    const entryChecksum = this.#received.get(last)?.checksum ?? checksum;
    if (this.#copy.checksum !== checksum || entryChecksum !== checksum)
      this.#fail(
        "a copy of snapshot and changed pages is the database",
        `at ${index}: checksum ${this.#copy.checksum}, snapshot ${checksum}, entry ${last} ${entryChecksum}`,
      );
  }

  /** In the process: without it nobody wakes up. */
  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#process?.thread.at(this.#sim.nowMs + ms, resolve);
    });
  }

  #fail(property: string, message: string): never {
    const violation = new Violation(property, `${this.#name}: ${message}`);
    // An error of a follower ends only its own subscription.
    this.#sim.fail(violation);
    throw violation;
  }
}

function isSame(left: CommittedEntry, right: CommittedEntry): boolean {
  const { pages, ...rest } = left;
  const { pages: otherPages, ...otherRest } = right;
  const text = (entry: typeof rest): string => Object.values(entry).join();
  return text(rest) === text(otherRest) && pages.toString() === otherPages.toString();
}
