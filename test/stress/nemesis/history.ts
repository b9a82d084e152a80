import { appendFileSync, readFileSync, writeFileSync } from "node:fs";

/** Consistency level of a read. */
export type Level = "none" | "weak" | "auto" | "linearizable" | "strong";

/** A client's request. All keys, lists and numbers belong to a period (docs/contributing/history-format.md). */
export type Operation =
  | { readonly kind: "write"; readonly key: string; readonly value: number }
  | { readonly kind: "read"; readonly key: string; readonly level: Level }
  | { readonly kind: "swap"; readonly key: string; readonly old: number; readonly value: number }
  | { readonly kind: "insert"; readonly period: number; readonly number: number }
  | { readonly kind: "scan"; readonly period: number; readonly level: Level }
  | {
      readonly kind: "transfer";
      readonly period: number;
      readonly number: number;
      readonly source: number;
      readonly target: number;
      readonly amount: number;
    }
  | { readonly kind: "balances"; readonly level: Level }
  /** One transaction. A step without an item only reads its list. */
  | { readonly kind: "append"; readonly steps: readonly { readonly list: string; readonly item: string | null }[] }
  | { readonly kind: "lists"; readonly lists: readonly string[]; readonly level: Level };

/** The answer to an operation. Its members depend on the kind. */
export interface OperationResult {
  /** A register's value, and the number of writes to it. */
  readonly value?: number;
  readonly version?: number;
  /** Whether a swap found the old value, or a transfer enough money. */
  readonly applied?: boolean;
  readonly numbers?: readonly number[];
  readonly balances?: readonly number[];
  /** One for each step or requested list. */
  readonly lists?: readonly (readonly string[])[];
}

/** The outcome of an operation. */
export type OperationOutcome =
  | { readonly outcome: "done"; readonly result: OperationResult }
  /** Not carried out, now or later. */
  | { readonly outcome: "refused"; readonly reason: string }
  /** Carried out or not, or still to be. */
  | { readonly outcome: "unknown"; readonly reason: string };

/** One line of a history. The lines are in the order in which one process saw the events. */
export type HistoryEvent =
  | {
      readonly type: "run";
      readonly format: 1;
      readonly seed: number;
      readonly runtimes: Readonly<Record<string, string>>;
    }
  | {
      readonly type: "call";
      readonly id: number;
      readonly client: string;
      readonly node: string;
      readonly op: Operation;
    }
  | ({
      readonly type: "return";
      readonly id: number;
      /**
       * The process that answered without forwarding, as `node#incarnation`. Null if another one was involved or it is
       * unknown.
       */
      readonly source: string | null;
    } & OperationOutcome)
  | { readonly type: "fault"; readonly fault: string; readonly phase: "begin" | "end"; readonly about: string }
  | { readonly type: "start"; readonly node: string; readonly incarnation: number; readonly flags: readonly string[] }
  | {
      readonly type: "exit";
      readonly node: string;
      readonly code: number | null;
      readonly signal: string | null;
      /** The reason for the end, or null if there was none. */
      readonly cause: string | null;
      /** The end of its log, if it ended by itself. */
      readonly output: string;
    }
  /** A condition that had to be true. */
  | { readonly type: "check"; readonly name: string; readonly holds: boolean; readonly about: string };

/** An event with the time since the start of the run, for human readers. */
export type HistoryLine = HistoryEvent & { readonly atMs: number };

/** Writes a history during the run. */
export class HistoryFile {
  readonly path: string;
  readonly #startedMs = performance.now();
  #pending: string[] = [];

  constructor(path: string) {
    this.path = path;
    writeFileSync(path, "");
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  add(event: HistoryEvent): void {
    const { type, ...members } = event;
    this.#pending.push(`${JSON.stringify({ type, atMs: Math.round(this.elapsedMs), ...members })}\n`);
    if (this.#pending.length >= 100 || (type !== "call" && type !== "return")) this.flush();
  }

  flush(): void {
    appendFileSync(this.path, this.#pending.join(""));
    this.#pending = [];
  }
}

/** Reads a history from a file. */
export function readHistory(path: string): readonly HistoryLine[] {
  return readFileSync(path, "utf8")
    .split("\n")
    .filter((line) => line !== "")
    .map((line) => JSON.parse(line) as HistoryLine);
}
