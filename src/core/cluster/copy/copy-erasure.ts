/**
 * Erases dropped databases from a node's saved copies.
 *
 * A cluster keeps no list of what it has dropped, so a copy is compared with the live database. A database that only the copy has was
 * either dropped, or *lost* with the history that the copy comes from, in which case the copy is all that is left of it. The node tells
 * them apart when it gets a history: every drop leads to an erasure, so if that history has no erasure that is pending or new to this node,
 * the missing databases are lost. Their identities are recorded, and erasures spare them. In doubt, a database counts as dropped, because
 * `/erase` must not report success while its rows remain.
 */
import { dataPaths, type LogIndex, logIndex } from "../../base/mod.ts";
import { delay, FileError, type Files, type Logger, readText, replaceText, type Timers } from "../../ports/mod.ts";
import {
  type CopyComparison,
  type CopyFindings,
  type CopyReply,
  type CopyTask,
  listSavedCopies,
  type SavedCopy,
} from "../../storage/work/mod.ts";
import { savedCopyRules } from "./saved-copies.ts";

interface CopyHolder {
  readonly isOpen: boolean;
  readonly roomBytes: number;
  readonly cluster: { readonly role: string };
  readonly node: {
    readonly commitIndex: LogIndex;
    readonly checkpointIndex: LogIndex;
    readonly currentMs: number | null;
  };
  readonly eraser: { workOnCopy(task: CopyTask): Promise<CopyReply> };
  dispatch(event: { readonly type: "checkpoint-forced" }): void;
}

interface ErasurePorts {
  readonly timers: Timers;
  readonly files: Files;
  readonly log: Logger;
  /** The data directory. */
  readonly dir: string;
  /** Aborted when the node begins to stop. */
  readonly stopping: AbortSignal;
}

const checkpointPollMs = 50;
const loggedNamesMax = 20;

/** Returns the erasures that the node in `dir` has completed, the newest first. Throws FileError. */
export const readErasures = (files: Files, dir: string): readonly LogIndex[] =>
  (readText(files, `${dir}/${dataPaths.erasuresFile}`)?.match(/^\d{1,15}$/gm) ?? []).map((line) =>
    logIndex(Number(line)),
  );

/** Both methods resolve to false if they have to be called again later. Call only one at a time. */
export class CopyErasure {
  readonly #host: CopyHolder;
  readonly #ports: ErasurePorts;
  /** The last failure that was logged, so that retries don't repeat it. */
  #fault: string | null = null;

  constructor(host: CopyHolder, ports: ErasurePorts) {
    this.#host = host;
    this.#ports = ports;
  }

  /**
   * Records which databases are lost. Call it whenever the node may have got another history, and after the entry `lastLoad` has replaced
   * its database. `completed`: see `readErasures`.
   */
  noteLost(completed: readonly LogIndex[], lastLoad: LogIndex): Promise<boolean> {
    return this.#withCopies(async (all) => {
      const copies = all.filter(isFile);
      if (copies.length === 0) return true;
      const earliest = logIndex(Math.max(this.#host.node.checkpointIndex, lastLoad));
      const mustCatchUp = earliest === 0 || copies.some(mayBeAhead);
      const comparison = await this.#compare(copies, mustCatchUp ? this.#currentIndex : earliest);
      if (comparison === null) return false;
      const { erasure, isErasing } = comparison;
      if (!isErasing && (erasure === null || completed.includes(erasure))) this.#recordLost(comparison.copies);
      else this.#warnOfDoubt(comparison.copies);
      return true;
    });
  }

  /** Erases the databases that were dropped before the committed entry `erasure`. */
  erase(erasure: LogIndex): Promise<boolean> {
    return this.#withCopies(async (all) => {
      for (const { name } of all.filter((copy) => this.#mayHaveDropped(copy, erasure)))
        if (!(await this.#delete(name, "directory", "a damaged node's files can't be erased in part"))) return false;
      const copies = all.filter(isFile);
      if (copies.length === 0) return true;
      const comparison = await this.#compare(copies, copies.some(mayBeAhead) ? this.#currentIndex : erasure);
      if (comparison === null) return false;
      const lost = this.#readLost();
      const unclean = comparison.copies.filter((copy) => needsErasure(copy, lost));
      for (const copy of unclean) await this.#eraseFile(copy, lost);
      // Only the next comparison proves that nothing is left.
      return unclean.length === 0;
    });
  }

  async #withCopies(use: (copies: readonly SavedCopy[]) => Promise<boolean>): Promise<boolean> {
    try {
      return await use(listSavedCopies(this.#ports.files, this.#ports.dir));
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      this.#failed(error.message);
      return false;
    }
  }

  /** The commit index, or null until the node has caught up with a leader. */
  get #currentIndex(): LogIndex | null {
    const { node, cluster } = this.#host;
    return cluster.role === "leader" || node.currentMs !== null ? node.commitIndex : null;
  }

  /** A directory is clean if its node had completed this erasure. */
  #mayHaveDropped({ name, cause }: SavedCopy, erasure: LogIndex): boolean {
    const { files, dir } = this.#ports;
    return savedCopyRules[cause].erasure === "delete" && readErasures(files, `${dir}/${name}`)[0] !== erasure;
  }

  /** Compares copies with a checkpoint that includes the entry `index`. */
  async #compare(copies: readonly SavedCopy[], index: LogIndex | null): Promise<CopyComparison | null> {
    const host = this.#host;
    const { timers, stopping } = this.#ports;
    if (index === null || index === 0) return null;
    while (this.#canWork && host.node.checkpointIndex < index) {
      host.dispatch({ type: "checkpoint-forced" });
      await delay(timers, checkpointPollMs, stopping);
    }
    const reply = await this.#ask({ type: "compare", names: copies.map(({ name }) => name) });
    return reply?.type === "compared" && reply.comparison.index >= index ? reply.comparison : null;
  }

  async #eraseFile(copy: CopyFindings, lost: ReadonlySet<number>): Promise<void> {
    const { name } = copy;
    if (copy.type === "unreadable") {
      await this.#delete(name, "file", copy.reason);
      return;
    }
    const databases = copy.missing.filter(({ identity }) => !lost.has(identity)).map((entry) => entry.name);
    const hasRoom = this.#host.roomBytes >= copy.sizeBytes;
    const task = { type: "rewrite", name, stamp: copy.stamp, databases, hasRoom } as const;
    let reply = await this.#finish(task);
    // Other writes may have taken the room for the draft.
    if (reply?.type === "disk-full" && hasRoom) reply = await this.#finish({ ...task, hasRoom: false });
    if (reply?.type === "corrupt" || reply?.type === "disk-full") await this.#delete(name, "file", reply.reason);
    if (reply?.type === "done")
      this.#ports.log.log(
        "store",
        `${this.#ports.dir}/${name} is rewritten without dropped databases${listOf(databases)}`,
      );
  }

  async #finish(task: CopyTask): Promise<CopyReply | null> {
    let reply = await this.#ask(task);
    while (reply?.type === "unfinished") reply = await this.#ask({ type: "continue" });
    return reply;
  }

  async #delete(name: string, form: "file" | "directory", reason: string): Promise<boolean> {
    const { log, dir } = this.#ports;
    if ((await this.#ask({ type: "delete", name, form }))?.type !== "done") return false;
    const subject = form === "file" ? `${dir}/${name}` : `the data in ${dir}/${name}`;
    log.log("store", `${subject} is deleted, because it may contain databases that have to be erased: ${reason}`);
    return true;
  }

  get #canWork(): boolean {
    return this.#host.isOpen && !this.#ports.stopping.aborted;
  }

  async #ask(task: CopyTask): Promise<CopyReply | null> {
    if (!this.#canWork) return null;
    const reply = await this.#host.eraser.workOnCopy(task);
    if (reply.type === "failed") this.#failed(reply.reason);
    return reply;
  }

  #failed(reason: string): void {
    if (reason !== this.#fault)
      this.#ports.log.log("store", `erasures wait until the saved copies can be checked or are deleted: ${reason}`);
    this.#fault = reason;
  }

  get #lostPath(): string {
    return `${this.#ports.dir}/${dataPaths.lostDatabasesFile}`;
  }

  #readLost(): ReadonlySet<number> {
    return new Set(readText(this.#ports.files, this.#lostPath)?.match(/\d+/g)?.map(Number));
  }

  #warnOfDoubt(copies: readonly CopyFindings[]): void {
    const { log, dir } = this.#ports;
    const lost = this.#readLost();
    const notice = "has databases that the cluster has either dropped or lost, which the next erasure removes";
    for (const copy of copies) {
      const doubtful = copy.type === "read" ? copy.missing.filter(({ identity }) => !lost.has(identity)) : [];
      if (doubtful.length === 0) continue;
      log.log("store", `warning: ${dir}/${copy.name} ${notice}${listOf(doubtful.map(({ name }) => name))}`);
    }
  }

  #recordLost(copies: readonly CopyFindings[]): void {
    const { files, log, dir } = this.#ports;
    const identities = new Set<number>();
    for (const copy of copies) {
      // A database of an early release is older than any lost write, and may merely have another name now.
      const lost = copy.type === "read" ? copy.missing.filter(({ identity }) => identity > 0) : [];
      for (const { identity } of lost) identities.add(identity);
      if (lost.length === 0) continue;
      const notice = "has databases that the cluster has lost, which no erasure removes";
      log.log("store", `${dir}/${copy.name} ${notice}${listOf(lost.map(({ name }) => name))}`);
    }
    const text = [...identities].join("\n");
    if (text !== (readText(files, this.#lostPath) ?? "")) replaceText(files, this.#lostPath, text, "synced");
  }
}

/** Returns the end of a log line that names databases. */
function listOf(names: readonly string[]): string {
  if (names.length === 0) return "";
  const rest = names.length > loggedNamesMax ? ` and ${names.length - loggedNamesMax} more` : "";
  return `: ${names.slice(0, loggedNamesMax).join(", ")}${rest}`;
}

const isFile = ({ cause }: SavedCopy): boolean => savedCopyRules[cause].erasure === "rewrite";

const mayBeAhead = ({ cause }: SavedCopy): boolean => savedCopyRules[cause].mayBeAhead;

const needsErasure = (copy: CopyFindings, lost: ReadonlySet<number>): boolean =>
  copy.type === "unreadable" || copy.isErasing || copy.missing.some(({ identity }) => !lost.has(identity));
