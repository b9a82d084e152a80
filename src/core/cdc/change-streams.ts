import { type LogIndex, messageOf } from "../base/mod.ts";
import { delay, type Logger, type Timers, yieldToEvents } from "../ports/mod.ts";
import type { Caller, ChangesCall, EventsReply, RowChanges, RowPosition, SettingsService } from "../service/mod.ts";
import { ChangeFeed, type FeedNode } from "./change-feed.ts";
import { ChangeReader } from "./commit-writer.ts";
import type { EventStream } from "./event-stream.ts";
import type { EventStreams } from "./event-streams.ts";
import { placeOf } from "./event-text.ts";
import { FollowingClient, type StreamStart } from "./following-client.ts";

/** Bytes to scan before yielding to other requests. Each entry counts as its changes plus the overhead below. */
const sliceBytes = 256 * 1024;
const entryBytes = 256;

/** A client that asks for the history of a named database. */
interface HistoryWish {
  readonly database: string;
  readonly caller: Pick<Caller, "isClosed">;
  /** The last entry to search. The stream itself detects later drops and renames. */
  readonly through: LogIndex;
}

/**
 * Returns where the history of the database with this name begins: at `start`, or after the last entry in which the name passed to another
 * database. Earlier changes under the same name belong to a different tenant.
 */
async function historyStart(
  start: StreamStart,
  { database, caller, through }: HistoryWish,
  rowChanges: RowChanges,
  timers: Timers,
): Promise<StreamStart> {
  let found = start;
  let workBytes = 0;
  for (let place: RowPosition = start.place; place.index < through && !caller.isClosed();) {
    const read = await rowChanges.read(place);
    if (read.type === "end") break;
    // The name may have passed to another database in the missing entries.
    if (read.type === "missing")
      return { place: { index: read.newest, row: 0 }, reset: { reason: "gap", oldest: read.oldest } };
    const behind = { index: read.index, row: 0 };
    place = read.type === "rows" ? read.next : behind;
    if (read.type !== "rows" || read.index > through) continue;
    const reader = new ChangeReader(read, 0);
    for (let change = reader.next(); change !== null; change = reader.next())
      if (change.type === "reset" && change.reason !== "load" && reader.database === database)
        found = { place: behind, reset: { reason: change.reason } };
    workBytes += entryBytes + read.changes.length;
    if (workBytes < sliceBytes) continue;
    workBytes = 0;
    await yieldToEvents(timers);
  }
  return found;
}

const retryMs = 1_000;

interface ChangingNode extends FeedNode {
  readonly settings: SettingsService;
  /** Index of the newest committed entry on this node. */
  readonly commitIndex: LogIndex;
  /** Interval between calls of `keepCapturing`. Recording lasts much longer, so that clients can reconnect. */
  readonly renewMs: number;
  /** Resolves once this node has everything committed before the call, or to false if no leader responded. */
  catchUp(client: Caller): Promise<boolean>;
}

/** Streams of `/db/changes`: every committed change of a row, in order. */
export class ChangeStreams {
  readonly #node: ChangingNode;
  readonly #timers: Timers;
  readonly #log: Logger;
  readonly #streams: EventStreams;
  readonly #feed: ChangeFeed;
  readonly #clients = new Set<FollowingClient>();
  #endFollowing: (() => void) | null = null;

  /** `batchBytesMax` is the memory limit for events cached for several clients. */
  constructor(
    node: ChangingNode,
    { timers, log }: { readonly timers: Timers; readonly log: Logger },
    streams: EventStreams,
    batchBytesMax: number,
  ) {
    this.#node = node;
    this.#timers = timers;
    this.#log = log;
    this.#streams = streams;
    this.#feed = new ChangeFeed(node, batchBytesMax);
  }

  /** Resolves once row changes are recorded. */
  async open(call: ChangesCall, caller: Caller): Promise<EventsReply> {
    const early = this.#streams.refusal(call.database);
    if (early !== null) return this.#streams.refuse(call.format, early);
    const capture = await this.#node.settings.keepCapturing();
    const start = typeof capture === "string" ? capture : await this.#start(call, caller);
    // Another client may have taken the last free slot in the meantime.
    const refusal = this.#streams.refusal(call.database);
    if (refusal !== null) return this.#streams.refuse(call.format, refusal);
    if (typeof start === "string") return this.#streams.refuse(call.format, "unavailable", start);
    this.#follow();
    let stream: EventStream | null = null;
    const client: FollowingClient = new FollowingClient(
      call,
      start,
      caller,
      { feed: this.#feed, timers: this.#timers },
      {
        index: () => this.#node.commitIndex,
        changed: () => stream?.wake(),
        failed: (error) => {
          this.#log.log("changes", `a stream has ended: ${messageOf(error)}`);
          stream?.end("unavailable", messageOf(error));
        },
        dropped: () => stream?.end("denied", `database ${call.database} was dropped or renamed`),
        closed: () => this.#leave(client),
      },
    );
    this.#clients.add(client);
    stream = this.#streams.open(call.format, client, call.database);
    if (client.isAhead) void this.#checkFuture(client, caller);
    return { type: "stream", body: stream.body };
  }

  /** Returns the reason for refusing the stream, if it can't start now. */
  async #start(call: ChangesCall, caller: Caller): Promise<StreamStart | string> {
    const { database } = call;
    const node = this.#node;
    if (database === undefined) return this.#wantedStart(call);
    if (!(await node.catchUp(caller))) return `no leader has confirmed which database has the name ${database}`;
    const wish = { database, caller, through: node.commitIndex };
    const start = await historyStart(this.#wantedStart(call), wish, node.rowChanges, this.#timers);
    return caller.isClosed() ? "the client has disconnected" : start;
  }

  #wantedStart({ since, lastEventId }: ChangesCall): StreamStart {
    const newest = { index: this.#node.commitIndex, row: 0 };
    if (lastEventId === null) return { place: since === null ? newest : { index: since, row: 0 }, reset: null };
    const place = placeOf(lastEventId, this.#node);
    return { place: place ?? newest, reset: place === null ? { reason: "cluster" } : null };
  }

  /** A client may be ahead of this node. If it is also ahead of the leader, its position is invalid. */
  async #checkFuture(client: FollowingClient, caller: Caller): Promise<void> {
    while (client.isAhead) {
      if (await this.#node.catchUp(caller)) {
        if (client.isAhead) client.restart("gap");
        return;
      }
      await delay(this.#timers, retryMs);
    }
  }

  #follow(): void {
    if (this.#endFollowing !== null) return;
    // Commits since the last client left were not reported.
    this.#feed.committed();
    let { history } = this.#node;
    const unsubscribe = this.#node.rowChanges.onCommit(() => {
      this.#feed.committed();
      if (this.#node.history !== history) {
        history = this.#node.history;
        this.#feed.release();
        for (const client of this.#clients) client.restart("cluster");
      }
      for (const client of this.#clients) client.committed();
    });
    const cancelRenewal = this.#renewLater();
    this.#endFollowing = () => {
      unsubscribe();
      cancelRenewal();
    };
  }

  /** Keeps the recording of row changes on while there are clients. Returns a function that cancels the renewal. */
  #renewLater(): () => void {
    let cancel = (): void => undefined;
    const plan = (): void => {
      cancel = this.#timers.after(this.#node.renewMs, () => {
        plan();
        void this.#node.settings.keepCapturing();
      });
    };
    plan();
    return () => cancel();
  }

  #leave(client: FollowingClient): void {
    this.#clients.delete(client);
    if (this.#clients.size > 0) return;
    this.#endFollowing?.();
    this.#endFollowing = null;
    this.#feed.release();
  }
}
