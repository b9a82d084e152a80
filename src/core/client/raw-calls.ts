import type { Timers } from "../ports/mod.ts";
import type { TransactionMode } from "./database.ts";
import type { HranaRequest, HranaResult, StreamRequest } from "./values.ts";

/** The key of the low-level calls for ORM adapters. It is a global symbol because adapters are bundled separately. */
export const rawCalls: unique symbol = Symbol.for("quolite.raw-calls");

/** Runs a request in a transaction. Its result keeps the order and the types of its columns. */
export type RawRun = (signal: AbortSignal | null, request: StreamRequest) => Promise<HranaResult>;

/** Holds the baton that continues a stream, or null if the stream hasn't started or is lost. */
export interface BatonHolder {
  baton: string | null;
}

/** The low-level calls for adapters, which manage their own streams. */
export interface RawDatabase extends Pick<Timers, "after"> {
  send<T>(request: HranaRequest, signal: AbortSignal | null): Promise<T>;
  /** Runs a transaction on the caller's stream, and leaves the stream open. `work` gets an object with a `RawRun` as `rawCalls`. */
  transaction(work: (transaction: object) => Promise<void>, mode: TransactionMode, stream: BatonHolder): Promise<void>;
}
