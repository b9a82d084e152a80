import type { Rng } from "../../support/rng.ts";
import type { Cluster } from "./cluster.ts";
import type { Level, Operation, OperationOutcome } from "./history.ts";
import type { Member } from "./member.ts";
import { accounts, requestOf, resultOf, type StatementResult } from "./statements.ts";
import { isTransaction, sendThinking } from "./thinking.ts";

/** Duration of a period. Keys, lists and rows belong to one period each, so that their histories stay short. */
export const periodMs = 20_000;
const keysPerPeriod = 4;
const listsPerPeriod = 4;
const waitMsMax = 7_000;

export const keysOf = (period: number): readonly string[] =>
  Array.from({ length: keysPerPeriod }, (_, at) => `p${period}k${at}`);
export const listsOf = (period: number): readonly string[] =>
  Array.from({ length: listsPerPeriod }, (_, at) => `p${period}l${at}`);

/** The state that all clients of a run share. */
export class Laboratory {
  readonly cluster: Cluster;
  isOver = false;
  #numbers = 0;
  #operations = 0;
  /** The probable values of each register, newest last. */
  readonly recent = new Map<string, number[]>();

  constructor(cluster: Cluster) {
    this.cluster = cluster;
  }

  /** Returns a number that is used only once. */
  fresh(): number {
    return ++this.#numbers;
  }

  freshOperation(): number {
    return ++this.#operations;
  }

  get operations(): number {
    return this.#operations;
  }

  get period(): number {
    return Math.floor(this.cluster.history.elapsedMs / periodMs);
  }
}

/** Texts of errors with an unknown outcome. */
const unknowns = ["leadership lost", "whether this request was carried out is unknown", "but its answer is lost"];
/** Documented refusals. They are definite unless one of the texts above is present. */
const refusals =
  /^(?:store not open|this node has no copy of the database yet|leader not found|not leader|store not ready|too many requests (?:in progress|under way)|timed out enqueuing operation|raft is already shutdown|context canceled|cancelled|too many large results are being streamed: try again later|stale read|no room for the log|the disk is full|ENOSPC|EIO: |failed to verify leader|dial tcp|read: connection|connect:|the connection was closed|no sign of life|no hello|no answer|the node is stopping)|i\/o timeout/i;

/** A client with one request at a time. */
export class Client {
  readonly name: string;
  readonly #laboratory: Laboratory;
  readonly #rng: Rng;
  readonly #thinks: boolean;
  #tempDir: Member | null = null;

  /** `thinks`: it runs only transactions, and pauses between their statements. */
  constructor(laboratory: Laboratory, name: string, rng: Rng, thinks = false) {
    this.#laboratory = laboratory;
    this.name = name;
    this.#rng = rng;
    this.#thinks = thinks;
  }

  /** Sends requests until the run is over, with pauses of this mean. */
  async run(pauseMs: number): Promise<void> {
    while (!this.#laboratory.isOver) {
      const outcome = await this.carryOut(this.#thinks ? this.#drawTransaction() : this.#draw(), this.#choose());
      if (outcome.outcome !== "done") this.#tempDir = null;
      await new Promise((resolve) => setTimeout(resolve, Math.min(1_000, this.#rng.wait(pauseMs))));
    }
  }

  /** Runs one operation through one node and records it. */
  async carryOut(op: Operation, member: Member): Promise<OperationOutcome> {
    const laboratory = this.#laboratory;
    const { history } = laboratory.cluster;
    const id = laboratory.freshOperation();
    const source = member.processName;
    history.add({ type: "call", id, client: this.name, node: member.id, op });
    const { outcome, servedBy } = await this.#send(op, member);
    const isItsOwn = servedBy === member.address && member.processName === source;
    history.add({ type: "return", id, source: isItsOwn ? source : null, ...outcome });
    return outcome;
  }

  async #send(
    op: Operation,
    member: Member,
  ): Promise<{ readonly outcome: OperationOutcome; readonly servedBy: string | null }> {
    if (this.#thinks) return { outcome: await sendThinking(op, this.#rng, () => this.#choose()), servedBy: null };
    const { endpoint, query, statements } = requestOf(op);
    try {
      const response = await fetch(`${member.url}/db/${endpoint}?${query}`, {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify(statements),
        signal: AbortSignal.timeout(waitMsMax),
      });
      const text = await response.text();
      const servedBy = response.headers.get("x-rqlite-served-by");
      if (response.status !== 200) return { outcome: judge(text.trim()), servedBy };
      const body = JSON.parse(text) as { readonly results?: readonly StatementResult[]; readonly error?: string };
      if (body.error !== undefined) return { outcome: judge(body.error), servedBy };
      const result = resultOf(op, body.results ?? []);
      if (typeof result !== "string") return { outcome: { outcome: "done", result }, servedBy };
      // A new node without data shows the beginning of the history.
      const isEmpty = result.startsWith("no such table") && "level" in op && !isNewest(op.level);
      const reason = isEmpty ? "nothing there yet" : `undocumented: ${result}`;
      return { outcome: { outcome: isEmpty ? "refused" : "unknown", reason }, servedBy };
    } catch (error) {
      return { outcome: unsent(error), servedBy: null };
    }
  }

  #choose(): Member {
    const { wanted } = this.#laboratory.cluster;
    const any = wanted[this.#rng.below(wanted.length)];
    if (this.#tempDir === null || !this.#tempDir.isWanted || this.#rng.chance(0.1)) this.#tempDir = any ?? null;
    if (this.#tempDir === null) throw new Error("there are no nodes");
    return this.#tempDir;
  }

  #drawTransaction(): Operation {
    for (;;) {
      const op = this.#draw();
      // An open transaction begins with the newest state.
      if (isTransaction(op)) return op.kind === "lists" ? { ...op, level: "linearizable" } : op;
    }
  }

  #draw(): Operation {
    const rng = this.#rng;
    const laboratory = this.#laboratory;
    const now = laboratory.period;
    const period = rng.chance(0.9) ? now : Math.max(0, now - rng.within(1, 5));
    const level = rng.pick<Level>(["none", "weak", "auto", "linearizable", "linearizable", "strong"]);
    const key = pickFrom(keysOf(period), rng);
    const number = laboratory.fresh();
    switch (rng.pick(weighted)) {
      case "write":
        this.#remember(key, number);
        return { kind: "write", key, value: number };
      case "read":
        return { kind: "read", key, level };
      case "swap": {
        const old = pickFrom(laboratory.recent.get(key)?.slice(-3) ?? [-1], rng);
        this.#remember(key, number);
        return { kind: "swap", key, old, value: number };
      }
      case "insert":
        return { kind: "insert", period, number };
      case "scan":
        return { kind: "scan", period, level };
      case "transfer": {
        const source = rng.below(accounts);
        const target = (source + rng.within(1, accounts - 1)) % accounts;
        return { kind: "transfer", period, number, source, target, amount: rng.within(1, 60) };
      }
      case "balances":
        return { kind: "balances", level };
      case "append": {
        const steps = Array.from({ length: rng.within(1, 4) }, (_, at) => ({
          list: pickFrom(listsOf(period), rng),
          item: rng.chance(0.6) ? `${number}.${at}` : null,
        }));
        return { kind: "append", steps };
      }
      case "lists":
        return { kind: "lists", lists: listsOf(period), level };
    }
  }

  #remember(key: string, value: number): void {
    const { recent } = this.#laboratory;
    const values = recent.get(key) ?? [];
    values.push(value);
    recent.set(key, values);
  }
}

/** The operations of clients, by frequency. */
const weighted: readonly [Operation["kind"], ...Operation["kind"][]] = [
  ...(["write", "write", "read", "read", "read", "read", "swap", "swap", "insert", "insert", "scan"] as const),
  ...(["transfer", "transfer", "balances", "append", "append", "append", "lists"] as const),
];

/** Returns whether a read of this level must see every write that was acknowledged before it. */
export const isNewest = (level: Level): boolean => level === "strong" || level === "linearizable";

const pickFrom = <T>(choices: readonly T[], rng: Rng): T => {
  const choice = choices[rng.below(choices.length)];
  if (choice === undefined) throw new Error("nothing to choose from");
  return choice;
};

function judge(reason: string): OperationOutcome {
  // Deno's closing server can't refuse connections, and answers this.
  if (reason === "") return { outcome: "refused", reason: "the server is closing" };
  if (unknowns.some((known) => reason.includes(known))) return { outcome: "unknown", reason };
  return refusals.test(reason)
    ? { outcome: "refused", reason }
    : { outcome: "unknown", reason: `undocumented: ${reason}` };
}

/** An error is definite only if the request was never sent. */
function unsent(error: unknown): OperationOutcome {
  const cause = error instanceof Error ? error.cause : undefined;
  const code = cause instanceof Error && "code" in cause ? String(cause.code) : String(error);
  return { outcome: code === "ECONNREFUSED" ? "refused" : "unknown", reason: code };
}
