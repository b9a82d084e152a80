/** What a node tells about its running requests and open transactions, and how the lists of several nodes become one. */

export type ActivityState =
  | "reading"
  | "writing"
  /** A long write of a named database, which runs beside the writer. */
  | "aside"
  /** For the writer, a lock or the leader's confirmation. */
  | "waiting"
  | "committing"
  | "in transaction"
  | "idle in transaction"
  /** Sent to the leader, or waiting for one. */
  | "forwarded"
  | "loading";

/** A request or transaction, as `GET /activity` shows it. */
export interface ActivityRow {
  readonly id: string;
  readonly node: string;
  /** Null for the default database. */
  readonly db: string | null;
  readonly user: string | null;
  readonly client: string;
  readonly age_ms: number;
  readonly state: ActivityState;
  /** Whether it occupies the writer or holds a write lock. */
  readonly holds_lock: boolean;
  /** Without values. */
  readonly sql: string;
}

/** `link` is a forwarded request's correlation ID, under the name by which released nodes pass it to each other. Clients don't get it. */
export type LinkedActivityRow = ActivityRow & { readonly link: string | null };

export interface NodeActivity {
  readonly rows: readonly LinkedActivityRow[];
  /** The number of rows beyond a node's limit. */
  readonly omitted: number;
  /** Null unless the writer is stalled. */
  readonly writerStalledMs: number | null;
}

export type EndOutcome =
  /** It has ended without effect. */
  | { readonly type: "ended" }
  | { readonly type: "not-found" }
  /** It can't be ended, or has taken effect first. */
  | { readonly type: "conflict"; readonly reason: string }
  | { readonly type: "unknown"; readonly reason: string };

/** Ends the other node's half of a forwarded request. Null means that the node can't be asked at all. */
export type EndRemotely = (address: string, correlationId: string) => Promise<EndOutcome | null>;

/** One node's activity. Neither method needs the writer or a reader. */
export interface LocalActivity {
  list(): Promise<NodeActivity>;
  /** Resolves once the outcome is known, and after three seconds at the latest. */
  end(id: string, remotely: EndRemotely): Promise<EndOutcome>;
}

/** Returns the node that has issued an ID, or null if the text is no ID. An ID consists of node, start time and number. */
export const nodeOfActivity = (id: string): string | null => /^(.+)-[\da-z]+-t?\d+$/s.exec(id)?.[1] ?? null;

/** Joins the rows of all nodes, oldest first. A forwarded request appears once: as the leader's row, with the client that the follower knows. */
export function mergeActivity(rows: readonly LinkedActivityRow[]): readonly ActivityRow[] {
  const sorted = rows.toSorted((one, other) => other.age_ms - one.age_ms);
  const unpaired = sorted.filter(({ state }) => state === "forwarded");
  const running = sorted
    .filter(({ state }) => state !== "forwarded")
    .map((row) => {
      const place = row.link === null ? -1 : unpaired.findIndex(({ link }) => link === row.link);
      const [sender = row] = place < 0 ? [] : unpaired.splice(place, 1);
      return { ...row, client: sender.client };
    });
  return [...running, ...unpaired]
    .map(({ link: _link, ...row }) => row)
    .sort((one, other) => other.age_ms - one.age_ms);
}
