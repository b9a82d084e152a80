/** What the host and the requests know of each other. The host is built first, and has no other way to reach a request. */
import type { NodeEffect } from "../../consensus/node/mod.ts";
import type { StatementReport } from "../../sql/statistics/mod.ts";
import type {
  OverlaySource,
  ReaderPool,
  ShortReads,
  StorageMetrics,
  StorageThreads,
} from "../../storage/threads/mod.ts";
import type { PackedResults } from "../../storage/work/mod.ts";
import type { RecentWrites } from "../deduplication/mod.ts";
import type { ForwardingHost } from "../forwarding/mod.ts";
import type { UploadMessage } from "../local/mod.ts";

type RequestEffectType =
  | "run-group"
  | "run-read"
  | "install"
  | "append-settings"
  | "release"
  | "lose"
  | "drop"
  | "refuse"
  | "tell-index"
  | "refuse-install"
  | "answer-checkpoint"
  | "completed"
  | "decline";

export type RequestEffect = Extract<NodeEffect, { type: RequestEffectType }>;

/** The requests, as the host sees them. */
export interface RequestEffects {
  /** Carries out an effect of the node that runs, answers or refuses requests. */
  perform(effect: RequestEffect): void;
  /** Called when a group is in the log. Its results are held until the effect "release". */
  executed(jobId: number, results: PackedResults): void;
  /** Called when the engine has refused to put a file into the log. */
  installRefused(jobId: number): void;
  /** Takes a message of the background thread, which may arrive after its upload has ended. */
  uploadProgressed(message: UploadMessage): void;
  /** Takes what a thread has noted about the statements that it ran. */
  reported(report: StatementReport): void;
  /** Looks for timeouts and disconnected clients. Called periodically from `RequestsHost.startChecks` on, while `inFlight` is above 0. */
  check(nowMs: number): void;
  readonly inFlight: number;
  /** Called when the node begins to stop. */
  cancelAll(): void;
  /** Ends every request because the node has failed. */
  failAll(reason: string): void;
}

type Delegated =
  | "cluster"
  | "copy"
  | "network"
  | "metrics"
  | "apiUrl"
  | "isOpen"
  | "isCapturing"
  | "mayReadNow"
  | "dispatch"
  | "toBackground"
  | "historyAt"
  | "found";

/** The host, as the requests see it. */
export interface RequestsHost extends Pick<ForwardingHost, Delegated> {
  readonly node: ForwardingHost["node"] & { readonly logBytes: number };
  /** Available once the log is recovered. */
  readonly store: ForwardingHost["store"] & {
    readonly pool: ReaderPool;
    readonly shortReads: ShortReads;
    readonly overlays: OverlaySource | null;
    readonly recent: RecentWrites;
  };
  readonly threads: Pick<StorageThreads, "inline" | "toEngine">;
  readonly writer: Pick<StorageMetrics["writer"], "busyMs" | "isStalled" | "check">;
  readonly space: { readonly growthBytesMax: number; readonly waitMs: number };
  startChecks(): void;
}
