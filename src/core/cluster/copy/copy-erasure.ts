/**
 * Erases dropped databases from a node's saved copies.
 *
 * A copy may be all that is left of databases that the cluster has *lost*, for example in a restore. So an erasure takes only those that
 * are in the record of drops, and never deletes a copy. That record lacks the drops from before it began and of lost histories, and some
 * copies can't be rewritten. Such a copy stays and is a *doubt*, which `/erase` reports in place of success until the operator deletes it.
 */
import { dataPaths, friendlySize, type LogIndex, logIndex } from "../../base/mod.ts";
import { delay, FileError, type Files, type Logger, readLenientText, type Timers } from "../../ports/mod.ts";
import {
  type CopyComparison,
  type CopyFindings,
  type CopyReply,
  type CopyTask,
  listSavedCopies,
  type SavedCopy,
} from "../../storage/work/mod.ts";
import { unlessFileError } from "./replica-record.ts";
import { savedCopyRules } from "./saved-copies.ts";

interface CopyHolder {
  readonly isOpen: boolean;
  readonly space: { readonly roomBytes: number };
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

interface Doubt {
  /** Completes a sentence whose subject is the copy. */
  readonly reason: string;
  /** The free disk space with which another attempt may succeed. */
  readonly roomBytes?: number;
}

/** Tells a doubt from the other refusals that a member may send. */
export const doubtPrefix = "the saved copy ";

const checkpointPollMs = 50;
const loggedNamesMax = 20;

/** Returns the erasures that the node in `dir` has completed, the newest first. Throws FileError. */
export const readErasures = (files: Files, dir: string): readonly LogIndex[] =>
  (readLenientText(files, `${dir}/${dataPaths.erasuresFile}`)?.match(/^\d{1,15}$/gm) ?? []).map((line) =>
    logIndex(Number(line)),
  );

export class CopyErasure {
  readonly #host: CopyHolder;
  readonly #ports: ErasurePorts;
  /** The last failure that was logged, so that retries don't repeat it. */
  #fault: string | null = null;
  /** By the copy's name, as of the last finished call of `erase`. */
  #doubts: ReadonlyMap<string, Doubt> = new Map();

  constructor(host: CopyHolder, ports: ErasurePorts) {
    this.#host = host;
    this.#ports = ports;
  }

  /** Why a copy may still have dropped databases, or null if none does. */
  get doubt(): string | null {
    const { files, dir } = this.#ports;
    if (this.#doubts.size === 0) return null;
    const names = unlessFileError(() => listSavedCopies(files, dir).map(({ name }) => name), [...this.#doubts.keys()]);
    const texts = [...this.#doubts].flatMap(([name, { reason }]) =>
      names.includes(name) ? `${doubtPrefix}${dir}/${name} ${reason}` : [],
    );
    return texts.join("; ") || null;
  }

  /** Whether the disk now has the room that a copy was lacking. */
  get hasGainedRoom(): boolean {
    return this.#doubts
      .values()
      .some(({ roomBytes }) => roomBytes !== undefined && roomBytes <= this.#host.space.roomBytes);
  }

  /**
   * Erases the databases that were dropped up to the committed entry `through`, and notes the doubts. `erasure` is the newest one, or 0.
   * Resolves to false if it has to be called again later. Call it once at a time.
   */
  async erase(erasure: LogIndex, through: LogIndex): Promise<boolean> {
    try {
      const doubts = await this.#erase(erasure, through);
      if (doubts !== null) this.#note(doubts);
      return doubts !== null;
    } catch (error) {
      if (!(error instanceof FileError)) throw error;
      this.#failed(error.message);
      return false;
    }
  }

  async #erase(erasure: LogIndex, through: LogIndex): Promise<ReadonlyMap<string, Doubt> | null> {
    const all = listSavedCopies(this.#ports.files, this.#ports.dir);
    const directories = all.filter((copy) => this.#mayHaveDropped(copy, erasure));
    const doubts = new Map(directories.map(({ name }) => [name, damagedFiles]));
    const copies = all.filter(isFile);
    if (copies.length === 0) return doubts;
    const mustCatchUp = through === 0 || copies.some(mayBeAhead);
    const comparison = await this.#compare(copies, mustCatchUp ? this.#currentIndex : through);
    if (comparison === null) return null;
    let isFinal = true;
    for (const copy of comparison.copies) {
      const end = await this.#eraseFile(copy);
      if (end === "compare-again") isFinal = false;
      else if (end !== "clean") doubts.set(copy.name, end);
    }
    return isFinal ? doubts : null;
  }

  #note(doubts: ReadonlyMap<string, Doubt>): void {
    const { log, dir } = this.#ports;
    for (const [name, { reason }] of doubts)
      if (reason !== this.#doubts.get(name)?.reason)
        log.log("store", `${dir}/${name} ${reason}. Erasures are incomplete until you delete it`);
    this.#doubts = doubts;
  }

  /** The commit index, or null until the node has caught up with a leader. */
  get #currentIndex(): LogIndex | null {
    const { node, cluster } = this.#host;
    return cluster.role === "leader" || node.currentMs !== null ? node.commitIndex : null;
  }

  /** A directory is clean if its node had completed this erasure. */
  #mayHaveDropped({ name, cause }: SavedCopy, erasure: LogIndex): boolean {
    const { files, dir } = this.#ports;
    if (savedCopyRules[cause].erasure !== "report" || erasure === 0) return false;
    return readErasures(files, `${dir}/${name}`)[0] !== erasure;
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

  /** Only the next comparison proves that a rewrite has left nothing. */
  async #eraseFile(copy: CopyFindings): Promise<Doubt | "clean" | "compare-again"> {
    if (copy.type === "unreadable") return corrupt(copy.reason);
    const { name, stamp, dropped, unknown, sizeBytes } = copy;
    if (dropped.length === 0 && !copy.isErasing)
      return unknown.length === 0
        ? "clean"
        : { reason: `has databases that the cluster has either lost or dropped${listOf(unknown)}` };
    if (this.#host.space.roomBytes < sizeBytes) return lackOfRoom(sizeBytes, sizeBytes);
    const reply = await this.#finish({ type: "rewrite", name, stamp, databases: dropped });
    if (reply?.type === "corrupt") return corrupt(reply.reason);
    if (reply?.type === "disk-full") return lackOfRoom(sizeBytes, this.#host.space.roomBytes + sizeBytes);
    if (reply?.type === "done")
      this.#ports.log.log(
        "store",
        `${this.#ports.dir}/${name} is rewritten without dropped databases${listOf(dropped)}`,
      );
    return "compare-again";
  }

  async #finish(task: CopyTask): Promise<CopyReply | null> {
    let reply = await this.#ask(task);
    while (reply?.type === "unfinished") reply = await this.#ask({ type: "continue" });
    return reply;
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
}

/** Returns the end of a log line that names databases. */
function listOf(names: readonly string[]): string {
  if (names.length === 0) return "";
  const rest = names.length > loggedNamesMax ? ` and ${names.length - loggedNamesMax} more` : "";
  return `: ${names.slice(0, loggedNamesMax).join(", ")}${rest}`;
}

const isFile = ({ cause }: SavedCopy): boolean => savedCopyRules[cause].erasure === "rewrite";

const mayBeAhead = ({ cause }: SavedCopy): boolean => savedCopyRules[cause].mayBeAhead;

const damagedFiles: Doubt = { reason: "has the files of a damaged node, which can't be erased in part" };

const corrupt = (fault: string): Doubt => ({ reason: `is corrupt, so it can't be erased in part: ${fault}` });

const lackOfRoom = (sizeBytes: number, roomBytes: number): Doubt => ({
  reason: `has dropped databases, and erasing them needs ${friendlySize(sizeBytes)} more of free disk space`,
  roomBytes,
});
