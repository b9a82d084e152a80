import type { LogIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { LentSnapshot } from "../../cluster/replication/mod.ts";
import type { Snapshot } from "../../consensus/raft/mod.ts";
import type { Timers } from "../../ports/mod.ts";
import type { Guest } from "./guest.ts";

const slotsMax = 8;
/** A copy that takes longer goes on without its slot, so that slow links don't keep the rest of a fleet waiting. */
const slotMsMax = 30_000;
/** Copies that begin within this time share a snapshot, and so the work of compressing it. */
const sharedMsMax = 10_000;

interface SharedSnapshot {
  readonly lent: LentSnapshot;
  readonly offer: Snapshot;
  readonly sinceMs: number;
  guests: number;
}

/** The snapshots that guests are copying. A guest can read only the one that it was offered, and pins it only while it is connected. */
export class GuestCopies {
  readonly #host: NodeHost;
  readonly #timers: Timers;
  readonly #slotFreed: () => void;
  readonly #copies = new Map<Guest, SharedSnapshot>();
  /** With the function that cancels each slot's timer. */
  readonly #slots = new Map<Guest, () => void>();
  #newest: SharedSnapshot | null = null;

  constructor(host: NodeHost, timers: Timers, slotFreed: () => void) {
    this.#host = host;
    this.#timers = timers;
    this.#slotFreed = slotFreed;
  }

  get hasSlot(): boolean {
    return this.#slots.size < slotsMax;
  }

  /** Begins a copy that is newer than the guest's. Resolves to null if that is impossible now. */
  async offer(guest: Guest): Promise<Snapshot | null> {
    this.end(guest);
    const shared = this.hasSlot && !guest.gone.aborted ? this.#snapshotAfter(guest.progress.index) : null;
    if (shared === null) return null;
    shared.guests++;
    this.#copies.set(guest, shared);
    const cancelTimer = this.#timers.after(slotMsMax, () => this.#freeSlot(guest));
    this.#slots.set(guest, cancelTimer);
    if ((await shared.lent.shape) !== null) return shared.offer;
    this.end(guest);
    return null;
  }

  /** Returns the snapshot that a guest is copying, if it has this index. */
  of(guest: Guest, index: LogIndex): LentSnapshot | null {
    const shared = this.#copies.get(guest);
    return shared?.offer.index === index ? shared.lent : null;
  }

  keep(guest: Guest): void {
    this.#copies.get(guest)?.lent.keep();
  }

  end(guest: Guest): void {
    const shared = this.#copies.get(guest);
    if (shared === undefined) return;
    this.#copies.delete(guest);
    this.#freeSlot(guest);
    if (--shared.guests === 0) shared.lent.release();
  }

  #freeSlot(guest: Guest): void {
    this.#slots.get(guest)?.();
    if (this.#slots.delete(guest)) this.#slotFreed();
  }

  #snapshotAfter(after: LogIndex): SharedSnapshot | null {
    const { node, snapshots } = this.#host;
    const nowMs = this.#host.nowMs();
    const newest = this.#newest;
    const isShareable = newest !== null && !newest.lent.isReleased() && nowMs - newest.sinceMs < sharedMsMax;
    if (isShareable && newest.offer.index > after) return newest;
    const index = node.commitIndex;
    const term = node.logMetadata.termAt(index);
    if (term === null) return null;
    const lent = snapshots.lend(index, term);
    const offer = { index, term, configuration: node.logMetadata.configurationAt(index) };
    this.#newest = lent && { lent, offer, sinceMs: nowMs, guests: 0 };
    return this.#newest;
  }
}
