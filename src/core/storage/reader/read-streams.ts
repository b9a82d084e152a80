import { assert, type RequestId } from "../../base/mod.ts";
import type { ReadRun, ReadStep } from "../../sql/results/mod.ts";
import { orUnusable } from "../databases/mod.ts";
import { type FromReader, hasStreamSlot, type RequestLimit, type ThreadPorts } from "../work/mod.ts";

/** A large result or a backup that is produced chunk by chunk. Call `close` exactly once, even when stopping early. */
export type ChunkSource = Pick<ReadRun, "next" | "close">;

/** One streamed response in progress. */
interface ReadStream {
  readonly source: ChunkSource;
  readonly database: string | undefined;
  /** Approximate size of each chunk. */
  readonly chunkBytes: number;
  readonly limit: RequestLimit;
  /** Called after the source is closed. */
  ended(): void;
}

/** A reader's streamed responses. Flow control is credit-based: a stream produces one chunk per credit. */
export class ReadStreams {
  readonly #streams = new Map<RequestId, ReadStream>();
  readonly #post: ThreadPorts<FromReader>["post"];
  readonly #countMax: number;

  constructor(post: ThreadPorts<FromReader>["post"], countMax: number) {
    this.#post = post;
    this.#countMax = countMax;
  }

  /** Whether a database may open another stream, and still leaves a slot for each of the databases that wait for one. */
  hasRoomFor(database: string | undefined, slotQueue: readonly (string | undefined)[] = []): boolean {
    if (slotQueue.includes(database)) return false;
    return hasStreamSlot([...this.#streams.values()], this.#countMax - slotQueue.length, database);
  }

  /** Registers a stream whose first bytes have been sent. */
  begin(id: RequestId, stream: ReadStream): void {
    assert(!this.#streams.has(id), "a request has one stream");
    stream.limit.pause();
    this.#streams.set(id, stream);
  }

  /** Produces one more chunk. Does nothing if the stream has ended meanwhile. */
  advance(id: RequestId): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    stream.limit.resume();
    const step = orUnusable<ReadStep>(
      () => stream.source.next(stream.chunkBytes),
      (reason) => ({ type: "broken", reason }),
    );
    stream.limit.pause();
    this.#send(id, step);
  }

  cancel(id: RequestId): void {
    this.#send(id, { type: "stopped" });
  }

  /** Posts one step of a stream, and closes the stream if it was the last. */
  #send(id: RequestId, step: ReadStep): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (step.type !== "chunk" || step.state === "done") {
      this.#streams.delete(id);
      stream.source.close();
      stream.ended();
    }
    if (step.type === "chunk") this.#post({ ...step, id }, [step.bytes.buffer]);
    else this.#post({ type: "broken", id, reason: step.type === "broken" ? step.reason : "stopped" });
  }
}
