import { rerunReasons } from "../../sql/results/mod.ts";
import { createCells } from "./shared-cells.ts";

/**
 * Identifies a shared 32-bit cell for a request in flight. A worker inside SQLite can't receive messages, so the main
 * thread cancels the request through this cell. The cell holds the current attempt's key and whether it has started. A
 * worker starts only if the cell has its key, and stops as soon as the cell changes.
 */
export interface CancelToken {
  readonly slot: number;
  /** 1 to 2^30-1, new for each attempt, so that a worker with a stale message can't run the request again. */
  readonly key: number;
}

/** Maximum requests in flight on a node. This also bounds every queue downstream. */
export const cancelTokensMax = 16_384;

/**
 * The cells behind those of the tokens. In `yieldAfterMs`, the main thread tells the writer after how many ms a write to a named database
 * has to step aside, or 0 for never. The writer sets `mayYield` to 1 again and again while it runs a write that can do so.
 * In `batchPlace`, it shows which write of a batch it has begun last.
 */
export const WriterCell = {
  yieldAfterMs: cancelTokensMax,
  mayYield: cancelTokensMax + 1,
  batchPlace: cancelTokensMax + 2,
} as const;

/** The last cells count the reruns for each reason (`countRerun`). */
export const firstRerunCell = cancelTokensMax + Object.keys(WriterCell).length;

const stopped = 0;
const queued = (key: number): number => key * 2;
const running = (key: number): number => key * 2 + 1;

/** Creates the shared cells. The main thread owns them and passes the buffer to every worker. */
export function createCancelTokens(): Int32Array<SharedArrayBuffer> {
  return createCells(firstRerunCell + rerunReasons.length);
}

/** Atomically claims the request for a worker. Returns false if the main thread has cancelled or reclaimed it. */
export function beginCancelToken(cells: Int32Array, cell: CancelToken): boolean {
  return Atomics.compareExchange(cells, cell.slot, queued(cell.key), running(cell.key)) === queued(cell.key);
}

/** Returns whether the main thread has cancelled the request. */
export function isStopped(cells: Int32Array, cell: CancelToken): boolean {
  return Atomics.load(cells, cell.slot) !== running(cell.key);
}

/** Starts a new attempt with this key. Called on the main thread. */
export function queueCancelToken(cells: Int32Array, cell: CancelToken): void {
  Atomics.store(cells, cell.slot, queued(cell.key));
}

/** Reclaims a queued request on the main thread. Returns false if a worker has already started it. */
export function reclaimCancelToken(cells: Int32Array, cell: CancelToken): boolean {
  return Atomics.compareExchange(cells, cell.slot, queued(cell.key), stopped) === queued(cell.key);
}

/** Cancels a request on the main thread, whether it has begun or not. */
export function stopCancelToken(cells: Int32Array, cell: CancelToken): void {
  Atomics.store(cells, cell.slot, stopped);
}
