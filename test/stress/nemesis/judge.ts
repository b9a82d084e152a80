import { checkLists, type ListStep, type ListTransaction, nameOf } from "../../simulation/checks/list-history.ts";
import { MarkHistory } from "../../simulation/checks/mark-history.ts";
import { checkRegister, type RegisterOperation } from "../../simulation/checks/register-history.ts";
import { VersionHistory } from "../../simulation/checks/version-history.ts";
import { Violation } from "../../simulation/harness/simulation.ts";
import { never, type Span } from "../../simulation/workload/workload-context.ts";
import type { HistoryEvent, Operation } from "./history.ts";
import { accounts, initialBalance } from "./statements.ts";

type Call = Extract<HistoryEvent, { type: "call" }>;
type Return = Extract<HistoryEvent, { type: "return" }>;

/** An operation with its outcome. Times are line numbers, which only give the order. */
interface Done {
  readonly op: Operation;
  readonly by: string;
  readonly span: Span;
  readonly answer: Return;
}

/** The result of a history. */
export interface Verdict {
  readonly violations: readonly string[];
  readonly operations: number;
  readonly outcomes: Readonly<Record<"done" | "refused" | "unknown", number>>;
  /** Number of faults of each kind. */
  readonly faults: ReadonlyMap<string, number>;
  /** Errors that no list of refusals has. */
  readonly undocumented: readonly string[];
}

/** Judges a whole history with the simulator's checks (`test/simulation/checks`). */
export function judgeHistory(events: readonly HistoryEvent[]): Verdict {
  const judge = new Judge();
  for (const [line, event] of events.entries()) judge.hear(event, line);
  return judge.verdict();
}

/** A transaction that only reads has the default level, which promises less. A leader that was paused may answer it. */
const isDefinitelyNewest = (op: Operation): boolean => {
  if (op.kind === "append") return op.steps.some(({ item }) => item !== null);
  return !("level" in op) || op.level === "strong" || op.level === "linearizable";
};

class Judge {
  readonly #open = new Map<number, { readonly call: Call; readonly line: number }>();
  readonly #violations: string[] = [];
  readonly #registers = new Map<string, RegisterOperation[]>();
  readonly #versions = new Map<string, VersionHistory>();
  readonly #refusedValues = new Set<number>();
  readonly #marks = new Map<number, MarkHistory>();
  readonly #transactions: ListTransaction[] = [];
  readonly #faults = new Map<string, number>();
  readonly #outcomes = { done: 0, refused: 0, unknown: 0 };
  readonly #undocumented = new Set<string>();
  readonly #reads: { readonly key: string; readonly value: number; readonly by: string }[] = [];
  #operations = 0;

  hear(event: HistoryEvent, line: number): void {
    switch (event.type) {
      case "call":
        this.#open.set(event.id, { call: event, line });
        break;
      case "return":
        this.#returned(event, line);
        break;
      case "fault":
        if (event.phase === "begin") this.#faults.set(event.fault, (this.#faults.get(event.fault) ?? 0) + 1);
        break;
      case "check":
        if (!event.holds) this.#violations.push(`${event.name}: ${event.about}`);
        break;
      case "exit":
        if (event.cause === null)
          this.#violations.push(`${event.node} ended by itself (${event.code ?? event.signal}): ${event.output}`);
        break;
      case "run":
      case "start":
        break;
    }
  }

  verdict(): Verdict {
    // Operations without an answer at the end of the file are unknown.
    for (const { call, line } of [...this.#open.values()])
      this.#returned({ type: "return", id: call.id, source: null, outcome: "unknown", reason: "no answer" }, line);
    for (const { key, value, by } of this.#reads)
      if (this.#refusedValues.has(value))
        this.#violations.push(`no refused write is visible: ${key} is ${value} for ${by}`);
    for (const [key, operations] of this.#registers) this.#attempt(() => checkRegister(key, 0, operations));
    for (const marks of this.#marks.values()) this.#attempt(() => marks.judge());
    this.#attempt(() => checkLists(this.#transactions));
    return {
      violations: this.#violations,
      operations: this.#operations,
      outcomes: this.#outcomes,
      faults: this.#faults,
      undocumented: [...this.#undocumented],
    };
  }

  #attempt(check: () => void): void {
    try {
      check();
    } catch (error) {
      if (!(error instanceof Error)) throw error;
      this.#violations.push(error instanceof Violation ? `${error.property}: ${error.message}` : error.message);
    }
  }

  #returned(answer: Return, line: number): void {
    const opened = this.#open.get(answer.id);
    if (opened === undefined) throw new Error(`line ${line + 1} answers a call that is not there`);
    this.#open.delete(answer.id);
    this.#operations++;
    this.#outcomes[answer.outcome]++;
    if (answer.outcome !== "done" && answer.reason.startsWith("undocumented")) this.#undocumented.add(answer.reason);
    const { op, client } = opened.call;
    const span = { calledAt: opened.line, returnedAt: answer.outcome === "done" ? line : never };
    this.#attempt(() => this.#take({ op, by: client, span, answer }));
  }

  #take(done: Done): void {
    const { op } = done;
    switch (op.kind) {
      case "read":
        this.#read(op, done);
        break;
      case "write":
      case "swap":
        this.#wrote(op, done);
        break;
      case "insert":
      case "transfer":
        this.#inserted(op, done);
        break;
      case "scan":
        this.#scanned(op.period, done);
        break;
      case "balances":
        this.#summed(done);
        break;
      case "append":
      case "lists":
        this.#listed(op, done);
        break;
    }
  }

  #read(op: Extract<Operation, { kind: "read" }>, { by, span, answer }: Done): void {
    if (answer.outcome !== "done") return;
    const { value = 0, version = 0 } = answer.result;
    this.#reads.push({ key: op.key, value, by });
    const versions = this.#versions.get(op.key) ?? new VersionHistory();
    this.#versions.set(op.key, versions);
    versions.saw({ ...span, epoch: 0, version, value, by, source: answer.source });
    if (isDefinitelyNewest(op)) this.#note(op.key, { type: "read", value, by, ...span });
  }

  #wrote(op: Extract<Operation, { kind: "write" | "swap" }>, { by, span, answer }: Done): void {
    const { key, value } = op;
    if (answer.outcome === "refused") this.#refusedValues.add(value);
    else if (op.kind === "write") this.#note(key, { type: "write", value, by, ...span });
    else if (answer.outcome === "done" && answer.result.applied === false)
      this.#note(key, { type: "missed", old: op.old, by, ...span });
    else this.#note(key, { type: "swap", old: op.old, value, by, ...span });
  }

  #note(key: string, operation: RegisterOperation): void {
    const operations = this.#registers.get(key) ?? [];
    operations.push(operation);
    this.#registers.set(key, operations);
  }

  #inserted(op: Extract<Operation, { kind: "insert" | "transfer" }>, { by, span, answer }: Done): void {
    const marks = this.#marksOf(op.period);
    if (answer.outcome === "unknown") marks.unknown(op.number, span.calledAt, by);
    else if (answer.outcome === "refused" || answer.result.applied === false) marks.refused(op.number, span, by);
    else marks.wrote(op.number, span, by, 0);
  }

  #scanned(period: number, { op, by, span, answer }: Done): void {
    if (answer.outcome !== "done") return;
    const { numbers = [] } = answer.result;
    const { source } = answer;
    this.#marksOf(period).scanned({ ...span, by, epoch: 0, numbers, isNewest: isDefinitelyNewest(op), source });
  }

  #marksOf(period: number): MarkHistory {
    const marks = this.#marks.get(period) ?? new MarkHistory();
    this.#marks.set(period, marks);
    return marks;
  }

  #summed({ by, answer }: Done): void {
    if (answer.outcome !== "done") return;
    const { balances = [] } = answer.result;
    const sum = balances.reduce((total, balance) => total + balance, 0);
    if (sum !== accounts * initialBalance)
      throw new Violation("money neither comes nor goes", `${by} found ${balances.join(" ")}`);
    if (balances.some((balance) => balance < 0))
      throw new Violation("no account is overdrawn", `${by} found ${balances.join(" ")}`);
  }

  #listed(op: Extract<Operation, { kind: "append" | "lists" }>, { by, span, answer }: Done): void {
    const plan = op.kind === "append" ? op.steps : op.lists.map((list) => ({ list, item: null }));
    if (answer.outcome === "done") {
      const { lists = [] } = answer.result;
      const steps = plan.map(({ list, item }, at): ListStep => {
        const items = lists[at] ?? [];
        const name = nameOf(list, items[0] ?? "?");
        return item === null ? { type: "read", list: name, items } : { type: "append", list: name, item, items };
      });
      this.#transactions.push({ by, ...span, steps, mayHaveHappened: true, isNewest: isDefinitelyNewest(op) });
      return;
    }
    const steps = plan.flatMap(({ list, item }): ListStep[] =>
      item === null ? [] : [{ type: "append", list, item, items: null }],
    );
    const mayHaveHappened = answer.outcome === "unknown";
    if (steps.length > 0) this.#transactions.push({ by, ...span, steps, mayHaveHappened, isNewest: true });
  }
}
