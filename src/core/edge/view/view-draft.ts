/** One snapshot of the copy, and the pending writes that have been run on it so far. */
import { hashForOutbox } from "../../auth/mod.ts";
import { done, failed, type Outcome } from "../../base/mod.ts";
import { formatOfPart } from "../../sql/request/mod.ts";
import type { CopyReads, LocalStatements } from "../marks/mod.ts";
import { extendOverlay } from "./local-writes.ts";
import type { OverlayHistory } from "./overlay-history.ts";

/** A file of the outbox. */
export interface ViewedFile {
  readonly source: { readonly secret: string };
  readonly count: number;
  readonly settledCount: number;
}

export interface ViewedWrite {
  readonly id: string;
  readonly position: number;
  /** The offset of the next write. */
  readonly end: number;
  readonly state: "open" | "done" | "damaged";
  /** `origin` is where a resent write was first added. */
  readonly note: { readonly origin?: { readonly secret: string; readonly position: number } | undefined };
  readonly body: Uint8Array;
}

export interface DraftParts {
  readonly local: LocalStatements;
  readonly reads: CopyReads;
  /** Resolves to a file's writes from one on, settled ones included. It has none once the file is gone. */
  read(secret: string, from: { readonly position: number; readonly offset: number }): Promise<readonly ViewedWrite[]>;
  /** Reports why a write is left out. */
  leftOut(id: string, error: string): void;
}

/** The draft has run the writes of a file from `first` to before `next`. Its snapshot has the earlier ones. */
interface Progress {
  readonly first: number;
  next: number;
  /** The write at or before `next` whose offset is known. */
  known: { readonly position: number; readonly offset: number };
  /** The positions of the writes that have left no trace. */
  readonly leftOut: Set<number>;
}

/** `busy`: the node has no capacity for the draft now. `unusable`: it can't show all writes, and is to be discarded. */
export type DraftFailure = { readonly type: "busy" | "unusable"; readonly reason: string };

/** A slice of ordinary writes keeps a reader thread for about 20 ms. */
const slice = { writesMax: 128, bytesMax: 512 * 1024 } as const;

export class ViewDraft {
  readonly overlays: OverlayHistory;
  /** Of the snapshot. */
  readonly checksum: bigint;
  readonly #parts: DraftParts;
  /** By the secret of the file. */
  readonly #progress = new Map<string, Progress>();
  /** The IDs of the resent writes that it shows. */
  readonly #resent = new Set<string>();
  /** Writes that have been read, and are the next to run. */
  #ahead: { readonly secret: string; writes: readonly ViewedWrite[] } | null = null;
  /** After a slice has failed as a whole, so many writes run one by one, to find the cause. */
  #singleCount = 0;

  constructor(overlays: OverlayHistory, checksum: bigint, parts: DraftParts) {
    this.overlays = overlays;
    this.checksum = checksum;
    this.#parts = parts;
  }

  /** Notes how many writes of a file the snapshot has. Without this call, it has none. */
  beginAt(secret: string, first: number): void {
    this.#progress.set(secret, { first, next: first, known: { position: 0, offset: 0 }, leftOut: new Set() });
  }

  /** Returns how many writes of a file the snapshot has. */
  firstOf({ source }: ViewedFile): number {
    return this.#progress.get(source.secret)?.first ?? 0;
  }

  /** Returns how many writes of a file it has dealt with. */
  countOf({ source }: ViewedFile): number {
    return this.#progress.get(source.secret)?.next ?? 0;
  }

  /** Runs the next few writes of the oldest file that has any. `files` are oldest first. */
  async advance(files: readonly ViewedFile[]): Promise<Outcome<null, DraftFailure>> {
    const file = files.find((one) => this.countOf(one) < one.count);
    if (file === undefined) return done(null);
    const { secret } = file.source;
    if (!this.#progress.has(secret)) this.beginAt(secret, 0);
    const progress = this.#progress.get(secret) as Progress;
    const { count } = file;
    if (this.#ahead?.secret !== secret || this.#ahead.writes.length === 0) {
      const writes = await this.#parts.read(secret, progress.known);
      this.#ahead = { secret, writes: writes.filter(({ position }) => position >= progress.next) };
    }
    const ahead = this.#ahead;
    const writes = sliceOf(ahead.writes, this.#singleCount > 0 ? 1 : slice.writesMax);
    if (writes.length === 0) progress.next = count;
    const ran = await this.#run(writes, progress);
    if (!ran.ok) return ran;
    const last = writes[ran.value - 1];
    if (last === undefined) return done(null);
    this.#singleCount = Math.max(0, this.#singleCount - 1);
    progress.next = last.position + 1;
    progress.known = { position: progress.next, offset: last.end };
    ahead.writes = ahead.writes.slice(ran.value);
    return done(null);
  }

  /** Resolves to how many of the writes it has dealt with. */
  async #run(writes: readonly ViewedWrite[], progress: Progress): Promise<Outcome<number, DraftFailure>> {
    const skipped = await this.#skippedAmong(writes);
    if (!skipped.ok) return failed({ type: "busy", reason: skipped.error });
    const due = writes.filter((write) => !skipped.value.has(write));
    if (due.length === 0) return done(writes.length);
    const before = this.overlays.extensible();
    const bodies = due.map(({ body }) => body);
    const reply = await extendOverlay(this.#parts.local, before, bodies);
    if (!reply.ok) return failed({ type: "busy", reason: reply.error });
    const result = reply.value;
    if (result.type === "no-room") return failed({ type: "unusable", reason: "the disk is full" });
    if (result.type === "failed" && due.length > 1) {
      this.#singleCount = writes.length;
      return done(0);
    }
    if (result.type === "extended") this.overlays.grow(before, result);
    const { count, rejections } =
      result.type === "extended" ? result : { count: 1, rejections: [{ ...result, position: 0 }] };
    const errors = new Map(rejections.map(({ position, error }) => [position, error]));
    for (const [nth, write] of due.slice(0, count).entries()) this.#noteOutcome(write, errors.get(nth), progress);
    const next = due[count];
    return done(next === undefined ? writes.length : writes.indexOf(next));
  }

  #noteOutcome({ id, position, note }: ViewedWrite, error: string | undefined, progress: Progress): void {
    if (error === undefined) {
      if (note.origin !== undefined) this.#resent.add(id);
      return;
    }
    progress.leftOut.add(position);
    this.#parts.leftOut(id, error);
  }

  /** A resent write must not run if the draft shows an earlier attempt, or if the hub has settled it, as when an operator has retried it. */
  async #skippedAmong(writes: readonly ViewedWrite[]): Promise<Outcome<ReadonlySet<ViewedWrite>>> {
    const secrets = new Set(writes.flatMap(({ note }) => note.origin?.secret ?? []));
    const hashes = new Map([...secrets].map((secret) => [secret, hashForOutbox("file", secret)]));
    const overlay = this.overlays.newest;
    const found =
      secrets.size === 0 ? done([]) : await this.#parts.reads.settledWrites([...hashes.values()], { overlay });
    if (!found.ok) return found;
    const settled = new Set(found.value.map(({ file, position }) => `${file} ${position}`));
    const isSkipped = ({ id, state, note: { origin } }: ViewedWrite): boolean => {
      if (state === "damaged" || origin === undefined) return state === "damaged";
      return (
        this.#resent.has(id) || this.#shows(origin) || settled.has(`${hashes.get(origin.secret)} ${origin.position}`)
      );
    };
    return done(new Set(writes.filter(isSkipped)));
  }

  #shows({ secret, position }: { readonly secret: string; readonly position: number }): boolean {
    const progress = this.#progress.get(secret);
    if (progress === undefined) return false;
    return position >= progress.first && position < progress.next && !progress.leftOut.has(position);
  }
}

/** Returns the first writes, as far as they can run together: they have one format, and none is an attempt of another. */
function sliceOf(writes: readonly ViewedWrite[], countMax: number): readonly ViewedWrite[] {
  const ids = new Set<string>();
  const format = formatOfPart(writes[0]?.body[0]);
  let bytes = 0;
  for (const { id, body } of writes) {
    if (ids.size === countMax || bytes >= slice.bytesMax || ids.has(id) || formatOfPart(body[0]) !== format) break;
    ids.add(id);
    bytes += body.length;
  }
  return writes.slice(0, ids.size);
}
