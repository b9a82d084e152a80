/** A connected guest in `/nodes?guests`. It travels between members as JSON, so later releases may add fields, but must not rename any. */
export interface GuestRow {
  readonly name: string;
  readonly token: string;
  /** Only for a guest of one database. Its `index` and `lag_entries` count the entries of its own log. */
  readonly db?: string;
  readonly addr: string;
  readonly version: string;
  /** The member that serves it. */
  readonly node: string;
  /** RFC 3339. */
  readonly connected_at: string;
  readonly index: number;
  readonly lag_entries: number;
  readonly lag_ms: number;
  /** True while it downloads the database, or waits for its turn to do so. */
  readonly copying: boolean;
  /** As the device has last reported them. */
  readonly outbox_pending: number;
  readonly outbox_rejected: number;
}

/** The guests of one member. */
export type GuestList =
  | { readonly status: "ok"; readonly rows: readonly GuestRow[] }
  | { readonly status: "unreachable"; readonly error: string };

export interface GuestCounts {
  readonly connected: number;
  readonly max: number;
  /** Since the node started. */
  readonly refusals: number;
}

/** The guests of this node. */
export interface LocalGuests {
  /** Null until a guest has tried to connect. */
  readonly counts: GuestCounts | null;
  /** Sorted by name. */
  list(): readonly GuestRow[];
}

/** Why a guest of one database refuses a request. Its hub gives the same reasons, because it doesn't trust the device. */
export const oneDatabaseRefusals = {
  namedDatabase: "this guest holds only one database, which is its default, so a request must name none",
  changeStream: "a guest of one database has no change streams: open the stream at the hub, or use a live query",
} as const;
