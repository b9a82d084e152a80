/** Compares the memory that each process needs for a large stream with what it needed for the smallest one. Linux only. */
import { writeFileSync } from "node:fs";
import { expect } from "vitest";
import type { ServerProcess } from "../../support/server-process.ts";

/** Caches that a small database doesn't fill, and garbage that is collected late. */
const growthBytesMax = 300e6;

export class PeakMemory {
  readonly #firstPeaks = new Map<string, number>();

  /** Runs `work`, and checks the peak of each process during that time. */
  async during(stream: string, servers: readonly ServerProcess[], work: () => Promise<void>): Promise<void> {
    if (process.platform === "linux") for (const { pid } of servers) writeFileSync(`/proc/${pid}/clear_refs`, "5");
    await work();
    for (const [place, server] of servers.entries())
      this.check(`${stream}, node ${place + 1}`, server.usage().peakResidentBytes);
  }

  /** The first peak under a name sets the limit for later ones. */
  check(name: string, peakBytes: number): void {
    const firstBytes = this.#firstPeaks.get(name) ?? peakBytes;
    this.#firstPeaks.set(name, firstBytes);
    expect.soft(peakBytes, `peak memory of ${name}`).toBeLessThan(firstBytes + growthBytesMax);
  }
}
