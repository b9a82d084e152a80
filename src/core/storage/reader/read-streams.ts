import { assert, mayTakeMore, type RequestId } from "../../base/mod.ts";
import type { ReadRun, ReadStep } from "../../sql/results/mod.ts";
import { orUnusable } from "../databases/mod.ts";
import type { FromReader, RequestLimit, ThreadPorts } from "../work/mod.ts";

/** A long result or a backup that is produced chunk by chunk. Call `close` once, also before the end. */
export type ChunkSource = Pick<ReadRun, "next" | "close">;

/** One long answer in progress. */
export interface ReadStream {
  readonly source: ChunkSource;
  readonly database: string | undefined;
  /** Approximate size of each chunk. */
  readonly chunkBytes: number;
  readonly limit: RequestLimit;
  /** Called after the source is closed. */
  ended(): void;
}

/** A reader's long answers. Each produces a chunk when it gets credit. */
export class ReadStreams {
  readonly #streams = new Map<RequestId, ReadStream>();
  readonly #post: ThreadPorts<FromReader>["post"];
  readonly #countMax: number;

  constructor(post: ThreadPorts<FromReader>["post"], countMax: number) {
    this.#post = post;
    this.#countMax = countMax;
  }

  /** Returns whether a database may have another long answer. */
  hasRoomFor(database: string | undefined): boolean {
    if (database === undefined) return true;
    const own = [...this.#streams.values()].filter((stream) => stream.database === database);
    return mayTakeMore(own.length, this.#countMax - this.#streams.size);
  }

  /** Adds an answer whose first bytes have been sent. */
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

  /** Sends a step of a stream, and ends the stream with its last one. */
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
