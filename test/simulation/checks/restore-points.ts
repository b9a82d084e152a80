import { doubtMsMax } from "../../../src/core/backup/log/backup-clock.ts";
import type { ReplicaFile } from "../../../src/core/backup/log/replica-files.ts";
import { planRestore } from "../../../src/core/backup/log/replica-plan.ts";
import type { LtxHeader } from "../../../src/core/storage/ltx/mod.ts";
import { replicaFile } from "../../support/restored-database.ts";
import { wallStartMs } from "../harness/simulated-node.ts";
import type { SimulatedStore } from "../harness/simulated-store.ts";
import { Violation } from "../harness/simulation.ts";
import type { SwarmOptions } from "../swarm.ts";

/** Clock errors up to twice the nodes' tolerance go unnoticed, and a change may keep its leader's time within that tolerance. */
const slackMs = 10_000;
const changesKeptMs = 15 * 60_000;

/** Checks the replica's retention and restore points against the true time, which no node knows. */
export class RestorePoints {
  /** Every file that the store has ever had, dated by its upload. */
  readonly #uploads: readonly ReplicaFile[];
  readonly #store: SimulatedStore;

  readonly #skewMs: number;

  constructor(store: SimulatedStore, steadySkewMs: number) {
    this.#skewMs = Math.abs(steadySkewMs);
    this.#store = store;
    this.#uploads = [...store.uploadedMs].flatMap(([key, atMs]) => replicaFile(key, 1, atMs) ?? []);
  }

  /** No file was removed before its time. If several clocks were wrong, at least as many files were kept as in steady running. */
  judgeRetention({ retentionMs, snapshotIntervalMs }: SwarmOptions, hasSeveralWrongClocks: boolean): void {
    for (const file of this.#uploads) {
      const removedMs = this.#store.removedMs.get(file.key);
      if (removedMs === undefined || (file.level !== 0 && file.level !== 9)) continue;
      const later = this.#uploads.filter(({ level, last }) => level === 9 && last > file.last).map(({ last }) => last);
      // A snapshot is needed until the next one is as old as the retention.
      const [txid, keptMs] = file.level === 9 ? [Math.min(...later), retentionMs] : [file.last, changesKeptMs];
      const ageMs = removedMs - this.#changedAfterMs(txid);
      const hasEnough =
        file.level === 9
          ? later.length > retentionMs / snapshotIntervalMs
          : this.#uploads.filter(({ level, last }) => level > 0 && last >= file.last).length > 1;
      if (ageMs + slackMs < keptMs && !(hasSeveralWrongClocks && hasEnough))
        throw new Violation(
          "no clock shortens the retention",
          `${file.key} was removed after ${ageMs} of ${keptMs} ms`,
        );
    }
  }

  /**
   * A restore to the time of any upload gets the state of that time, or says that it is uncertain. A steady skew of seconds blocks none.
   * Returns how many were not refused.
   */
  async judgeTimes(
    files: readonly ReplicaFile[],
    headerOf: (key: string) => LtxHeader,
    nowMs: number,
    mayRefuse: boolean,
  ): Promise<number> {
    const headers = new Map(files.map(({ key }) => [key, headerOf(key)]));
    const headersOf = async (some: readonly ReplicaFile[]) => some.map(({ key }) => headers.get(key) ?? null);
    const times = { nowMs: wallStartMs + nowMs, headersOf };
    for (const { last, timeMs, secondOpinionMs } of headers.values()) {
      const datedMs = timeMs - wallStartMs;
      const isTrue =
        datedMs > this.#changedAfterMs(last) - slackMs && datedMs < (this.#uploadedMs(last) ?? nowMs) + slackMs;
      if (secondOpinionMs === timeMs && !isTrue)
        throw new Violation("a time that two clocks confirm is true", `TXID ${last} is dated ${datedMs} ms`);
    }
    let count = 0;
    for (const atMs of [...this.#uploads.map(({ modifiedMs }) => modifiedMs), nowMs]) {
      const plan = await planRestore(files, { type: "time", timeMs: wallStartMs + atMs }, times);
      if (!plan.ok && !mayRefuse && plan.error.includes("a clock was wrong"))
        throw new Violation("a few seconds of skew never block a restore", plan.error);
      if (!plan.ok) continue;
      count++;
      const { txid, warning } = plan.value;
      const offMs = slackMs + (warning === undefined ? this.#skewMs : doubtMsMax);
      const next = Math.min(...files.map(({ last }) => last).filter((last) => last > txid));
      if (this.#changedAfterMs(txid) > atMs + offMs || (this.#uploadedMs(next) ?? atMs) < atMs - offMs)
        throw new Violation(
          "a restore by time returns the state of that time",
          `at ${atMs} ms it gives TXID ${txid} of ${this.#uploadedMs(txid)} ms, and ${next} is of ${this.#uploadedMs(next)} ms`,
        );
    }
    return count;
  }

  #uploadedMs(txid: number): number | null {
    return this.#uploads.find(({ level, last }) => level === 0 && last === txid)?.modifiedMs ?? null;
  }

  /** A state's last change is newer than the state before it, which was read only after its own predecessor had been stored. */
  #changedAfterMs(txid: number): number {
    return this.#uploadedMs(txid - 2) ?? 0;
  }
}
