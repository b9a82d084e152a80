/** The values or lines that a warning or a refusal is about. */

/** The values of one kind: how many there are, and the first of them. */
export class Occurrences {
  count = 0;
  line = 0;
  example = "";

  add(line: number, example: string): void {
    // A copy, because a slice would keep its whole piece of the file in memory.
    if (this.count++ === 0) [this.line, this.example] = [line, [...example.trim().slice(0, 40)].join("")];
  }

  /** Returns a sentence with the first value in the place of `{}`. */
  fill(sentence: string): string {
    return sentence.replace("{}", () => this.example);
  }

  /** Returns a sentence about them with their count and first line, or nothing if there are none. */
  warning(sentence: string, noun = "value"): readonly string[] {
    const where = this.count === 1 ? `1 ${noun}, at` : `${this.count} ${noun}s, the first at`;
    return this.count === 0 ? [] : [`${this.fill(sentence)} (${where} line ${this.line})`];
  }
}
