/** The ways to write through libSQL's protocol. */
import { SocketStream } from "../../../src/core/api/hrana/socket-stream.ts";
import type { ApiResponse } from "../../../src/core/api/http/mod.ts";
import { Budget, Reservation } from "../../../src/core/base/mod.ts";
import { textOf } from "../sql/cluster.ts";
import {
  allOrNone,
  committedBy,
  followedBy,
  isTimeout,
  oneByOne,
  requireNoneAfterTimeout,
  succeeded,
  unanswered,
  untilError,
  type Verdict,
  verdictOf,
} from "./claims.ts";
import type { Client, Path, Report } from "./path.ts";

interface Stream {
  send(sqls: readonly string[]): Promise<Verdict[]>;
}

const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
const ofError = (error: unknown): Verdict => verdictOf(error ? JSON.stringify(error) : undefined);

/** Like the drivers for Python and Rust, it keeps its baton if a request fails as a whole. */
class HttpStream implements Stream {
  /** False if the last request has failed as a whole. */
  hasResults = false;
  readonly #client: Client;
  #baton: string | null = null;

  constructor(client: Client) {
    this.#client = client;
  }

  send(sqls: readonly string[]): Promise<Verdict[]> {
    return this.request(sqls.map(execute), sqls.length);
  }

  /** Returns the verdicts of the `count` statements in the requests. A step that was skipped counts as failed. */
  async request(requests: readonly object[], count: number): Promise<Verdict[]> {
    const client = this.#client;
    const reply = await client.send(`${client.libsqlPrefix}/v3/pipeline`, { baton: this.#baton, requests });
    this.hasResults = reply.type === "answer" && reply.status === 200;
    if (reply.type !== "answer") return Array(count).fill(unanswered);
    if (reply.status !== 200) return Array(count).fill(verdictOf(textOf(reply)));
    const { baton, results } = JSON.parse(textOf(reply));
    this.#baton = baton;
    const { step_results: steps, step_errors: errors } = results[0].response?.result ?? {};
    if (steps === undefined) return results.map(({ error }: { error?: object }) => ofError(error));
    return steps.map((step: object | null, at: number) => (step ? succeeded : ofError(errors[at] ?? "skipped")));
  }
}

/** The node's side of a WebSocket's stream, which passes each request on as HTTP does. */
class WebSocketStream implements Stream {
  readonly #client: Client;
  readonly #stream: SocketStream;

  constructor(client: Client) {
    this.#client = client;
    const run: ConstructorParameters<typeof SocketStream>[0] = async (_format, body) => {
      const reply = await client.send(`${client.libsqlPrefix}/v3/pipeline`, body);
      if (reply.type !== "answer") return { status: 500, headers: {}, body: new Uint8Array(0) };
      return { status: reply.status as ApiResponse["status"], headers: {}, body: reply.body };
    };
    this.#stream = new SocketStream(run, async () => undefined, 2 ** 20);
  }

  async send(sqls: readonly string[]): Promise<Verdict[]> {
    const verdicts = [];
    for (const sql of sqls) {
      const request = { type: "execute", json: Buffer.from(JSON.stringify(execute(sql))), textIds: new Set<null>() };
      const memory = new Reservation(new Budget(2 ** 30), undefined);
      const response = await this.#stream.handle({ request, texts: new Map(), memory });
      verdicts.push(this.#client.signal.aborted ? unanswered : verdictOf(response.ok ? undefined : response.error));
    }
    return verdicts;
  }
}

const firstFailure = (verdicts: readonly Verdict[]): Verdict =>
  verdicts.find(({ type }) => type !== "done") ?? succeeded;

const inAutocommit =
  (stream: Stream): NonNullable<Report["goOn"]> =>
  async (sql) =>
    firstFailure(await stream.send([sql]));

const keepsEarlier = (verdicts: readonly Verdict[]): boolean =>
  !JSON.stringify(verdicts).includes("nothing of this request was written");

const pipeline =
  (requestOf: (sql: string) => object): Path["run"] =>
  async (client) => {
    const stream = new HttpStream(client);
    await client.joinNeighbors();
    const verdicts = await stream.request(client.statements.map(requestOf), client.statements.length);
    requireNoneAfterTimeout(verdicts);
    return { claim: oneByOne(verdicts), keepsEarlier: keepsEarlier(verdicts), goOn: inAutocommit(stream) };
  };

const withComment = (sql: string) => ({ type: "sequence", sql: `${sql}; -- done` });

/** The last statement follows the transaction of the others, in the same request. */
const writeAfterTransaction: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  const inside = client.statements.slice(0, -1);
  await client.joinNeighbors();
  const verdicts = await stream.send(["BEGIN", ...inside, "COMMIT", ...client.statements.slice(-1)]);
  const [commit = unanswered, last = unanswered] = verdicts.slice(-2);
  const claim = followedBy(committedBy(commit, verdicts.slice(1, -2)), inside.length, oneByOne([last]));
  return { claim, goOn: inAutocommit(stream) };
};

/** The first statement precedes the transaction of the others, whose second request is already on its way. */
const writeBeforeTransaction: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  const [first = "", second = "", ...rest] = client.statements;
  const [before = unanswered, begun = unanswered, ...inside] = await stream.send([first, "BEGIN", second]);
  // As in SQLite, a shortage can fail the BEGIN itself, but a time limit must not.
  if (!stream.hasResults || (begun.type !== "done" && !isTimeout(begun)))
    return { claim: oneByOne([before, ...(begun.type === "failed" ? inside : [])]) };
  inside.push(...(await stream.send([...rest, "COMMIT"])));
  const commit = inside.pop() ?? unanswered;
  return { claim: followedBy(oneByOne([before]), 1, committedBy(commit, inside)) };
};

/** The batch of `@libsql/client`, in which each step depends on the one before. */
const batch: Path["run"] = async (client) => {
  const sqls = ["BEGIN IMMEDIATE", ...client.statements, "COMMIT"];
  const steps = sqls.map((sql, at) => ({ stmt: { sql }, condition: at === 0 ? null : { type: "ok", step: at - 1 } }));
  const rollback = {
    stmt: { sql: "ROLLBACK" },
    condition: { type: "not", cond: { type: "ok", step: sqls.length - 1 } },
  };
  const stream = new HttpStream(client);
  await client.joinNeighbors();
  const verdicts = await stream.request([{ type: "batch", batch: { steps: [...steps, rollback] } }], sqls.length);
  return {
    claim: allOrNone(verdicts[sqls.length - 1] ?? unanswered, client.statements.length),
    goOn: inAutocommit(stream),
  };
};

const sequence: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  await client.joinNeighbors();
  const verdicts = await stream.request([{ type: "sequence", sql: client.statements.join(";") }], 1);
  return { claim: untilError(firstFailure(verdicts), client.statements.length), goOn: inAutocommit(stream) };
};

/** The client only rolls back if the error leaves SQLite's transaction open, which a timeout never does. */
const sequenceWithTransaction: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  await client.joinNeighbors();
  const sql = ["BEGIN", ...client.statements, "COMMIT"].join(";");
  const verdict = firstFailure(await stream.request([{ type: "sequence", sql }], 1));
  if (verdict.type !== "done" && !isTimeout(verdict)) await stream.send(["ROLLBACK"]);
  return { claim: allOrNone(verdict, client.statements.length), goOn: inAutocommit(stream) };
};

/** A stream with a temporary table stays in a session, but has no transaction. */
const withTemporaryTable: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  await stream.send(["CREATE TEMP TABLE scratch(a)"]);
  const verdicts = await stream.send(client.statements);
  requireNoneAfterTimeout(verdicts);
  return { claim: oneByOne(verdicts) };
};

interface Habits {
  readonly Stream: new (client: Client) => Stream;
  readonly begin: string;
  /** Splits the statements, including BEGIN, into requests. */
  readonly split: (sqls: readonly string[]) => readonly (readonly string[])[];
  /** What the client does after an error. */
  readonly recovery: "rolls back" | "begins again" | "commits anyway";
}

/** The client has sent all statements before it looks at an answer. */
const transaction =
  ({ Stream, begin, split, recovery }: Habits): Path["run"] =>
  async (client) => {
    const stream = new Stream(client);
    const verdicts = [];
    for (const sqls of split([begin, ...client.statements])) {
      verdicts.push(...(await stream.send(sqls)));
      // No client goes on after the request with its BEGIN has failed.
      if (verdicts[0]?.type === "done") continue;
      // As in SQLite, the statements behind a failed BEGIN commit one by one.
      const claim = verdicts[0]?.type === "failed" ? oneByOne(verdicts.slice(1)) : [0];
      return { claim, goOn: inAutocommit(stream) };
    }
    requireNoneAfterTimeout(verdicts);
    const commits = recovery === "commits anyway" || firstFailure(verdicts).type === "done";
    if (commits) await client.joinNeighbors();
    const [commit] = commits ? await stream.send(["COMMIT"]) : [];
    const goOn = async (sql: string): Promise<Verdict> => {
      const [begun] = recovery === "begins again" ? await stream.send([begin]) : [];
      // A transaction may have survived its statement's error.
      if (begun?.type === "done") return firstFailure(await stream.send([sql, "COMMIT"]));
      if (begun?.type === "failed" && !begun.error.includes("within a transaction")) return begun;
      await stream.send(["ROLLBACK"]);
      return inAutocommit(stream)(sql);
    };
    const claim = commit === undefined ? [0] : committedBy(commit, verdicts.slice(1));
    // Over HTTP, a stream refuses the ROLLBACK of a transaction that may have been committed, so its client has to open another.
    return commit?.type === "unknown" && stream instanceof HttpStream ? { claim } : { claim, goOn };
  };

const inOneRequest: Path["run"] = async (client) => {
  const stream = new HttpStream(client);
  await client.joinNeighbors();
  const verdicts = await stream.send(["BEGIN", ...client.statements, "COMMIT"]);
  requireNoneAfterTimeout(verdicts);
  return { claim: committedBy(verdicts.at(-1) ?? unanswered, verdicts.slice(1, -1)), goOn: inAutocommit(stream) };
};

const eachAlone: Habits["split"] = (sqls) => sqls.map((sql) => [sql]);
const inPairs: Habits["split"] = (sqls) => [sqls.slice(0, 2), sqls.slice(2)];

export const libsqlPaths: Record<string, Path> = {
  "libSQL pipeline": { retry: "key", takesRules: true, run: pipeline(execute) },
  "libSQL pipeline with comments": { run: pipeline(withComment) },
  "libSQL write after a transaction": { run: writeAfterTransaction },
  "libSQL write before a transaction": { run: writeBeforeTransaction },
  "libSQL batch": { retry: "key", takesRules: true, run: batch },
  "libSQL sequence": { retry: "key", run: sequence },
  "libSQL sequence with BEGIN and COMMIT": { run: sequenceWithTransaction },
  "libSQL pipeline with BEGIN and COMMIT": { retry: "key", run: inOneRequest },
  "libSQL stream with a temporary table": { run: withTemporaryTable },
  "libSQL transaction that rolls back": {
    takesRules: true,
    run: transaction({ Stream: HttpStream, begin: "BEGIN IMMEDIATE", split: inPairs, recovery: "rolls back" }),
  },
  "libSQL transaction that begins again": {
    run: transaction({ Stream: HttpStream, begin: "BEGIN", split: eachAlone, recovery: "begins again" }),
  },
  "forwarded libSQL transaction": {
    needs: "followers",
    run: transaction({ Stream: HttpStream, begin: "BEGIN PARALLEL", split: inPairs, recovery: "commits anyway" }),
  },
  "libSQL transaction on a WebSocket": {
    run: transaction({
      Stream: WebSocketStream,
      begin: "BEGIN IMMEDIATE",
      split: eachAlone,
      recovery: "commits anyway",
    }),
  },
};
