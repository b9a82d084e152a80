/** A quiet node keeps this much, however old it is. */
const keptBytesLeast = 1024 * 1024;

/**
 * Sizes a cache of the newest log entries by what is added to it. Its readers are rarely more than seconds behind, so a cache that was
 * limited only by its size would spend an hour filling up with entries that nobody reads again.
 */
export class Turnover {
  #addedBytes = 0;

  added(bytes: number): void {
    this.#addedBytes += bytes;
  }

  /** Starts the next interval, and returns the size to shrink the cache to, which holds all that the last interval has added. */
  endInterval(): number {
    const keptBytes = Math.max(keptBytesLeast, this.#addedBytes);
    this.#addedBytes = 0;
    return keptBytes;
  }
}
