/** How one run of a node that never votes deals with damage. It depends on the runs before, so that a failing disk causes no busy loop. */
export interface DamagePolicy {
  /** Whether damage ends the run with a restart, so that the next one copies the database again. */
  readonly copiesAgain: boolean;
  /** How long after its start a node that has lost its copy waits before it downloads another. */
  readonly copyPauseMs: number;
}

/** For a node that nobody starts again. */
export const stopOnDamage: DamagePolicy = { copiesAgain: false, copyPauseMs: 0 };

export const firstDamagePolicy: DamagePolicy = { copiesAgain: true, copyPauseMs: 0 };

/** Pauses before further copies for a disk that keeps failing. They start over once a copy has lasted for a day. */
const copyPauseMs = { first: 2_000, max: 6 * 3_600_000, resetAfter: 24 * 3_600_000 } as const;

interface EndedRun {
  readonly isDamage: boolean;
  readonly hasLostCopy: boolean;
  readonly durationMs: number;
}

export function nextDamagePolicy({ copyPauseMs: lastMs }: DamagePolicy, run: EndedRun): DamagePolicy {
  // The run after damage has an empty directory. If that is damaged too, emptying it again can't help.
  const copiesAgain = !run.isDamage;
  if (run.hasLostCopy) return { copiesAgain, copyPauseMs: Math.min(4 * lastMs || copyPauseMs.first, copyPauseMs.max) };
  return { copiesAgain, copyPauseMs: run.durationMs < copyPauseMs.resetAfter ? lastMs : 0 };
}
