import { present } from "../../../src/core/base/mod.ts";
import { changedError } from "../../../src/core/sql/results/mod.ts";
import type { Election } from "../checks/raft-safety.ts";
import type { HttpReply } from "../harness/simulated-http.ts";
import { lastValue, requestBody, requestResults } from "./hrana.ts";
import type { Client, Reply, Result, Statement } from "./workload-context.ts";

const writing = ["IMMEDIATE", "DEFERRED", "CONCURRENT", "PARALLEL", "PARALLEL"] as const;
const reading = ["READONLY", "DEFERRED", "CONCURRENT", "PARALLEL"] as const;
const headers = { "content-type": "application/json" };
const decoder = new TextDecoder();
const locked = "database is locked";
/** The leader may wait 5 s for the transaction itself. */
const transferMsMax = 8_000;
/** A lost answer to a COMMIT is asked for this often. Meanwhile another node may have to be elected. */
const repeatsMax = 8;
/** Makes a request too long for the main thread, so that its session moves to a reader thread. */
const longComment = ` /* ${"-".repeat(9_000)} */`;
/** After a PRAGMA, the COMMIT is validated by pages. */
const unreplayable: Statement = ["PRAGMA user_version"];

/** Whether a transaction was refused because others have changed what it has read. */
export const isConflict = (reply: Reply): boolean =>
  reply.outcome === "refused" && changedError.message.endsWith(reply.reason);

/** Writes by which a transaction can be recognised. All queries take the written value. */
const tracedWrites = [
  {
    beginning: "INSERT INTO mark",
    find: "SELECT count(*) FROM mark WHERE number = ?",
    notice: "SELECT count(*) FROM mark WHERE pad = ?",
    interfere: "UPDATE mark SET pad = ? WHERE rowid = (SELECT max(rowid) FROM mark)",
  },
  {
    beginning: "UPDATE list",
    find: "SELECT count(*) FROM list WHERE ' ' || items || ' ' LIKE '% ' || ? || ' %'",
    notice: "SELECT count(*) FROM list WHERE pad = ?",
    interfere: "UPDATE list SET pad = ?",
  },
  {
    beginning: "UPDATE reg",
    find: "SELECT count(*) FROM reg WHERE v = ?",
    notice: "SELECT count(*) FROM reg WHERE pad = ?",
    interfere: "UPDATE reg SET pad = ? WHERE k = 'k0'",
  },
] as const;

interface Trace {
  /** Counts what the transaction has written. */
  readonly find: Statement;
  /** Changes a page that the transaction has changed, too, and nothing that matters. */
  readonly interfere: Statement;
  /** Reads what `interfere` changes. Without it, a replay finds no conflict. */
  readonly notice: Statement;
}

/** Returns queries about the first traced write among these statements, or null. */
function traceOf(statements: readonly Statement[]): Trace | null {
  for (const [sql, written] of statements) {
    const known = tracedWrites.find(({ beginning }) => sql.startsWith(beginning));
    if (known !== undefined && written !== undefined)
      return { find: [known.find, written], interfere: [known.interfere, written], notice: [known.notice, written] };
  }
  return null;
}

/** A transaction's statements. Each `yield` returns the statement's result. */
export type Steps<T = void> = Generator<Statement, T, Result>;

/** What an open transaction does. */
export interface Script {
  readonly mode: (typeof writing)[number] | (typeof reading)[number];
  readonly steps: Steps;
  /** Commits a competing write just before the COMMIT of an optimistic transaction. */
  interfere?(): Promise<unknown>;
  readonly trace?: Trace | null;
  /** Whether the client abandons the transaction at the first failed statement. */
  readonly stopsAtError?: boolean;
  /** Whether the client causes no faults, and sends nothing that prevents a replay. */
  readonly isCalm?: boolean;
}

/** Draws a mode for a transaction that writes. */
export const writingMode = ({ rng }: Client): Script["mode"] => rng.pick(writing);

const isParallel = ({ context }: Client, mode: Script["mode"]): boolean =>
  mode === "PARALLEL" || (mode === "IMMEDIATE" && context.options.transactions.isParallel);

/** Returns the script for a fixed list of statements. */
export function scriptOf(client: Client, statements: readonly Statement[]): Script {
  const drawn = client.rng.pick(statements.every(([sql]) => sql.startsWith("SELECT")) ? reading : writing);
  // Scans take the IDs of marks for the order of commits, which reserved IDs do not follow.
  const needsOrder = statements.some(([sql]) => sql.startsWith("INSERT INTO mark"));
  const trace = traceOf(statements);
  function* steps(): Steps {
    for (const statement of statements) yield statement;
  }
  return {
    mode: isParallel(client, drawn) && needsOrder ? "CONCURRENT" : drawn,
    steps: steps(),
    interfere: async () => trace && client.statements("execute", [trace.interfere]),
    trace,
    stopsAtError: true,
  };
}

/** A transaction that a client sends in several requests, with pauses. Sometimes it leaves the transaction to the node. */
export class OpenTransaction {
  readonly #client: Client;
  readonly #to: string;
  readonly #script: Script;
  /** Bodies of the requests that have a baton. */
  readonly #sent: Uint8Array<ArrayBuffer>[] = [];
  #baton: string | null = null;
  /** The leader that has the transaction. Null: this is uncertain. */
  #tempDir: Election | null = null;

  constructor(client: Client, to: string, script: Script) {
    this.#client = client;
    this.#to = to;
    this.#script = script;
  }

  async run(): Promise<Reply> {
    const { rng, context } = this.#client;
    const { mode, steps, stopsAtError, isCalm } = this.#script;
    const results: Result[] = [];
    for (let step = steps.next(); !step.done;) {
      const result = await this.#execute(step.value);
      if ("outcome" in result) return result;
      results.push(result);
      if (stopsAtError && result.error !== undefined) return { outcome: "done", results };
      step = steps.next(result);
      if (!isCalm && rng.chance(0.05)) {
        context.sim.coverage.hit("transaction abandoned");
        return { outcome: "refused", reason: "abandoned" };
      }
      if (rng.chance(0.1)) await this.#useOldBaton();
      if (!isCalm && this.#tempDir !== null && rng.chance(0.05)) await this.#passLeadership(this.#tempDir);
      await context.sim.sleep(rng.below(rng.pick([2, 50])));
    }
    const isOptimistic = mode === "CONCURRENT" || isParallel(this.#client, mode);
    const end = await (isOptimistic ? this.#commitOptimistic() : this.#commit());
    if (mode === "IMMEDIATE" && end !== null && isConflict(end))
      context.sim.coverage.hit("BEGIN IMMEDIATE made parallel");
    return end ?? { outcome: "done", results };
  }

  /** Returns a statement's result, or the transaction's outcome if it has ended. */
  async #execute(statement: Statement): Promise<Result | Reply> {
    const { context } = this.#client;
    const { mode } = this.#script;
    const begin: readonly Statement[] = this.#baton === null ? [[`BEGIN ${mode}`]] : [];
    const leader = context.site.leader();
    const hasEnded = this.#tempDir !== null && context.site.leadsAgain(this.#tempDir);
    const reply = await this.#send(requestBody(this.#baton, [...begin, this.#sometimesLong(statement)]));
    if (reply.type === "refused") return { outcome: "refused", reason: "connection refused" };
    // Nothing is written before the COMMIT.
    if (reply.type === "broken") return { outcome: "refused", reason: "connection lost" };
    if (reply.status !== 200) {
      const reason = decoder.decode(reply.body);
      this.#client.fault(reason);
      if (reply.status === 400) await this.#rollsBack();
      return { outcome: "refused", reason };
    }
    const answer = requestResults(decoder.decode(reply.body));
    const result = present(answer.results.at(-1), "a statement has a result");
    if (result.error?.includes(locked) === true) {
      context.sim.coverage.hit(`${mode} transaction kept from writing`);
      return this.#client.fault(result.error);
    }
    context.check(
      !hasEnded,
      "a transaction ends with its leader's term",
      `${this.#tempDir?.name} leads again and goes on`,
    );
    if (this.#baton === null && leader === context.site.leader()) this.#tempDir = leader;
    this.#baton = answer.baton;
    return result;
  }

  #sometimesLong([sql, ...parameters]: Statement): Statement {
    return [this.#client.rng.chance(0.1) ? sql + longComment : sql, ...parameters];
  }

  /** Like `#commit`, usually after a competing write, and either by replay or by page validation. */
  async #commitOptimistic(): Promise<Reply | null> {
    const { rng, context } = this.#client;
    const { trace, interfere, isCalm } = this.#script;
    const usesPages = !isCalm && rng.chance(0.3);
    const extras = [...(usesPages ? [unreplayable] : []), ...(trace && rng.chance(0.5) ? [trace.notice] : [])];
    for (const statement of extras) {
      const result = await this.#execute(statement);
      if ("outcome" in result) return result;
    }
    if (rng.chance(0.6)) await interfere?.();
    const end = await this.#commit();
    if (end === null || isConflict(end))
      context.sim.coverage.hit(`${usesPages ? "page validation" : "replay"} ${end === null ? "commits" : "conflicts"}`);
    return end;
  }

  /** Commits. Returns the outcome unless it has surely happened. */
  async #commit(): Promise<Reply | null> {
    const { rng, context } = this.#client;
    const { sim } = context;
    const { mode, trace, isCalm } = this.#script;
    const look = trace && rng.chance(0.8) ? [trace.find] : [];
    const next: readonly Statement[] = look.length === 0 && rng.chance(0.4) ? [["BEGIN IMMEDIATE"], ["ROLLBACK"]] : [];
    const body = requestBody(this.#baton, [this.#sometimesLong(["COMMIT"]), ...look, ...next], rng.chance(0.5));
    if (!isCalm && rng.chance(0.2)) context.leaderFaults().stopAtCommit();
    if (!isCalm && rng.chance(0.1)) sim.after(rng.below(20), () => context.site.isolateLeader());
    let reply = await this.#send(body);
    for (let left = repeatsMax; reply.type === "broken" && left > 0; left--) {
      // Any node can tell the outcome of a COMMIT whose answer was lost.
      await sim.sleep(rng.below(500));
      this.#client.tempDir = null;
      const again = await this.#send(body, null);
      // Other answers say nothing about the transaction.
      if (again.type === "answer" && (again.status === 200 || again.status === 400)) {
        reply = again;
        sim.coverage.hit(`repeated COMMIT: ${again.status}`);
      }
    }
    if (reply.type === "refused") return { outcome: "refused", reason: "connection refused" };
    if (reply.type === "broken") return { outcome: "unknown", reason: "connection lost" };
    const text = decoder.decode(reply.body);
    if (reply.status !== 200) {
      const fault = this.#client.fault(text);
      // A successful ROLLBACK promises that nothing was committed, and the history's check holds the node to that.
      return (await this.#rollsBack()) ? { outcome: "refused", reason: text } : fault;
    }
    const error = requestResults(text).results[0]?.error;
    if (error === undefined) {
      sim.coverage.hit(`${mode} transaction of several requests`);
      return null;
    }
    if (error.includes(locked)) {
      sim.coverage.hit("COMMIT refused, because others have changed what was read");
      // A leader that has lost its majority answers no query after the COMMIT.
      context.check(
        look.length === 0 || ["0", "null"].includes(lastValue(text)),
        "nobody sees what was refused",
        `${look.join()} finds it after its COMMIT has failed`,
      );
    }
    return this.#client.fault(error);
  }

  /** Sends a ROLLBACK after an error, as drivers do. Returns whether it has succeeded. */
  async #rollsBack(): Promise<boolean> {
    if (this.#baton === null) return false;
    const reply = await this.#send(requestBody(this.#baton, [["ROLLBACK"]]));
    if (reply.type !== "answer" || reply.status !== 200) return false;
    return requestResults(decoder.decode(reply.body)).results[0]?.error === undefined;
  }

  /** Makes another node lead, and then this one again. */
  async #passLeadership(tempDir: Election): Promise<void> {
    const { rng, context } = this.#client;
    const others = context.site.names.filter((name) => name !== tempDir.name);
    const other = others[rng.below(others.length)];
    if (other === undefined) return;
    for (const id of [other, tempDir.name]) {
      const body = new TextEncoder().encode(JSON.stringify({ id }));
      const request = { method: "POST", target: "/leader?wait", headers, body, waitMsMax: transferMsMax } as const;
      await this.#client.send(request, id);
    }
    if (context.site.leadsAgain(tempDir)) context.sim.coverage.hit("leader leads again during a transaction");
  }

  /** Repeats a request that is not the last one. It must not be carried out again. */
  async #useOldBaton(): Promise<void> {
    const body = this.#sent.at(-2);
    if (body === undefined) return;
    const reply = await this.#client.send({ method: "POST", target: this.#client.pipeline, headers, body }, this.#to);
    if (reply.type !== "answer") return;
    this.#client.context.sim.coverage.hit("used baton refused");
    this.#client.context.check(reply.status !== 200, "a baton works once", decoder.decode(reply.body));
  }

  /** `to`: null means any node. */
  #send(body: Uint8Array<ArrayBuffer>, to: string | null = this.#to): Promise<HttpReply> {
    if (this.#baton !== null) this.#sent.push(body);
    const request = { method: "POST", target: this.#client.pipeline, headers, body } as const;
    return to === null ? this.#client.send(request) : this.#client.send(request, to);
  }
}
