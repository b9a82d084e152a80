/**
 * Limits the audit lines that clients cause with SQL and tokens. One shared limit would let a flood hide the line that matters, so each kind
 * of line has quotas for each text and each user, which are much smaller than its total. An omitted line uses up no quota: a statement
 * that is repeated in 10,000 tenants leaves room for every other statement, and a noisy user leaves room for every other user.
 */
import { LineQuotas, type Timers } from "../../ports/mod.ts";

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

export interface AuditLine {
  readonly kind: keyof typeof quotas;
  /** The log field with the user, or else with the client. */
  readonly who: string;
  /** What lines that repeat each other have in common. */
  readonly text: string;
  readonly line: string;
}

export class AuditLimits {
  readonly #write: (line: string) => void;
  readonly #quotas: LineQuotas;

  constructor(timers: Pick<Timers, "after">, write: (line: string) => void) {
    this.#quotas = new LineQuotas(windowMs, timers, (subject, count) => write(`omitted ${subject} count=${count}`));
    this.#write = write;
  }

  add({ kind, who, text, line }: AuditLine): void {
    const quota = quotas[kind];
    const limits = [
      [`${kind} repeats${who} ${text}`, quota.repeats],
      [`${kind} text ${text}`, quota.text],
      [`${kind} user${who}`, quota.user],
      [kind, quota.total],
    ] as const;
    if (this.#quotas.take(limits, subjects[kind], who)) this.#write(line);
  }

  endWindow(): void {
    this.#quotas.endWindow();
  }
}
