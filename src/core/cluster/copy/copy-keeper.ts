/**
 * Owns the state of a running node's copy: it gathers facts, lets `copy-state.ts` decide, and acts.
 *
 * It never deletes data itself, because other threads use the files. It leaves a mark in the data directory and has the node restarted,
 * and the next start acts on that mark (`startup.ts`). A crash at any point thus leaves either the old copy, or a mark that finishes the work.
 */
import { type DatabaseIdentity, type LogIndex, messageOf, type NodeId, type Outcome } from "../../base/mod.ts";
import type { Config } from "../../config/mod.ts";
import type { EntryId, Message } from "../../consensus/raft/mod.ts";
import { isDiskFull, type Logger, type RuntimePorts } from "../../ports/mod.ts";
import type { CommitMark } from "../../storage/files/mod.ts";
import { repairAdvice } from "../../storage/log/mod.ts";
import type { Identity } from "../identity/mod.ts";
import type { FetchedSnapshot } from "../replication/mod.ts";
import { CopyAge } from "./copy-age.ts";
import type { CopyHost } from "./copy-host.ts";
import {
  type CopyScope,
  decideScope,
  hasLeftovers,
  isMarkedMisfit,
  markMisfit,
  readScope,
  recordScope,
} from "./copy-scope.ts";
import {
  type CopyEvent,
  type CopyState,
  decideMessage,
  isReplacing,
  type MessageFacts,
  type MessageThreat,
  needsReplacement,
  nextState,
  standingOf,
} from "./copy-state.ts";
import type { DamagePolicy } from "./damage-policy.ts";
import { HistoryCheck } from "./history-check.ts";
import { type LostEntries, readLostEntries } from "./lost-entries.ts";
import { leaveMark } from "./marks.ts";
import { notOpen, Replacement } from "./replacement.ts";
import {
  isRecordedReplica,
  markDamaged,
  mayVote,
  type Pledge,
  ReplicaRecord,
  unlessFileError,
} from "./replica-record.ts";
import { hasSurvivorCopy, saveDatabase, savedCopyRules } from "./saved-copies.ts";

export interface CopyKeeperOptions {
  readonly ports: Pick<RuntimePorts, "files" | "clock" | "timers">;
  readonly config: Config;
  readonly log: Logger;
  readonly identity: Identity;
  readonly startedMonotonicMs: number;
  readonly damagePolicy: DamagePolicy;
  /** Asks the engine to save a commit mark. `markSaved` must be called when it has. */
  saveMark(mark: CommitMark): void;
  download(from: NodeId, at: EntryId, signal: AbortSignal): Promise<Outcome<FetchedSnapshot>>;
  /** Called once the next start is certain to discard the data of a survivor, or to adopt a replacement. */
  restart(cause: "survivor" | "replacement"): void;
  fail(reason: string, isDamage?: true): void;
}

export interface CopyStatus {
  readonly ageMs: number | null;
  readonly hasLeader: boolean;
  readonly problem?: string;
}

const leaderAnswerMsMax = 2_000;
const copyAgainAdvice = "This node needs no repair: it copies the database again as soon as it reaches its cluster";
const damagedCopyProblem =
  "this node's copy is damaged, so it serves only the intact pages, and copies the database again once it reaches its cluster";
const lostCopyProblem = "this node's copy was damaged, so it serves nothing until it has copied the database again";
const misfitProblem = (dir: string): string =>
  `this guest's token is for another database than the one in ${dir}, so it keeps that data but serves none of it. ` +
  "Give it a token for the former database, or delete the directory. Before you delete it, get the pending writes with " +
  `DELETE /outbox/held and GET /outbox, stop the guest, and save its copy with quolite check -salvage FILE ${dir}`;

export class CopyKeeper {
  /** Why the copy gets no updates, if that needs an operator. It is cleared when a leader appears. */
  problem: string | null = null;
  /** Returns what a guest has to say about confirmed writes that its hub has lost, or null. */
  lossProblem: () => string | null = () => null;
  readonly age: CopyAge;
  /** As of the start, because the old copy is served until the end of the run that replaces it. */
  readonly lostEntries: LostEntries;
  readonly #host: CopyHost;
  readonly #options: CopyKeeperOptions;
  readonly #historyCheck: HistoryCheck;
  readonly #replacement: Replacement;
  #state: CopyState = { type: "following" };
  /** Null until the log is recovered. */
  #record: ReplicaRecord | null = null;
  /** Whether the node has had a copy before this run, as far as that is needed to tell an empty database from a missing one. */
  #hadCopy = false;
  #scope: CopyScope = { type: "all-databases" };
  #isMisfit = false;

  constructor(host: CopyHost, options: CopyKeeperOptions) {
    const { node, cluster } = host;
    this.#host = host;
    this.#options = options;
    cluster.watch(() => {
      if (cluster.leader === null) return;
      this.problem = null;
      this.#replacement.problem = null;
    });
    this.age = new CopyAge({ node, cluster, saveMark: options.saveMark }, options.ports);
    this.lostEntries = readLostEntries(options.ports.files, options.config.dataDir);
    this.#historyCheck = new HistoryCheck(host, this, options.log);
    this.#replacement = new Replacement(host, options);
  }

  // What others may know

  get status(): CopyStatus {
    const { age, misfit } = this;
    const isNamed = misfit !== null && this.problem?.includes(misfit) === true;
    const unsaved = this.#replacement.problem;
    const problems = [
      isNamed ? null : misfit,
      this.#damageProblem,
      this.problem,
      unsaved,
      this.#host.disk.problem,
      this.lossProblem(),
    ];
    const problem = problems.filter((one) => one !== null).join("; ") || null;
    return { ageMs: age.ms, hasLeader: this.#host.cluster.leader !== null, ...(problem !== null && { problem }) };
  }

  get #damageProblem(): string | null {
    if (this.isLost) return lostCopyProblem;
    return this.#state.type === "damaged" ? damagedCopyProblem : null;
  }

  /** Why a guest serves none of its data, if its token is for another database. See `copy-scope.ts`. */
  get misfit(): string | null {
    return this.#isMisfit ? misfitProblem(this.#options.config.dataDir) : null;
  }

  /** False while the node lacks the copy that it has had. It then refuses all requests. */
  get serves(): boolean {
    return this.#host.node.commitIndex > 0 || !this.#hadCopy;
  }

  /** Whether clients may read the copy. A new node that replays its leader's log begins with an empty database, so it has to catch up first. */
  get isReadable(): boolean {
    const { commitIndex, checkpointIndex } = this.#host.node;
    return !this.#isMisfit && commitIndex > 0 && (checkpointIndex > 0 || this.age.wasEverCurrent);
  }

  /** Which databases the copy is of. It is known once the log is recovered. */
  get scope(): CopyScope {
    return this.#scope;
  }

  /** Whether this run only fetches a database in place of a damaged one. */
  get isLost(): boolean {
    return standingOf(this.#state).type === "lost";
  }

  /** Whether the node ignores its leader until `replace` succeeds. */
  get needsReplacement(): boolean {
    return needsReplacement(this.#state);
  }

  /** False if the node has given up its data for its cluster's, so that a backup must not take its place. */
  get mayRestore(): boolean {
    const { ports, config } = this.#options;
    if (this.isLost) return false;
    return this.#host.cluster.term === 0 || !hasSurvivorCopy(ports.files, config.dataDir);
  }

  // Events of the node

  /** Called once Raft has started from the log. Returns the cluster that a lost copy belonged to, if that is known. */
  logRecovered(): string | null {
    const { ports, config, identity, log } = this.#options;
    const record = new ReplicaRecord(this.#host, ports.files, config, identity);
    this.#record = record;
    this.#hadCopy = record.hadCopy || (this.#host.node.commitIndex === 0 && !this.mayRestore);
    if (config.hub !== null) {
      this.#scope = readScope(ports.files, config.dataDir) ?? this.#scope;
      this.#isMisfit = isMarkedMisfit(ports.files, config.dataDir);
    }
    if (!record.isCopyLost) return null;
    this.#state = { type: "lost" };
    log.log("store", lostCopyProblem);
    return record.clusterId;
  }

  membersChanged(): void {
    this.#record?.update();
  }

  /** Makes the node keep its data like a voter, ahead of its promotion. Returns false while its copy is in doubt, or its disk is full. */
  pledge(pledge: Pledge): boolean {
    const isSound = this.#state.type === "following" && (this.#mayVote || this.#historyCheck.isConfirmed);
    try {
      return isSound && this.#record?.pledge(pledge) === true;
    } catch (error) {
      this.#options.fail(`failed to prepare this node's promotion: ${messageOf(error)}`);
      return false;
    }
  }

  markSaved(): void {
    this.age.saved();
    this.#record?.update();
  }

  snapshotInstalled(): void {
    // The archived row changes may come from entries that the leader lacks.
    if (standingOf(this.#state).type !== "following") this.#host.toBackground({ type: "drop-rows" });
    this.#change({ type: "snapshot-installed" });
  }

  /** Called when the engine refuses the leader's entries, because they don't fit this node's pages. */
  entriesRefused(reason: string): void {
    if (this.#mayVote) this.#options.fail(reason);
    else this.contradict(reason);
  }

  // Damage

  /** Called when a read has met a corrupt page. Returns null if the run has to end, and otherwise resolves to the error for that read. */
  pageDamaged(reason: string): Promise<string> | null {
    if (!this.#healsItself) return null;
    const error = this.explain(reason);
    if (this.#state.type === "following") this.#options.log.log("store", error);
    this.#change({ type: "damaged", reason });
    if (this.#state.type !== "damaged") return null;
    return this.#endIfLeaderAnswers().then(() => error);
  }

  /** The link may have died unnoticed. If it works, the restart begins before the failed read can be retried, so that the retry waits for the new copy. */
  async #endIfLeaderAnswers(): Promise<void> {
    const { cluster, network } = this.#host;
    const address = cluster.leader && (network.addressOf(cluster.leader) ?? cluster.addressOf(cluster.leader));
    if (address === null) return;
    const answer = await network.call(address, "node-meta", {}, { timeoutMs: leaderAnswerMsMax });
    if (answer.type === "answered" && this.#host.isOpen) this.#endIfDamaged();
  }

  /** Storage advises a repair, because it doesn't know whether its node votes. */
  explain(damage: string): string {
    return this.#healsItself ? damage.replace(repairAdvice, copyAgainAdvice) : damage;
  }

  /** Called when damage has ended the run. Returns whether the next run will set the data aside and copy it again. */
  damaged(): "restart" | "stop" {
    const { ports, config, damagePolicy } = this.#options;
    return damagePolicy.copiesAgain && markDamaged(ports.files, config) ? "restart" : "stop";
  }

  get #healsItself(): boolean {
    const { ports, config, damagePolicy } = this.#options;
    return damagePolicy.copiesAgain && unlessFileError(() => isRecordedReplica(ports.files, config), false);
  }

  #endIfDamaged(): void {
    if (this.#state.type === "damaged") this.#options.fail(this.#state.reason, true);
  }

  // Messages from other nodes

  /** Returns whether Raft may receive the message. */
  admits(message: Message): boolean {
    const mayVote = this.#mayVote;
    if (mayVote && this.needsReplacement) this.#change({ type: "promoted" });
    const facts = this.#factsOf(message, mayVote);
    const decision = decideMessage(this.#state, facts);
    if (decision === "contradict") this.contradict("it lacks entries that were committed");
    const isChecked = !mayVote && facts.isMember && !isReplacing(this.#state) && this.#state.type !== "damaged";
    if (isChecked) this.#historyCheck.heard(message);
    if (decision === "save-first") void this.#saveBeforeReceiving(message);
    if (decision === "discard-data") this.#discard();
    if (decision === "copy-again") this.#endIfDamaged();
    return decision === "deliver";
  }

  #factsOf(message: Message, mayVote: boolean): MessageFacts {
    const { node, isOpen } = this.#host;
    return {
      isFromLeader: message.type === "append-entries" || message.type === "install-snapshot",
      threat: this.#threatOf(message),
      deniesCommit: !mayVote && node.isCommitDeniedBy(message),
      isMember: this.#isMember,
      isOpen,
      commitIndex: node.commitIndex,
    };
  }

  #threatOf(message: Message): MessageThreat {
    const { node } = this.#host;
    if (node.isContradictedBy(message)) return "recovery-lacks";
    return node.mayLoseEntriesTo(message) ? "recovery-may-lack" : "none";
  }

  get #mayVote(): boolean {
    return this.#record?.mayVote ?? mayVote(this.#options.config, this.#host.cluster, this.#options.identity);
  }

  get #isMember(): boolean {
    const { cluster } = this.#host;
    const { join, discovery } = this.#options.config;
    return !cluster.isGuest && (cluster.own !== null || join.length > 0 || discovery !== null);
  }

  // A survivor of a recovery

  async #saveBeforeReceiving(message: Message): Promise<void> {
    const host = this.#host;
    const { ports, config, log, fail } = this.#options;
    const risk = `node ${message.from} leads the recovered cluster, and may lack entries that this node has`;
    const index = host.node.commitIndex;
    this.#change({ type: "save-began" });
    try {
      const path = await saveDatabase(host.snapshots, ports.files, config.dataDir, "recovery");
      log.log(
        "store",
        `${risk}. This node's database is saved as ${path}: check it for missing writes, then delete it`,
      );
      this.#change({ type: "save-ended", index });
      // Entries are sent again anyway.
      if (message.type === "install-snapshot") host.receive(message, null);
    } catch (error) {
      if (host.isOpen)
        fail(`failed to save this node's database: ${messageOf(error)}. It is unchanged, because ${risk}`);
    }
  }

  /** Only the leader's snapshot can replace the data, and that may end before the commit index, which can't go back in a running node. */
  #discard(): void {
    const { ports, config, restart } = this.#options;
    leaveMark(ports.files, config.dataDir, "superseded");
    restart("survivor");
  }

  // A guest

  /** Called when a hub has admitted this guest for one database, or for all (null). Returns the reason if it must not follow that hub. */
  admittedFor(granted: DatabaseIdentity | null): string | null {
    try {
      return this.#enterScope(granted);
    } catch (error) {
      if (isDiskFull(error)) return "the disk has no room to record which database the token is for";
      throw error;
    }
  }

  #enterScope(granted: DatabaseIdentity | null): string | null {
    const { files } = this.#options.ports;
    const { dataDir } = this.#options.config;
    const hasData = (): boolean => this.#hadCopy || this.#host.node.lastIndex > 0 || hasLeftovers(files, dataDir);
    const decision = decideScope({ held: this.#scope, granted, hasData });
    if (decision === "record" && granted !== null) {
      recordScope(files, dataDir, granted);
      this.#scope = { type: "one-database", database: granted };
    }
    this.#isMisfit = decision === "refuse";
    markMisfit(files, dataDir, this.#isMisfit);
    return this.misfit;
  }

  /** Saves a pinned state of the copy that a rollback has replaced. Resolves to the reason for a failure, or null. */
  async saveEarlier(at: LogIndex): Promise<string | null> {
    return (await this.#replacement.save(at))?.reason ?? null;
  }

  /** The newest copy that was saved before it was replaced. Null if there is none. */
  get replacedPath(): string | null {
    const { ports, config } = this.#options;
    const path = `${config.dataDir}/${savedCopyRules.replacement.file.stem}.sqlite`;
    return ports.files.exists(path) ? path : null;
  }

  // A node that never votes

  contradict(reason: string): void {
    if (this.needsReplacement) return;
    this.#change({ type: "contradicted" });
    const notice = `the leader contradicts this node's copy, which is served until it is replaced: ${reason}`;
    this.#options.log.log("store", notice);
    // The leader's indexes say nothing about this copy, so no read may rely on them.
    const { leader } = this.#host.cluster;
    if (leader !== null) this.#host.peerGone(leader);
  }

  /**
   * Replaces the copy with a snapshot of any history. Resolves with the reason for a failure, or with null once the restart has begun.
   * Supersedes a call that is still downloading.
   */
  async replace(from: NodeId, at: EntryId): Promise<string | null> {
    this.#endIfDamaged();
    const refusal = this.#refusalToReplace();
    if (refusal !== null) return refusal;
    if (this.#state.type === "switching") return this.#state.end;
    if (!this.#host.isOpen) return notOpen;
    if (this.#state.type === "downloading") this.#state.attempt.abort();
    const attempt = new AbortController();
    this.#change({ type: "download-began", attempt });
    const fetched = await this.#replacement.download(from, at, attempt.signal);
    if (attempt.signal.aborted) {
      if (fetched.ok) this.#replacement.drop(fetched.value);
      return "a newer database has replaced it";
    }
    const error = fetched.ok ? await this.#switchTo(fetched.value) : fetched.error;
    if (error !== null) this.#change({ type: "replacement-failed" });
    return error;
  }

  #refusalToReplace(): string | null {
    const { startedMonotonicMs, damagePolicy } = this.#options;
    const waitMs = startedMonotonicMs + damagePolicy.copyPauseMs - this.#host.nowMs();
    if (this.isLost && waitMs > 0)
      return `this node's disk keeps damaging its data, so it waits another ${Math.ceil(waitMs / 1000)} s. Replace the disk`;
    return this.#mayVote ? "a voter never drops its data" : null;
  }

  #switchTo(snapshot: FetchedSnapshot): Promise<string | null> {
    const end = this.#replacement.switchTo(snapshot);
    this.#change({ type: "switch-began", end });
    return end;
  }

  /** Receives the background thread's reply to `stage-replacement`. */
  replacementStaged(error: string | null): void {
    this.#replacement.staged(error);
  }

  #change(event: CopyEvent): void {
    this.#state = nextState(this.#state, event);
  }
}
