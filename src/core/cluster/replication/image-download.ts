import { type Clock, delay, type Timers } from "../../ports/mod.ts";
import type { CheckedImage, ImageShape } from "../../storage/files/mod.ts";
import type { PageRequest } from "../../storage/pages/mod.ts";
import type { FromBackground, ToBackground } from "../../storage/work/mod.ts";
import { RequestWindow } from "./request-window.ts";

/** Download of a whole database from another node. */
interface ImageJob {
  readonly shape: ImageShape;
  /** Present if a patch will do: the lowest index to which the node may checkpoint while it has that patch. */
  readonly patchUntil?: number;
  /** Fetches a chunk of pages. Null if there was no reply. */
  request(pages: PageRequest): Promise<Uint8Array<ArrayBuffer> | null>;
  /** Receives the complete file, verified and synced. */
  fetched(image: CheckedImage): void;
  failed(reason: string): void;
  /** Called periodically during a long download. */
  progressed(percent: number): void;
}

type BackgroundMessage = Extract<FromBackground, { type: `fetch-${string}` }>;

/** Cap on the pause that spares the sender, because a slow network does not mean that the sender is busy. */
const pauseMsMax = 100;
/** Throttling: pauses for the sender and for the local disk after each chunk, as multiples of the time that the chunk took. */
const requestPauses = 2;
const diskPauses = 2;
/** Cap on the pause that spares the disk, because a long measurement may only mean that the process was suspended. */
const diskPauseMsMax = 1_000;
/** Delay before a missing or damaged chunk is requested again. */
const retryMs = 200;
/** The download fails after this long without a chunk. The next attempt reuses the pages that have arrived. */
const idleMsMax = 20_000;
/** The pause after a download that had no room. It doubles with each one. */
const shortagePauseMs = { first: 250, max: 8_000 };
const progressIntervalMs = 5_000;

/** Downloads database images from peers, one at a time and in chunks, resuming an earlier attempt where possible. */
export class ImageDownload {
  readonly #ports: { readonly clock: Clock; readonly timers: Timers };
  readonly #toBackground: (message: ToBackground, transfer?: readonly ArrayBuffer[]) => void;
  #current: { readonly id: number; readonly job: ImageJob; lastChunkMs: number; percent: number } | null = null;
  #window = new RequestWindow();
  #lastId = 0;
  /** No chunk is requested before this time, to spare the disk. */
  #pausedUntilMs = 0;
  #progressedMs = 0;
  /** Number of downloads without room since the last success. */
  #shortages = 0;

  constructor(
    ports: { readonly clock: Clock; readonly timers: Timers },
    toBackground: (message: ToBackground, transfer?: readonly ArrayBuffer[]) => void,
  ) {
    this.#ports = ports;
    this.#toBackground = toBackground;
  }

  /** How much of the database has arrived. Null if no download is in progress. */
  get percent(): number | null {
    return this.#current?.percent ?? null;
  }

  /** Starts a download, failing any that is in progress. */
  begin(job: ImageJob): void {
    this.#current?.job.failed("another download has replaced it");
    this.#window = new RequestWindow();
    const id = ++this.#lastId;
    this.#progressedMs = this.#ports.clock.monotonicMs();
    this.#current = { id, job, lastChunkMs: this.#progressedMs, percent: 0 };
    const { shape, patchUntil } = job;
    this.#toBackground({ type: "fetch-begin", id, shape, ...(patchUntil !== undefined && { patchUntil }) });
  }

  receive(message: BackgroundMessage): void {
    const current = this.#current;
    if (current === null || current.id !== message.id) {
      if (message.type === "fetch-done") this.#toBackground({ type: "image-drop", file: message.image.file });
      return;
    }
    switch (message.type) {
      case "fetch-ask":
        this.#pausedUntilMs =
          Math.max(this.#pausedUntilMs, this.#ports.clock.monotonicMs()) +
          Math.min(diskPauses * message.busyMs, diskPauseMsMax);
        this.#request(current.id, current.job, message.ask);
        break;
      case "fetch-damaged":
        this.#retry(current.id, current.job, message.ask);
        break;
      case "fetch-done":
        this.#current = null;
        this.#shortages = 0;
        current.job.fetched(message.image);
        break;
      case "fetch-failed":
        this.#current = null;
        if (message.lacks === "room") void this.#failLater(current.job, message.reason);
        else current.job.failed(message.reason);
        break;
    }
  }

  /** The sender offers its database again as soon as the failure is known. */
  async #failLater(job: ImageJob, reason: string): Promise<void> {
    await delay(this.#ports.timers, Math.min(shortagePauseMs.first * 2 ** this.#shortages++, shortagePauseMs.max));
    job.failed(reason);
  }

  async #request(id: number, job: ImageJob, pages: PageRequest): Promise<void> {
    const { clock, timers } = this.#ports;
    const diskMs = this.#pausedUntilMs - clock.monotonicMs();
    if (diskMs >= 1) await delay(timers, diskMs);
    if (this.#current?.id !== id) return;
    const window = this.#window;
    await window.enter();
    if (this.#current?.id !== id) return;
    const requestedMs = clock.monotonicMs();
    const bytes = await job.request(pages);
    window.leave(bytes === null ? Number.POSITIVE_INFINITY : clock.monotonicMs() - requestedMs);
    if (bytes === null) return this.#retry(id, job, pages);
    await delay(timers, Math.min(requestPauses * (clock.monotonicMs() - requestedMs), pauseMsMax));
    if (this.#current?.id !== id) return;
    const current = this.#current;
    current.lastChunkMs = clock.monotonicMs();
    // Chunks are requested in order, and only a few at a time.
    current.percent = Math.max(current.percent, Math.floor((100 * (pages.first - 1)) / job.shape.pageCount));
    if (current.lastChunkMs - this.#progressedMs >= progressIntervalMs) {
      this.#progressedMs = current.lastChunkMs;
      job.progressed(current.percent);
    }
    this.#toBackground({ type: "fetch-chunk", id, ask: pages, bytes }, [bytes.buffer]);
  }

  /** Retries a missing or corrupt chunk, or fails the download if it has stalled. */
  async #retry(id: number, job: ImageJob, pages: PageRequest): Promise<void> {
    const { clock, timers } = this.#ports;
    await delay(timers, retryMs);
    if (this.#current?.id !== id) return;
    if (clock.monotonicMs() - this.#current.lastChunkMs < idleMsMax) this.#request(id, job, pages);
    else {
      this.#current = null;
      this.#toBackground({ type: "fetch-drop", isNeeded: true });
      job.failed("no pages came");
    }
  }
}
