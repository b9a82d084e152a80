/**
 * One budget for the requests and unsent replies of all guests, and for what the node keeps about their named databases.
 *
 * Honest guests on slow links fill it together, so large replies wait while half of it is in use. Each guest counts toward that half with at
 * most one reply, so that a few who never read can't starve the others. Whatever exceeds the whole budget anyway costs the guest who holds
 * the most its connection.
 */
import type { GuestConnection } from "../../peers/transport/mod.ts";

const replyBytesMax = 1024 * 1024;

type Holder = Pick<GuestConnection, "heldBytes" | "isOver" | "end">;

export class GuestMemory {
  readonly bytesMax: number;
  readonly #freed: () => void;
  readonly #held = new Map<Holder, number>();
  #totalBytes = 0;
  #fairBytes = 0;

  /** `freed` is called when `hasRoom` becomes true. */
  constructor(bytesMax: number, freed: () => void) {
    this.bytesMax = bytesMax;
    this.#freed = freed;
  }

  get hasRoom(): boolean {
    return this.#fairBytes < this.bytesMax / 2;
  }

  /** Counts memory that belongs to no connection, and whose owner keeps to a share of the budget. A negative number releases it. */
  charge(bytes: number): void {
    this.#totalBytes += bytes;
  }

  /** Call whenever a connection's `heldBytes` may have changed, also after its end. */
  update(holder: Holder): void {
    const hadRoom = this.hasRoom;
    const before = this.#held.get(holder) ?? 0;
    const { heldBytes } = holder;
    if (heldBytes === 0) this.#held.delete(holder);
    else this.#held.set(holder, heldBytes);
    this.#totalBytes += heldBytes - before;
    this.#fairBytes += Math.min(heldBytes, replyBytesMax) - Math.min(before, replyBytesMax);
    if (heldBytes > before && this.#totalBytes > this.bytesMax) this.#endLargest();
    if (!hadRoom && this.hasRoom) this.#freed();
  }

  #endLargest(): void {
    let largest: Holder | null = null;
    // The calls of a closed connection may hold the excess for a moment. Guests within their share don't pay for that.
    let largestBytes = this.bytesMax / this.#held.size;
    for (const [holder, bytes] of this.#held) {
      if (holder.isOver || bytes <= largestBytes) continue;
      largest = holder;
      largestBytes = bytes;
    }
    largest?.end("its requests and unread replies take too much memory");
  }
}
