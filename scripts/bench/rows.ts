/** The rows that the benchmark measures. Every contestant gets the same requests. */
import type { ClusterProcess } from "../../test/support/cluster-process.ts";
import { failoverGap, prepareFailover } from "../../test/support/failover-gap.ts";
import { execute, query, queryNumber } from "../../test/support/http-calls.ts";
import { bodyOf, drive, type Load, type LoadRequest, type LoadResult, randomMark } from "./load.ts";
import type { Unit } from "./report.ts";

/** A running contestant. A single node is a cluster of one. */
export interface Subject {
  readonly name: string;
  readonly cluster: ClusterProcess;
  /** Number of rows in the table `items`. */
  readonly tableRows: number;
  /** Length of a turn of load. */
  readonly turnSeconds: number;
}

export interface Row {
  readonly name: string;
  readonly unit: Unit;
  /** True if the row measures a start or a state, or if its contest warms it up. All others are warmed up until they are steady. */
  readonly isCold?: boolean;
  /** True if the figure is a result of the rows before it, so that it means something else without them. */
  readonly needsEarlierRows?: boolean;
  /** Further figures of the same turns, which follow the row in the table. */
  readonly details?: readonly { readonly name: string; readonly unit: Unit }[];
  /** Runs once, before the first turn. */
  readonly prepare?: () => Promise<void>;
  /** Takes one turn, and returns the row's figure and its details. Throws if a request fails, so that errors never count as speed. */
  measure(subject: Subject): Promise<number | readonly number[]>;
  /** Takes the turn of the last contestant instead, if that one does the same work without a feature. */
  readonly measurePlain?: (subject: Subject) => Promise<number>;
}

export const leaderUrl = async ({ cluster }: Subject): Promise<string> => (await cluster.leader()).url;

export async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const startedMs = performance.now();
  await work();
  return performance.now() - startedMs;
}

/** Creates the tables, with the same content on every contestant. */
export async function fill(subject: Subject): Promise<void> {
  const { cluster, tableRows } = subject;
  await execute(await leaderUrl(subject), [
    "CREATE TABLE events(id INTEGER PRIMARY KEY, name TEXT)",
    "CREATE TABLE items(id INTEGER PRIMARY KEY, parent INTEGER, n INTEGER, title TEXT)",
    `INSERT INTO items WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${tableRows})
      SELECT i, 1 + i * 7919 % ${tableRows}, i % 1000, printf('item%d colour%d size%d', i * 31 % 50021, i % 97, i % 13) FROM r`,
  ]);
  await prepareFailover(cluster);
  // A linearizable read waits until the node has applied the rows.
  for (const { url } of cluster.nodes) await queryNumber(url, "SELECT count(*) FROM items", "?level=linearizable");
}

/** Sends load for one turn. */
export async function turn(url: string, load: Load): Promise<LoadResult> {
  const result = await drive(url, load);
  if (result.errors > 0) throw new Error(`${result.errors} of ${result.requests} requests failed`);
  return result;
}

/** Counts rows per second, and checks that every acknowledged row is there. */
function inserts(name: string, clients: number, parameters = "", rowsPerRequest = 1): Row {
  const body = JSON.stringify(Array.from({ length: rowsPerRequest }, () => "INSERT INTO events(name) VALUES('fiona')"));
  const measure = async (subject: Subject): Promise<number> => {
    const url = await leaderUrl(subject);
    const stored = (): Promise<number> => queryNumber(url, "SELECT coalesce(max(id), 0) FROM events", "?level=strong");
    const before = await stored();
    const load = { path: `/db/execute${parameters}`, body, clients, seconds: subject.turnSeconds };
    const { requests, seconds } = await turn(url, load);
    // A queued insert counts only once it is written.
    const drainMs = parameters === "?queue" ? await elapsedMs(() => execute(url, [], "?queue&wait")) : 0;
    const [acknowledged, found] = [requests * rowsPerRequest, (await stored()) - before];
    if (found < acknowledged) throw new Error(`${acknowledged} inserts were acknowledged, but ${found} rows are there`);
    return acknowledged / (seconds + drainMs / 1000);
  };
  return { name, unit: "/s", measure };
}

/** Throws unless the answer to one request contains `expected`. A load would not notice SQL errors, which come with status 200. */
export async function checkAnswer(url: string, load: LoadRequest, expected: string): Promise<void> {
  const first = (text: string): string => text.replaceAll(randomMark, "1");
  const sample = { method: "POST", headers: { "content-type": "application/json" }, body: first(load.body) };
  const answer = await (await fetch(`${url}${first(load.path)}`, sample)).text();
  if (!answer.includes(expected)) throw new Error(`expected ${expected} in the answer, found ${answer}`);
}

/** Returns requests per second, after `checkAnswer`. */
export async function checkedRate(subject: Subject, load: Omit<Load, "seconds">, expected: string): Promise<number> {
  const url = await leaderUrl(subject);
  await checkAnswer(url, load, expected);
  const { requests, seconds } = await turn(url, { ...load, seconds: subject.turnSeconds });
  return requests / seconds;
}

const boundId = (sql: string): unknown => [`${sql} WHERE id = ?`, randomMark];
const literalId = (sql: string): unknown => `${sql} WHERE id = ${randomMark}`;

/** Runs a statement on random rows. */
function byRandomId(name: string, clients: number, path: string, statement: unknown, expected: string): Row {
  const body = bodyOf(statement);
  const measure = (subject: Subject): Promise<number> =>
    checkedRate(subject, { path, body, clients, randomMax: subject.tableRows }, expected);
  return { name, unit: "/s", measure };
}

const pointReads = (name: string, clients: number, withId = boundId): Row =>
  byRandomId(name, clients, "/db/query?level=weak", withId("SELECT * FROM items"), `"values":[[1,`);

export const loadRows: readonly Row[] = [
  inserts("inserts, 64 clients", 64),
  inserts("inserts, 256 clients", 256),
  inserts("inserts, 1 client", 1),
  inserts("queued inserts, 64 clients", 64, "?queue"),
  inserts("inserts, 100 rows per transaction, 4 clients", 4, "?transaction", 100),
  byRandomId(
    "random updates, 64 clients",
    64,
    "/db/execute",
    boundId("UPDATE items SET n = n + 1"),
    `"rows_affected":1`,
  ),
  pointReads("point reads, 64 clients", 64),
  pointReads("point reads, 1 client", 1),
  pointReads("point reads without parameters, 64 clients", 64, literalId),
];

function longRead(name: string, sql: string): Row {
  const measure = async (subject: Subject): Promise<number> => {
    const url = await leaderUrl(subject);
    return elapsedMs(() => query(url, sql, "?level=weak"));
  };
  return { name, unit: " ms", measure };
}

/** `undo` is not timed. It lets the next turn start from the same data. */
function longWrite(name: string, statements: readonly string[], undo: string): Row {
  const measure = async (subject: Subject): Promise<number> => {
    const url = await leaderUrl(subject);
    const tookMs = await elapsedMs(() => execute(url, statements));
    await execute(url, [undo]);
    return tookMs;
  };
  return { name, unit: " ms", measure };
}

/** Measures from the start of the new process to its first answer from the table. */
function restart(name: string, signal: "SIGTERM" | "SIGKILL"): Row {
  const measure = async ({ cluster, tableRows }: Subject): Promise<number> => {
    const node = cluster.node(1);
    await node.server.end(signal);
    return elapsedMs(async () => {
      await node.start();
      await queryNumber(node.url, `SELECT id FROM items WHERE id = ${tableRows}`, "?level=strong");
    });
  };
  return { name, unit: " ms", measure, isCold: true };
}

const scan = longRead("full scan with a filter", "SELECT count(*), sum(n) FROM items WHERE title LIKE '%colour7%'");

/** The runtime compiles SQLite's hot code during this scan. */
const firstScan: Row = {
  name: "first scan after a start",
  unit: " ms",
  isCold: true,
  async measure(subject) {
    await restart("", "SIGTERM").measure(subject);
    return scan.measure(subject);
  },
};

export function memory(name: string, counter: "residentBytes" | "peakResidentBytes"): Row {
  const measure: Row["measure"] = async ({ cluster }) => cluster.node(1).server.usage()[counter] / 1e6;
  return { name, unit: " MB", measure, isCold: true, needsEarlierRows: true };
}

/** Rows that depend on the amount of data come before the loads, which leave a faster contestant with more of it. */
export const singleNodeRows: readonly Row[] = [
  restart("restart after a clean stop", "SIGTERM"),
  restart("restart after SIGKILL", "SIGKILL"),
  memory("resident memory after a restart", "residentBytes"),
  firstScan,
  scan,
  longRead("full scan with GROUP BY", "SELECT n, count(*), max(title) FROM items GROUP BY n"),
  longRead("join of the table with itself", "SELECT sum(a.n * b.n) FROM items a JOIN items b ON b.id = a.parent"),
  longWrite("building an index", ["CREATE INDEX by_title ON items(title)"], "DROP INDEX by_title"),
  longWrite(
    "building an FTS5 index",
    [
      "CREATE VIRTUAL TABLE search USING fts5(title, content=items, content_rowid=id)",
      "INSERT INTO search(search) VALUES('rebuild')",
    ],
    "DROP TABLE search",
  ),
  ...loadRows,
  memory("peak resident memory", "peakResidentBytes"),
];

export const clusterRows: readonly Row[] = [
  {
    name: "time without writes after the leader is killed",
    unit: " ms",
    isCold: true,
    async measure({ cluster }) {
      const { gapMs } = await failoverGap(cluster, "kill");
      if (!Number.isFinite(gapMs)) throw new Error("no write succeeded after the leader was killed");
      return gapMs;
    },
  },
  ...loadRows,
];
