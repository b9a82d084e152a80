import type { TextReply } from "../sql/results/mod.ts";

export interface WriteBody {
  /** `single` is the library's format, whose writes follow libSQL's rules for values and foreign keys. */
  readonly format: "json" | "single";
  readonly body: Uint8Array;
}

interface Paging {
  readonly after: string | null;
  readonly limit?: number | undefined;
}

/** Request to `/outbox`. A null `id` stands for all rejected writes. The service validates all values. */
export type OutboxCall =
  /** `key` is qualified by its user, as `idempotencyKeyOf` does it. */
  | (WriteBody & { readonly type: "add"; readonly database?: string | undefined; readonly key?: string | undefined })
  | (Paging & { readonly type: "status" })
  /** With the `version` of an earlier reply in `unlike`, it first waits for a change, but no longer than 15 s. */
  | (Paging & { readonly type: "list"; readonly state: string | null; readonly unlike?: string | undefined })
  | { readonly type: "flush"; readonly timeoutMs: number }
  | { readonly type: "forget" | "resend"; readonly id: string | null }
  /** Resends a rejected write with other statements. */
  | (WriteBody & { readonly type: "replace"; readonly id: string })
  | { readonly type: "reject-held" | "forget-lost" };

export type WriteState = "pending" | "rejected";

export interface OutboxRow {
  readonly id: string;
  readonly state: WriteState;
  /** Absent for the device's default database. */
  readonly db?: string;
  readonly key: string | null;
  /** By the device's clock. Null if release 0.8.0 has stored the write, or it is damaged. */
  readonly added_at: string | null;
  /** Null while the write is pending. */
  readonly error: string | null;
  /** Also null if release 0.8.0 has rejected the write. */
  readonly code: string | null;
  /** The JSON text that was added. */
  readonly body: string;
}

interface OutboxSummary {
  readonly pending: number;
  readonly bytes: number;
  readonly problem: string | null;
  readonly rejected_count: number;
  /** The value of `after` for the next page, or null if there is none. */
  readonly next: string | null;
}

export interface OutboxStatus extends OutboxSummary {
  /** One page, oldest first. */
  readonly rejected: readonly OutboxRow[];
}

export interface OutboxPage extends OutboxSummary {
  readonly writes: readonly OutboxRow[];
  /** For `unlike`. Clients don't see it. */
  readonly version: string;
}

export interface OutboxDone {
  readonly type: "done";
  /** The body of the response. */
  readonly value:
    | OutboxStatus
    | OutboxPage
    | { readonly id: string; readonly warning?: string }
    | { readonly count: number };
  /** Set if `add` has stored nothing, because it knows the key. */
  readonly isReplayed?: true;
  /** With `isReplayed`, whether the hub has confirmed the key's write. */
  readonly isApplied?: boolean;
}

export type OutboxReply = OutboxDone | TextReply | { readonly type: "not-open" };
