/**
 * Limits the audit lines that clients cause with SQL and tokens. One shared limit would let a flood hide the line that matters, so each kind
 * of line has quotas for each text and each user, which are much smaller than its total. An omitted line uses up no quota: a statement
 * that is repeated in 10,000 tenants leaves room for every other statement, and a noisy user leaves room for every other user.
 */
import type { Timers } from "../../ports/mod.ts";

const windowMs = 60_000;
/** Lines in a window. `repeats` are those with both the same text and the same user. */
const ofChanges = { repeats: 10, text: 50, user: 300, total: 1_000 };
const quotas = {
  drop: ofChanges,
  change: ofChanges,
  forward: ofChanges,
  refusal: { repeats: 1, text: 20, user: 10, total: 60 },
  token: { repeats: 1, text: 5, user: 5, total: 60 },
} as const;
const subjects = {
  drop: "drops",
  change: "schema changes",
  forward: "forwarded requests",
  refusal: "refused statements",
  token: "refused tokens",
};
/** Beyond this number of counts, omitted lines are counted without their user. */
const omissionsMax = 20;

export interface AuditLine {
  readonly kind: keyof typeof quotas;
  /** The log field with the user, or else with the client. */
  readonly who: string;
  /** What lines that repeat each other have in common. */
  readonly text: string;
  readonly line: string;
}

export class AuditLimits {
  readonly #timers: Pick<Timers, "after">;
  readonly #write: (line: string) => void;
  readonly #used = new Map<string, number>();
  readonly #omitted = new Map<string, number>();
  #cancelTimer: (() => void) | null = null;

  constructor(timers: Pick<Timers, "after">, write: (line: string) => void) {
    this.#timers = timers;
    this.#write = write;
  }

  add({ kind, who, text, line }: AuditLine): void {
    this.#cancelTimer ??= this.#timers.after(windowMs, () => this.endWindow(), "background");
    const quota = quotas[kind];
    const limits = [
      [`${kind} repeats${who} ${text}`, quota.repeats],
      [`${kind} text ${text}`, quota.text],
      [`${kind} user${who}`, quota.user],
      [kind, quota.total],
    ] as const;
    if (limits.every(([key, max]) => (this.#used.get(key) ?? 0) < max)) {
      for (const [key] of limits) increment(this.#used, key);
      this.#write(line);
      return;
    }
    const own = subjects[kind] + who;
    increment(this.#omitted, this.#omitted.has(own) || this.#omitted.size < omissionsMax ? own : subjects[kind]);
  }

  /** Logs how many lines were omitted, and renews the quotas. */
  endWindow(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    for (const [subject, count] of this.#omitted) this.#write(`omitted ${subject} count=${count}`);
    this.#omitted.clear();
    this.#used.clear();
  }
}

function increment(counts: Map<string, number>, key: string): void {
  counts.set(key, (counts.get(key) ?? 0) + 1);
}
