/** A number or string that the compiler keeps apart from other kinds: a `Term` is not a `LogIndex`. */
declare const brand: unique symbol;
export type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/** Position of an entry in the Raft log, from 1; 0 is "before the first". Safe integer. */
export type LogIndex = Brand<number, "LogIndex">;
/** Raft term, from 1; 0 is "no term yet". Safe integer. */
export type Term = Brand<number, "Term">;
/** Stable name of a node (`-node-id`). */
export type NodeId = Brand<string, "NodeId">;
/** Identifies a request in progress on one node. Safe integer, never reused in a process. */
export type RequestId = Brand<number, "RequestId">;
/** Number of a log segment, from 1 and below 2^32. Never reused, even if the file is. */
export type SegmentId = Brand<number, "SegmentId">;
/** Row ID of a lease, which is also its fencing number. Safe integer. */
export type LeaseId = Brand<number, "LeaseId">;

function natural(value: number, what: string): number {
  if (!Number.isSafeInteger(value) || value < 0)
    throw new Error(`assertion failed: ${what} ${value} is not a natural number`);
  return value;
}

export const logIndex = (value: number): LogIndex => natural(value, "log index") as LogIndex;
export const term = (value: number): Term => natural(value, "term") as Term;
export const nodeId = (value: string): NodeId => value as NodeId;
export const requestId = (value: number): RequestId => natural(value, "request id") as RequestId;
export const segmentId = (value: number): SegmentId => natural(value, "segment id") as SegmentId;
export const leaseId = (value: number): LeaseId => natural(value, "lease id") as LeaseId;
