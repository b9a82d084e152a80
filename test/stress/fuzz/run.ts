/** Sends many inputs from one seed to many targets, and shortens inputs that fail. */
import { Rng } from "../../support/generated-sql.ts";
import { type FuzzTarget, faultOf } from "./fuzz-target.ts";
import { shrink } from "./shrink.ts";

/** Inputs in progress at a time for one target. */
const atOnce = 8;

export interface Failure {
  readonly target: string;
  readonly seed: number;
  readonly fault: string;
  readonly input: Uint8Array;
}

export interface Limits {
  /** Limits for each target: number of inputs, and time. */
  readonly inputs: number;
  readonly budgetMs: number;
}

/** The results of one target. */
export interface Tally {
  readonly inputs: number;
  readonly failure: Failure | null;
}

/** Runs until the first failure. Input number n of a seed is the same in every run. */
export async function fuzz(target: FuzzTarget, firstSeed: number, { inputs, budgetMs }: Limits): Promise<Tally> {
  const endMs = performance.now() + budgetMs;
  let given = 0;
  let failure: Failure | null = null;
  const give = async (): Promise<void> => {
    while (failure === null && given < inputs && performance.now() < endMs) {
      const seed = firstSeed + given++;
      const input = target.make(new Rng(seed));
      const fault = await faultOf(target, input);
      if (fault !== null) failure ??= { target: target.name, seed, fault, input };
    }
  };
  await Promise.all(Array.from({ length: atOnce }, give));
  return { inputs: given, failure };
}

/** Finds a shorter input with the same failure. `renew` resets the subject. */
export async function cutDown(target: FuzzTarget, failure: Failure, renew: () => Promise<void>): Promise<Failure> {
  let { fault } = failure;
  const input = await shrink(failure.input, async (less) => {
    await renew();
    const still = await faultOf(target, less);
    if (still !== null) fault = still;
    return still !== null;
  });
  return { ...failure, input, fault };
}
