import { crc32 } from "node:zlib";
import type { Rng } from "../../support/rng.ts";
import type { Election } from "../checks/raft-safety.ts";
import type { Faults } from "../faults.ts";
import type { HttpReply, HttpRequest } from "../harness/simulated-http.ts";
import { type Simulation, Violation } from "../harness/simulation.ts";
import { type SwarmOptions, timeoutMsMax } from "../swarm.ts";
import { transactionBody, transactionResults } from "./hrana.ts";
import { OpenTransaction, type Script, scriptOf } from "./open-transaction.ts";

/** One statement: its SQL and its parameters. */
export type Statement = readonly [sql: string, ...parameters: (string | number)[]];

/** A statement's result. */
export interface Result {
  readonly error?: string;
  readonly rows_affected?: number;
  readonly columns?: readonly string[];
  readonly values?: readonly (readonly (string | number | null)[])[];
}

/** The outcome of a request with statements. */
export type Reply =
  /** One answer for each statement that ran. */
  | { readonly outcome: "done"; readonly results: readonly Result[] }
  /** Not carried out, now or later. */
  | { readonly outcome: "refused"; readonly reason: string }
  /** Carried out or not, or still to be. */
  | { readonly outcome: "unknown"; readonly reason: string };

/**
 * The time of an operation, by a counter that every call and every return increases. Operations with an unknown outcome
 * never return.
 */
export interface Span {
  readonly calledAt: number;
  readonly returnedAt: number;
}

export const never = Number.POSITIVE_INFINITY;

/** The number of a database: the first one, or one that was loaded later. Results contain it. */
export type Epoch = number;

/** The nodes as clients see them. */
export interface Site {
  /** Names of all nodes. */
  readonly names: readonly string[];
  request(name: string, request: HttpRequest): Promise<HttpReply>;
  /** Returns the name of a node's newest process. */
  processName(name: string): string;
  /** Returns whether a read of this node as leader had to show the newest data. */
  isNewestAt(name: string, calledMs: number, returnedMs: number): boolean;
  /** Returns the election of the newest leader, or null. */
  leader(): Election | null;
  /** Returns whether the same node was elected once more. */
  leadsAgain(election: Election): boolean;
  /** Cuts the leader off from all others for a while. Many seeds have no such fault. */
  isolateLeader(): void;
  /** Cuts a node off in any seed, unless the faults are over. */
  isolateFor(name: string, ms: number): void;
}

/** The state that all workloads share. */
export class WorkloadContext {
  readonly sim: Simulation;
  readonly site: Site;
  readonly options: SwarmOptions;
  /** Whether all writes have ended and every node has all of them. */
  isQuiet = false;
  /** Returns the faults of the leader's machine, for delicate moments. */
  readonly leaderFaults: () => Faults;
  #now = 0;
  #lastNumber = 0;
  #lastEpoch = 0;

  constructor(sim: Simulation, site: Site, options: SwarmOptions, leaderFaults: () => Faults) {
    this.sim = sim;
    this.leaderFaults = leaderFaults;
    this.site = site;
    this.options = options;
  }

  /** Returns the next time of the history. */
  tick(): number {
    return ++this.#now;
  }

  /** Returns a number that no other write has. */
  fresh(): number {
    return ++this.#lastNumber;
  }

  freshEpoch(): Epoch {
    return ++this.#lastEpoch;
  }

  /** Throws a violation if a condition is false. */
  check(holds: boolean, property: string, message: string): void {
    if (!holds) throw new Violation(property, message);
  }
}

/** The result of a read. */
export type ReadReply = Reply & {
  /** Whether it must contain everything that was acknowledged when it was called. */
  readonly isNewest: boolean;
  /** The process whose state it was, if known. Time never goes back within a process. */
  readonly source: string | null;
};

/** Levels of reads. */
const levels = ["none", "weak", "strong", "linearizable", "auto", "default"] as const;
/** Limits for the age of reads with the level `none`. */
const freshnesses = ["&freshness=50ms", "&freshness=1s", "&freshness=1s&freshness_strict"] as const;
/** Refusals after which a client asks another node. */
const elsewhere = /^(?:connection refused|leader not found|not leader|store not open|store not ready)$/;

const refusals = [
  "store not open",
  "this node has no copy of the database yet",
  "leader not found",
  "not leader",
  "store not ready",
  "stale read",
  "timeout waiting for fsm",
  "timed out waiting for the leader",
  "too many requests in progress",
  "timed out enqueuing operation",
  "raft is already shutdown",
  "context canceled",
  "canceled by an administrator",
  "too many large results are being streamed: try again later",
  "queue is closed",
  "execute timeout, and nothing of this request was written",
  "no such database",
  "the write queue is full",
  "database is locked",
  "The stream has expired due to inactivity",
  "transaction rolled back: ",
  "the transaction took too long and was rolled back",
  // These come from the commit and belong to no single statement.
  "FOREIGN KEY constraint failed",
  "transaction left open at the end of the request: rolled back",
];
/** Errors of the log and the network, as text or in libSQL's JSON. They are definite unless they mention an unknown outcome. */
const refusal =
  /^(?:\{"message":")?(?:(?:entries of the leader can't be stored: )?(?:no room for the log|the disk is full|EIO): |dial tcp |read: connection |the connection was closed|no (?:sign of life|hello|answer)|its hello was lost|the node is stopping)|i\/o timeout/;
const unknowns = [
  "it is unknown whether this transaction was committed",
  "queue wait timeout",
  "whether this request was carried out is unknown",
  "but its answer is lost",
  "its answer is too long to be repeated",
];

const decoder = new TextDecoder();

/** A client with one request at a time. */
export class Client {
  readonly context: WorkloadContext;
  readonly number: number;
  readonly rng: Rng;
  /** True if its transactions use libSQL's protocol. Client 0 must not abandon any, so its transactions do not. */
  readonly #speaksHrana: boolean;
  /** The node that it prefers, or null. */
  tempDir: string | null = null;
  /** The named database of its statements, or null. */
  #database: string | null = null;

  constructor(context: WorkloadContext, number: number) {
    this.context = context;
    this.number = number;
    this.rng = context.sim.rng(`client ${number}`);
    this.#speaksHrana = number > 0 && (number - 1) % context.options.transactions.oneClientOf === 0;
  }

  get name(): string {
    return `client${this.number}`;
  }

  /** Does work in a named database, or with null in the default one. */
  async within<T>(database: string | null, work: () => Promise<T>): Promise<T> {
    this.#database = database;
    const result = await work();
    this.#database = null;
    return result;
  }

  /** Returns whether the database exists now. */
  async createDatabase(name: string, limits: { readonly bytes_max?: number }): Promise<boolean> {
    const body = new TextEncoder().encode(JSON.stringify({ limits }));
    const reply = await this.send({ method: "POST", target: `/databases/${name}`, body, waitMsMax: 5_000 });
    return reply.type === "answer" && (reply.status < 300 || decoder.decode(reply.body).includes("exists"));
  }

  /** Target of libSQL's requests. */
  get pipeline(): string {
    return `${this.#database === null ? "" : `/dev/${this.#database}`}/v3/pipeline`;
  }

  async send(
    request: Omit<HttpRequest, "waitMsMax"> & { readonly waitMsMax?: number },
    to = this.#choose(),
  ): Promise<HttpReply> {
    const { context } = this;
    const { sim } = context;
    const calledMs = sim.nowMs;
    const reply = await context.site.request(to, { waitMsMax: context.options.waitMsMax, ...request });
    sim.detail(this.name, `${to} ${request.target} -> ${describe(reply)}`);
    sim.coverage.hit(`reply ${reply.type === "answer" ? reply.status : reply.type}`);
    const hasWaited = reply.type === "broken" && reply.heard === null && sim.nowMs - calledMs >= timeoutMsMax;
    context.check(!hasWaited, "every request is answered in time", `${this.name} waited for ${to}: ${request.target}`);
    return reply;
  }

  /** Reads with a random level. */
  async query(
    statements: readonly Statement[],
    how: Pick<HttpRequest, "pauseMs"> & { readonly endpoint?: "query" | "request" } = {},
  ): Promise<ReadReply> {
    const { endpoint = "query", ...rest } = how;
    const { context } = this;
    const { site, sim } = context;
    const level = this.rng.pick(levels);
    const calledMs = sim.nowMs;
    const to = this.#choose();
    const processBefore = site.processName(to);
    const fresh = level === "none" && this.rng.chance(0.4) ? this.rng.pick(freshnesses) : "";
    const parameters = level === "default" ? "" : `level=${level}${fresh}`;
    const sent = await this.#statements(to, endpoint, statements, parameters, rest);
    if (fresh !== "") sim.coverage.hit(sent.reply.outcome === "done" ? "fresh read" : "read refused as stale");
    const isLocal = sent.servedBy === to && site.processName(to) === processBefore;
    const source = isLocal ? processBefore : null;
    const isNewest = this.#isNewest(level, sent.servedBy, calledMs);
    const { reply } = sent;
    const isMissing = reply.outcome === "refused" && reply.reason.startsWith("no such database");
    context.check(!isMissing || !isNewest, "a database stays until its drop", `${this.#database} at ${to}`);
    // A new node without data shows the beginning of the history.
    const isEmpty = reply.outcome === "done" && reply.results.some(({ error }) => error?.startsWith("no such table"));
    if (isEmpty && !isNewest) return { outcome: "refused", reason: "nothing there yet", source, isNewest };
    return { ...reply, source, isNewest };
  }

  #isNewest(level: (typeof levels)[number], servedBy: string | null, calledMs: number): boolean {
    const { site, isQuiet, sim } = this.context;
    if (isQuiet || site.names.length === 1 || ["strong", "linearizable", "default"].includes(level)) return true;
    return level !== "none" && servedBy !== null && site.isNewestAt(servedBy, calledMs, sim.nowMs);
  }

  anyNode(): string {
    const { names } = this.context.site;
    return names[this.rng.below(names.length)] ?? "";
  }

  #choose(): string {
    const any = this.anyNode();
    if (this.tempDir === null || this.rng.chance(0.1)) this.tempDir = any;
    return this.tempDir;
  }

  /** Sends statements to a node's queue. `place` is their position in it, if known. */
  async enqueue(
    statements: readonly Statement[],
    query: string,
  ): Promise<{ readonly reply: Reply; readonly place: { process: string; sequenceNumber: bigint } | null }> {
    const { site } = this.context;
    const to = this.#choose();
    const process = site.processName(to);
    const answer = await this.#post(to, this.#target("execute", query), statements);
    // The number is too large for JavaScript.
    const digits =
      answer.type === "answer" ? decoder.decode(answer.body).match(/"sequence_number":(\d+)/)?.[1] : undefined;
    // Its statements fail like those of others. The answer promises only that they ran.
    if (digits === undefined) return { reply: this.judge(answer), place: null };
    const place = site.processName(to) === process ? { process, sequenceNumber: BigInt(digits) } : null;
    return { reply: { outcome: "done", results: [] }, place };
  }

  /** Returns whether everything in a node's queue for this database has been written. */
  async outwaitQueue(to: string): Promise<boolean> {
    // A client with a shorter limit than the queue's delay would never get the answer.
    const answer = await this.#post(to, this.#target("execute", "queue&wait"), [], { waitMsMax: 5_000 });
    return answer.type === "answer" && answer.status === 200;
  }

  /** Sends statements. `query` is the query string. */
  async statements(
    endpoint: "execute" | "query" | "request",
    statements: readonly Statement[],
    query = "",
    how: Pick<HttpRequest, "pauseMs"> & { readonly waitMsMax?: number } = {},
  ): Promise<Reply> {
    const speaksHrana = query === "transaction" && this.#speaksHrana;
    // A refused request did not happen, so the client may ask another node.
    for (let attempts = this.context.site.names.length; ; attempts--) {
      const to = this.#choose();
      const reply = speaksHrana
        ? await this.#transaction(to, statements, how)
        : (await this.#statements(to, endpoint, statements, query, how)).reply;
      const isRefused = reply.outcome === "refused" && elsewhere.test(reply.reason);
      if (isRefused) this.tempDir = null;
      if (!isRefused || attempts <= 1) return reply;
    }
  }

  /** Runs an open transaction whose statements depend on earlier results. */
  interact(script: Script): Promise<Reply> {
    return new OpenTransaction(this, this.#choose(), script).run();
  }

  /** Sends a transaction as libSQL's clients do. */
  async #transaction(to: string, statements: readonly Statement[], how: Pick<HttpRequest, "pauseMs">): Promise<Reply> {
    if (this.rng.chance(this.context.options.transactions.openChance))
      return new OpenTransaction(this, to, scriptOf(this, statements)).run();
    const headers = { "content-type": "application/json" };
    const body = transactionBody(statements);
    const reply = await this.send({ method: "POST", target: this.pipeline, headers, body, ...how }, to);
    if (reply.type !== "answer" || reply.status !== 200) return this.judge(reply);
    const results = transactionResults(decoder.decode(reply.body));
    this.context.sim.coverage.hit(typeof results === "string" ? "Hrana commit failed" : "Hrana transaction");
    return typeof results === "string" ? this.fault(results) : { outcome: "done", results };
  }

  async #statements(
    to: string,
    endpoint: "execute" | "query" | "request",
    statements: readonly Statement[],
    query: string,
    how: Pick<HttpRequest, "pauseMs">,
  ): Promise<{ readonly reply: Reply; readonly servedBy: string | null }> {
    const reply = await this.#post(to, this.#target(endpoint, query), statements, how);
    const servedBy = reply.type === "answer" ? (reply.servedBy?.replace(/:\d+$/, "") ?? null) : null;
    if (servedBy !== null && servedBy !== to) this.context.sim.coverage.hit(`${endpoint} answered by another node`);
    return { reply: this.judge(reply), servedBy };
  }

  #target(endpoint: string, query: string): string {
    const all = [query, this.#database === null ? "" : `db=${this.#database}`].filter((part) => part !== "").join("&");
    return `/db/${endpoint}${all === "" ? "" : `?${all}`}`;
  }

  #post(
    to: string,
    target: string,
    statements: readonly Statement[],
    how: Pick<HttpRequest, "pauseMs"> & { readonly waitMsMax?: number } = {},
  ): Promise<HttpReply> {
    const headers = { "content-type": "application/json" };
    const body = new TextEncoder().encode(JSON.stringify(statements));
    return this.send({ method: "POST", target, headers, body, ...how }, to);
  }

  /** Returns the outcome of a request in rqlite's format. */
  judge(reply: HttpReply): Reply {
    if (reply.type === "refused") return { outcome: "refused", reason: "connection refused" };
    if (reply.type === "broken") return { outcome: "unknown", reason: "connection lost" };
    const text = new TextDecoder().decode(reply.body);
    if (reply.status !== 200) return this.fault(text.trim());
    const body = JSON.parse(text) as { readonly results?: readonly Result[]; readonly error?: string };
    if (body.error !== undefined) return this.fault(body.error);
    return { outcome: "done", results: body.results ?? [] };
  }

  /** Returns the outcome of a request that was answered with this error. */
  fault(reason: string): Reply {
    const unknown = unknowns.find((known) => reason.includes(known));
    if (unknown !== undefined) {
      this.context.sim.coverage.hit(`outcome unknown: ${unknown}`);
      return { outcome: "unknown", reason };
    }
    const known = refusals.find((one) => reason.includes(one));
    const isRefusal = known !== undefined || refusal.test(reason);
    this.context.sim.coverage.hit(`refused: ${known ?? "the network or the disk"}`);
    this.context.check(isRefusal, "every refusal is one of those that are documented", `a client was told: ${reason}`);
    return { outcome: "refused", reason };
  }
}

function describe(reply: HttpReply): string {
  if (reply.type === "refused") return "refused";
  if (reply.type === "broken") return `broken off (${reply.heard ?? "no status"})`;
  const { status, body } = reply;
  const hash = crc32(body);
  const text = body.length <= 200 ? ` ${new TextDecoder().decode(body).trim()}` : "";
  return `${status} ${body.length} bytes ${hash.toString(16)}${text}`;
}

/** Returns the rows of a result. Throws a violation if it is an error. */
export function rowsOf(result: Result | undefined, what: string): readonly (readonly (string | number | null)[])[] {
  if (result === undefined || result.error !== undefined)
    throw new Violation("statements that can work do", `${what}: ${result?.error ?? "no result"}`);
  return result.values ?? [];
}

export const numberOf = (value: string | number | null | undefined): number => {
  if (typeof value !== "number") throw new Violation("numbers come back as numbers", `got ${JSON.stringify(value)}`);
  return value;
};

export const textOf = (value: string | number | null | undefined): string => {
  if (typeof value !== "string") throw new Violation("texts come back as texts", `got ${JSON.stringify(value)}`);
  return value;
};

/** One kind of request that a client may send. */
export interface Action {
  readonly name: string;
  readonly weight: number;
  run(client: Client): Promise<unknown>;
}

/** A workload: its tables, its requests, and its checks at the end. */
export interface Workload {
  /** Returns the SQL that runs once for every database of the history. */
  setup(epoch: Epoch): readonly string[];
  readonly actions: readonly Action[];
  /** Queries whose result is 0 in any snapshot. */
  readonly audits: readonly string[];
  /** Each is repeated by a client of its own for as long as the faults last. */
  readonly loops?: readonly ((client: Client) => Promise<void>)[];
  /** Prepares what `setup` can't, such as named databases. Returns false if it has to be called again. */
  beforeFaults?(client: Client): Promise<boolean>;
  /** Checks the data once all writes have ended. Returns false if there was no answer. */
  look?(client: Client): Promise<boolean>;
  /** Does the work that needs a cluster without faults. */
  afterFaults?(client: Client): Promise<void>;
  /** Throws a violation. */
  judge(): void;
}
