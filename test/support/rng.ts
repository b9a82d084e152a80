import { Prng } from "../../src/core/base/mod.ts";

/** The simulator's random numbers. */
export class Rng {
  readonly #prng: Prng;

  /** Generators with the same seed and name give the same numbers, independently of other generators. */
  constructor(seed: number, name: string) {
    let hash = 0x811c9dc5;
    for (const byte of new TextEncoder().encode(`${seed} ${name}`)) hash = Math.imul(hash ^ byte, 0x01000193);
    this.#prng = new Prng(hash);
  }

  /** Returns 0 ≤ x < 1. */
  readonly random = (): number => this.#prng.word() / 0x1_0000_0000;

  /** Returns an integer from 0 to `bound` - 1. */
  below(bound: number): number {
    return Math.floor(this.random() * bound);
  }

  /** Returns an integer with `from` ≤ x ≤ `to`. */
  within(from: number, to: number): number {
    return from + this.below(to - from + 1);
  }

  chance(probability: number): boolean {
    return this.random() < probability;
  }

  pick<const T>(choices: readonly [T, ...T[]]): T {
    return choices[this.below(choices.length)] ?? choices[0];
  }

  shuffled<T>(items: readonly T[]): readonly T[] {
    return items
      .map((item) => ({ item, rank: this.random() }))
      .sort((left, right) => left.rank - right.rank)
      .map(({ item }) => item);
  }

  /** Returns the time until the next event of a kind that happens every `meanMs` on average. */
  wait(meanMs: number): number {
    return -Math.log(1 - this.random()) * meanMs;
  }

  fill(into: Uint8Array): void {
    for (let at = 0; at < into.length; at++) into[at] = this.#prng.word() >>> 24;
  }
}
