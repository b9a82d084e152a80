import type { TextReply } from "../sql/results/mod.ts";

/** Request to `/outbox`. A null `id` stands for all rejected writes. The service validates all values. */
export type OutboxCall =
  /** `single` is the library's format, whose writes follow libSQL's rules for values and foreign keys. */
  | {
      readonly type: "add";
      readonly format: "json" | "single";
      readonly body: Uint8Array;
      readonly database?: string | undefined;
    }
  | { readonly type: "status"; readonly after: string | null; readonly limit?: number | undefined }
  | { readonly type: "flush"; readonly timeoutMs: number }
  | { readonly type: "forget" | "resend"; readonly id: string | null }
  | { readonly type: "reject-held" };

export interface RejectedRow {
  readonly id: string;
  /** Absent for the device's default database. */
  readonly db?: string;
  readonly error: string;
  /** The JSON text that was added. */
  readonly body: string;
}

export interface OutboxStatus {
  readonly pending: number;
  readonly bytes: number;
  readonly problem: string | null;
  readonly rejected_count: number;
  /** One page, oldest first. */
  readonly rejected: readonly RejectedRow[];
  /** The value of `after` for the next page, or null if there is none. */
  readonly next: string | null;
}

/** `value` is the body of the response. */
export type OutboxReply =
  | { readonly type: "done"; readonly value: OutboxStatus | { readonly id: string } | { readonly count: number } }
  | TextReply
  | { readonly type: "not-open" };
