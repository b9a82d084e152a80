/**
 * Lets clients ask a small node for more memory than it has. It may refuse them, but it must live and answer others.
 * `npm run stress -- greedy-clients [--runtime compiled] [--memory 128] [--only bodies,sorts] [--body 2000000] [--program dist/quolite] [--flag=-http-conns-max=100]`
 * `--body` is the length of long bodies, up to `-http-body-max`. Exits with 1 if the system kills the node, or an honest request fails. Needs Linux with cgroups, and root.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { Crowd } from "../../test/support/crowd-clients.ts";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";
import { skip } from "../check/steps.ts";
import { numbers, tenantTrials } from "./greedy-tenants.ts";

const { values } = parseArgs({
  options: {
    runtime: { type: "string", default: "compiled" },
    memory: { type: "string", default: "128" },
    only: { type: "string" },
    body: { type: "string", default: "2000000" },
    program: { type: "string", default: "dist/quolite" },
    flag: { type: "string", multiple: true, default: [] },
  },
});
const runtime = runtimeNamed(values.runtime);
const memoryBytes = Number(values.memory) * 1024 * 1024;
const only = values.only?.split(",");

const group = MemoryGroup.create(memoryBytes);
if (group === null) skip("this machine can't limit a group's memory, so nothing was tried");
const tempDir = mkdtempSync(join(tmpdir(), "quolite-greedy-"));
const server = await ServerProcess.start({
  runtime,
  dir: join(tempDir, "data"),
  flags: values.flag,
  binary: values.program,
  under: group.under,
});
const agent = new Agent({ keepAlive: false });
const pause = (delayMs: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, delayMs));

/** Part of an answer that a client reads. */
type Reading = "whole" | "head";

/** Sends a POST. Resolves to what became of it in a word or two. `head`: leaves the answer unread for three seconds. */
function post(path: string, body: string | Buffer, reading: Reading = "whole", method = "POST"): Promise<string> {
  return new Promise((resolve) => {
    const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body) };
    const sent = request(`${server.url}${path}`, { method, agent, headers }, (answer) => {
      const status = String(answer.statusCode);
      answer.on("error", () => resolve(`${status} cut off`));
      if (reading === "head") {
        pause(3_000).then(() => {
          sent.destroy();
          resolve(`${status} unread`);
        });
        return;
      }
      let start = "";
      answer.on("data", (bytes: Buffer) => {
        if (start.length < 400) start += bytes.toString("latin1", 0, 400);
      });
      answer.on("end", () => resolve(`${status}${/"(?:error|message)":"([^"]{0,80})/.exec(start)?.[0] ?? ""}`));
    });
    sent.on("error", () => resolve("cut off"));
    sent.end(body);
  });
}

/** Lets clients do the same at once, `rounds` times each. Returns the outcomes with their numbers. */
async function clients(count: number, rounds: number, ask: (client: number) => Promise<string>): Promise<string> {
  const outcomes = new Map<string, number>();
  const act = async (client: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      const outcome = await ask(client);
      outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
    }
  };
  await Promise.all(Array.from({ length: count }, (_, client) => act(client)));
  return [...outcomes].map(([outcome, times]) => `${times}x ${outcome}`).join(", ");
}

const sql = (...statements: readonly string[]): string => JSON.stringify(statements);
const rows = 200_000;
const fill = `${numbers(rows)} INSERT INTO big(text) SELECT printf('%0100d', i) FROM n`;
const pages = (bytes: number): string => `${numbers(bytes / 4096)} INSERT INTO t(a) SELECT zeroblob(3900) FROM n`;
const plainRead = `POST /db/query HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\nContent-Length: 12\r\n\r\n["SELECT 1"]`;
const oneByteChunks = `${"1\r\n \r\n".repeat(50_000)}0\r\n\r\n`;

/** Sends the same request, or the beginning of one, through many connections, and waits. */
async function stall(text: string): Promise<string> {
  const crowd = await Crowd.gather(server.port, 1_000);
  const { statuses } = await crowd.ask(() => text, 1, 5_000, 1_000);
  const { size } = crowd;
  crowd.leave();
  return `${size} of 1000 stayed, ${JSON.stringify(statuses)}`;
}

const backup = async (path: string): Promise<Buffer> =>
  Buffer.from(await (await fetch(`${server.url}/db/backup${path}`)).arrayBuffer());

/** Returns a body of the length `--body` with as many items as fit. */
function filled(start: string, item: (number: number) => string, end: string): Buffer {
  const body = Buffer.alloc(Number(values.body));
  let length = body.write(start);
  for (let number = 0; length < body.length - 200; number++) length += body.write(item(number), length);
  return body.subarray(0, length + body.write(end, length));
}

const customer = (number: number): string => `customer ${String(number).padStart(7, "0")}`;
const inserts = (): Buffer =>
  filled("[", (number) => `["INSERT INTO t(a,b) VALUES(?,?)","${customer(number)}",${1_000_000 + number}],`, '""]');
const dump = (start: string, end: string): Buffer =>
  filled(start, (number) => `INSERT INTO t VALUES('${customer(number)}',${number});\n`, end);
const once = (path: string, body: Buffer): Promise<string> => clients(1, 1, () => post(path, body));

/** Behaviour of the clients, by name. */
const trials: Readonly<Record<string, () => Promise<string>>> = {
  connections: async () => {
    const crowd = await Crowd.gather(server.port, 5_000);
    const { statuses } = await crowd.ask(() => plainRead, 3, 20_000, 1_000);
    const { size } = crowd;
    crowd.leave();
    return `${size} of 5000 stayed, ${JSON.stringify(statuses)}`;
  },
  // Requests that never end.
  heads: () => stall(`POST /db/query HTTP/1.1\r\nHost: x\r\nX-Long: ${"x".repeat(60_000)}`),
  starts: () => stall(`POST /db/query HTTP/1.1\r\nHost: x\r\nContent-Length: 65000\r\n\r\n["${"x".repeat(60_000)}`),
  // Complete requests that are costly to parse.
  chunks: () => stall(`POST /db/query HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n${oneByteChunks}`),
  rows: () => clients(1, 1, () => post("/db/execute", sql(fill))),
  bodies: () => {
    const body = sql(`SELECT length('${"x".repeat(Number(values.body) - 100)}')`);
    return clients(64, 2, () => post("/db/query", body));
  },
  writes: () => {
    const body = sql(`INSERT INTO blobs VALUES('${"x".repeat(2_000_000)}')`);
    return clients(64, 2, () => post("/db/execute", body));
  },
  queued: () => {
    const body = sql(`INSERT INTO blobs VALUES('${"x".repeat(1_000_000)}')`);
    return clients(64, 4, () => post("/db/execute?queue", body));
  },
  bulk: () => once("/db/execute?transaction", inserts()),
  "bulk-queued": () => once("/db/execute?queue&wait&timeout=5m", inserts()),
  "bulk-libsql": () => {
    const step = (number: number): string =>
      `{"stmt":{"sql":"INSERT INTO t(a) VALUES(?)","args":[{"type":"text","value":"${customer(number)}"}]}},`;
    return once("/v1/batch", filled('{"batch":{"steps":[', step, '{"stmt":{"sql":"SELECT 1"}}]}}'));
  },
  "errors-libsql": () =>
    once(
      "/v1/batch",
      filled('{"batch":{"steps":[', () => '{"stmt":{"sql":"x"}},', '{"stmt":{"sql":"x"}}]}}'),
    ),
  empty: () =>
    once(
      "/db/execute",
      filled("[", () => '"",', '""]'),
    ),
  "empty-reads": () =>
    once(
      "/db/query",
      filled("[", () => '"",', '""]'),
    ),
  errors: () =>
    once(
      "/db/execute",
      filled("[", () => '"x",', '""]'),
    ),
  parameters: () =>
    once(
      "/db/execute",
      filled('[["INSERT INTO t(a) VALUES(?)"', () => ",1", "]]"),
    ),
  names: () =>
    once(
      "/db/execute",
      filled('[["INSERT INTO t(a) VALUES(:a)",{', (number) => `"a${number}":1,`, '"a":1}]]'),
    ),
  dump: () => once("/db/load", dump("BEGIN;\n", "COMMIT;\n")),
  "bare-dump": () => once("/db/load", dump("", "")),
  "one-insert": () =>
    once(
      "/db/load",
      filled("INSERT INTO t VALUES", (number) => `('${customer(number)}',${number}),`, "(1,1);"),
    ),
  unread: () => clients(300, 1, () => post("/db/query", sql("SELECT * FROM big"), "head")),
  texts: () =>
    clients(32, 3, (client) =>
      post(
        "/db/query",
        sql(client % 2 ? "SELECT hex(zeroblob(30000000))" : "SELECT length(group_concat(text)) FROM big"),
      ),
    ),
  results: () =>
    clients(4, 1, () => post("/db/execute", sql("UPDATE big SET text = text || 'x' WHERE id < 150000 RETURNING text"))),
  sorts: () =>
    clients(16, 2, () => post("/db/query", sql("SELECT count(*) FROM (SELECT text, count(*) FROM big GROUP BY text)"))),
  transaction: () =>
    clients(2, 1, () => post("/db/execute?transaction", sql(fill, fill, "UPDATE big SET text = text || 'y'"))),
  vacuum: () => clients(1, 1, () => post("/db/execute", sql("VACUUM"))),
  backups: async () => {
    const sizes = await Promise.all(Array.from({ length: 8 }, async () => (await backup("")).length));
    return `${sizes.length} of ${Math.round((sizes[0] ?? 0) / 1e6)} MB`;
  },
  loading: async () => {
    const file = await backup("");
    return clients(2, 1, () => post("/db/load", file));
  },
  "unread-writes": () => {
    const body = sql(`INSERT INTO t(a) VALUES(1) RETURNING hex(zeroblob(${Math.floor(Number(values.body) / 9)}))`);
    return clients(Math.min(900, Math.floor(6e9 / Number(values.body))), 1, () => post("/db/execute", body, "head"));
  },
  watches: () =>
    clients(500, 1, (client) => post(`/db/watch?q=SELECT+${client},hex(zeroblob(400000))`, "", "head", "GET")),
  "huge-transaction": () => post("/db/execute", sql(pages(20 * memoryBytes))),
  "old-snapshot": async () => {
    const stream = await post("/v3/pipeline", '{"requests":[{"type":"execute","stmt":{"sql":"BEGIN"}}]}');
    const rewrite = sql("DELETE FROM t", pages(memoryBytes / 4).replace("zeroblob", "randomblob"));
    return `${stream}, ${await clients(1, 40, () => post("/db/execute", rewrite))}`;
  },
  ...tenantTrials({ port: server.port, memoryBytes, bodyBytes: Number(values.body), post, clients }),
};

const unknown = only?.find((name) => !(name in trials));
if (unknown !== undefined) {
  console.log(`there is no trial "${unknown}"; the trials are: ${Object.keys(trials).join(", ")}`);
  process.exitCode = 1;
}

let mostBytes = 0;
const watch = setInterval(() => {
  mostBytes = Math.max(mostBytes, group.privateBytes);
}, 20);
try {
  console.log(`${runtime} with ${values.memory} MB`);
  const tables = ["big(id INTEGER PRIMARY KEY, text TEXT)", "blobs(text TEXT)", "t(a, b)"];
  await execute(
    server.url,
    tables.map((table) => `CREATE TABLE ${table}`),
  );
  for (const name of ["greedy", "modest"]) await post(`/databases/${name}`, "{}");
  await execute(server.url, ["CREATE TABLE t(a)"], "?db=greedy");
  for (const [name, trial] of Object.entries(trials)) {
    if (only !== undefined && !only.includes(name)) continue;
    mostBytes = 0;
    const startedMs = performance.now();
    const outcome = await trial();
    const tookS = (performance.now() - startedMs) / 1000;
    const megabytes = (bytes: number): string => `${(bytes / 2 ** 20).toFixed(0).padStart(4)} MB`;
    await pause(1_000);
    const memory = `${megabytes(mostBytes)}, then ${megabytes(group.privateBytes)}`;
    console.log(`${name.padEnd(12)}${memory}  ${tookS.toFixed(1)} s  ${outcome}`);
    // An honest client.
    await execute(server.url, ["CREATE TABLE IF NOT EXISTS big(id INTEGER PRIMARY KEY, text TEXT)"]);
    await queryNumber(server.url, "SELECT count(*) FROM blobs");
  }
  console.log("it lived");
} catch (error) {
  console.log(`failed: ${error instanceof Error ? error.message : error}`);
  // The system may still be ending it.
  await pause(500);
  console.log(server.isOver ? `the node has ended:\n${server.output}` : "the node lives");
  process.exitCode = 1;
} finally {
  clearInterval(watch);
  await server.end("SIGKILL");
  rmSync(tempDir, { recursive: true, force: true });
  group.remove();
}
