import type { NodeId, Prng } from "../../../src/core/base/mod.ts";
import type { Letter } from "./simulated-node.ts";

/** Probabilities in a hundred messages. */
export interface PostFaults {
  readonly lost: number;
  readonly doubled: number;
  /** Delivered out of order. */
  readonly overtaking: number;
}

/** Holds messages in transit until they are delivered. Without faults, each link keeps their order. */
export class PostOffice {
  readonly #rng: Prng;
  readonly #lettersMax: number;
  #letters: Letter[] = [];
  /** Blocked links as `from>to`. */
  readonly #cuts = new Set<string>();
  faults: PostFaults = { lost: 0, doubled: 0, overtaking: 0 };

  constructor(rng: Prng, lettersMax: number) {
    this.#rng = rng;
    this.#lettersMax = lettersMax;
  }

  get waiting(): number {
    return this.#letters.length;
  }

  post(letter: Letter): void {
    if (this.#letters.length < this.#lettersMax && !this.#rng.chance(this.faults.lost, 100)) this.#letters.push(letter);
  }

  cut(from: NodeId, to: NodeId): void {
    this.#cuts.add(`${from}>${to}`);
  }

  heal(): void {
    this.#cuts.clear();
  }

  /** Returns a message whose link is open, or null. */
  take(): Letter | null {
    while (this.#letters.length > 0) {
      const ahead = this.#rng.chance(this.faults.overtaking, 100) ? this.#rng.below(this.#letters.length) : 0;
      const [letter] = this.#letters.splice(ahead, 1);
      if (letter === undefined || this.#cuts.has(`${letter.message.from}>${letter.message.to}`)) continue;
      if (this.#rng.chance(this.faults.doubled, 100)) this.#letters.push(letter);
      return letter;
    }
    return null;
  }

  /** Drops all messages from and to a node that went down. */
  dropFor(id: NodeId): void {
    this.#letters = this.#letters.filter(({ message }) => message.to !== id);
  }
}
