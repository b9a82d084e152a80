import type { Clock } from "../../ports/mod.ts";
import { foreignKeysOf, noSuchDatabase, type ParsedBody } from "../../sql/request/mod.ts";
import type { GroupRunResult, RunResult, RunTally, TransactionScope } from "../../sql/results/mod.ts";
import { type ShownDatabase, timeoutMsOf } from "../databases/mod.ts";
import { type PackedResults, RequestLimit, type SlowRequests, type WriterUse } from "../work/mod.ts";
import type { FinishedRequest } from "./finished-request.ts";
import type { Writer } from "./writer.ts";

/** A request of the group. A second run replaces its answer unless that is `final`. */
export interface Job extends FinishedRequest {
  body: ParsedBody;
  /** Null until the request begins. */
  limit: RequestLimit | null;
  /** Whether it needs a transaction of its own. */
  alone: boolean;
  mayHaveChanged: boolean;
  tally: RunTally | null;
  result: RunResult;
  final: boolean;
  /** Time that it has used of its database's limit before it had to run alone. */
  spentMs: number;
}

/** Runs one request of a group in its database, and measures the time that named databases take. */
export class JobRunner {
  readonly #writer: Writer;
  readonly #cells: Int32Array;
  readonly #clock: Clock;
  readonly #slow: SlowRequests | null;
  readonly #uses = new Map<string, WriterUse>();

  constructor(writer: Writer, cells: Int32Array, clock: Clock, slow: SlowRequests | null) {
    this.#writer = writer;
    this.#cells = cells;
    this.#clock = clock;
    this.#slow = slow;
  }

  /** All but statements for the first database need its transaction to be open. */
  run(job: Job, scope: TransactionScope, limit: RequestLimit): GroupRunResult {
    const { format, body, options } = job.request;
    job.mayHaveChanged = false;
    if (format === "databases") {
      const result = this.#writer.named.carryOut(JSON.parse(new TextDecoder().decode(body)));
      job.mayHaveChanged = result.type === "json";
      return { type: "done", result };
    }
    if (format === "commit") {
      const outcome = this.#writer.named.takeCommit(body);
      job.mayHaveChanged = outcome.type === "done";
      return outcome;
    }
    const { database } = options;
    return database === undefined
      ? this.#runStatements(job, this.#writer, scope, limit)
      : this.#runNamed(job, database, scope, limit);
  }

  /** See `NamedWriter.commit`. */
  commitNamed(): boolean {
    const { named } = this.#writer;
    const use = this.#uses.get(named.current ?? "");
    const beganMs = this.#clock.monotonicMs();
    const isDone = named.commit();
    if (use !== undefined) use.ms += this.#clock.monotonicMs() - beganMs;
    return isDone;
  }

  /** Adds the times since the last call to a group's results. */
  withUses(results: PackedResults): PackedResults {
    if (this.#uses.size === 0) return results;
    const uses = [...this.#uses.values()];
    this.#uses.clear();
    return { ...results, uses };
  }

  #runNamed(job: Job, name: string, scope: TransactionScope, limit: RequestLimit): GroupRunResult {
    const { options, cancelToken } = job.request;
    const beganMs = this.#clock.monotonicMs();
    const shown = this.#writer.named.enter(name, options.isConfined === true, scope, foreignKeysOf(job.body));
    if (shown === null) return { type: "done", result: noSuchDatabase(name) };
    const timeoutMs = timeoutMsOf(options, shown.limits, true);
    // Time that it loses when a neighbour's stretch is undone does not count.
    const leftMs = Math.max(Number.MIN_VALUE, timeoutMs - job.spentMs);
    const isBatch = job.body.parts !== undefined;
    if (isBatch && timeoutMs > 0) job.body = { ...job.body, partMsMax: timeoutMs };
    const own = timeoutMs === 0 || isBatch ? limit : new RequestLimit(this.#cells, cancelToken, this.#clock, leftMs);
    const outcome = this.#runStatements(job, shown, scope, own);
    const tookMs = this.#clock.monotonicMs() - beganMs;
    if (outcome.type === "move") job.spentMs += tookMs;
    const use = this.#uses.get(name) ?? { name, ms: 0, requests: 0, share: shown.limits.writerShare };
    this.#uses.set(name, use);
    use.ms += tookMs;
    use.requests++;
    if (scope === "alone" && outcome.type === "done") this.commitNamed();
    return outcome;
  }

  #runStatements(
    job: Job,
    { runner }: Pick<ShownDatabase, "runner">,
    scope: TransactionScope,
    limit: RequestLimit,
  ): GroupRunResult {
    const outcome = runner.runWrite(job.endpoint, job.body, job.request.options, scope, limit);
    this.#slow?.ran(job.body, limit);
    if (outcome.type === "done") {
      job.mayHaveChanged = runner.mayHaveChanged;
      job.tally = runner.tally;
    }
    return outcome;
  }
}
