/** The paths through rqlite's HTTP API. */
import type { Rng } from "../../support/rng.ts";
import { type Answer, type Expected, failedWith, hasFailed, sqlsOf } from "./answer.ts";
import { textOf } from "./cluster.ts";
import { dropsStatistics, goesOnAfterErrors, onlySkipsRows } from "./differences.ts";
import { endless } from "./events.ts";
import { mayGoOn, runAsRequest } from "./own-transaction.ts";
import { fileOf, type PlainConnection, putFile } from "./plain-sqlite.ts";
import { isLateCheck, missingValue } from "./statements.ts";
import { type Feature, mixed, type Path, type Step, several, withSavepoints, withTransactions } from "./step.ts";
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

const keyOf = ({ database, seed }: Step): Record<string, string> => ({ "idempotency-key": `${database}-${seed}` });

/** Decides whether a request comes from the shell or the console. */
const drawsStrict = (sqls: readonly string[], rng: Rng): boolean =>
  rng.chance(0.3) && !sqls.some((sql) => sql.includes('"text"'));

function request(route: "/db/execute" | "/db/request", isAtomic: boolean): Path["run"] {
  return async (world, step, rng) => {
    const sqls = route === "/db/execute" ? withoutReads(step.sqls) : step.sqls;
    if (sqls.length === 0) return;
    const isStrict = drawsStrict(sqls, rng);
    using plain = world.plain(step.database, isStrict ? "strict" : "rqlite");
    const expected = isAtomic ? plain.runAtomically(sqls) : runAsRequest(plain, sqls);
    if (mayGoOn(expected)) return;
    const timeout = rng.chance(0.15) && "db_timeout=30s";
    const url = urlOf(route, step.database, "exact", isAtomic && "transaction", isStrict && "strict", timeout);
    const body = spelled(isAtomic && !goesOnAfterErrors(sqls) ? sqls : sqlsOf(expected), rng);
    const hasKey = world.has("idempotency keys") && rng.chance(0.4);
    const headers = hasKey ? keyOf(step) : undefined;
    world.compare(await post(world, rng, url, body, headers), expected);
    if (hasKey && rng.chance(0.5)) world.compare(await post(world, rng, url, body, headers), expected);
  };
}

export async function query(world: World, { database, sqls, seed }: Step, rng: Rng): Promise<void> {
  const isStrict = drawsStrict(sqls, rng);
  using plain = world.plain(database, isStrict ? "strict" : "rqlite");
  const level = rng.pick(["weak", "weak", "", "linearizable", "strong"]);
  const url = urlOf(
    "/db/query",
    database,
    "exact",
    level !== "" && `level=${level}`,
    isStrict && "strict",
    rng.chance(0.1) && "transaction",
    seed % 3 === 0 && "db_timeout=30s",
  );
  world.compare(await post(world, rng, url, spelled(sqls, rng)), plain.runAll(sqls));
}

/** The rival queues its statements first and doesn't wait, so that both requests are written in one batch. */
async function queue(world: World, step: Step, rng: Rng): Promise<void> {
  const { database, sqls, rivalSqls } = step;
  if (withoutReads(sqls).length === 0) return;
  const node = rng.pick(world.cluster.nodes);
  for (const own of [rivalSqls, sqls]) {
    const isStrict = drawsStrict(own, rng);
    using plain = world.plain(database, isStrict ? "strict" : "rqlite");
    const writes = withoutReads(own);
    if (writes.length === 0) continue;
    const isAtomic = rng.chance(0.5) && !writes.some((sql) => /^(?:BEGIN|COMMIT|ROLLBACK)\b(?! TO)/.test(sql));
    const expected = isAtomic ? plain.runAtomically(writes) : runAsRequest(plain, writes);
    const url = urlOf(
      "/db/execute",
      database,
      "queue",
      own === sqls && "wait",
      isAtomic && "transaction",
      isStrict && "strict",
    );
    const hasKey = own === sqls && world.has("idempotency keys") && rng.chance(0.3);
    const call = { body: isAtomic ? writes : sqlsOf(expected), ...(hasKey && { headers: keyOf(step) }) };
    for (let attempt = 0; attempt < (hasKey ? 2 : 1); attempt++) {
      const reply = await world.cluster.send(node, url, call);
      if (own === sqls) world.compareOutcome(answerOf(JSON.parse(textOf(reply))), expected);
    }
  }
}

/** Sends all statements in one string, which ends at its first error. A load then undoes them all. */
async function script(world: World, step: Step, rng: Rng): Promise<void> {
  const { database } = step;
  const sqls = step.sqls.filter((sql) => !isLateCheck(sql));
  // As in rqlite, a string of reads runs only its last one.
  if (sqls.every(isRead)) return;
  const all = [...(rng.chance(0.4) ? ["BEGIN", ...sqls, "COMMIT"] : sqls), "SELECT count(*) AS n FROM log"];
  const text = all.join("; ") + rng.pick(endings);
  const route = rng.pick([
    "/db/execute",
    "/db/request",
    ...(world.has("loads") && !dropsStatistics(sqls) ? ["/db/load"] : []),
  ]);
  const [outcome = {}] = await post(
    world,
    rng,
    urlOf(route, database),
    route === "/db/load" ? Buffer.from(text) : [text],
  );
  const before = route === "/db/load" ? fileOf(database) : null;
  const expected = (() => {
    using plain = world.plain(database, "rqlite");
    return plain.runUntilError(all);
  })();
  if (before !== null && expected.some(hasFailed)) putFile(database, before);
  world.compareOutcome(outcome, expected);
  if (outcome.columns !== undefined) world.compare([outcome], expected.slice(-1));
}

async function interactive(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const { cluster } = world;
  const strict = drawsStrict(sqls, rng) && "strict";
  using plain = world.plain(database, strict || "rqlite");
  const mode = rng.pick(modesOf(world));
  const beginUrl = urlOf("/db/transaction", database, `mode=${mode}`, strict);
  const [token] = Object.values(await cluster.json<object>(rng, beginUrl));
  let seq = 0;
  const next = (route: string) => urlOf(route, database, `tx=${token}`, `seq=${++seq}`, strict);
  const answers = plain.runInTransaction(sqls);
  for (const expected of answers)
    world.compare(await post(world, rng, `${next("/db/request")}&exact`, spelled([expected.sql], rng)), [expected]);
  for (const verb of drawsCommit(rng, mode, answers) ? ["COMMIT", "ROLLBACK"] : ["ROLLBACK"]) {
    if (!plain.inTransaction) return;
    const reply = await cluster.send(rng.pick(cluster.nodes), next(`/db/transaction/${verb.toLowerCase()}`));
    const isDone = reply.type === "answer" && reply.status < 300;
    world.compare([isDone ? {} : failedWith(textOf(reply).trim())], [plain.run(verb)]);
  }
}

/** Decides whether a transaction ends with COMMIT. */
export const drawsCommit = (rng: Rng, mode: string, answers: readonly Expected[]): boolean =>
  rng.chance(0.7) && (mode === "immediate" || mode === "deferred" || !onlySkipsRows(answers));

export const modesOf = (world: World) =>
  ["immediate", "deferred", world.has("parallel transactions") ? "parallel" : "concurrent"] as const;

const tableRules = { "*": ["read", "insert", "update", "delete"], t3: ["read"] };
const refused = "not authorized";

function runWithRules(plain: PlainConnection, sql: string): Expected {
  const isRefused = /^(?:INSERT|REPLACE|UPDATE|DELETE)(?: OR \w+)?(?: INTO| FROM)? "?t3/.test(sql);
  const failsEarlier = (): boolean => sql.includes(missingValue) || hasFailed(plain.describe(sql));
  return isRefused && !failsEarlier() ? { sql, error: refused } : plain.run(sql);
}

const withPlainRefusal = (answer: Answer): Answer =>
  /^not authorized: .* t3$/.test(answer.error ?? "") ? { error: refused } : answer;

/** While `t3` is missing, the rules of `app` allow no writes at all, so a token without rules stands in. */
function ruledTokenIn(world: World, database: string): string {
  using plain = world.plain(database, "rqlite");
  return hasFailed(plain.describe("SELECT 1 FROM main.t3")) ? "device" : "app";
}

/** Returns the header for a token, which is created on first use. Only `app` has table rules. */
async function headersOf(world: World, rng: Rng, name: string): Promise<Record<string, string>> {
  const body = { perms: ["query", "execute"], ...(name === "app" && { tables: tableRules }) };
  if (!world.tokens.has(name))
    world.tokens.set(name, `${/qlt_\w+/.exec(`${await world.cluster.fetch(rng, `/tokens/${name}`, { body })}`)}`);
  return { authorization: `Bearer ${world.tokens.get(name)}` };
}

async function withToken(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const headers = await headersOf(world, rng, ruledTokenIn(world, database));
  using plain = world.plain(database, "rqlite");
  const answers = await post(world, rng, urlOf("/db/request", database, "exact"), sqls, headers);
  world.compare(
    answers.map(withPlainRefusal),
    sqls.map((sql) => runWithRules(plain, sql)),
  );
}

/** Queues all writes at once with different tokens, of which one is withdrawn meanwhile. The sequence numbers tell their order. */
async function queueWithTokens(world: World, { database, sqls, seed }: Step, rng: Rng): Promise<void> {
  const { cluster } = world;
  const node = rng.pick(cluster.nodes);
  const withdrawn = `device-${database}-${seed}`;
  const ruled = ruledTokenIn(world, database);
  const writes = [];
  for (const sql of sqls) {
    const name = rng.pick([ruled, ruled, "device", withdrawn]);
    writes.push({ sql, name, headers: await headersOf(world, rng, name) });
  }
  const sent = writes.map(async ({ sql, name, headers }) => {
    const text = textOf(
      await cluster.send(node, urlOf("/db/execute", database, "queue", "wait"), { body: [sql], headers }),
    );
    return { sql, name, text, number: /"sequence_number":(\d+)/.exec(text)?.[1] ?? "" };
  });
  if (world.tokens.delete(withdrawn)) await cluster.fetch(rng, `/tokens/${withdrawn}`, { method: "DELETE" });
  const replies = (await Promise.all(sent)).sort((one, other) => one.number.localeCompare(other.number));
  using plain = world.plain(database, "rqlite");
  for (const { sql, name, text, number } of replies) {
    if (name === withdrawn && /^unauthorized|remote Execute not authorized/.test(text)) continue;
    const answer = number === "" ? failedWith(text) : withPlainRefusal(answerOf(JSON.parse(text)));
    world.compareOutcome(answer, [name === "app" ? runWithRules(plain, sql) : plain.run(sql)]);
  }
}

/** Writes with a `db_timeout` among requests that exceed theirs. If its own last statement never ends, the earlier ones must stay. */
async function amongTimeouts(world: World, { database, sqls }: Step, rng: Rng): Promise<void> {
  const runaway = `CREATE TABLE endless AS ${endless}`;
  const send = async (body: readonly string[], timeoutMs: number): Promise<Answer[]> => {
    const answers = await post(world, rng, urlOf("/db/execute", database, "exact", `db_timeout=${timeoutMs}ms`), body);
    return answers.map((answer) =>
      /^execute timeout|^context deadline/.test(answer.error ?? "") ? { error: "timeout" } : answer,
    );
  };
  const timedOut = { sql: runaway, error: "timeout" };
  const rival = async () => world.compare(await send([runaway], rng.within(1, 100)), [timedOut]);
  using plain = world.plain(database, "rqlite");
  const expected = [...plain.runAll(sqls), ...(rng.chance(0.3) ? [timedOut] : [])];
  const own = async () => world.compare(await send(sqlsOf(expected), 400), expected);
  await world.cluster.withSlowThreads(0.5, () => Promise.all([rival(), rival(), own(), rival()]));
}

/** Lets a quarter of a path's steps take another way, if the seed has the feature. */
function sometimes(name: string, feature: Feature, other: Path["run"], usual: Path["run"]): Path["run"] {
  return (world, step, rng) => {
    if (!world.has(feature) || step.seed % 4 !== 0) return usual(world, step, rng);
    world.cluster.coverage.hit(`path: ${name}`);
    return other(world, step, rng);
  };
}

/** Sends one short write after another, which a lone node moves to its main thread. */
async function shortWrites(world: World, { database, sqls, seed }: Step, rng: Rng): Promise<void> {
  using plain = world.plain(database, "rqlite");
  const url = urlOf("/db/execute", database, "exact", seed % 3 === 0 && "db_timeout=30s");
  for (const sql of sqls) world.compare(await post(world, rng, url, [sql]), [plain.run(sql)]);
}

/** Sends the PRAGMA alone, as an application does when it connects. It lasts, so most steps leave it out. */
async function turnForeignKeysOn(world: World, { database }: Step, rng: Rng): Promise<void> {
  if (rng.chance(0.8)) return;
  const sql = "PRAGMA foreign_keys=ON";
  const url = urlOf("/db/execute", database, rng.chance(0.3) && "queue&wait");
  world.compareOutcome((await post(world, rng, url, [sql]))[0] ?? {}, [{ sql }]);
  world.withForeignKeys.add(database);
}

export const rqlitePaths: Record<string, Path> = {
  "foreign keys": { weight: 1, run: turnForeignKeysOn },
  "quoted definition": {
    weight: 1,
    draw: (statements) => statements.quotedDefinition(),
    run: request("/db/execute", false),
  },
  execute: { weight: 12, rival: "failing", draw: mixed, run: request("/db/execute", false) },
  "execute in a transaction": { weight: 5, rival: "failing", draw: mixed, run: request("/db/execute", true) },
  request: { weight: 8, rival: "failing", draw: withTransactions, run: request("/db/request", false) },
  "request in a transaction": { weight: 5, rival: "failing", draw: withSavepoints, run: request("/db/request", true) },
  query: { weight: 12, draw: (statements, rng) => several(rng, 2, () => statements.read()), run: query },
  queue: { weight: 4, rival: "own", draw: withTransactions, run: queue },
  script: { weight: 4, rival: "failing", draw: mixed, run: script },
  "interactive transaction": { weight: 5, draw: withSavepoints, run: interactive },
  "short writes": {
    weight: 4,
    draw: (statements, rng) => several(rng, 6, () => statements.write()),
    run: sometimes("writes among timeouts", "cancellation", amongTimeouts, shortWrites),
  },
  "token with table rules": {
    weight: 10,
    needs: "table rules",
    rival: "failing",
    draw: (statements, rng) => several(rng, 4, () => (rng.chance(0.5) ? statements.write() : statements.query())),
    run: sometimes("queue with tokens", "table rules", queueWithTokens, withToken),
  },
};
