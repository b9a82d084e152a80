import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { GuestPorts } from "../../peers/transport/mod.ts";
import type { CallArguments, GuestPosition } from "../../peers/wire/mod.ts";
import type { SnapshotShape } from "../../storage/files/mod.ts";
import type { Guest } from "./guest.ts";
import { GuestEntries } from "./guest-entries.ts";
import { LogCopies } from "./log-copies.ts";
import type { Cursor, Entries, Lack, Outlook, Payload, Source, SourceContext } from "./source.ts";
import { type Standing, standingOf } from "./standing.ts";

/** Supplies the guests of all databases, whose log is this node's log. */
export class LogSource implements Source {
  readonly cache: GuestEntries;
  readonly #context: SourceContext;
  readonly #host: NodeHost;
  readonly #copies: LogCopies;

  /** Calls `wake` after each commit. */
  constructor(context: SourceContext, { timers }: GuestPorts, wake: () => void) {
    const { host, memory } = context;
    this.#context = context;
    this.#host = host;
    this.cache = new GuestEntries(host, timers, memory.bytesMax / 8);
    this.#copies = new LogCopies(host);
    host.committedEntries.areWanted = true;
    host.committedEntries.watch(wake);
  }

  async locate(guest: Guest, position: GuestPosition): Promise<Cursor | null> {
    let standing = this.#standingOf(position);
    if (standing === "ahead") {
      if (!(await this.#context.catchUp())) return null;
      standing = this.#standingOf(position);
    }
    const isOtherHistory = standing === "ahead" || standing === "other-history";
    const index = isOtherHistory ? logIndex(0) : position.index;
    guest.progress.index = index;
    return {
      isPlaced: true,
      lack: () => this.#lackAfter(index, standing),
      // Every commit is news for every such guest, so they wait in the queue itself.
      untilWorthTurn: async () => true,
      entries: (bytesMax) => this.#entriesAfter(index, bytesMax),
      offer: () => this.#copies.offer(guest),
      outlook: () => this.#outlook(isOtherHistory),
    };
  }

  async describe(guest: Guest, index: LogIndex): Promise<SnapshotShape | null> {
    return (await this.#copies.of(guest, index)?.shape) ?? null;
  }

  async pages(guest: Guest, { index, ask }: CallArguments["snapshot-ask"]): Promise<Payload | null> {
    const bytes = (await this.#copies.of(guest, index)?.pages(ask)) ?? null;
    return bytes && { place: `pages ${ask.first}`, bytes };
  }

  keepCopy(guest: Guest): void {
    this.#copies.keep(guest);
  }

  endCopy(guest: Guest): void {
    this.#copies.end(guest);
  }

  latestIndex(): LogIndex {
    return this.#host.node.commitIndex;
  }

  async findCommits(): Promise<boolean> {
    return true;
  }

  #standingOf(position: GuestPosition): Standing {
    const { clusterId, cluster, node, store } = this.#host;
    const { index } = position;
    return standingOf(position, {
      clusterId,
      currentTerm: cluster.term,
      commitIndex: node.commitIndex,
      term: node.logMetadata.termAt(index),
      checksum: index < store.history.base.index ? null : store.history.versionAt(index).checksum,
    });
  }

  #lackAfter(index: LogIndex, standing: Standing): Lack {
    const { commitIndex, logMetadata } = this.#host.node;
    if (index >= commitIndex) return { type: "nothing" };
    if (standing !== "in-log" || index < logMetadata.base.index) return { type: "copy", hasRoom: true };
    return { type: "entries", bytes: logMetadata.bytesAfter(index) };
  }

  async #entriesAfter(index: LogIndex, bytesMax: number): Promise<Entries | null> {
    const { node } = this.#host;
    const first = logIndex(index + 1);
    const message = await this.cache.between(first, node.commitIndex, bytesMax);
    const count = message.sizes.length;
    if (count === 0 || first <= node.logMetadata.base.index) return null;
    const range = node.logMetadata.slice(first, count, Number.POSITIVE_INFINITY);
    return { range, place: `entries ${first}`, bytes: message.joined() };
  }

  #outlook(isOtherHistory: boolean): Outlook {
    const { cluster, node } = this.#host;
    return { leader: cluster.leader, term: cluster.term, commitIndex: node.commitIndex, isOtherHistory, lagMs: 0 };
  }
}
