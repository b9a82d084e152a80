/** The guesses and losses of an import, by column and kind. */

/** The values of one kind: how many there are, and the first of them. */
export class Occurrences {
  count = 0;
  line = 0;
  example = "";

  add(line: number, example: string): void {
    // A copy, because a slice would keep its whole piece of the file in memory.
    if (this.count++ === 0) [this.line, this.example] = [line, [...example.trim().slice(0, 40)].join("")];
  }

  /** Returns a sentence about them with their count and first line, or nothing if there are none. `{}` stands for the first value. */
  warning(sentence: string, noun = "value"): readonly string[] {
    const where = this.count === 1 ? `1 ${noun}, at` : `${this.count} ${noun}s, the first at`;
    return this.count === 0 ? [] : [`${sentence.replace("{}", () => this.example)} (${where} line ${this.line})`];
  }
}

/** The warnings about one column. A kind is the rest of a sentence that begins with the column's name. */
export class Warnings {
  readonly #kinds = new Map<string, Occurrences>();

  /** @example warnings.add("has errors such as {}, which become NULL.", 7, "#DIV/0!") */
  add(kind: string, line: number, example: string): void {
    const found = this.#kinds.get(kind) ?? new Occurrences();
    if (found.count === 0) this.#kinds.set(kind, found);
    found.add(line, example);
  }

  list(): readonly string[] {
    return [...this.#kinds].flatMap(([kind, found]) => found.warning(kind));
  }
}
