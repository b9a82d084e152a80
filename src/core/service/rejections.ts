/** The writes from guests' outboxes that a hub has rejected, and that nobody has retried or discarded yet. */
import type { DatabaseChoice } from "../sql/results/mod.ts";

/** Request to `/rejections`. The service validates all values. */
export type RejectionCall = DatabaseChoice & { readonly timeoutMs: number } & (
    | { readonly type: "list"; readonly after: string | null; readonly limit?: number | undefined }
    /** `body` has the statements that run in place of the write's own, as an outbox stores them. */
    | { readonly type: "retry"; readonly id: string; readonly body: Uint8Array<ArrayBuffer> | null }
    | { readonly type: "discard"; readonly id: string }
  );

/** An element of `GET /rejections`. Times are in RFC 3339. */
export interface RejectionRow {
  readonly id: string;
  readonly key: string | null;
  readonly token: string;
  readonly added_at: string | null;
  readonly rejected_at: string;
  readonly code: string;
  readonly error: string;
  /** Null if there was no room for it. */
  readonly body: string | null;
  readonly retryable: boolean;
}

export interface RejectionPage {
  readonly rejections: readonly RejectionRow[];
  readonly next: string | null;
}
