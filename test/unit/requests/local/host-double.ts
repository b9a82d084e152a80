import { logIndex, nodeId, type RequestId, requestId, term } from "../../../../src/core/base/mod.ts";
import type { ClusterState, NodeEvent } from "../../../../src/core/consensus/node/mod.ts";
import { createMetrics } from "../../../../src/core/metrics/mod.ts";
import { RecentWrites } from "../../../../src/core/requests/deduplication/recent-writes.ts";
import { LongWrites } from "../../../../src/core/requests/local/long-writes.ts";
import type { RequestContext } from "../../../../src/core/requests/local/request-context.ts";
import type { Task } from "../../../../src/core/requests/local/task.ts";
import { WriteLock } from "../../../../src/core/requests/local/write-lock.ts";
import { WriterShares } from "../../../../src/core/requests/local/writer-shares.ts";
import { CancelTokenPool } from "../../../../src/core/storage/threads/cancel-tokens.ts";
import type { ReaderPool } from "../../../../src/core/storage/threads/mod.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";

export const transactionLimits = {
  isParallel: false,
  openMax: 256,
  waitMsMax: 8_000,
  lockMsMax: 5_000,
  idleMsMax: 10_000,
  ageMsMax: 300_000,
};

/** A node for requests in progress. The test plays the consensus and the threads. */
export class HostDouble implements RequestContext {
  readonly statementLog = null;
  readonly cancelTokens = new CancelTokenPool();
  readonly metrics = createMetrics();
  readonly servedBy = "h:4001";
  readonly cluster: Pick<ClusterState, "role" | "term" | "leader" | "configuration" | "watch"> = {
    role: "leader",
    term: term(3),
    leader: null,
    configuration: { members: [] },
    watch: () => () => undefined,
  };
  readonly writeLock = new WriteLock();
  readonly writerShares = new WriterShares({ clock: new VirtualTime(), timers: new VirtualTime() });
  readonly isCapturing = false;
  readonly historyAt = () => "0000000a";
  readonly recent = new RecentWrites(logIndex(10), { nowMs: () => 0, monotonicMs: () => 0 });
  readonly node = {
    commitIndex: logIndex(10),
    lastIndex: logIndex(10),
    raftStatus: {
      hardState: { term: term(3), votedFor: null },
      peers: [{ id: nodeId("n1"), isSilent: false }],
    },
  };
  readonly mayReadNow = (): boolean => false;
  writeStartedMs = 0;
  writeGate: RequestContext["writeGate"] = null;
  readonly isBlockedTooLong = (): boolean => false;
  readonly isOpen = true;
  readonly overlays = null;
  readonly shortReads: RequestContext["shortReads"] = {
    add: (_, answered) => answered(null, false),
    read: () => null,
    load: async () => {},
  };
  readonly tasks = new Map<RequestId, Task>();
  readonly events: NodeEvent[] = [];
  isFull = false;
  #last = 0;
  readonly growthBytesMax = 0;
  readonly time = new VirtualTime();
  readonly longWrites: LongWrites = new LongWrites(
    this,
    { yieldAfterMs: 100, pieceBytes: 4096 },
    () => [...this.tasks.values()],
    this.time,
    () => {
      throw new Error("this host has no room for a commit in pieces");
    },
  );
  readonly pool: RequestContext["pool"] & Pick<ReaderPool, "runLongWrite"> = {
    add: () => {},
    dispatch: () => {},
    stop: () => {},
    credit: () => {},
    openSession: () => null,
    longWritesMax: 0,
    runLongWrite: () => null,
    memory: { heldFor: () => ({ hold: () => {}, release: () => {} }) },
  };

  admit(task: Task): boolean {
    const token = this.isFull ? null : this.cancelTokens.take();
    if (token === null) return false;
    task.id = requestId(++this.#last);
    task.cancelToken = token;
    this.tasks.set(task.id, task);
    return true;
  }
  dispatch(event: NodeEvent): void {
    this.events.push(event);
  }
  nowMs(): number {
    return 0;
  }
  toBackground(): void {}
  found(): void {}
  end(task: Task): void {
    if (this.tasks.delete(task.id)) this.cancelTokens.release(task.cancelToken);
  }
  isInProgress(task: Task): boolean {
    return this.tasks.has(task.id);
  }
  commit(through: number): void {
    this.node.commitIndex = logIndex(through);
    this.recent.commit(logIndex(through));
  }
  /** The only task in progress. */
  get task(): Task {
    const [task] = this.tasks.values();
    if (task === undefined || this.tasks.size > 1) throw new Error(`${this.tasks.size} tasks are under way`);
    return task;
  }
  /** Requests of all events of this type. */
  requestsOf(type: "read" | "write" | "gone"): readonly RequestId[] {
    return this.events.flatMap((event) => (event.type === type ? [event.request] : []));
  }
}
