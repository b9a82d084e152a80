import type { RequestId } from "../../base/mod.ts";

/** `read` runs locally at the read index that Raft returns, `index` passes that index to a peer, and `operation` changes the cluster. */
export type RaftRequestKind = "read" | "index" | "operation";

/** Requests that wait for Raft, which resolves each exactly once. */
export class PendingRaftRequests {
  /** The value is null once the client has stopped waiting. */
  readonly #pending = new Map<RequestId, RaftRequestKind | null>();
  #reads = 0;

  /** Number of local reads and ReadIndex requests from peers whose clients are still waiting. */
  get reads(): number {
    return this.#reads;
  }

  add(request: RequestId, kind: RaftRequestKind): void {
    this.#pending.set(request, kind);
    if (kind !== "operation") this.#reads++;
  }

  /** Removes a resolved request. Returns null if its client has stopped waiting. */
  take(request: RequestId): RaftRequestKind | null {
    const kind = this.#pending.get(request) ?? null;
    this.#pending.delete(request);
    if (kind === "read" || kind === "index") this.#reads--;
    return kind;
  }

  /** Cancels a read whose client is gone. Returns false if there is no such read. */
  cancelRead(request: RequestId): boolean {
    const kind = this.#pending.get(request) ?? null;
    if (kind === null || kind === "operation") return false;
    this.#pending.set(request, null);
    this.#reads--;
    return true;
  }

  /** Cancels and returns all reads. */
  cancelReads(): readonly RequestId[] {
    return [...this.#pending.keys()].filter((request) => this.cancelRead(request));
  }

  /** Removes and returns the cluster operations, whose results this node will not see. */
  takeOperations(): readonly RequestId[] {
    const operations = [...this.#pending.keys()].filter((request) => this.#pending.get(request) === "operation");
    for (const request of operations) this.#pending.delete(request);
    return operations;
  }
}
