/** Transfers to and from a node over 256 kbit/s, each of which lasts longer than its timeout. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { eventually, idleCluster } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { linkOf } from "../../support/slow-link.ts";
import { newLink } from "../clustering/slow-links.ts";
import { fileOf } from "../files/application-files.ts";

type Runtime = Parameters<typeof commandFor>[0];

const transferMsMax = 300_000;
const blobTable = (bytes: number): string => `CREATE TABLE t(a); INSERT INTO t VALUES (randomblob(${bytes}))`;
const slowAddress = (port: number | string): Promise<string> =>
  newLink(linkOf(256_000, 600)).addressOf(Number(port), "outside");

function fileWith(text: string): string {
  const file = join(workspace(), "file");
  writeFileSync(file, text);
  return file;
}

/** Starts a bucket or webhook behind a slow link. It serves `stored`, and records the size of each upload, or 0 if it broke off. */
async function distantService(stored?: Uint8Array) {
  const uploads: number[] = [];
  const server = createServer(async (request, response) => {
    if (request.method === "PUT" || request.method === "POST") {
      const { length } = await buffer(request).catch(() => []);
      if (!request.url?.endsWith("/quolite-backup-probe")) uploads.push(length);
      response.writeHead(200, { etag: '"1"' }).end();
    } else response.writeHead(stored ? 200 : 404, { etag: '"1"', "content-length": stored?.length ?? 0 }).end(stored);
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const endpoint = `http://${await slowAddress(port)}`;
  const keys = { access_key_id: "a", secret_access_key: "b" };
  const sub = { endpoint, ...keys, region: "r", bucket: "b", path: "db", force_path_style: true };
  const firstUpload = async (): Promise<number | undefined> => {
    await eventually(() => expect(uploads).not.toEqual([]), transferMsMax);
    return uploads[0];
  };
  return { endpoint, bucket: { type: "s3", sub }, firstUpload };
}

async function expectCounters(url: string, counters: RegExp): Promise<void> {
  await eventually(async () => expect(await (await fetch(`${url}/debug/vars`)).text()).toMatch(counters));
}

async function backup(runtime: Runtime): Promise<void> {
  const { bucket, firstUpload } = await distantService();
  const flags = ["-auto-backup", fileWith(JSON.stringify({ ...bucket, interval: "1s" }))];
  const { url } = await startNode(runtime, undefined, flags);
  await post(url, "/db/execute?transaction", blobTable(4_200_000).split(";"));
  expect(await firstUpload()).toBeGreaterThan(4_200_000);
  await expectCounters(url, /"num_uploads_ok": ?1/);
}

async function restore(runtime: Runtime): Promise<void> {
  const { bucket } = await distantService(fileOf(blobTable(1_000_000)));
  const node = (await idleCluster([runtime])).node(1);
  await node.start(["-auto-restore", fileWith(JSON.stringify(bucket))], transferMsMax);
  expect(await post(node.url, "/db/query", ["SELECT length(a) FROM t"])).toContain("[[1000000]]");
}

async function webhook(runtime: Runtime): Promise<void> {
  const { endpoint, firstUpload } = await distantService();
  const { url } = await startNode(runtime, undefined, ["-cdc-config", fileWith(JSON.stringify({ endpoint }))]);
  await post(url, "/db/execute?transaction", blobTable(400_000).split(";"));
  expect(await firstUpload()).toBeGreaterThan(400_000);
  await expectCounters(url, /"num_events_tx_ok": ?[1-9]/);
}

async function shell(runtime: Runtime, url: string): Promise<void> {
  const [, port = ""] = (await slowAddress(new URL(url).port)).split(":");
  const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  const running = promisify(execFile)(program, [...args, "sql", "-H", "127.0.0.1", "-p", port]);
  running.child.stdin?.end(`SELECT length('${"x".repeat(1_100_000)}') AS n;\n`);
  expect((await running).stdout).toContain("1100000");
}

/** Sends a statement, and then expects the connection to serve another. */
async function webSocket(url: string, sql: string): Promise<void> {
  const socket = new WebSocket(`ws://${await slowAddress(new URL(url).port)}`, "hrana2");
  const closed = once(socket, "close");
  const ask = async (message: object): Promise<string> => {
    socket.send(JSON.stringify(message));
    const [{ data }] = await Promise.race([once(socket, "message"), closed]);
    return data === undefined ? "closed" : JSON.parse(data).type;
  };
  await once(socket, "open");
  await ask({ type: "hello", jwt: null });
  const executions = [sql, "SELECT 1"].map((text) => ({ type: "execute", stmt: { sql: text, want_rows: true } }));
  for (const request of [{ type: "open_stream" }, ...executions])
    expect(await ask({ type: "request", request_id: 1, request: { ...request, stream_id: 1 } })).toBe("response_ok");
  socket.close();
}

test.for(["node", "bun", "deno"] as const)(
  "a backup, a restore, the webhook, the shell and WebSockets outlast their timeouts on a slow link, on %s",
  { timeout: 2 * transferMsMax },
  async (runtime) => {
    const { url } = await startNode(runtime);
    await Promise.all([
      backup(runtime),
      restore(runtime),
      webhook(runtime),
      shell(runtime, url),
      webSocket(url, "SELECT hex(zeroblob(1200000))"),
      webSocket(url, `SELECT length('${"x".repeat(2_400_000)}') AS n`),
    ]);
  },
);
