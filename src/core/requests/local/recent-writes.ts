import { type LogIndex, logIndex } from "../../base/mod.ts";
import type { Reply } from "../../service/mod.ts";
import { decodeAnswers, type EntryAnswers, type LoggedReply } from "../../storage/log/mod.ts";

/** An idempotent write with its answer. */
export interface RecentWrite {
  readonly key: bigint;
  readonly index: LogIndex;
  readonly answer:
    | { readonly type: "logged"; readonly response: LoggedReply["response"] }
    /**
     * The write changed nothing, so it is not in the log, or it was refused. Null if the answer was too long to be
     * kept.
     */
    | { readonly type: "given"; readonly reply: Reply | null };
}

/** Limits of the memory for answers. */
export interface RecentWritesLimits {
  readonly writesMax: number;
  readonly bytesMax: number;
}

const defaultLimits: RecentWritesLimits = { writesMax: 50_000, bytesMax: 16 * 1024 * 1024 };
/** Memory for each write in addition to its answer. */
const overheadBytes = 128;
/** Longer answers are not kept, as in the log. */
const givenBytesMax = 1024;

/**
 * The idempotent writes in this node's log, as far back as they are remembered, and answers that changed nothing. They
 * show whether a repeated write was carried out before.
 */
export class RecentWrites {
  readonly #limits: RecentWritesLimits;
  /** The oldest write is first. */
  readonly #byKey = new Map<bigint, RecentWrite>();
  /** One iterator for all removals. A new one would step over the removed writes each time. */
  #oldest = this.#byKey.values();
  readonly #waiting = new Set<{ readonly index: LogIndex; decided(isCommitted: boolean): void }>();
  /** All writes after this entry are remembered. */
  #knownAfter: LogIndex;
  #committed: LogIndex;
  #bytes = 0;

  /** Writes up to the entry `start` are unknown. */
  constructor(start: LogIndex, limits: RecentWritesLimits = defaultLimits) {
    this.#knownAfter = start;
    this.#committed = start;
    this.#limits = limits;
  }

  /** Returns whether every write in the log after this index is known here. */
  covers(sinceIndex: LogIndex): boolean {
    return sinceIndex >= this.#knownAfter;
  }

  find(key: bigint): RecentWrite | null {
    return this.#byKey.get(key) ?? null;
  }

  /** Returns whether the write is committed, as soon as that is decided. False if it has left the log. */
  async isCommitted(write: RecentWrite): Promise<boolean> {
    if (write.answer.type === "given" || write.index <= this.#committed) return true;
    return new Promise((decided) => this.#waiting.add({ index: write.index, decided }));
  }

  /** Adds the writes of entries that are in the log. Reports about truncated entries must not come here. */
  logged(entries: readonly EntryAnswers[]): void {
    for (const { index, bytes } of entries)
      for (const { key, response } of decodeAnswers(bytes) ?? [])
        this.#remember({ key, index, answer: { type: "logged", response } });
  }

  /** Forgets the writes of entries from `from` on, which leave the log. */
  cut(from: LogIndex): void {
    for (const write of this.#byKey.values())
      if (write.answer.type === "logged" && write.index >= from) this.#drop(write);
    for (const wait of this.#waiting) if (wait.index >= from && this.#waiting.delete(wait)) wait.decided(false);
  }

  /** Handles a snapshot that replaces the log up to this index. It does not contain the answers. */
  skip(through: LogIndex): void {
    if (through > this.#knownAfter) this.#knownAfter = through;
  }

  commit(through: LogIndex): void {
    this.#committed = through;
    for (const wait of this.#waiting) if (wait.index <= through && this.#waiting.delete(wait)) wait.decided(true);
  }

  /** Stores the final answer to a write, so that a delayed attempt can't run any more. */
  given(key: bigint, reply: Reply): void {
    if (this.#byKey.has(key)) return;
    const isShort = reply.type !== "json" || reply.body.length <= givenBytesMax;
    // The write arrived when everything before this index was committed, or earlier.
    const index = logIndex(this.#committed + 1);
    this.#remember({ key, index, answer: { type: "given", reply: isShort ? reply : null } });
  }

  #remember(write: RecentWrite): void {
    const { key } = write;
    const former = this.#byKey.get(key);
    if (former !== undefined) this.#drop(former);
    this.#byKey.set(key, write);
    this.#bytes += bytesOf(write);
    while (this.#byKey.size > this.#limits.writesMax || this.#bytes > this.#limits.bytesMax) {
      const oldest = this.#oldest.next();
      if (oldest.done === true) break;
      this.#drop(oldest.value);
      this.skip(oldest.value.index);
    }
  }

  #drop(write: RecentWrite): void {
    this.#byKey.delete(write.key);
    this.#bytes -= bytesOf(write);
  }
}

function bytesOf({ answer }: RecentWrite): number {
  if (answer.type === "logged") return overheadBytes + (answer.response?.bytes.length ?? 0);
  return overheadBytes + (answer.reply?.type === "json" ? answer.reply.body.length : 0);
}
