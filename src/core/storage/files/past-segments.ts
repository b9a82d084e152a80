import type { LogIndex, SegmentId } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { logFolder, segmentIdsOf, segmentPath } from "./paths.ts";
import type { Spares } from "./spare-segments.ts";

/** Segments of the log before the last checkpoint. They become spares once no reader needs them. */
export class PastSegments {
  readonly #files: Files;
  readonly #folder: string;
  readonly #spares: Spares;
  /** Checkpoints whose part of the log is still in use, each with the first segment that has later entries. */
  readonly #checkpoints: { readonly index: LogIndex; readonly segment: SegmentId }[] = [];
  /** Segments before this one have been released. */
  #first: SegmentId;

  /** Releases all segments before `first`. Throws FileError. */
  constructor(files: Files, folder: string, spares: Spares, first: SegmentId) {
    this.#files = files;
    this.#folder = folder;
    this.#spares = spares;
    this.#first = first;
    this.#release();
  }

  /** True if no reader needs anything before the log's start. */
  get isEmpty(): boolean {
    return this.#checkpoints.length === 0;
  }

  /** Notes a checkpoint, after which the log begins in `segment`. */
  checkpointed(index: LogIndex, segment: SegmentId): void {
    this.#checkpoints.push({ index, segment });
  }

  /** Releases the segments that no reader needs for versions up to `through`. Throws FileError. */
  recycle(through: LogIndex): void {
    for (let past = this.#checkpoints[0]; past !== undefined && past.index <= through; past = this.#checkpoints[0]) {
      this.#first = past.segment;
      this.#checkpoints.shift();
    }
    this.#release();
  }

  #release(): void {
    for (const id of segmentIdsOf(this.#files.list(logFolder(this.#folder)))) {
      if (id < this.#first) this.#spares.reuse(segmentPath(this.#folder, id));
    }
  }
}
