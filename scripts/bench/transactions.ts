/** Measures interactive transactions beside PostgreSQL and `node:sqlite` in one paired run. See `usage`. */
import { execFileSync } from "node:child_process";
import { chmodSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import { messageOf, present } from "../../src/core/base/mod.ts";
import type { TransactionMode } from "../../src/core/client/mod.ts";
import { ClusterProcess } from "../../test/support/cluster-process.ts";
import { median, short } from "./report.ts";
import {
  type Client,
  libsqlClient,
  ownClient,
  postgresClient,
  type Server,
  sqliteClient,
  startPostgres,
} from "./transaction-clients.ts";
import { orders, type Run, transfers, transfersAmong200Tables, type Workload } from "./transaction-workloads.ts";

const usage = `npm run bench -- transactions OPTIONS
  --only PATTERN     measure only the rows that match this regular expression, such as "transfers, 1 client"
  --clients PATTERN  measure only the clients that match, such as "PostgreSQL|remote parallel"
  --turns N          turns of each client for each row (5)
  --turn-ms N        length of a turn (1000)
  --warm-up N        turns before those that count (3)
  --runtime NAME     package (on Node, the default), executable, or source (on Node, without a build)
  --nodes N          size of quolite's cluster (1)
  --flag=FLAG        pass a flag to quolite's nodes; may be repeated
  --dir DIR          keep the data on the disk of this directory (the temporary one)
`;

interface Row {
  readonly name: string;
  readonly workload: Workload;
  readonly callers: number;
  /** The application's own time after each statement. */
  readonly pauseMs?: number;
  /** Compares each client with itself on this workload, instead of with its rival. */
  readonly against?: Workload;
}

interface Contestant {
  readonly name: string;
  /** The contestant that it is compared with. */
  readonly rival?: string;
  readonly start?: (directory: string) => Promise<Server>;
  /** `place` is the server's URL, or a directory if there is no server. */
  readonly connect: (place: string) => Client | Promise<Client>;
  /** True if each caller needs a client of its own. */
  readonly isPerCaller?: boolean;
}

/** A contestant with its own database. */
interface Side {
  readonly contestant: Contestant;
  readonly workload: Workload;
  readonly server: Server | undefined;
  readonly clients: readonly [Client, ...Client[]];
  committed: number;
}

type Turn = Readonly<Record<"rate" | "commits" | "attempts" | "serverMs" | "clientMs", number>>;

const allRows: readonly Row[] = [
  { name: "transfers, 1 client", workload: transfers, callers: 1 },
  { name: "transfers, 16 clients", workload: transfers, callers: 16 },
  { name: "transfers, 16 clients, 1 ms pauses", workload: transfers, callers: 16, pauseMs: 1 },
  { name: "200 tables against two, 1 client", workload: transfersAmong200Tables, callers: 1, against: transfers },
  { name: "orders, 1 client", workload: orders, callers: 1 },
  { name: "orders, 16 clients, 1 ms pauses", workload: orders, callers: 16, pauseMs: 1 },
];

const modes: readonly TransactionMode[] = ["immediate", "parallel"];
const allContestants: readonly Contestant[] = [
  { name: "PostgreSQL", start: startPostgres, connect: postgresClient, isPerCaller: true },
  ...modes.map((mode) => ({
    name: `remote ${mode}`,
    rival: "PostgreSQL",
    start: startCluster,
    connect: async (url: string) => ownClient(await library.open({ url }), mode),
  })),
  { name: "libSQL", rival: "PostgreSQL", start: startCluster, connect: libsqlClient, isPerCaller: true },
  { name: "node:sqlite", connect: sqliteClient },
  ...modes.map((mode) => ({
    name: `embedded ${mode}`,
    rival: "node:sqlite",
    connect: async (dir: string) => ownClient(await library.open({ dir }), mode),
  })),
];

// A mistake in the options needs no stack trace.
process.setUncaughtExceptionCaptureCallback((error) => {
  console.error(`${messageOf(error)}\n\n${usage}`);
  process.exit(2);
});
const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    clients: { type: "string", default: "" },
    turns: { type: "string", default: "5" },
    "turn-ms": { type: "string", default: "1000" },
    "warm-up": { type: "string", default: "3" },
    runtime: { type: "string", default: "package" },
    nodes: { type: "string", default: "1" },
    flag: { type: "string", multiple: true, default: [] },
    dir: { type: "string", default: tmpdir() },
    help: { type: "boolean", default: false },
  },
});
if (values.help) {
  process.stdout.write(usage);
  process.exit(0);
}

function count(option: "turns" | "turn-ms" | "warm-up" | "nodes"): number {
  if (/^[1-9]\d*$/.test(values[option])) return Number(values[option]);
  throw new Error(`--${option}: expected a positive integer, found "${values[option]}"`);
}

function matching<T extends { readonly name: string }>(option: "only" | "clients", all: readonly T[]): readonly T[] {
  const found = all.filter(({ name }) => new RegExp(values[option], "i").test(name));
  if (found.length > 0) return found;
  throw new Error(`--${option}: "${values[option]}" matches none of:\n${all.map(({ name }) => name).join("\n")}`);
}

const [turns, turnMs, warmUpTurns, nodes] = [count("turns"), count("turn-ms"), count("warm-up"), count("nodes")];
const [rows, contestants] = [matching("only", allRows), matching("clients", allContestants)];
if (!["package", "executable", "source"].includes(values.runtime))
  throw new Error(`--runtime: expected package, executable or source, found "${values.runtime}"`);
const tempDir = mkdtempSync(join(values.dir, "quolite-bench-"));
process.setUncaughtExceptionCaptureCallback(null);
// PostgreSQL may run as another user.
chmodSync(tempDir, 0o711);
process.once("exit", () => rmSync(tempDir, { recursive: true, force: true, maxRetries: 5 }));
process.once("SIGINT", () => process.exit(130));
process.once("SIGTERM", () => process.exit(143));

const root = join(import.meta.dirname, "../..");
const npmRun = (script: string): unknown =>
  execFileSync("npm", ["run", "-s", script], { cwd: root, stdio: ["ignore", 2, 2] });
if (values.runtime !== "source") npmRun("build");
if (values.runtime === "executable") npmRun("compile");
if (values.runtime === "package") process.env.QUOLITE_NODE_PROGRAM = join(root, "dist/npm/main.js");
const library: typeof import("../../src/runtime/node/library.ts") = await import(
  join(root, values.runtime === "source" ? "src/runtime/node/library.ts" : "dist/npm/library.js")
);

async function startCluster(directory: string): Promise<Server> {
  const runtimes = Array.from({ length: nodes }, () => (values.runtime === "executable" ? "compiled" : "node"));
  const cluster = await ClusterProcess.form({ runtimes, tempDir: directory, flags: values.flag });
  return {
    url: (await cluster.leader()).url,
    cpuMs: () => cluster.up.reduce((sum, { server }) => sum + server.usage().cpuMs, 0),
    stop: () => cluster.end(),
  };
}

/** The open sides. They outlive a row if the next has the same workload, so that they stay warm. */
const sides = new Set<Side>();

async function openSide(contestant: Contestant, workload: Workload): Promise<void> {
  if ([...sides].some((side) => side.contestant === contestant && side.workload === workload)) return;
  const directory = mkdtempSync(join(tempDir, "data-"));
  const server = await contestant.start?.(directory);
  const place = server?.url ?? directory;
  const clients: [Client, ...Client[]] = [await contestant.connect(place)];
  while (contestant.isPerCaller && rows.some(({ callers }) => callers > clients.length))
    clients.push(await contestant.connect(place));
  const key = contestant.start === startPostgres ? "SERIAL PRIMARY KEY" : "INTEGER PRIMARY KEY AUTOINCREMENT";
  await clients[0].exec(workload.schema(key));
  sides.add({ contestant, workload, server, clients, committed: 0 });
}

async function closeSide(side: Side): Promise<void> {
  sides.delete(side);
  for (const client of side.clients) await client.close();
  await side.server?.stop();
}

const withPauses =
  (run: Run, pauseMs: number): Run =>
  async (...statement) =>
    pause(pauseMs, await run(...statement));

async function takeTurn({ callers, pauseMs }: Row, side: Side): Promise<Turn> {
  const { workload, server, clients } = side;
  let [commits, attempts] = [0, 0];
  const [serverMsBefore, usageBefore, startMs] = [server?.cpuMs() ?? 0, process.cpuUsage(), performance.now()];
  const call = async (client: Client): Promise<void> => {
    while (performance.now() - startMs < turnMs) {
      const work = workload.next();
      await client.transaction((run) => {
        attempts++;
        return work(pauseMs === undefined ? run : withPauses(run, pauseMs));
      });
      commits++;
    }
  };
  await Promise.all(Array.from({ length: callers }, (_, caller) => call(clients[caller] ?? clients[0])));
  const rate = (1000 * commits) / (performance.now() - startMs);
  const { user, system } = process.cpuUsage(usageBefore);
  side.committed += commits;
  return {
    rate,
    commits,
    attempts,
    serverMs: (server?.cpuMs() ?? 0) - serverMsBefore,
    clientMs: (user + system) / 1000,
  };
}

function verify({ contestant, workload, clients, committed }: Side): Promise<void> {
  return clients[0].transaction(async (run) => {
    const [found, violations] = [Number(await run(workload.committedSql)), Number(await run(workload.violationsSql))];
    if (found !== committed || violations !== 0)
      throw new Error(
        `${contestant.name}: expected ${committed} commits and no violation, found ${found} and ${violations}`,
      );
  });
}

function report(row: Row, results: readonly { readonly side: Side; readonly taken: readonly Turn[] }[]): void {
  console.log(`\n| ${row.name} | per second | ratio | conflicts | server CPU, ms | client CPU, ms |`);
  console.log("|---|---:|---:|---:|---:|---:|");
  for (const { side, taken } of results.filter((result) => result.side.workload === row.workload)) {
    const { name, rival } = side.contestant;
    const baseline = results.find(
      (other) => other.side !== side && other.side.contestant.name === (row.against ? name : rival),
    );
    const ratios = baseline?.taken.map(({ rate }, turn) => present(taken[turn], "all take each turn").rate / rate);
    const sum = (figure: keyof Turn): number => taken.reduce((total, turn) => total + turn[figure], 0);
    const cells = [
      name,
      short(median(taken.map(({ rate }) => rate))),
      ratios === undefined ? "" : `${median(ratios).toFixed(2)}× ${row.against ? "two tables" : rival}`,
      `${(100 * (1 - sum("commits") / sum("attempts"))).toFixed(1)} %`,
      side.server === undefined ? "" : (sum("serverMs") / sum("commits")).toFixed(2),
      (sum("clientMs") / sum("commits")).toFixed(2),
    ];
    console.log(`| ${cells.join(" | ")} |`);
  }
}

console.log(
  `quolite: ${values.runtime}; nodes: ${nodes}; clients: Node ${process.version}; turns: ${turns} of ${turnMs} ms`,
);
for (const row of rows) {
  const workloads = row.against === undefined ? [row.workload] : [row.workload, row.against];
  // For a comparison of two workloads, both sides start cold.
  for (const side of sides) if (side.workload !== row.workload || row.against) await closeSide(side);
  for (const contestant of contestants) for (const workload of workloads) await openSide(contestant, workload);
  const results = Array.from(sides, (side) => ({ side, taken: [] as Turn[] }));
  for (let turn = -warmUpTurns; turn < turns; turn++) {
    // The order alternates, so that a drift in the machine's speed favours nobody.
    for (const { side, taken } of turn % 2 === 0 ? results : results.toReversed()) {
      const measured = await takeTurn(row, side);
      if (turn >= 0) taken.push(measured);
    }
  }
  for (const side of sides) await verify(side);
  report(row, results);
}
for (const side of sides) await closeSide(side);
