import type { Election } from "../checks/raft-safety.ts";
import type { HttpReply } from "../world/simulated-http.ts";
import { lastValue, requestBody, requestResults } from "./hrana.ts";
import type { Client, Reply, Result, Statement } from "./lab.ts";

const writing = ["IMMEDIATE", "DEFERRED", "CONCURRENT", "CONCURRENT"] as const;
const reading = ["READONLY", "DEFERRED", "CONCURRENT"] as const;
const headers = { "content-type": "application/json" };
const decoder = new TextDecoder();
const locked = "database is locked";
/** The leader may wait 5 s for the transaction itself. */
const transferMsMax = 8_000;
/** A lost answer to a COMMIT is asked for this often. Meanwhile another node may have to be elected. */
const repeatsMax = 8;

/** Writes by which a transaction can be recognised. Both queries take the written value. */
const tracedWrites = [
  {
    beginning: "INSERT INTO mark",
    find: "SELECT count(*) FROM mark WHERE number = ?",
    interfere: "UPDATE mark SET pad = ? WHERE rowid = (SELECT max(rowid) FROM mark)",
  },
  {
    beginning: "UPDATE list",
    find: "SELECT count(*) FROM list WHERE ' ' || items || ' ' LIKE '% ' || ? || ' %'",
    interfere: "UPDATE list SET pad = ?",
  },
  {
    beginning: "UPDATE reg",
    find: "SELECT count(*) FROM reg WHERE v = ?",
    interfere: "UPDATE reg SET pad = ? WHERE k = 'k0'",
  },
] as const;

interface Trace {
  /** Counts what the transaction has written. */
  readonly find: Statement;
  /** Changes a page that the transaction has changed, too, and nothing that matters. */
  readonly interfere: Statement;
}

/** Returns queries about the first traced write among these statements, or null. */
function traceOf(statements: readonly Statement[]): Trace | null {
  for (const [sql, written] of statements) {
    const known = tracedWrites.find(({ beginning }) => sql.startsWith(beginning));
    if (known !== undefined && written !== undefined)
      return { find: [known.find, written], interfere: [known.interfere, written] };
  }
  return null;
}

/** A transaction that a client sends in several requests, with pauses. Sometimes it leaves the transaction to the node. */
export class OpenTransaction {
  readonly #client: Client;
  readonly #to: string;
  readonly #statements: readonly Statement[];
  readonly #trace: Trace | null;
  readonly #mode: (typeof writing)[number] | (typeof reading)[number];
  /** Bodies of the requests that have a baton. */
  readonly #sent: Uint8Array<ArrayBuffer>[] = [];
  /** The leader that has the transaction. Null: this is uncertain. */
  #home: Election | null = null;

  constructor(client: Client, to: string, statements: readonly Statement[]) {
    this.#client = client;
    this.#to = to;
    this.#statements = statements;
    this.#trace = traceOf(statements);
    const onlyReads = statements.every(([sql]) => sql.startsWith("SELECT"));
    this.#mode = client.dice.pick(onlyReads ? reading : writing);
  }

  async run(): Promise<Reply> {
    const { dice, lab } = this.#client;
    const { world } = lab;
    const results: Result[] = [];
    let baton: string | null = null;
    for (const statement of this.#statements) {
      const begin: readonly Statement[] = baton === null ? [[`BEGIN ${this.#mode}`]] : [];
      const leader = lab.site.leader();
      const hasEnded = this.#home !== null && lab.site.leadsAgain(this.#home);
      const reply = await this.#send(baton, [...begin, statement]);
      if (reply.type === "refused") return { outcome: "refused", reason: "connection refused" };
      // Nothing is written before the COMMIT.
      if (reply.type === "broken") return { outcome: "refused", reason: "connection lost" };
      if (reply.status !== 200) {
        const reason = decoder.decode(reply.body);
        this.#client.fault(reason);
        return { outcome: "refused", reason };
      }
      const answer = requestResults(decoder.decode(reply.body));
      const failed = answer.results.find(({ error }) => error !== undefined);
      if (failed?.error?.includes(locked) === true) {
        world.coverage.hit(`${this.#mode} transaction kept from writing`);
        return this.#client.fault(failed.error);
      }
      lab.check(!hasEnded, "a transaction ends with its leader's term", `${this.#home?.name} leads again and goes on`);
      results.push(...answer.results.slice(begin.length));
      if (failed !== undefined) return { outcome: "done", results };
      if (baton === null && leader === lab.site.leader()) this.#home = leader;
      baton = answer.baton;
      if (dice.chance(0.05)) {
        world.coverage.hit("transaction abandoned");
        return { outcome: "refused", reason: "abandoned" };
      }
      if (dice.chance(0.1)) await this.#useOldBaton();
      if (this.#home !== null && dice.chance(0.05)) await this.#passLeadership(this.#home);
      await world.sleep(dice.below(dice.pick([2, 50])));
    }
    if (this.#trace !== null && this.#mode === "CONCURRENT" && dice.chance(0.6))
      await this.#client.statements("execute", [this.#trace.interfere]);
    const end = await this.#commit(baton);
    return end ?? { outcome: "done", results };
  }

  /** Commits. Returns the outcome unless it has surely happened. */
  async #commit(baton: string | null): Promise<Reply | null> {
    const { dice, lab } = this.#client;
    const { world } = lab;
    const look = this.#trace !== null && dice.chance(0.8) ? [this.#trace.find] : [];
    const next: readonly Statement[] = look.length === 0 && dice.chance(0.4) ? [["BEGIN IMMEDIATE"], ["ROLLBACK"]] : [];
    const statements: readonly Statement[] = [["COMMIT"], ...look, ...next];
    if (dice.chance(0.2)) lab.leaderFaults().stopAtCommit();
    if (dice.chance(0.1)) world.after(dice.below(20), () => lab.site.isolateLeader());
    let reply = await this.#send(baton, statements);
    for (let left = repeatsMax; reply.type === "broken" && left > 0; left--) {
      // Any node can tell the outcome of a COMMIT whose answer was lost.
      await world.sleep(dice.below(500));
      this.#client.home = null;
      const again = await this.#send(baton, statements, null);
      // Other answers say nothing about the transaction.
      if (again.type === "answer" && (again.status === 200 || again.status === 400)) {
        reply = again;
        world.coverage.hit(`repeated COMMIT: ${again.status}`);
      }
    }
    if (reply.type === "refused") return { outcome: "refused", reason: "connection refused" };
    if (reply.type === "broken") return { outcome: "unknown", reason: "connection lost" };
    const text = decoder.decode(reply.body);
    if (reply.status !== 200) return this.#client.fault(text);
    const error = requestResults(text).results[0]?.error;
    if (error === undefined) {
      world.coverage.hit(`${this.#mode} transaction of several requests`);
      return null;
    }
    if (error.includes(locked)) {
      world.coverage.hit("COMMIT refused, because others have changed what was read");
      // A leader that has lost its majority answers no query after the COMMIT.
      lab.check(
        look.length === 0 || ["0", "null"].includes(lastValue(text)),
        "nobody sees what was refused",
        `${look.join()} finds it after its COMMIT has failed`,
      );
    }
    return this.#client.fault(error);
  }

  /** Makes another node lead, and then this one again. */
  async #passLeadership(home: Election): Promise<void> {
    const { dice, lab } = this.#client;
    const others = lab.site.names.filter((name) => name !== home.name);
    const other = others[dice.below(others.length)];
    if (other === undefined) return;
    for (const id of [other, home.name]) {
      const body = new TextEncoder().encode(JSON.stringify({ id }));
      const request = { method: "POST", target: "/leader?wait", headers, body, waitMsMax: transferMsMax } as const;
      await this.#client.send(request, id);
    }
    if (lab.site.leadsAgain(home)) lab.world.coverage.hit("leader leads again during a transaction");
  }

  /** Repeats a request that is not the last one. It must not be carried out again. */
  async #useOldBaton(): Promise<void> {
    const body = this.#sent.at(-2);
    if (body === undefined) return;
    const reply = await this.#client.send({ method: "POST", target: this.#client.pipeline, headers, body }, this.#to);
    if (reply.type !== "answer") return;
    this.#client.lab.world.coverage.hit("used baton refused");
    this.#client.lab.check(reply.status !== 200, "a baton works once", decoder.decode(reply.body));
  }

  /** `to`: null means any node. */
  #send(baton: string | null, statements: readonly Statement[], to: string | null = this.#to): Promise<HttpReply> {
    const body = requestBody(baton, statements);
    if (baton !== null) this.#sent.push(body);
    const request = { method: "POST", target: this.#client.pipeline, headers, body } as const;
    return to === null ? this.#client.send(request) : this.#client.send(request, to);
  }
}
