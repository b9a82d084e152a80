/**
 * Finds out that a hub lacks writes which it had confirmed to this guest, as after a rollback or a restore.
 *
 * The guest remembers what was confirmed (`confirmed-files.ts`), and compares it with the marks after each change of its copy. That needs
 * no further write, and no answer that could get lost. A rollback arrives like any other change, so the last state that has passed stays
 * pinned, and the copy can still be saved as it was. A copy of another history is saved by its `Replacement`, and compared after the restart.
 */
import { hashForOutbox } from "../../auth/mod.ts";
import { dataPaths, type LogIndex, messageOf, takeOut } from "../../base/mod.ts";
import { Conditions } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { HeldSnapshot } from "../../cluster/replication/mod.ts";
import type { OutboxTarget } from "../../peers/wire/mod.ts";
import { type AsyncFiles, type RuntimePorts, readLenientText } from "../../ports/mod.ts";
import type { OutboxAnswer } from "../../sql/request/mod.ts";
import { bareOverlay, type Overlay } from "../../storage/work/mod.ts";
import {
  type ConfirmedFile,
  type ConfirmedWrites,
  keptCount,
  type Missing,
  markOf,
  missingOf,
  noteAnswer,
  parseConfirmedWrites,
} from "./confirmed-files.ts";
import type { CopiedMark, CopyReads } from "./copy-reads.ts";

/** A hub loses the newest writes first, so these are enough to notice any loss. */
const filesMax = 100;
/** So many of the copy's latest states are searched for the one to save. */
const searchedStatesMax = 64;
/** The pause after a comparison, which limits their cost on a busy hub. */
const restMs = 20;
/** Confirmed writes usually reach the copy within this time, so that the hub need not be asked whether it has caught up. */
const catchUpPauseMs = { min: 1_000, max: 60_000 } as const;
const retryMs = 1_000;
/** After so many failed comparisons in a row, the pin moves on, because it holds up checkpoints. */
const failuresMax = 5;
const idleMs = 3_600_000;

export interface LostWritesOptions {
  readonly host: NodeHost;
  readonly reads: CopyReads;
  readonly dataDir: string;
  readonly ports: Pick<RuntimePorts, "files" | "timers">;
  /** Its calls must not block the main thread. */
  readonly files: AsyncFiles;
  /** Returns the target with the name that its database has now. */
  locate(target: OutboxTarget): Promise<OutboxTarget>;
  log(text: string): void;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

interface Pin {
  readonly index: LogIndex;
  readonly held: HeldSnapshot;
}

/** An outbox's file, as the hub's answer finds it. */
interface AnsweredFile {
  readonly source: { readonly secret: string; readonly target: OutboxTarget };
  readonly birthMs: number | null;
  readonly count: number;
}

type Marks = ReadonlyMap<ConfirmedFile, CopiedMark>;

interface Finding {
  readonly file: ConfirmedFile;
  readonly mark: CopiedMark;
  readonly missing: Missing;
  /** How many of the missing writes have not been reported yet. */
  readonly newCount: number;
}

export class LostWrites {
  readonly #options: LostWritesOptions;
  readonly #host: NodeHost;
  readonly #conditions: Conditions;
  readonly #confirmed: ConfirmedWrites;
  /** How far the copy has to have each file. */
  readonly #dueCounts = new WeakMap<ConfirmedFile, number>();
  readonly #running: Promise<void>;
  /** Null until the hub has confirmed a write. */
  #pin: Pin | null = null;
  /** Counts the news from the hub, after each of which the copy is compared again. */
  #revision = 0;
  /** What the last comparison has seen. */
  #compared = { revision: -1, checksum: 0n };
  /** Whether the copy lacks confirmed writes that are not known to be lost. */
  #isBehind = false;
  #failures = 0;
  #storing: Promise<unknown> = Promise.resolve();
  #isClosed = false;

  /** Throws FileError. */
  constructor(options: LostWritesOptions) {
    const { host, ports, log, failed } = options;
    this.#options = options;
    this.#host = host;
    this.#conditions = new Conditions(ports.timers);
    const text = readLenientText(ports.files, this.#path);
    const stored = text === null ? null : parseConfirmedWrites(text);
    if (text !== null && stored === null) log(`${this.#path} is damaged, so a loss of earlier writes goes unnoticed`);
    this.#confirmed = stored ?? { files: [], loss: null };
    // The last process may have ended between a rollback and its comparison.
    if (stored !== null) this.#movePin(host.store.history.base.index);
    host.committedEntries.watch(this.#conditions.check);
    host.cluster.watch(this.#conditions.check);
    this.#running = this.#watchCopy().catch(failed);
    this.#askHub().catch(failed);
  }

  /** Describes the loss that nobody has acknowledged yet, or is null. */
  get problem(): string | null {
    const { loss } = this.#confirmed;
    if (loss === null) return null;
    const saved = this.#host.copy.replacedPath;
    const found = saved === null ? "This device has no copy with them" : `Look for them in ${saved}`;
    const advice = loss.saveError === null ? found : `The copy that had them was not saved: ${loss.saveError}`;
    const writes = loss.count === 1 ? "1 write" : `${loss.count} writes`;
    return `the hub was restored or rolled back, and may lack ${writes} that it had confirmed. ${advice}. To clear this, call DELETE /outbox/lost or forgetLost()`;
  }

  /** Notes an answer of the hub. Resolves once that is stored and the copy is compared, as far as those are possible now. */
  async confirmed({ source, birthMs, count }: AnsweredFile, answer: OutboxAnswer): Promise<void> {
    const { files } = this.#confirmed;
    const hash = hashForOutbox("file", source.secret);
    const known = files.find((one) => one.hash === hash);
    const file = known ?? { hash, target: source.target, birthMs, through: 0, gapCount: 0, gapEnd: 0, lostCount: 0 };
    noteAnswer(file, answer, count);
    takeOut(files, file);
    if (files.push(file) > filesMax) files.shift();
    if (this.#pin === null && this.#host.isOpen) this.#movePin(this.#host.store.history.newest);
    const revision = this.#compareSoon();
    const isCompared = (): boolean => this.#compared.revision >= revision || !this.#mayCompare || this.#isOver;
    await Promise.all([this.#store().catch(() => undefined), this.#conditions.until(isCompared, retryMs)]);
  }

  /** Clears `problem`. Resolves to the number of writes that it was about. Rejects with FileError. */
  async forget(): Promise<number> {
    const { loss } = this.#confirmed;
    if (loss === null) return 0;
    this.#confirmed.loss = null;
    await this.#store().catch((error) => {
      this.#confirmed.loss ??= loss;
      throw error;
    });
    return loss.count;
  }

  /** Makes a last comparison, because the node's final checkpoint overwrites the pinned state. */
  close(): Promise<void> {
    this.#isClosed = true;
    this.#conditions.check();
    return this.#running;
  }

  get #path(): string {
    return `${this.#options.dataDir}/${dataPaths.confirmedWritesFile}`;
  }

  get #isOver(): boolean {
    return this.#isClosed || !this.#host.isOpen;
  }

  #compareSoon(): number {
    this.#revision++;
    this.#conditions.check();
    return this.#revision;
  }

  async #watchCopy(): Promise<void> {
    const host = this.#host;
    const hasNews = (): boolean => this.#compared.revision !== this.#revision && this.#mayCompare;
    const hasMoved = (): boolean => this.#confirmed.files.length > 0 && host.store.history.newest !== this.#pin?.index;
    while (host.isOpen) {
      await this.#conditions.until(() => this.#isOver || hasNews() || hasMoved(), idleMs);
      const isLast = this.#isClosed;
      const { newest, shape } = host.store.history;
      const seen = { revision: this.#revision, checksum: shape.checksum };
      const isDue = hasNews() || (this.#mayCompare && seen.checksum !== this.#compared.checksum);
      const hasFailed = isDue && !(await this.#compare());
      if (isLast || !host.isOpen) return;
      if (isDue && !hasFailed) this.#compared = seen;
      this.#failures = hasFailed ? this.#failures + 1 : 0;
      if (hasMoved() && (!hasFailed || this.#failures >= failuresMax)) this.#movePin(newest);
      this.#conditions.check();
      await this.#conditions.until(() => this.#isOver || (!hasFailed && hasNews()), hasFailed ? retryMs : restMs);
    }
  }

  get #mayCompare(): boolean {
    const { copy, isOpen } = this.#host;
    return this.#confirmed.files.length > 0 && isOpen && copy.isReadable && !copy.needsReplacement;
  }

  #movePin(index: LogIndex): void {
    const held = this.#pin?.held ?? this.#host.snapshots.hold(index);
    held?.moveTo(index);
    this.#pin = held && { index, held };
  }

  /** Compares the copy with what was confirmed, and deals with a loss. Resolves to false if the copy can't be read now. */
  async #compare(): Promise<boolean> {
    const dueCounts = new Map(this.#confirmed.files.map((file) => [file, this.#dueCounts.get(file) ?? 0]));
    const marks = await this.#marksIn();
    if (marks === null) return false;
    const found = [...marks].map(([file, mark]): Finding => {
      const missing = missingOf(file, mark, dueCounts.get(file) ?? 0);
      return { file, mark, missing, newCount: Math.max(0, missing.count - file.lostCount) };
    });
    const newCount = found.reduce((sum, finding) => sum + finding.newCount, 0);
    const saveError = newCount === 0 ? null : await this.#saveCopy(found);
    for (const { file, mark, missing } of found) {
      // The writes are back if the rollback was undone.
      file.lostCount = mark.through >= file.through ? missing.count : Math.max(missing.count, file.lostCount);
      this.#raiseDue(file, mark.through);
    }
    this.#isBehind = found.some(({ file, mark }) => missingOf(file, mark, file.through).count > file.lostCount);
    if (newCount > 0) await this.#report(newCount, saveError);
    return true;
  }

  #raiseDue(file: ConfirmedFile, count: number): void {
    this.#dueCounts.set(file, Math.max(count, this.#dueCounts.get(file) ?? 0));
  }

  async #report(count: number, saveError: string | null): Promise<void> {
    const earlier = this.#confirmed.loss;
    this.#confirmed.loss = { count: count + (earlier?.count ?? 0), saveError: saveError ?? earlier?.saveError ?? null };
    this.#options.log(this.problem ?? "");
    await this.#store().catch((error) => this.#options.log(`failed to record that: ${messageOf(error)}`));
  }

  /** Leaves out the files whose database is gone, or whose mark may have expired. Resolves to null if the copy can't be read now. */
  async #marksIn(overlay?: Overlay): Promise<Marks | null> {
    const { reads, locate } = this.#options;
    const marks = new Map<ConfirmedFile, CopiedMark>();
    for (const files of Map.groupBy(this.#confirmed.files, ({ target }) => JSON.stringify(target)).values()) {
      const target = files[0] && (await locate(files[0].target));
      const choice = target?.type === "named" ? { database: target.name, identity: target.identity } : {};
      const hashes = files.map(({ hash }) => hash);
      const found = await reads.marks(hashes, { ...choice, overlay });
      if (!found.ok) return null;
      for (const file of files) {
        const mark = found.value && markOf(file, found.value);
        if (mark !== null) marks.set(file, mark);
      }
    }
    return marks;
  }

  /** Saves the newest state of the copy that has the most of the lost writes, if any has them. Resolves to an error, or null. */
  async #saveCopy(found: readonly Finding[]): Promise<string | null> {
    const host = this.#host;
    if (this.#pin === null || !host.isOpen) return null;
    const { history } = host.store;
    const changes = history.since(this.#pin.index).slice(-searchedStatesMax);
    let best = { index: this.#pin.index, count: 0 };
    for (const index of [this.#pin.index, ...changes.map((frames) => frames.index)].toReversed()) {
      const marks = host.isOpen ? await this.#marksIn(bareOverlay(history.versionAt(index))) : null;
      const count = found.reduce((sum, { file, missing, newCount }) => {
        const mark = marks?.get(file);
        return mark === undefined ? sum : sum + keptCount(missing, newCount, mark);
      }, 0);
      if (count > best.count) best = { index, count };
    }
    return best.count === 0 ? null : host.copy.saveEarlier(best.index);
  }

  /** While the copy lacks confirmed writes, only the hub can tell whether they are still on their way. */
  async #askHub(): Promise<void> {
    const isInDoubt = (): boolean => this.#isBehind && this.#host.cluster.leader !== null;
    let pauseMs: number = catchUpPauseMs.min;
    while (!this.#isOver) {
      await this.#conditions.until(() => this.#isOver || isInDoubt(), idleMs);
      await this.#conditions.until(() => this.#isOver || !isInDoubt(), pauseMs);
      const counts = this.#confirmed.files.map((file) => [file, file.through] as const);
      if (!this.#isOver && isInDoubt() && (await this.#options.reads.catchUp())) {
        for (const [file, count] of counts) this.#raiseDue(file, count);
        this.#isBehind = false;
        this.#compareSoon();
      }
      pauseMs = isInDoubt() ? Math.min(2 * pauseMs, catchUpPauseMs.max) : catchUpPauseMs.min;
    }
  }

  #store(): Promise<void> {
    const { files, dataDir } = this.#options;
    const draft = `${this.#path}.new`;
    const store = async (): Promise<void> => {
      await files.call("remove", draft);
      const file = await files.open(draft, "create");
      try {
        await file.call("writeAt", new TextEncoder().encode(JSON.stringify(this.#confirmed)), 0);
        await file.call("dataSync");
      } finally {
        await file.call("close");
      }
      await files.call("rename", draft, this.#path);
      await files.call("syncDir", dataDir);
    };
    const stored = this.#storing.then(store);
    this.#storing = stored.catch(() => undefined);
    return stored;
  }
}
