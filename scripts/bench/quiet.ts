/** The tables of quiet nodes: the latency of a few requests a second, after a start and after a pause. */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:net";
import { setTimeout as pause } from "node:timers/promises";
import { execute, queryNumber } from "../../test/support/http-calls.ts";
import { type Contestant, type Settings, withSubjects } from "./contest.ts";
import { bodyOf, randomMark } from "./load.ts";
import { median, type Result, type Unit } from "./report.ts";
import { checkedRate, leaderUrl, type Subject } from "./rows.ts";

export interface QuietTable {
  readonly title: string;
  readonly nodes: number;
}

export const quietTables: readonly QuietTable[] = [
  { title: "one quiet node", nodes: 1 },
  { title: "three quiet nodes", nodes: 3 },
];

/** The time between two requests to the same contestant. */
const requestGapMs = 125;
const rowsPerOwner = 20;
const ownerCount = ({ tableRows }: Subject): number => Math.ceil(tableRows / rowsPerOwner);

/** Both statements have one parameter, from 1 to `keyMax`. Every correct answer contains `expected`. */
const read = {
  path: "/db/query?level=weak",
  sql: `SELECT * FROM items WHERE owner = ? ORDER BY id LIMIT ${rowsPerOwner}`,
  keyMax: ownerCount,
  expected: `"values":[[`,
};
const update: typeof read = {
  path: "/db/execute",
  sql: "UPDATE items SET n = n + 1 WHERE id = ?",
  keyMax: ({ tableRows }) => tableRows,
  expected: `"rows_affected":1`,
};

/** Lists the rows in the order in which a turn measures them. */
export function quietRows(pauseSeconds: number): readonly { readonly name: string; readonly unit: Unit }[] {
  const idle = `after ${pauseSeconds} s idle`;
  const names = ["read", "update"];
  return [
    ...[
      ...names.map((name) => `${name}s 1–20 after a start`),
      ...names.map((name) => `${name}s 21–100`),
      ...names.map((name) => `first ${name} ${idle}`),
      ...names.map((name) => `${name}s 2–21 ${idle}`),
    ].map((name) => ({ name, unit: " ms" as const })),
    { name: "first second of a burst", unit: "/s" },
  ];
}

async function fill(subject: Subject): Promise<void> {
  await execute(await leaderUrl(subject), [
    "CREATE TABLE items(id INTEGER PRIMARY KEY, owner INTEGER, n INTEGER, note TEXT)",
    `INSERT INTO items WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${subject.tableRows})
      SELECT i, 1 + i % ${ownerCount(subject)}, 0, printf('%.150c', 'x') FROM r`,
    "CREATE INDEX by_owner ON items(owner)",
  ]);
  // A linearizable read waits until the node has applied the rows.
  for (const { url } of subject.cluster.nodes)
    await queryNumber(url, "SELECT count(*) FROM items", "?level=linearizable");
}

/** Measures from opening a new connection to the last byte of the answer. Throws if the answer is wrong. */
function latencyMs(port: number, { path, sql, expected }: typeof read, key: number): Promise<number> {
  const body = bodyOf([sql, key]);
  const request = `POST ${path} HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\nContent-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  return new Promise((resolve, reject) => {
    let answer = "";
    const startedMs = performance.now();
    const socket = connect({ host: "127.0.0.1", port, noDelay: true }, () => socket.write(request));
    socket.on("data", (bytes: Buffer) => {
      const tookMs = performance.now() - startedMs;
      answer += bytes.toString("latin1");
      const [head = "", content = ""] = answer.split("\r\n\r\n");
      const length = /\r\ncontent-length: *(\d+)/i.exec(head)?.[1];
      if (length === undefined ? !answer.endsWith("\r\n0\r\n\r\n") : content.length < Number(length)) return;
      // The check ignores the framing, so that a chunk may end anywhere.
      if (content.replaceAll(/\r\n[\da-f]+\r\n/gi, "").includes(expected)) resolve(tookMs);
      socket.destroy();
    });
    socket.setTimeout(30_000, () => socket.destroy());
    socket.on("error", reject);
    socket.on("close", () => reject(new Error(`expected ${expected} in the answer, found ${answer.slice(0, 500)}`)));
  });
}

/** Exercises `latencyMs` on a server in this process, so that the client's cold code is not counted against a contestant. */
async function warmUpClient(): Promise<void> {
  const server = createServer((_, response) => response.end(read.expected)).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = server.address();
  if (address === null || typeof address === "string") throw new Error(`expected a port, found ${address}`);
  for (let key = 0; key < 1000; key++) await latencyMs(address.port, read, key);
  server.close();
}

/** Restarts all nodes, and returns the leader's port. */
async function restart({ cluster }: Subject): Promise<number> {
  await Promise.all(cluster.nodes.map((node) => node.stop()));
  await Promise.all(cluster.nodes.map((node) => node.start()));
  // Asking for the leader warms a node up a little, which a single node can be spared.
  return (cluster.nodes.length === 1 ? cluster.node(1) : await cluster.leader()).ports.http;
}

/** Returns each subject's figures in the order of `quietRows`. The subjects' requests interleave, and all share one pause. */
async function takeTurn(subjects: readonly Subject[], pauseSeconds: number): Promise<Map<Subject, readonly number[]>> {
  await warmUpClient();
  const sides = await Promise.all(
    subjects.map(async (subject) => ({ subject, port: await restart(subject), figures: [] as number[] })),
  );
  const measure = async (count: number): Promise<void> => {
    const series = [read, update].flatMap((kind) => sides.map((side) => ({ ...side, kind, timesMs: [] as number[] })));
    for (let round = 0; round < count; round++)
      for (const { subject, port, kind, timesMs } of series) {
        await pause(requestGapMs / sides.length);
        timesMs.push(await latencyMs(port, kind, 1 + randomInt(kind.keyMax(subject))));
      }
    for (const { figures, timesMs } of series) figures.push(median(timesMs));
  };
  await measure(20);
  await measure(80);
  await pause(pauseSeconds * 1000);
  await warmUpClient();
  await measure(1);
  await measure(20);
  for (const { subject, figures } of sides) {
    const burst = {
      path: read.path,
      body: bodyOf([read.sql, randomMark]),
      randomMax: ownerCount(subject),
      clients: 16,
    };
    figures.push(await checkedRate({ ...subject, turnSeconds: 1 }, burst, read.expected));
  }
  return new Map(sides.map(({ subject, figures }) => [subject, figures]));
}

/** Measures all tables at the same time, and returns the rows of each. Progress goes to stderr. */
export function runQuiet(
  tables: readonly QuietTable[],
  contestants: readonly Contestant[],
  { pauseSeconds, ...settings }: Settings & { readonly pauseSeconds: number },
): Promise<readonly (readonly Result[])[]> {
  const entries = tables.flatMap(({ nodes }) => contestants.map((contestant) => ({ ...contestant, nodes })));
  return withSubjects(entries, settings, async (subjects) => {
    for (const subject of subjects) await fill(subject);
    const turns: Map<Subject, readonly number[]>[] = [];
    for (let turn = 0; turn < settings.turns; turn++) {
      console.error(`quiet nodes: turn ${turn + 1} of ${settings.turns}`);
      turns.push(await takeTurn(turn % 2 === 0 ? subjects : subjects.toReversed(), pauseSeconds));
    }
    return tables.map(({ nodes }) =>
      quietRows(pauseSeconds).map((row, place) => ({
        ...row,
        turns: subjects
          .filter(({ cluster }) => cluster.nodes.length === nodes)
          .map((subject) => turns.map((figures) => figures.get(subject)?.[place] ?? Number.NaN)),
      })),
    );
  });
}
