import type { Timers } from "../ports/mod.ts";
import type { TransactionMode } from "./database.ts";
import type { HranaRequest, HranaResult, StreamRequest } from "./values.ts";

/** Key of the calls that adapters use. An adapter is another bundle than its database, so the symbol is a global one. */
export const rawCalls: unique symbol = Symbol.for("quolite.raw-calls");

/** Runs a request in a transaction. Its result keeps the order and the types of its columns. */
export type RawRun = (signal: AbortSignal | null, request: StreamRequest) => Promise<HranaResult>;

/** Holds the baton that continues a stream. Null: the stream has not begun, or is lost. */
export interface BatonHolder {
  baton: string | null;
}

/** The calls of a database for adapters, which keep streams of their own. */
export interface RawDatabase extends Pick<Timers, "after"> {
  send<T>(request: HranaRequest, signal: AbortSignal | null): Promise<T>;
  /** Runs a transaction on the caller's stream, and leaves the stream open. `work` gets an object with a `RawRun` as `rawCalls`. */
  transaction(work: (transaction: object) => Promise<void>, mode: TransactionMode, stream: BatonHolder): Promise<void>;
}
