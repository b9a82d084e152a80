import type { Hasher } from "../../../src/core/base/mod.ts";
import type { ClusterNode, NodeEffect, NodeEvent } from "../../../src/core/consensus/node/mod.ts";
import type { Member, Message, RoleName } from "../../../src/core/consensus/raft/mod.ts";
import { EntryKind, hasDifferences } from "../../../src/core/storage/log/mod.ts";
import type { FromEngine } from "../../../src/core/storage/work/mod.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { CommittedRows } from "./committed-rows.ts";
import { CoverageProbes } from "./coverage-probes.ts";
import { type LoggedBody, LogMirror, type ReadFile } from "./log-mirror.ts";
import { PromiseKeeping } from "./promise-keeping.ts";
import { RecordedChanges } from "./recorded-changes.ts";
import { type RowCopies, sameRows } from "./row-copies.ts";

/** A node that became leader. */
export interface Election {
  readonly term: number;
  readonly name: string;
  readonly timeMs: number;
  /** The cluster's commit index then. */
  readonly commitIndex: number;
}

/** The state of one node, from its disk and its state machine. */
class NodeRecord {
  readonly mirror: LogMirror;
  role: RoleName = "follower";
  term = 0;
  /** The leader as this node knows it. */
  leader: string | null = null;
  /** The last readable index. */
  commitIndex = 0;
  /** The commit index of its Raft. */
  raftCommitIndex = 0;
  /** Entries up to here have been compared with those that others have committed. */
  comparedIndex = 0;
  checkpointIndex = 0;
  /** How often it has recovered its log. */
  recoveries = 0;
  members: readonly Member[] = [];
  /** Hard states on their way to the disk, by job ID, and the one on the disk. */
  readonly saves = new Map<number, HardState>();
  saved: HardState = { term: 0, votedFor: null };

  constructor(mirror: LogMirror) {
    this.mirror = mirror;
  }
}

/** The promises in a node's hard state. */
interface HardState {
  readonly term: number;
  readonly votedFor: string | null;
}

/** Steps after which a leader's commit index may have grown. */
const committing: ReadonlySet<string> = new Set(["received", "executed", "logged", "change", "recovered"]);

/**
 * Checks Raft's safety properties (Figure 3) at every step, with a view of all disks and nodes. It also checks that no
 * message promises anything that is not on disk yet.
 */
export class RaftSafety {
  readonly #sim: Simulation;
  readonly #hasher: Hasher;
  readonly #records = new Map<string, NodeRecord>();
  /** Logs of lost disks, by node and data directory. Their entries were there when they were counted. */
  readonly #lost = new Map<string, LogMirror>();
  readonly #leaders = new Map<number, string>();
  readonly #chains = new Map<string, bigint>();
  /** Kinds of the entries, by index and term. */
  readonly #kinds = new Map<string, number>();
  readonly #committed: { readonly term: number; readonly chain: bigint }[] = [{ term: 0, chain: 0n }];
  readonly #changes = new RecordedChanges();
  readonly #copies: RowCopies;
  /** Entries that are not committed, by index and term. */
  readonly #ahead = new Map<string, { readonly kind: number; readonly body: LoggedBody }>();
  readonly #rows = new CommittedRows((index) => this.termOf(index));
  readonly elections: Election[] = [];
  readonly #promises: PromiseKeeping;
  readonly #probes: CoverageProbes;

  constructor(sim: Simulation, hasher: Hasher, copies: RowCopies) {
    this.#sim = sim;
    this.#copies = copies;
    this.#hasher = hasher;
    this.#promises = new PromiseKeeping((violation) => this.#end(violation));
    this.#probes = new CoverageProbes(sim.coverage);
  }

  /** The highest index that any node knows as committed. */
  get commitIndex(): number {
    return this.#committed.length - 1;
  }

  /** The leader of the newest term that had one, if it still sees itself as leader. */
  get leader(): string | null {
    // A delayed vote may elect a leader of an old term, so the last election may not have the newest term.
    const newest = this.#leaders.get(Math.max(0, ...this.#leaders.keys())) ?? null;
    return newest !== null && this.isLeader(newest) ? newest : null;
  }

  /** Returns the last index that the node can show. */
  commitIndexOf(name: string): number {
    return this.#records.get(name)?.commitIndex ?? 0;
  }

  recoveriesOf(name: string): number {
    return this.#record(name).recoveries;
  }

  lastIndexOf(name: string): number {
    return this.#records.get(name)?.mirror.lastIndex ?? 0;
  }

  /** Returns the last entry that the node's log need not have any more. */
  logStartOf(name: string): number {
    const { checkpointIndex, mirror } = this.#record(name);
    return Math.max(checkpointIndex, mirror.baseIndex);
  }

  /** Returns the term of a committed entry. */
  termOf(index: number): number {
    return this.#committed[index]?.term ?? 0;
  }

  /** Returns whether a committed entry changes the database. Of a transaction in parts, only the last one does. */
  changesDatabase(index: number): boolean {
    const kind = this.#kinds.get(`${index}/${this.termOf(index)}`);
    return kind === EntryKind.pages || kind === EntryKind.image;
  }

  /** Handles a node's answer that there are row changes after this entry. */
  changesRecorded(since: number): void {
    const entry = this.#committed[since];
    if (entry === undefined || !this.#changes.isOnAfter(entry))
      this.#fail("row changes can be had after the entry that a node names", `entry ${since}`);
  }

  /** Returns whether the cluster has recorded row changes ever since this entry. */
  hasRecordedSince(index: number): boolean {
    const newest = this.#committed.at(-1);
    return newest !== undefined && this.#changes.areOnSince(index, newest);
  }

  /** See `CommittedRows`. */
  rowsOf(index: number): ReturnType<CommittedRows["of"]> {
    return this.#rows.of(index);
  }

  /** Describes a node for the report of a failure. */
  describe(name: string): string {
    const { role, term, leader, commitIndex, mirror, members } = this.#record(name);
    const ids = members.map(({ id, voter }) => (voter ? id : `(${id})`)).join(" ");
    return `${role} of ${leader ?? "nobody"} in ${term}, log ${mirror.lastIndex}, commit ${commitIndex}/${this.commitIndex}, members ${ids}`;
  }

  isLeader(name: string): boolean {
    return this.#records.get(name)?.role === "leader";
  }

  /** Returns the cluster's members as the node knows them. */
  membersOf(name: string): readonly Pick<Member, "id" | "voter" | "address">[] {
    return this.#records.get(name)?.members ?? [];
  }

  /** Handles an empty disk. */
  wiped(name: string): void {
    const { mirror, members } = this.#record(name);
    const dir = members.find(({ id }) => id === name)?.dataDirId;
    if (dir !== undefined) this.#lost.set(`${name}/${dir}`, mirror);
    this.#forget(name);
  }

  #forget(name: string): void {
    this.#records.delete(name);
    this.#promises.wiped(name);
    this.#probes.wiped(name);
  }

  /** Handles the end of its process. */
  ended(name: string): void {
    const record = this.#records.get(name);
    if (record !== undefined) record.role = "follower";
  }

  written(name: string, path: string, bytes: Uint8Array, position: number, read: ReadFile): void {
    this.#record(name).mirror.written(path, bytes, position, read);
    this.#probes.written(name, path);
  }

  synced(name: string, path: string): void {
    this.#record(name).mirror.synced(path);
    if (!path.endsWith("/damaged/raft/node.json.new")) return;
    if (this.membersOf(name).some(({ id, voter }) => id === name && voter))
      this.#fail("promises outlive crashes", `the voter ${name} has set its data aside`);
    // It keeps its data directory ID and may be promoted, so only its new log counts from now on.
    this.#forget(name);
  }

  engineOutput(name: string, message: FromEngine): void {
    this.#probes.engineOutput(name, message);
    this.#record(name).mirror.engineOutput(message, (index) => {
      const known = this.#committed[index];
      if (known === undefined)
        this.#fail("State Machine Safety", `${name} has a snapshot of entry ${index}, which nobody has committed`);
      return known.chain;
    });
  }

  /** Checks a step of the node's state machine. */
  stepped(name: string, node: ClusterNode, event: NodeEvent, effects: readonly NodeEffect[]): void {
    const record = this.#record(name);
    const committedIndex = this.commitIndex;
    const { role, term, members, mirror } = record;
    this.#probes.stepped(name, { role, term, members, lastIndex: mirror.lastIndex }, event, effects);
    record.checkpointIndex = node.checkpointIndex;
    if (event.type === "recovered") this.#recovered(name, record, event);
    else if (event.type === "hard-state-saved") {
      record.saved = record.saves.get(event.jobId) ?? record.saved;
      record.saves.delete(event.jobId);
    }
    for (const effect of effects) {
      switch (effect.type) {
        case "tell-role":
          this.#told(name, record, effect);
          break;
        case "tell-configuration":
          record.members = effect.latest.configuration.members;
          break;
        case "save-hard-state":
          record.saves.set(effect.jobId, { term: effect.term, votedFor: effect.votedFor });
          break;
        case "send":
        case "send-ahead":
          this.#sent(name, record, effect.message);
          break;
        case "commit":
          record.commitIndex = effect.through;
          this.#compare(name, record);
          break;
      }
    }
    const durableIndexOf = (other: string): number => this.#records.get(other)?.mirror.durableIndex ?? 0;
    this.#promises.stepped(name, node, event, effects, { committedIndex, durableIndexOf });
    if (record.role === "leader" && committing.has(event.type)) this.#backed(name, record, node);
  }

  #recovered(name: string, record: NodeRecord, event: Extract<NodeEvent, { type: "recovered" }>): void {
    record.role = "follower";
    record.saves.clear();
    record.recoveries++;
    if (event.commitIndex > this.commitIndex)
      this.#fail(
        "a restart shows no uncommitted entry",
        `${name} shows entry ${event.commitIndex}; committed are ${this.commitIndex}`,
      );
    record.commitIndex = event.commitIndex;
    record.raftCommitIndex = event.commitIndex;
    record.comparedIndex = Math.min(event.checkpointIndex, event.commitIndex);
    const { term, votedFor } = event.hardState;
    const { saved } = record;
    const keeps =
      term > saved.term || (term === saved.term && (saved.votedFor === null || votedFor === saved.votedFor));
    if (!keeps)
      this.#fail(
        "promises outlive crashes",
        `${name} had saved ${describe(saved)}, and has found ${describe({ term, votedFor })}`,
      );
    record.saved = { term, votedFor };
    this.#compare(name, record);
  }

  #told(name: string, record: NodeRecord, { role, term, leader }: Extract<NodeEffect, { type: "tell-role" }>): void {
    const isElected = role === "leader" && (record.role !== "leader" || record.term !== term);
    record.role = role;
    record.term = term;
    record.leader = leader;
    if (!isElected) return;
    record.raftCommitIndex = record.commitIndex;
    const other = this.#leaders.get(term);
    if (other !== undefined) this.#fail("Election Safety", `${other} and ${name} lead term ${term}`);
    this.#leaders.set(term, name);
    // A delayed vote may elect a leader of an old term. It need not have entries that later leaders committed.
    const index = Math.min(
      this.commitIndex,
      ...this.elections.filter((other) => other.term > term).map((other) => other.commitIndex),
    );
    this.elections.push({ term, name, timeMs: this.#sim.nowMs, commitIndex: this.commitIndex });
    this.#sim.line(name, `leads term ${term}`);
    this.#sim.coverage.hit("election");
    const { mirror } = record;
    if (mirror.baseIndex <= index && mirror.entry(index)?.chain !== this.#committed[index]?.chain)
      this.#fail("Leader Completeness", `${name}, leader of term ${term}, lacks entry ${index}, which is committed`);
  }

  /** Checks that everything a message promises is on disk. */
  #sent(name: string, record: NodeRecord, message: Message): void {
    const { saved, mirror } = record;
    const { term } = message;
    if (message.type === "request-vote-response" && message.voteGranted) {
      if (saved.term !== term || saved.votedFor !== message.to)
        this.#fail(
          "votes are on the disk before they leave",
          `${name} votes for ${message.to} in ${term}, and has saved ${describe(saved)}`,
        );
    } else if (message.type === "append-entries-response" && message.success) {
      if (message.matchIndex > mirror.durableIndex)
        this.#fail(
          "entries are on the disk before they are acknowledged",
          `${name} says ${message.matchIndex}, its disk has ${mirror.durableIndex}`,
        );
    } else if (message.type === "install-snapshot-response" && message.matchIndex > mirror.durableIndex)
      this.#fail(
        "entries are on the disk before they are acknowledged",
        `${name} says ${message.matchIndex}, its disk has ${mirror.durableIndex}`,
      );
    if (term > saved.term && message.type !== "pre-vote")
      this.#fail(
        "terms are on the disk before they are used",
        `${name} sends ${message.type} of term ${term}, and has saved ${describe(saved)}`,
      );
  }

  /** State Machine Safety: no node ever takes another entry for committed at an index. */
  #compare(name: string, record: NodeRecord): void {
    const { mirror } = record;
    while (record.comparedIndex < record.commitIndex) {
      const index = ++record.comparedIndex;
      const entry = mirror.entry(index);
      if (entry === null) {
        if (index > mirror.baseIndex)
          this.#fail("State Machine Safety", `${name} takes ${index} for committed, which it doesn't have`);
        continue;
      }
      const known = this.#committed[index];
      if (known === undefined && index === this.#committed.length) {
        this.#committed.push({ term: entry.term, chain: entry.chain });
        this.#copy(index, entry.term);
      } else if (known?.chain !== entry.chain)
        this.#fail(
          "State Machine Safety",
          `${name} has entry ${index} of term ${entry.term}, others have committed one of term ${known?.term}`,
        );
    }
  }

  #copy(index: number, term: number): void {
    const key = `${index}/${term}`;
    const entry = this.#ahead.get(key);
    this.#ahead.delete(key);
    const fault = entry === undefined ? null : this.#copies.committed(index, entry.kind, entry.body);
    if (fault !== null) this.#fail(sameRows, `entry ${index}: ${fault}`);
  }

  /** Checks that a leader's committed entries are on the disks of a majority. */
  #backed(name: string, record: NodeRecord, node: ClusterNode): void {
    const { commitIndex, latest, hardState } = node.raftStatus;
    if (commitIndex <= record.raftCommitIndex) return;
    record.raftCommitIndex = commitIndex;
    const voters = latest.configuration.members.filter(({ voter }) => voter);
    const holders = voters.filter(({ id, dataDirId: dir }) => {
      const mirror = this.#lost.get(`${id}/${dir}`) ?? this.#records.get(id)?.mirror;
      if (mirror === undefined) return false;
      if (mirror.baseIndex >= commitIndex) return true;
      return mirror.durableIndex >= commitIndex && mirror.entry(commitIndex)?.term === hardState.term;
    });
    if (holders.length * 2 <= voters.length)
      this.#fail(
        "what is committed is on most disks",
        `${name} takes ${commitIndex} for committed in term ${hardState.term}; of ${namesOf(voters)} those have it: ${namesOf(holders)}`,
      );
  }

  #record(name: string): NodeRecord {
    let record = this.#records.get(name);
    if (record === undefined) {
      record = new NodeRecord(
        new LogMirror(this.#hasher, (entry, before, kind, body) => {
          const { index, term, chain } = entry;
          const fault = this.#changes.wrote(entry, before, kind, body.bytes);
          if (kind === EntryKind.pages && hasDifferences(body.bytes)) this.#sim.coverage.hit("differences logged");
          if (kind === EntryKind.part && hasDifferences(body.bytes)) this.#sim.coverage.hit("differences in a part");
          if (this.#changes.isOnAfter(before) && !this.#changes.isOnAfter(entry))
            this.#sim.coverage.hit("row changes no longer recorded");
          if (fault !== null) this.#fail("entries are as the settings before them demand", `${name}: ${fault}`);
          if (kind === EntryKind.part && !this.isLeader(name))
            this.#sim.coverage.hit("part of a transaction replicated");
          const key = `${index}/${term}`;
          const known = this.#chains.get(key);
          if (known !== undefined && known !== chain)
            this.#fail("Log Matching", `two logs differ at entry ${index} of term ${term}; one is that of ${name}`);
          this.#chains.set(key, chain);
          this.#kinds.set(key, kind);
          if (index > this.commitIndex) this.#ahead.set(key, { kind, body });
          this.#rows.wrote(index, term, kind, body.bytes);
        }),
      );
      this.#records.set(name, record);
    }
    return record;
  }

  #fail(property: string, message: string): never {
    this.#end(new Violation(property, message));
  }

  #end(violation: Violation): never {
    // Running code may catch the error.
    this.#sim.fail(violation);
    throw violation;
  }
}

const namesOf = (members: readonly Member[]): string => members.map(({ id }) => id).join(" ");

const describe = ({ term, votedFor }: HardState): string => `term ${term}, vote for ${votedFor ?? "nobody"}`;
