import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import type { Reply } from "../../service/mod.ts";
import {
  decodeKeyRecord,
  decodeReplies,
  type EntryReplies,
  isReceipt,
  type LoggedReply,
} from "../../storage/log/mod.ts";
import type { KnownWrites, RecentWrite, RequestContext } from "../local/mod.ts";
import { ReceiptTable } from "./receipt-table.ts";

export interface DeduplicationHost extends RequestContext {
  readonly recent: RecentWrites;
}

interface RecentWritesLimits {
  readonly writesMax: number;
  readonly bytesMax: number;
}

const defaultLimits: RecentWritesLimits = { writesMax: 50_000, bytesMax: 16 * 1024 * 1024 };
/** Memory charged for each write on top of its reply. */
const overheadBytes = 128;
/** Larger replies are not cached. The log has the same limit. */
const givenBytesMax = 1024;

/**
 * A write in the log, with one character in `text` for each byte of its response. That takes a third of the memory of a `RecentWrite`, whose
 * response has a buffer of its own. `kind` is null if the response was too long.
 */
interface LoggedWrite extends Pick<RecentWrite, "forwardId" | "index"> {
  readonly kind: NonNullable<LoggedReply["response"]>["kind"] | null;
  readonly text: string;
}

interface GivenWrite extends RecentWrite {
  readonly answer: Extract<RecentWrite["answer"], { type: "given" }>;
}

type KeptWrite = LoggedWrite | GivenWrite;

/**
 * Deduplication cache: the most recent idempotent writes in this node's log, plus replies to writes that changed nothing. A retry is looked
 * up here to find out whether it has already been applied.
 */
export class RecentWrites implements KnownWrites {
  readonly receipts: ReceiptTable;
  readonly #limits: RecentWritesLimits;
  /** In insertion order, oldest first. */
  readonly #byForwardId = new Map<bigint, KeptWrite>();
  /** One iterator serves all evictions, because a new one would have to skip the deleted slots each time. */
  #oldest = this.#byForwardId.values();
  readonly #waiting = new Set<{ readonly index: LogIndex; decided(isCommitted: boolean): void }>();
  /** All writes after this entry are remembered. */
  #knownAfter: LogIndex;
  #committed: LogIndex;
  #bytes = 0;

  /** Writes up to the entry `start` are unknown. */
  constructor(start: LogIndex, clock: Clock, limits: RecentWritesLimits = defaultLimits) {
    this.receipts = new ReceiptTable(clock);
    this.#knownAfter = start;
    this.#committed = start;
    this.#limits = limits;
  }

  /** Returns whether every write in the log after this index is known here. */
  covers(sinceIndex: LogIndex): boolean {
    return sinceIndex >= this.#knownAfter;
  }

  find(forwardId: bigint): RecentWrite | null {
    const write = this.#byForwardId.get(forwardId);
    if (write === undefined) return null;
    return "answer" in write ? write : unpack(write);
  }

  /** Resolves with true once the write is committed, or with false if its entry is truncated. */
  async isCommitted(write: RecentWrite): Promise<boolean> {
    if (write.answer.type === "given" || write.index <= this.#committed) return true;
    return new Promise((decided) => this.#waiting.add({ index: write.index, decided }));
  }

  /** Adds the writes in newly logged entries. The caller must filter out truncated entries. */
  logged(entries: readonly EntryReplies[], frames: readonly { index: LogIndex; image: string | null }[] = []): void {
    for (const { index, bytes } of entries)
      for (const { forwardId, response } of decodeReplies(bytes) ?? [])
        if (response !== null && isReceipt(response.bytes))
          this.receipts.logged(decodeKeyRecord(forwardId, index, response.bytes));
        else this.#remember(pack(forwardId, index, response));
    for (const { index, image } of frames) if (image !== null) this.receipts.replaced(index);
  }

  /** Forgets the writes in the entries from `from` on, which are being truncated. */
  cut(from: LogIndex): void {
    this.receipts.cut(from);
    for (const write of this.#byForwardId.values()) if ("text" in write && write.index >= from) this.#drop(write);
    for (const wait of this.#waiting) if (wait.index >= from && this.#waiting.delete(wait)) wait.decided(false);
  }

  /** Marks the writes through this index as unknown, because they were evicted or replaced by a snapshot, which has no replies. */
  skip(through: LogIndex): void {
    if (through > this.#knownAfter) this.#knownAfter = through;
  }

  commit(through: LogIndex): void {
    this.#committed = through;
    for (const wait of this.#waiting) if (wait.index <= through && this.#waiting.delete(wait)) wait.decided(true);
  }

  /** Caches the final reply to a write, so that a delayed attempt can't run it again. A large one is kept only if `isEssential`. */
  given(forwardId: bigint, reply: Reply, isEssential = false): void {
    if (this.#byForwardId.has(forwardId)) return;
    const isKept = isEssential || reply.type !== "json" || reply.body.length <= givenBytesMax;
    // The body may be a view of a buffer with the results of its whole group.
    const kept = isKept && reply.type === "json" ? { ...reply, body: reply.body.slice() } : reply;
    // An upper bound: when the write arrived, the commit index was below this.
    const index = logIndex(this.#committed + 1);
    this.#remember({ forwardId, index, answer: { type: "given", reply: isKept ? kept : null } });
  }

  #remember(write: KeptWrite): void {
    const { forwardId } = write;
    const former = this.#byForwardId.get(forwardId);
    if (former !== undefined) this.#drop(former);
    this.#byForwardId.set(forwardId, write);
    this.#bytes += bytesOf(write);
    while (this.#byForwardId.size > this.#limits.writesMax || this.#bytes > this.#limits.bytesMax) {
      const oldest = this.#oldest.next();
      if (oldest.done === true) break;
      this.#drop(oldest.value);
      this.skip(oldest.value.index);
    }
  }

  #drop(write: KeptWrite): void {
    this.#byForwardId.delete(write.forwardId);
    this.#bytes -= bytesOf(write);
  }
}

function pack(forwardId: bigint, index: LogIndex, response: LoggedReply["response"]): LoggedWrite {
  if (response === null) return { forwardId, index, kind: null, text: "" };
  return { forwardId, index, kind: response.kind, text: Reflect.apply(String.fromCharCode, null, response.bytes) };
}

function unpack({ forwardId, index, kind, text }: LoggedWrite): RecentWrite {
  const response = kind && { kind, bytes: Uint8Array.from(text, (character) => character.charCodeAt(0)) };
  return { forwardId, index, answer: { type: "logged", response } };
}

function bytesOf(write: KeptWrite): number {
  if ("text" in write) return overheadBytes + write.text.length;
  const { reply } = write.answer;
  return overheadBytes + (reply?.type === "json" ? reply.body.length : 0);
}
