import type { AnsweredRequest, HttpConfig } from "../../api/http/mod.ts";
import type { Decision, OpenUse, Permission, RequestOrigin } from "../../auth/mod.ts";
import type { LogIndex } from "../../base/mod.ts";
import type { HistogramCounts, MetricChanges } from "../../metrics/mod.ts";
import type { ClosingTimes, HttpServerOptions, ServerTls } from "../../ports/mod.ts";
import type { ReadLevel, Reply, RequestOptions, ServiceCall } from "../../service/mod.ts";
import type { QueriesNote, StatementRow } from "../../sql/statistics/mod.ts";
import type { BaseShape, EntryFrames } from "../../storage/pages/mod.ts";
import type { ThreadData } from "../../storage/work/mod.ts";
import type { CommitRing } from "./commit-ring.ts";
import type { Body, Closing, Link, PackedError } from "./link.ts";

/** The settings of the HTTP API that are plain values. */
export type ApiSettings = Pick<
  HttpConfig,
  | "versionHeader"
  | "allowOrigin"
  | "databaseDomain"
  | "nodeId"
  | "servedBy"
  | "listener"
  | "takesTokens"
  | "takesPasswords"
  | "bodyBytesMax"
  | "bodiesBytesMax"
  | "readTimeoutMs"
>;

/** The same for the listener. `tls` is null for plain HTTP. */
export type ListenSettings = Omit<HttpServerOptions, "https" | "webSockets" | "acceptGuest"> & {
  readonly tls: ServerTls | null;
};

/** Indexes of the shared counters that the main thread increments when reads need a new view, and when the users have changed. */
export const [readsCell, usersCell] = [0, 1];
/** Index of the shared flag that is 1 while the cluster is known to have no named databases. */
export const noDatabasesCell = 2;

export interface ServingData {
  readonly api: ApiSettings;
  readonly hasUsers: boolean;
  readonly logsRequests: boolean;
  /** Whether the thread may use `BusyPoll`. */
  readonly polls: boolean;
  readonly versions: Int32Array<SharedArrayBuffer>;
  readonly ring: CommitRing;
  readonly wasm: unknown;
}

/** The settings and the database file with which a thread begins to read. */
export interface ReadingStart {
  readonly data: Omit<ThreadData, "wasm">;
  readonly base: BaseShape;
}

/** The node's state for reads, at one moment. */
export interface ReadView {
  /** Value of `readsCell`. */
  readonly version: number;
  /** Levels at which a read without `freshness` may run at once. */
  readonly levels: readonly ReadLevel[];
  /** Set only in the first view after the store has opened. */
  readonly start: ReadingStart | null;
  /** Frames of the commits that the thread lacks, up to `newest`. */
  readonly frames: readonly EntryFrames[];
  readonly newest: LogIndex;
  /** Ring position at which later commits start. */
  readonly ringAt: number;
}

/** A request or response in transit between threads. */
interface Relayed {
  readonly headers: [name: string, value: string][];
  readonly body: Body;
}

/** A call of `Service.submit`. `requestOptions` is null if unchanged since the last call with this `slot`. */
type Submission = Pick<ServiceCall, "body"> &
  RequestOrigin & { readonly kindCode: number; readonly slot: number; readonly requestOptions: RequestOptions | null };

interface GuestBytes {
  readonly id: number;
  readonly body: Uint8Array<ArrayBuffer>;
}

/** The events of guests' sockets, which each serving thread numbers itself. */
export interface GuestEvents {
  guestOpened(guest: { readonly id: number; readonly remoteAddress: string }): void;
  guestReceived(bytes: GuestBytes): Promise<void> | undefined;
  guestClosed(guest: { readonly id: number; readonly reason: string | null }): void;
}

export interface GuestCalls {
  sendToGuest(bytes: GuestBytes): Promise<void> | undefined;
  closeGuest(guest: { readonly id: number }): void;
}

/** The methods that the main thread offers to a serving thread. */
export interface MainSide extends GuestEvents {
  submit(call: Submission, client: Closing): Reply | Promise<Reply>;
  /** Calls another method of `Service` that takes a call and its caller. */
  serve(call: { readonly method: string; readonly origin: RequestOrigin }, client: Closing): Promise<object>;
  /** Serves an entire HTTP request. */
  relay(
    request: Relayed & { readonly method: string; readonly url: string; readonly remoteAddress: string },
    client: Closing,
  ): Promise<Relayed & { readonly status: number }>;
  authorize(
    call: RequestOrigin & { readonly permissions: readonly Permission[]; readonly database: string | null },
  ): Promise<{ decision: Decision }>;
  userOf(origin: RequestOrigin): Promise<{ readonly user: string | null }>;
  isRevoked(use: OpenUse): Promise<{ readonly isRevoked: boolean }>;
  /** Asks for a `view`. The thread has the frames up to `newest`. */
  look(known: { readonly newest: LogIndex }): void;
  /** Confirms with a majority that the node still leads, and waits until it can read every earlier commit. */
  confirm(nothing: undefined): Promise<{ readonly isConfirmed: boolean }>;
  answered(request: AnsweredRequest): void;
  statements(report: { readonly rows: readonly StatementRow[] }): void;
  queries(note: QueriesNote): void;
  notice(line: { readonly text: string }): void;
  refusedHandshake(about: { readonly remoteAddress: string; readonly reason: string }): void;
  /** A route has thrown, or the reader has found corrupt data. */
  failed(error: PackedError): void;
}

/** The methods of a serving thread. */
export interface ServingSide extends GuestCalls {
  /** Returns once the thread has loaded its code. */
  ready(nothing: undefined): void;
  listen(settings: ListenSettings): Promise<void>;
  renewTls(tls: ServerTls): void;
  close(times: ClosingTimes): Promise<void>;
  /** Returns the thread's counts since the last call. */
  count(nothing: undefined): { readonly metrics: MetricChanges; readonly histograms: readonly HistogramCounts[] };
  members(known: { readonly urls: readonly string[] }): void;
  view(view: ReadView): void;
  /** Finishes all reads of snapshots older than `index`, whose pages a checkpoint is about to overwrite. */
  leaveBefore(checkpoint: { readonly index: LogIndex }): void;
  /** Forgets the versions of pages that `base` has. */
  dropVersions(base: BaseShape): void;
}

export type LinkToMain = Link<ServingSide, MainSide>;
export type LinkToThread = Link<MainSide, ServingSide>;
