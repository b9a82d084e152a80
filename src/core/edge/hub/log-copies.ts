import type { LogIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { LentSnapshot } from "../../cluster/replication/mod.ts";
import type { Snapshot } from "../../consensus/raft/mod.ts";
import type { Guest } from "./guest.ts";

/** Copies that begin within this time share a snapshot, and so the work of compressing it. */
const sharedMsMax = 10_000;

interface SharedSnapshot {
  readonly lent: LentSnapshot;
  readonly offer: Snapshot;
  readonly sinceMs: number;
  guests: number;
}

/** The snapshots that guests are copying. A guest can read only the one that it was offered, and pins it only while it is connected. */
export class LogCopies {
  readonly #host: NodeHost;
  readonly #copies = new Map<Guest, SharedSnapshot>();
  #newest: SharedSnapshot | null = null;

  constructor(host: NodeHost) {
    this.#host = host;
  }

  /** Begins a copy that is newer than the guest's. Resolves to null if that is impossible now. */
  async offer(guest: Guest): Promise<Snapshot | null> {
    const shared = this.#snapshotAfter(guest.progress.index);
    if (shared === null) return null;
    shared.guests++;
    this.#copies.set(guest, shared);
    return (await shared.lent.shape) === null ? null : shared.offer;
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
    if (--shared.guests === 0) shared.lent.release();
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
