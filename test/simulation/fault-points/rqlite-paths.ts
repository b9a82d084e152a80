/** The ways to write through rqlite's HTTP API. */
import type { HttpReply } from "../harness/simulated-http.ts";
import { textOf } from "../sql/cluster.ts";
import type { RqliteResult } from "../sql/rqlite-paths.ts";
import {
  allOrNone,
  committedBy,
  firstOf,
  oneByOne,
  requireNoneAfterTimeout,
  succeeded,
  unanswered,
  untilError,
  type Verdict,
  verdictOf,
} from "./claims.ts";
import { timeLimitMs } from "./faults.ts";
import type { Client, Path } from "./path.ts";
import { importedFile } from "./workloads.ts";

/** Returns the verdicts of `count` statements, and that of the request as a whole, whose error applies to all of them. */
export function verdictsOf(reply: HttpReply, count: number): { whole: Verdict; each: Verdict[] } {
  const forAll = (whole: Verdict) => ({ whole, each: Array(count).fill(whole) });
  if (reply.type !== "answer") return forAll(unanswered);
  // A failed load has the usual body.
  if (reply.status >= 300 && !textOf(reply).startsWith('{"results":')) return forAll(verdictOf(textOf(reply)));
  const { results, error }: { results?: RqliteResult[]; error?: string } = JSON.parse(textOf(reply) || "{}");
  if (error !== undefined || !results?.length) return forAll(verdictOf(error));
  const each = Array.from({ length: count }, (_, at) =>
    verdictOf(at < results.length ? results[at]?.error : "not run"),
  );
  return { whole: each.find(({ type }) => type !== "done") ?? succeeded, each };
}

async function post(client: Client, target: string, body: unknown, count = 1) {
  await client.joinNeighbors();
  return verdictsOf(await client.send(target, body), count);
}

const separately =
  (target: string): Path["run"] =>
  async (client) => {
    const { each, whole } = await post(client, target, client.statements, client.statements.length);
    requireNoneAfterTimeout(each);
    const isUndone = whole.type === "failed" && whole.error.includes("nothing of this request was written");
    return { claim: oneByOne(each), keepsEarlier: !isUndone };
  };

const atomically =
  (target: string): Path["run"] =>
  async (client) => {
    const { statements } = client;
    const { whole } = await post(client, target, statements, statements.length);
    return { claim: allOrNone(whole, statements.length) };
  };

const withOwnTransaction: Path["run"] = async (client) => {
  const { statements } = client;
  const { each } = await post(client, "/db/request", ["BEGIN", ...statements, "COMMIT"], statements.length + 2);
  requireNoneAfterTimeout(each);
  return { claim: allOrNone(each.at(-1) ?? unanswered, statements.length) };
};

/** The BEGIN shares its string with the first statement. */
const withJoinedBegin: Path["run"] = async (client) => {
  const [first, ...rest] = client.statements;
  const { each } = await post(client, "/db/execute", [`BEGIN; ${first}`, ...rest, "COMMIT"], rest.length + 2);
  return { claim: allOrNone(each.at(-1) ?? unanswered, rest.length + 1) };
};

const requestByRequest: Path["run"] = async (client) => {
  const verdicts = [];
  for (const sql of client.statements) verdicts.push(verdictsOf(await client.send("/db/execute", [sql]), 1).whole);
  return { claim: oneByOne(verdicts) };
};

/** A write stays in the queue after its client's wait has timed out. The next one waits for it. */
async function enqueue(client: Client, statements: readonly string[], more = ""): Promise<Verdict> {
  const { whole } = await post(client, `/db/execute?queue&wait&timeout=3s${more}`, statements);
  return whole.type === "failed" && whole.error.includes("queue wait timeout") ? unanswered : whole;
}

/** The queue reports only a request's first error, and runs the statements after it. */
const queued: Path["run"] = async (client) => {
  const count = client.statements.length;
  const whole = await enqueue(client, client.statements);
  const anyPart = Array.from({ length: firstOf(count) + Number(whole.type === "unknown") }, (_, set) => set);
  return { claim: whole.type === "done" ? [firstOf(count)] : anyPart, goOn: (sql) => enqueue(client, [sql]) };
};

const queuedAtomically: Path["run"] = async (client) => ({
  claim: allOrNone(await enqueue(client, client.statements, "&transaction"), client.statements.length),
  goOn: (sql) => enqueue(client, [sql]),
});

const script =
  (route: "/db/execute" | "/db/load", isAtomic: boolean): Path["run"] =>
  async (client) => {
    const { statements } = client;
    const text = (isAtomic ? ["PRAGMA foreign_keys=OFF", "BEGIN TRANSACTION", ...statements, "COMMIT"] : statements)
      .map((sql) => `${sql};\n`)
      .join("");
    const { whole } = await post(client, route, route === "/db/load" ? Buffer.from(text) : [text]);
    return { claim: (isAtomic ? allOrNone : untilError)(whole, statements.length) };
  };

const upload =
  (target: string, bodyOf: (client: Client) => Uint8Array): Path["run"] =>
  async (client) => {
    const { whole } = await post(client, target, bodyOf(client));
    return { claim: allOrNone(whole, client.statements.length) };
  };

/** The client sends its statements two and one, and asks for the commit whatever their answers were. */
const interactive =
  (mode: string): Path["run"] =>
  async (client) => {
    const begun = await client.send(`/db/transaction?mode=${mode}`);
    if (verdictsOf(begun, 1).whole.type !== "done") return { claim: [0] };
    const [token] = Object.values(JSON.parse(textOf(begun)));
    const verdicts = [];
    let seq = 0;
    for (const sqls of [client.statements.slice(0, -1), client.statements.slice(-1)])
      verdicts.push(...verdictsOf(await client.send(`/db/request?tx=${token}&seq=${++seq}`, sqls), sqls.length).each);
    const { whole } = await post(client, `/db/transaction/commit?tx=${token}&seq=${++seq}`, undefined);
    requireNoneAfterTimeout([...verdicts, whole]);
    return { claim: committedBy(whole, verdicts) };
  };

const request = { retry: "key", takesRules: true } as const;
const withOwnLimit = `db_timeout=${timeLimitMs}ms`;
const everyKind = ["rows", "inserts", "definitions", "returning"] as const;

export const rqlitePaths: Record<string, Path> = {
  execute: { ...request, run: separately("/db/execute"), workloads: everyKind },
  "execute with db_timeout": {
    ...request,
    run: separately(`/db/execute?${withOwnLimit}`),
    workloads: ["document", "rows"],
  },
  "execute as a transaction": { ...request, run: atomically("/db/execute?transaction"), workloads: everyKind },
  "request as a transaction with db_timeout": {
    ...request,
    run: atomically(`/db/request?transaction&${withOwnLimit}`),
  },
  "request with BEGIN and COMMIT": { ...request, run: withOwnTransaction },
  "request with BEGIN in its first string": { ...request, run: withJoinedBegin },
  "forwarded request": { ...request, run: separately("/db/request"), needs: "followers" },
  "long write": { ...request, run: separately("/db/execute"), needs: "long writes" },
  "inline writes": { run: requestByRequest, workloads: ["short"], needs: "write lease" },
  script: { retry: "key", run: script("/db/execute", false) },
  queue: { takesRules: true, run: queued },
  "queue as a transaction": { takesRules: true, run: queuedAtomically },
  "load of SQL": { run: script("/db/load", false) },
  "load of a dump": { run: script("/db/load", true) },
  "load of a file": { run: upload("/db/load", ({ backup }) => backup), replacesAll: true },
  import: {
    retry: "key",
    run: upload(`/db/import?table=${importedFile.table}`, () => Buffer.from(importedFile.text)),
    workloads: ["document"],
  },
  "HTTP transaction, immediate": { takesRules: true, run: interactive("immediate"), workloads: everyKind },
  "HTTP transaction, deferred": { takesRules: true, run: interactive("deferred") },
  "HTTP transaction, concurrent": { takesRules: true, run: interactive("concurrent") },
  "HTTP transaction, parallel": {
    takesRules: true,
    run: interactive("parallel"),
    workloads: ["rows", "inserts", "short"],
  },
  "HTTP transaction in pieces": { run: interactive("immediate"), needs: "long writes" },
};
