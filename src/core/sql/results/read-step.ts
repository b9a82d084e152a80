import type { RunResult, RunTally } from "./run.ts";

/** Next part of a read's response. */
export type ReadStep =
  /** The complete body, or `stopped` if the read was cancelled. This is the last step. */
  | Exclude<RunResult, { type: "text" }>
  /** The first part of a body; more follows. */
  | { readonly type: "stream"; readonly body: Uint8Array<ArrayBuffer> }
  /** The next part of a body. */
  | { readonly type: "chunk"; readonly bytes: Uint8Array<ArrayBuffer>; readonly state: "more" | "done" }
  /** An error after the body's first part was returned. The body can't be completed. */
  | { readonly type: "broken"; readonly reason: string };

/** A read in progress. It uses the connection exclusively until `close`. */
export interface ReadRun {
  /** Continues until the end, or until about `bytesMax` bytes are ready. Do not call it after the last step. */
  next(bytesMax: number): ReadStep;
  /** Counts up to now. */
  readonly tally: RunTally;
  /** Releases the statements and resets the connection, also in the middle of a read. May be called twice. */
  close(): void;
}
