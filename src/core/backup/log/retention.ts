import type { Clock } from "../../ports/mod.ts";
import type { LtxHeader } from "../../storage/ltx/mod.ts";
import type { BackupClock } from "./backup-clock.ts";
import { changesLevel, newestOf, type ReplicaFile, snapshotLevel } from "./replica-files.ts";

/** How long level 0 files are kept after compaction, because Litestream's read replicas need them. */
const changesMsMin = 15 * 60_000;

interface RetentionDeps {
  readonly clock: Clock;
  readonly time: BackupClock;
  readonly retentionMs: number;
  /** Resolves to null if the file is gone or damaged. */
  headerOf(file: ReplicaFile): Promise<LtxHeader | null>;
}

/**
 * Decides which files have expired. The time of day alone never does: every file also records the replica's running time, which each leader
 * continues on its monotonic clock.
 */
export class Retention {
  readonly #deps: RetentionDeps;
  readonly #inherited: LtxHeader | null;
  readonly #beganMs: number;
  /** The running time when this leader began, or null until it is needed. */
  #baseMs: number | null = null;
  readonly #headers = new Map<string, LtxHeader | null>();

  /** `inherited` is the newest file of the previous leader. */
  constructor(deps: RetentionDeps, inherited: LtxHeader | null) {
    this.#deps = deps;
    this.#inherited = inherited;
    this.#beganMs = deps.clock.monotonicMs();
  }

  /** Returns the replica's running time. Call it only after the clocks have been compared. */
  runningMs(): number {
    this.#baseMs ??= this.#inherited === null ? 0 : this.#inherited.runningMs + this.#downtimeMs(this.#inherited);
    return Math.round(this.#baseMs + this.#deps.clock.monotonicMs() - this.#beganMs);
  }

  /**
   * Returns the files that no restore needs any more. Every state within the retention stays restorable, although after some minutes only
   * at the granularity of level 2.
   */
  async expired(files: readonly ReplicaFile[]): Promise<readonly ReplicaFile[]> {
    const ofLevel = (level: number): readonly ReplicaFile[] =>
      files.filter((file) => file.level === level).sort((left, right) => left.last - right.last);
    const [snapshots, compacted] = [ofLevel(snapshotLevel), ofLevel(2)];
    // Newer states are restored from the last snapshot before them.
    const oldest = (await this.#lastOlder(snapshots, this.#deps.retentionMs)) ?? snapshots[0]?.last ?? 0;
    // Remove all the changes of a compacted file together, because each state needs the ones before it.
    const settled = (await this.#lastOlder(compacted, changesMsMin)) ?? 0;
    const newest = newestOf(files, changesLevel);
    const expired = files.filter((file) => {
      if (file.level === snapshotLevel) return file.last < oldest;
      if (file.level !== changesLevel) return file.last <= Math.min(oldest, settled);
      // The newest file records where shipping resumes.
      if (file === newest || file.last > settled) return false;
      return file.last <= oldest || compacted.some(({ first, last }) => first <= file.first && last >= file.last);
    });
    for (const { key } of expired) this.#headers.delete(key);
    return expired;
  }

  /** Returns the time between a file and this leader's start. With only one clock, a downtime looks just like an error, so it counts as 0. */
  #downtimeMs({ timeMs, secondOpinionMs }: LtxHeader): number {
    const { time } = this.#deps;
    const beganMs = time.timeMs(this.#beganMs);
    const isConfirmed = secondOpinionMs === timeMs && time.secondOpinionMs(beganMs) === beganMs;
    return isConfirmed ? Math.max(0, beganMs - timeMs) : 0;
  }

  /** Returns the last TXID of the newest file that has this age by both measures, or null. */
  async #lastOlder(files: readonly ReplicaFile[], ageMs: number): Promise<number | null> {
    for (const file of files.toReversed()) {
      const header = this.#headers.get(file.key) ?? (await this.#deps.headerOf(file));
      this.#headers.set(file.key, header);
      if (header === null) continue;
      const agesMs = [this.#deps.time.timeMs() - header.timeMs, this.runningMs() - header.runningMs];
      if (Math.min(...agesMs) >= ageMs) return file.last;
    }
    return null;
  }
}
