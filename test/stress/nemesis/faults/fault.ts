import type { Rng } from "../../../support/rng.ts";
import type { Cluster } from "../cluster.ts";
import type { HistoryFile } from "../history.ts";
import type { Member } from "../member.ts";

/** The tools of faults. */
export class Nemesis {
  readonly cluster: Cluster;
  readonly history: HistoryFile;
  readonly rng: Rng;
  /** Whether the run is over. No new faults begin then. */
  isOver = false;
  readonly #wakers = new Set<() => void>();

  constructor(cluster: Cluster, rng: Rng) {
    this.cluster = cluster;
    this.history = cluster.history;
    this.rng = rng;
  }

  /** Waits, but not longer than the run. */
  async sleep(durationMs: number): Promise<void> {
    if (this.isOver) return;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#wakers.delete(done);
        resolve();
      };
      const timer = setTimeout(done, durationMs);
      this.#wakers.add(done);
    });
  }

  /** Waits for the duration of a fault. */
  hold(fromMs = 500, toMs = 8_000): Promise<void> {
    return this.sleep(this.rng.within(fromMs, toMs));
  }

  finish(): void {
    this.isOver = true;
    for (const wake of this.#wakers) wake();
  }

  /** Returns running members that no fault is using, in random order. */
  free(): readonly Member[] {
    return this.shuffle(this.cluster.up.filter(({ isClaimed }) => !isClaimed));
  }

  /** Returns a free member that stays for the whole run, or undefined. */
  freeResident(): Member | undefined {
    return this.free().find((member) => this.cluster.residents.includes(member));
  }

  shuffle<T>(items: readonly T[]): readonly T[] {
    const shuffled = [...items];
    for (let at = shuffled.length - 1; at > 0; at--) {
      const other = this.rng.below(at + 1);
      const [left, right] = [shuffled[at], shuffled[other]];
      if (left === undefined || right === undefined) continue;
      shuffled[at] = right;
      shuffled[other] = left;
    }
    return shuffled;
  }

  /** Runs with these members reserved for one fault. */
  async claiming<T>(members: readonly Member[], run: () => Promise<T>): Promise<T> {
    for (const member of members) member.isClaimed = true;
    try {
      return await run();
    } finally {
      for (const member of members) member.isClaimed = false;
    }
  }

  check(name: string, holds: boolean, about: string): void {
    this.history.add({ type: "check", name, holds, about });
  }
}

/** The members that a fault affects. */
export type Choice = "one" | "leader" | "majority" | "all";

/** A fault and its end. Faults of one lane follow each other. */
export interface Fault {
  readonly name: string;
  readonly lane: "process" | "network" | "cluster";
  readonly weight: number;
  /**
   * Runs the fault from its begin to its end. Calls `begun` with the affected members, or not at all if the fault can't
   * begin.
   */
  run(nemesis: Nemesis, begun: (about: string) => void): Promise<void>;
}

/** Returns members by choice, or null if too few are free. */
export async function choose(nemesis: Nemesis, choice: Choice): Promise<readonly Member[] | null> {
  const free = nemesis.free();
  if (choice === "leader") {
    const leader = await nemesis.cluster.leader();
    return leader === null || leader.isClaimed ? null : [leader];
  }
  const { residents } = nemesis.cluster;
  const count = choice === "one" ? 1 : choice === "all" ? residents.length : Math.floor(residents.length / 2) + 1;
  const chosen = choice === "one" ? free : free.filter((member) => residents.includes(member));
  return chosen.length < count ? null : chosen.slice(0, count);
}

export const namesOf = (members: readonly Member[]): string => members.map(({ id }) => id).join(" ");
