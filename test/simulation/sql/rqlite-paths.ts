/** The paths through rqlite's HTTP API. */
import type { Rng } from "../../support/rng.ts";
import { type Answer, type Expected, failedWith, hasFailed, sqlsOf } from "./answer.ts";
import { textOf } from "./cluster.ts";
import { goesOnAfterErrors } from "./differences.ts";
import type { PlainConnection } from "./plain-sqlite.ts";
import { mixed, type Path, type Step, several, withSavepoints, withTransactions } from "./step.ts";
import { urlOf, type World } from "./world.ts";

export interface RqliteResult {
  readonly error?: string;
  readonly columns?: string[];
  readonly values?: unknown[][];
  readonly rows_affected?: number;
  readonly last_insert_id?: number;
}

export function answerOf({ error, columns, values = [], rows_affected = 0, last_insert_id = 0 }: RqliteResult): Answer {
  if (error !== undefined) return failedWith(error);
  return columns ? { columns, rows: values } : { rows: values, changes: rows_affected, lastId: last_insert_id };
}

/** Sends statements. An error of the whole request becomes the last answer. */
export async function post(world: World, rng: Rng, url: string, body: unknown, headers?: Record<string, string>) {
  const call = { body, ...(headers && { headers }) };
  const { results = [], error } = await world.cluster.json<{ results?: RqliteResult[]; error?: string }>(
    rng,
    url,
    call,
  );
  return [...results.map(answerOf), ...(error === undefined ? [] : [failedWith(error)])];
}

/** Sends the rival's statements in a transaction that fails, so that they share a group with the step's own and must leave no trace. */
export async function sendFailingRival(world: World, { database, rivalSqls }: Step, rng: Rng): Promise<void> {
  const body = [...rivalSqls, "DELETE FROM missing"];
  const targets = [database, rng.pick([database, ...world.databases])];
  await Promise.all(targets.map((target) => post(world, rng, urlOf("/db/execute", target, "transaction"), body)));
}

const isRead = (sql: string): boolean => /^(?:SELECT|EXPLAIN|PRAGMA (?!.*=))/.test(sql);
const withoutReads = (sqls: readonly string[]): string[] => sqls.filter((sql) => !isRead(sql));
const endings = ["", "", "", "", ";", "; -- note", " /* note */ ; /* ; */"] as const;

/** Sends the same statement as a client with placeholders would. */
function withParameter(sql: string): string | unknown[] {
  const [, before, value, after] =
    /^((?:SELECT|INSERT|UPDATE|DELETE) .*?(?:VALUES\(|id = ))(\d+)\b(.*)$/.exec(sql) ?? [];
  return value === undefined ? sql : [`${before}?${after}`, Number(value)];
}

function spelled(sqls: readonly string[], rng: Rng): unknown[] {
  // SQLite stores a comment before the semicolon as part of a definition.
  const ending = rng.pick(endings);
  const ended = sqls.map((sql) => (/^(?:CREATE|ALTER)/.test(sql) && ending.startsWith(" ") ? sql : sql + ending));
  return rng.chance(0.3) ? ended.map(withParameter) : ended;
}

function request(route: "/db/execute" | "/db/request", isAtomic: boolean): Path["run"] {
  return async (world, step, rng) => {
    const sqls = route === "/db/execute" ? withoutReads(step.sqls) : step.sqls;
    if (sqls.length === 0) return;
    using plain = world.plain(step.database, "rqlite");
    const expected = isAtomic ? plain.runAtomically(sqls) : plain.runAll(sqls);
    const url = urlOf(route, step.database, "exact", isAtomic && "transaction", rng.chance(0.15) && "db_timeout=30s");
    const body = spelled(isAtomic && !goesOnAfterErrors(sqls) ? sqls : sqlsOf(expected), rng);
    const hasKey = world.has("idempotency keys") && rng.chance(0.4);
    const headers = hasKey ? { "idempotency-key": `${step.database}-${step.seed}` } : undefined;
    world.compare(await post(world, rng, url, body, headers), expected);
    if (hasKey && rng.chance(0.5)) world.compare(await post(world, rng, url, body, headers), expected);
  };
}

export async function query(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "rqlite");
  const level = rng.pick(["weak", "weak", "linearizable", "linearizable", "strong"]);
  const url = urlOf("/db/query", database, "exact", `level=${level}`, rng.chance(0.1) && "transaction");
  world.compare(await post(world, rng, url, spelled(sqls, rng)), plain.runAll(sqls));
}

/** The rival queues its statements first and doesn't wait, so that both requests are written in one batch. */
async function queue(world: World, { database, sqls, rivalSqls }: Step, rng: Rng): Promise<void> {
  if (withoutReads(sqls).length === 0) return;
  const node = rng.pick(world.cluster.nodes);
  for (const own of [rivalSqls, sqls]) {
    using plain = world.plain(database, "rqlite");
    const expected = plain.runAll(withoutReads(own));
    if (expected.length === 0) continue;
    const url = urlOf("/db/execute", database, "queue", own === sqls && "wait");
    const reply = await world.cluster.send(node, url, { body: sqlsOf(expected) });
    if (own === sqls) world.compareOutcome(answerOf(JSON.parse(textOf(reply))), expected);
  }
}

/** Sends all statements in one string, which ends at its first error. */
async function script(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "rqlite");
  // As in rqlite, a string of reads runs only its last one.
  if (sqls.every(isRead)) return;
  const all = [...(rng.chance(0.4) ? ["BEGIN", ...sqls, "COMMIT"] : sqls), "SELECT count(*) AS n FROM log"];
  const text = all.join("; ") + rng.pick(endings);
  const route = rng.pick(["/db/execute", "/db/request", ...(world.has("loads") ? ["/db/load"] : [])]);
  const [outcome = {}] = await post(
    world,
    rng,
    urlOf(route, database),
    route === "/db/load" ? Buffer.from(text) : [text],
  );
  const expected = plain.runUntilError(all);
  world.compareOutcome(outcome, expected);
  if (outcome.columns !== undefined) world.compare([outcome], expected.slice(-1));
}

async function interactive(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const { cluster } = world;
  using plain = world.plain(database, "rqlite");
  const beginUrl = urlOf("/db/transaction", database, `mode=${rng.pick(modesOf(world))}`);
  const [token] = Object.values(await cluster.json<object>(rng, beginUrl));
  let seq = 0;
  const next = (route: string) => urlOf(route, database, `tx=${token}`, `seq=${++seq}`);
  for (const expected of plain.runInTransaction(sqls))
    world.compare(await post(world, rng, `${next("/db/request")}&exact`, spelled([expected.sql], rng)), [expected]);
  for (const verb of rng.chance(0.7) ? ["COMMIT", "ROLLBACK"] : ["ROLLBACK"]) {
    if (!plain.inTransaction) return;
    const reply = await cluster.send(rng.pick(cluster.nodes), next(`/db/transaction/${verb.toLowerCase()}`));
    const isDone = reply.type === "answer" && reply.status < 300;
    world.compare([isDone ? {} : failedWith(textOf(reply).trim())], [plain.run(verb)]);
  }
}

export const modesOf = (world: World) =>
  ["immediate", "deferred", world.has("parallel transactions") ? "parallel" : "concurrent"] as const;

const tableRules = { "*": ["read", "insert", "update", "delete"], t3: ["read"] };
const refused = "not authorized";

function runWithRules(plain: PlainConnection, sql: string): Expected {
  const isRefused = /^(?:INSERT|REPLACE|UPDATE|DELETE)(?: OR \w+)?(?: INTO| FROM)? t3/.test(sql);
  return isRefused && !hasFailed(plain.describe(sql)) ? { sql, error: refused } : plain.run(sql);
}

async function withToken(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const body = { perms: ["query", "execute"], tables: tableRules };
  world.token ??= `${/qlt_\w+/.exec(`${await world.cluster.fetch(rng, "/tokens/app", { body })}`)}`;
  using plain = world.plain(database, "rqlite");
  const headers = { authorization: `Bearer ${world.token}` };
  const answers = await post(world, rng, urlOf("/db/request", database, "exact"), sqls, headers);
  world.compare(
    answers.map((answer) => (/^not authorized: .* t3$/.test(answer.error ?? "") ? { error: refused } : answer)),
    sqls.map((sql) => runWithRules(plain, sql)),
  );
}

/** Sends one short write after another, which a lone node moves to its main thread. */
async function shortWrites(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "rqlite");
  for (const sql of sqls)
    world.compare(await post(world, rng, urlOf("/db/execute", database, "exact"), [sql]), [plain.run(sql)]);
}

export const rqlitePaths: Record<string, Path> = {
  execute: { weight: 12, rival: "failing", draw: mixed, run: request("/db/execute", false) },
  "execute in a transaction": { weight: 5, rival: "failing", draw: mixed, run: request("/db/execute", true) },
  request: { weight: 8, rival: "failing", draw: withTransactions, run: request("/db/request", false) },
  "request in a transaction": { weight: 5, rival: "failing", draw: withSavepoints, run: request("/db/request", true) },
  query: { weight: 12, draw: (statements, rng) => several(rng, 2, () => statements.read()), run: query },
  queue: { weight: 4, rival: "own", draw: withTransactions, run: queue },
  script: { weight: 4, rival: "failing", draw: mixed, run: script },
  "interactive transaction": { weight: 5, draw: withSavepoints, run: interactive },
  "short writes": { weight: 4, draw: (statements, rng) => several(rng, 6, () => statements.write()), run: shortWrites },
  "token with table rules": {
    weight: 10,
    needs: "table rules",
    rival: "failing",
    draw: (statements, rng) => several(rng, 4, () => (rng.chance(0.5) ? statements.write() : statements.query())),
    run: withToken,
  },
};
