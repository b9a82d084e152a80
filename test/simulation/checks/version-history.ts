import { Violation } from "../harness/simulation.ts";
import type { Epoch, Span } from "../workload/workload-context.ts";

/** The result of a read: the value, and the number of values before it, in one database. */
export interface VersionSeen extends Span {
  readonly epoch: Epoch;
  readonly version: number;
  readonly value: number;
  readonly by: string;
  /** The process whose state it was, or null if that is unknown. */
  readonly source: string | null;
}

/**
 * The values of one register by their number. It checks reads that may be old. Each must show a state of the one
 * history, and within a process time never goes back.
 */
export class VersionHistory {
  readonly #values = new Map<string, VersionSeen>();
  readonly #reads = new Map<string, VersionSeen[]>();

  saw(seen: VersionSeen): void {
    const key = `${seen.epoch}/${seen.version}`;
    const known = this.#values.get(key);
    if (known === undefined) this.#values.set(key, seen);
    else if (known.value !== seen.value)
      throw new Violation(
        "there is one history",
        `version ${seen.version} in database ${seen.epoch} was ${known.value} for ${known.by} and ${seen.value} for ${seen.by}`,
      );
    if (seen.source !== null) this.#inOrder(`${seen.source}/${seen.epoch}`, seen);
  }

  #inOrder(source: string, seen: VersionSeen): void {
    const reads = this.#reads.get(source) ?? [];
    const later = reads.find(({ returnedAt, version }) => returnedAt < seen.calledAt && version > seen.version);
    if (later !== undefined)
      throw new Violation(
        "time does not go back in a process",
        `${seen.source}: ${later.by} read version ${later.version}, then ${seen.by} version ${seen.version}`,
      );
    reads.push(seen);
    this.#reads.set(source, reads);
  }
}
