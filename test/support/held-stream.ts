/** A child's standard error that is full from the start, until the test lets a slow reader at it. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect } from "vitest";
import { eventually } from "./cluster-fixture.ts";
import { workspace } from "./node-fixture.ts";

/** `held-stream.py` explains them. */
export type StreamKind = "pipe" | "socket" | "terminal" | "sealed-pipe" | "pipe-for-both";

const linesIn = (path: string): string[] => (existsSync(path) ? readFileSync(path, "utf8").match(/.+/g) : null) ?? [];

export class HeldStream {
  /** The prefix of the child's command. */
  readonly under: readonly string[];
  /** The reader begins once this file exists. */
  readonly gate: string;
  readonly #dir = workspace();

  constructor(kind: StreamKind) {
    this.under = ["python3", join(import.meta.dirname, "../fixtures/held-stream.py"), kind, this.#dir];
    this.gate = join(this.#dir, "read");
  }

  /** Does what another process with the same stream does when it starts a child. */
  async makeBlocking(): Promise<void> {
    const path = join(this.#dir, "block");
    writeFileSync(path, "");
    await eventually(() => expect(existsSync(path)).toBe(false));
  }

  release(): void {
    writeFileSync(this.gate, "");
  }

  /** The lines that have been read from a child that still runs. */
  get linesSoFar(): readonly string[] {
    return linesIn(join(this.#dir, "part"));
  }

  /** Resolves to all lines, once the child has ended and the reader has caught up. */
  async lines(): Promise<readonly string[]> {
    const path = join(this.#dir, "log");
    await eventually(() => readFileSync(path));
    return linesIn(path);
  }
}

/** Returns the number in a line that reports dropped lines, or null for any other line. */
export function droppedIn(line: string): number | null {
  const count = /^\[quolite\] [\d/]+ [\d:]+ dropped log lines .* count=(\d+)$/.exec(line)?.[1];
  return count === undefined ? null : Number(count);
}
