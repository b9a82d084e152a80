/**
 * Lets reads see a guest's copy with its pending writes on top (`-outbox-visible`).
 *
 * The view is a cache: an overlay on one snapshot of the copy, made by running the writes as the hub would. A new write extends it. When
 * the copy changes, the next view is built in slices beside it, and reads go on meanwhile, so a backlog makes them lag but never wait.
 *
 * No write shows twice, because the marks in a view's own snapshot say which writes to skip. None vanishes, because its file stays until
 * a copy that would survive a power cut has its verdict. The marks usually tell that too. A restored hub's marks may never get there, so
 * a write is also covered once the copy has caught up with the hub after its verdict.
 */
import { hashForOutbox } from "../../auth/mod.ts";
import { done, failed, type LogIndex, logIndex, messageOf, type Outcome } from "../../base/mod.ts";
import { Conditions } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import { delay, type RuntimePorts } from "../../ports/mod.ts";
import type { OverlayLease, OverlaySource } from "../../storage/threads/mod.ts";
import { bareOverlay, overlayName } from "../../storage/work/mod.ts";
import { OverlayHistory } from "./overlay-history.ts";
import { type DraftFailure, type DraftParts, ViewDraft, type ViewedFile } from "./view-draft.ts";

/** After building a view, it waits this many times as long before the next, unless a request waits for that. */
const restFactor = 2;
/** Settled writes usually reach the copy within this time, so that the hub need not be asked whether it has caught up. */
const catchUpPauseMs = 2_000;
const pauseMs = { busy: 20, unusable: 1_000, poll: 250, idle: 3_600_000 } as const;
/** A stop waits no longer for a disk that hangs. */
const closeMsMax = 2_000;
/** The errors of so many writes are kept for their `add`. */
const errorsMax = 10_000;

/** Numbers of writes, by the secret of their file. */
type Counts = ReadonlyMap<string, number>;

export interface ViewOptions extends Omit<DraftParts, "leftOut"> {
  readonly host: NodeHost;
  readonly dataDir: string;
  readonly ports: Pick<RuntimePorts, "files" | "timers">;
  /** Returns the files for the copy's default database that have not been released, oldest first. Fails unless the outbox is open. */
  files(): Outcome<readonly ViewedFile[]> | "opening";
  /** Lets the outbox remove so many writes of a file. */
  release(secret: string, count: number): Promise<void>;
  log(text: string): void;
  /** Gets an unexpected exception. */
  failed(error: unknown): void;
}

/** What reads see. With `copy`, the copy has all writes. With `nothing`, they wait, or fail if the last attempt has. */
type Shown =
  | { readonly type: "copy" }
  | { readonly type: "draft"; readonly draft: ViewDraft }
  | { readonly type: "nothing"; readonly problem: string | null };

export class PendingView implements OverlaySource {
  readonly #options: ViewOptions;
  readonly #host: NodeHost;
  readonly #conditions: Conditions;
  readonly #watchers = new Set<() => void>();
  readonly #running: Promise<unknown>;
  #shown: Shown = { type: "nothing", problem: null };
  #next: { readonly draft: ViewDraft; readonly beganMs: number } | null = null;
  /** The outbox's files, as of its last change. */
  #files: readonly ViewedFile[] | null = null;
  /** The writes whose verdict is in the snapshot that reads see. A released file stays here, because it may get more writes. */
  #covered: Counts = new Map();
  /** Those that are in any snapshot from now on, because the copy has caught up since. Null unless the next view is to apply them. */
  #caughtUp: Counts | null = null;
  /** Some request waits for a view of this snapshot. */
  #wantedIndex = logIndex(0);
  #restUntilMs = 0;
  readonly #errors = new Map<string, string>();
  #lastFile = 0;
  #isClosed = false;

  constructor(options: ViewOptions) {
    const { host, ports, failed } = options;
    this.#options = options;
    this.#host = host;
    this.#conditions = new Conditions(ports.timers);
    host.committedEntries.watch(this.#conditions.check);
    host.cluster.watch(this.#conditions.check);
    this.#running = Promise.all([this.#build(), this.#releaseCovered()]).catch(failed);
    this.#askHub().catch(failed);
  }

  // What reads need

  get isInUse(): boolean {
    return this.#shown.type !== "copy";
  }

  async lease(isCurrent: boolean): Promise<Outcome<OverlayLease | null>> {
    const index = isCurrent ? this.#host.store.history.newest : logIndex(0);
    await this.#untilShown(() => this.reaches(index));
    const shown = this.#shown;
    if (this.#isOver) return failed("the node is stopping");
    if (!this.#host.copy.isReadable) return failed(this.#host.copy.misfit ?? "this guest has no copy");
    if (shown.type === "nothing") return failed(`the pending writes can't be shown: ${shown.problem}`);
    return done(shown.type === "copy" ? null : shown.draft.overlays.lease());
  }

  reaches(index: LogIndex): boolean {
    const shown = this.#shown;
    if (shown.type !== "draft") return shown.type === "copy" || shown.problem !== null;
    if (shown.draft.overlays.newest.at >= index) return true;
    if (index <= this.#wantedIndex) return false;
    this.#wantedIndex = index;
    this.#conditions.check();
    return false;
  }

  watch(changed: () => void): void {
    this.#watchers.add(changed);
  }

  // What the outbox needs

  /** The disk space that the view takes, and that the next one may need again. */
  get sizeBytes(): number {
    const shown = this.#shown;
    return shown.type === "draft" ? shown.draft.overlays.slotCount * this.#host.store.history.shape.pageSize : 0;
  }

  /** Call after each operation on the outbox, and before any write that it has added is sent. */
  outboxChanged(): void {
    const files = this.#options.files();
    if (files === "opening" || this.#isOver) return;
    if (this.#files === null) {
      const problem = files.ok ? null : files.error;
      this.#show(files.ok && files.value.length === 0 ? { type: "copy" } : { type: "nothing", problem });
    }
    if (files.ok) this.#files = files.value;
    const hasNews = this.#files?.some((file) => file.count > this.#coveredOf(file));
    if (this.#shown.type === "copy" && hasNews) {
      // No snapshot has the new writes yet, so there is no need to read the marks.
      const draft = this.#host.copy.isReadable ? this.#beginDraft() : null;
      this.#show(draft === null ? { type: "nothing", problem: null } : { type: "draft", draft });
    }
    this.#conditions.check();
  }

  /** Resolves once reads see the writes that the outbox has now, or can't be served at all. */
  async shown(): Promise<void> {
    // The outbox confirms a write before the end of its operation.
    this.outboxChanged();
    const counts = this.#files?.map((file) => [file, file.count] as const);
    await this.#untilShown(() => {
      const shown = this.#shown;
      if (shown.type !== "draft") return this.reaches(logIndex(0));
      const isKept = (file: ViewedFile): boolean => this.#files?.includes(file) === true;
      return counts?.every(([file, count]) => shown.draft.countOf(file) >= count || !isKept(file)) ?? true;
    });
  }

  /** Returns why reads don't see a write that was added lately, or null. */
  warningFor(id: string): string | null {
    const shown = this.#shown;
    if (shown.type === "nothing" && shown.problem !== null)
      return `the pending writes can't be shown: ${shown.problem}`;
    return this.#errors.get(id) ?? null;
  }

  /** Call it while the outbox is still open. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#conditions.check();
    const { promise, resolve } = Promise.withResolvers<void>();
    const cancelTimer = this.#options.ports.timers.after(closeMsMax, resolve);
    await Promise.race([this.#running, promise]);
    cancelTimer();
  }

  // Building

  get #isOver(): boolean {
    return this.#isClosed || !this.#host.isOpen;
  }

  async #until(isMet: () => boolean, pollMs: number = pauseMs.idle): Promise<void> {
    while (!this.#isOver && !isMet()) await this.#conditions.until(() => this.#isOver || isMet(), pollMs);
  }

  /** No view is built while the copy is unreadable, which it can become unannounced. */
  #untilShown(isMet: () => boolean): Promise<void> {
    return this.#until(() => !this.#host.copy.isReadable || isMet(), pauseMs.poll);
  }

  #pause(delayMs: number): Promise<void> {
    return this.#conditions.until(() => this.#isOver, delayMs);
  }

  #coveredOf({ source }: ViewedFile): number {
    return this.#covered.get(source.secret) ?? 0;
  }

  #lacksWrites(draft: ViewDraft): boolean {
    return this.#files?.some((file) => draft.countOf(file) < file.count) === true;
  }

  async #build(): Promise<void> {
    const host = this.#host;
    const hasWork = (): boolean => {
      const shown = this.#shown;
      if (this.#files === null || !host.copy.isReadable) return false;
      if (shown.type !== "draft") return shown.type === "nothing";
      return this.#next !== null || this.#lacksWrites(shown.draft) || this.#renewalOf(shown.draft) !== "none";
    };
    while (!this.#isOver) {
      const restMs = this.#restUntilMs - host.nowMs();
      await this.#conditions.until(() => this.#isOver || hasWork(), restMs > 0 ? restMs : pauseMs.idle);
      if (this.#isOver || !hasWork()) continue;
      const stepped = await this.#step().catch((error) =>
        failed({ type: "unusable", reason: messageOf(error) } as const),
      );
      if (!stepped.ok) await this.#recover(stepped.error);
    }
    this.#discardNext();
    this.#show({ type: "nothing", problem: "the node is stopping" });
  }

  /** What the view needs in order to follow the copy. */
  #renewalOf(draft: ViewDraft): "none" | "move" | "rebuild" {
    const { newest, shape } = this.#host.store.history;
    const { at } = draft.overlays.newest;
    if (this.#caughtUp === null && newest === at) return "none";
    if (this.#caughtUp === null && shape.checksum === draft.checksum) return "move";
    return this.#wantedIndex > at || this.#host.nowMs() >= this.#restUntilMs ? "rebuild" : "none";
  }

  /** Gives one slice to the view that reads see, and one to the next. */
  async #step(): Promise<Outcome<null, DraftFailure>> {
    const shown = this.#shown.type === "draft" ? this.#shown.draft : null;
    if (shown !== null && this.#lacksWrites(shown)) {
      const advanced = await shown.advance(this.#files ?? []);
      if (!advanced.ok) return advanced;
      this.#changed();
    }
    if (this.#isOver) return done(null);
    if (this.#next === null) {
      const renewal = shown === null ? "rebuild" : this.#renewalOf(shown);
      if (renewal === "move") shown?.overlays.moveTo(this.#host.store.history.newest);
      if (renewal === "move") this.#changed();
      return renewal === "rebuild" ? this.#beginNext() : done(null);
    }
    const { draft, beganMs } = this.#next;
    const advanced = await draft.advance(this.#files ?? []);
    if (advanced.ok && this.#files?.every((file) => draft.countOf(file) >= (shown?.countOf(file) ?? file.count)))
      this.#publish(draft, beganMs);
    return advanced;
  }

  async #beginNext(): Promise<Outcome<null, DraftFailure>> {
    const beganMs = this.#host.nowMs();
    const files = this.#files ?? [];
    const caughtUp = this.#caughtUp;
    const draft = this.#beginDraft();
    const hashes = files.map(({ source }) => hashForOutbox("file", source.secret));
    const found = await this.#options.reads.marks(hashes, { overlay: draft.overlays.newest });
    if (!found.ok) {
      draft.overlays.close();
      return failed({ type: "busy", reason: found.error });
    }
    for (const [nth, file] of files.entries()) {
      const { secret } = file.source;
      const marked = found.value?.marks.get(hashes[nth] ?? "")?.through ?? 0;
      draft.beginAt(secret, Math.max(marked, this.#coveredOf(file), caughtUp?.get(secret) ?? 0));
    }
    if (this.#caughtUp === caughtUp) this.#caughtUp = null;
    this.#next = { draft, beganMs };
    return done(null);
  }

  /** Begins a draft on the newest snapshot, which has at least the covered writes. */
  #beginDraft(): ViewDraft {
    const host = this.#host;
    const { dataDir, ports } = this.#options;
    const { shape } = host.store.history;
    const file = ++this.#lastFile;
    const overlays = new OverlayHistory(
      { ...bareOverlay(shape), file },
      {
        pin: (at) => host.snapshots.hold(at)?.release ?? (() => undefined),
        // The node's next run removes what is left, and may be using the name already.
        ended: () => {
          if (host.isOpen) ports.files.remove(`${dataDir}/${overlayName(file)}`);
        },
      },
    );
    const leftOut = (id: string, error: string): void => {
      if (this.#errors.set(id, error).size > errorsMax) this.#errors.delete(this.#errors.keys().next().value ?? id);
    };
    const draft = new ViewDraft(overlays, shape.checksum, { ...this.#options, leftOut });
    for (const [secret, first] of this.#covered) draft.beginAt(secret, first);
    return draft;
  }

  #publish(draft: ViewDraft, beganMs: number): void {
    const nowMs = this.#host.nowMs();
    const files = this.#files ?? [];
    const isEmpty = files.every((file) => draft.firstOf(file) >= file.count);
    this.#restUntilMs = isEmpty ? 0 : nowMs + restFactor * (nowMs - beganMs);
    const covered = files.map((file) => [file.source.secret, Math.min(file.count, draft.firstOf(file))] as const);
    this.#covered = new Map([...this.#covered, ...covered]);
    this.#next = null;
    if (isEmpty) draft.overlays.close();
    this.#show(isEmpty ? { type: "copy" } : { type: "draft", draft });
  }

  #show(shown: Shown): void {
    if (this.#shown.type === "draft") this.#shown.draft.overlays.close();
    this.#shown = shown;
    this.#changed();
  }

  #changed(): void {
    this.#conditions.check();
    for (const changed of this.#watchers) changed();
  }

  #discardNext(): void {
    this.#next?.draft.overlays.close();
    this.#next = null;
  }

  /** The disk may have room for one view, but not for two. So reads fail only if a view can't be built with the other one gone. */
  async #recover({ type, reason }: DraftFailure): Promise<void> {
    const shown = this.#shown;
    if (type === "busy" && shown.type === "draft") return this.#pause(pauseMs.busy);
    this.#discardNext();
    if (shown.type === "draft") return this.#show({ type: "nothing", problem: null });
    const isNews = shown.type === "nothing" && shown.problem !== reason && !this.#isOver;
    if (isNews) this.#options.log(`the pending writes can't be shown: ${reason}`);
    this.#show({ type: "nothing", problem: reason });
    await this.#pause(pauseMs.unusable);
  }

  // Letting go of writes

  async #askHub(): Promise<void> {
    const doubted = (): readonly ViewedFile[] =>
      this.#files?.filter((file) => file.settledCount > this.#coveredOf(file)) ?? [];
    const isInDoubt = (): boolean =>
      this.#caughtUp === null && this.#host.cluster.leader !== null && doubted().length > 0;
    while (!this.#isOver) {
      await this.#until(isInDoubt);
      await this.#conditions.until(() => this.#isOver || !isInDoubt(), catchUpPauseMs);
      if (this.#isOver || !isInDoubt()) continue;
      const counts = new Map(doubted().map((file) => [file.source.secret, file.settledCount]));
      if (await this.#options.reads.catchUp()) this.#caughtUp = counts;
      this.#conditions.check();
    }
  }

  /** Also runs a last time at the close, or a program that is started for each write would leave a file each time. */
  async #releaseCovered(): Promise<void> {
    let released = this.#covered;
    for (;;) {
      await this.#until(() => this.#covered !== released);
      const counts = this.#covered;
      if (counts === released || !(await this.#untilDurable())) return;
      // The next start removes a file that is left.
      for (const [secret, count] of counts)
        if (count !== released.get(secret)) await this.#options.release(secret, count).catch(() => undefined);
      released = counts;
    }
  }

  /** Resolves once the copy would be no older than now after a power cut, or to false if the node ends first. */
  async #untilDurable(): Promise<boolean> {
    const host = this.#host;
    const { commitIndex } = host.node;
    while (host.isOpen && host.copy.age.durableIndex < commitIndex) {
      if (this.#isClosed) host.copy.age.saveNow();
      await (this.#isClosed ? delay(this.#options.ports.timers, pauseMs.busy) : this.#pause(pauseMs.poll));
    }
    return host.isOpen;
  }
}
