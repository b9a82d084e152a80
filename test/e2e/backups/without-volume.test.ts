import { readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ticketMs } from "../../../src/core/client/protocol/mod.ts";
import { eventually, later } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/packaged-library.ts";
import type { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { restore } from "./restore-command.ts";

const statusOf = async ({ url }: ServerProcess) =>
  (await (await fetch(`${url}/status?key=replication`)).json()) as Record<string, unknown>;
const metricsOf = async ({ url }: ServerProcess) => (await fetch(`${url}/metrics`)).text();

async function insert(server: ServerProcess, value: string): Promise<void> {
  const statements = ["CREATE TABLE IF NOT EXISTS t (a)", ["INSERT INTO t VALUES (?)", value]];
  expect(await post(server.url, "/db/execute?transaction", statements)).not.toContain("error");
}

const shipped = (server: ServerProcess): Promise<void> =>
  eventually(async () => {
    const status = await statusOf(server);
    expect([status.shipping, status.lacks_since]).toEqual([true, undefined]);
  });

/** Starts the first node of a replica, and returns the flags of its successors. */
async function startOwner() {
  const replica = `file://${workspace()}/replica`;
  const owner = await startNode("bun", undefined, ["-replicate", replica]);
  await insert(owner, "first-row");
  await shipped(owner);
  const has = (value: string): boolean => {
    const output = join(workspace(), "out.db");
    expect(restore("bun", "-o", output, replica).status).toBe(0);
    return readFileSync(output).includes(value);
  };
  return { owner, replica, has, flags: ["-restore-from", replica, "-replicate", replica] };
}

test.each(runtimesFor("bun"))(
  "a node without a persistent volume takes over the replica after its predecessor stops or crashes, on %s",
  async (runtime) => {
    const { owner, flags } = await startOwner();
    let server = owner;
    for (const signal of ["SIGTERM", "SIGKILL"] as const) {
      await server.end(signal);
      server = await startNode(runtime, undefined, flags);
      expect(await statusOf(server)).toMatchObject({ shipping: true });
      expect(server.output.includes("may still be running")).toBe(signal === "SIGKILL");
      expect(server.output).not.toContain("without the last changes");
      await insert(server, `after ${signal}`);
      await shipped(server);
    }
    expect(await server.end("SIGTERM")).toBe(0);
    const { url } = await startNode(runtime, undefined, flags);
    expect(await post(url, "/db/query", ["SELECT a FROM t"])).toContain(
      '[["first-row"],["after SIGTERM"],["after SIGKILL"]]',
    );
  },
);

test("in an overlapping deployment, the new node refuses writes until it has the old node's last ones", async () => {
  const { owner, has, flags } = await startOwner();
  const dir = join(workspace(), "data");
  // A container may restart within its pod, and keep its disk.
  await (await startNode("bun", dir, flags)).end("SIGKILL");
  const next = await startNode("bun", dir, flags);
  const write = JSON.stringify(["INSERT INTO t VALUES ('refused-row')"]);
  const pipeline = JSON.stringify({ requests: [{ type: "execute", stmt: { sql: "BEGIN IMMEDIATE" } }] });
  const backup = await (await fetch(`${next.url}/db/backup`)).bytes();
  const attempts = [
    ["/db/execute", write],
    ["/db/execute?queue", write],
    ["/db/request", write],
    ["/v2/pipeline", pipeline],
    ["/db/load", "DELETE FROM t"],
    ["/db/load", backup],
    ["/boot", backup],
    ["/db/leases", '{"ttl":"2s"}'],
  ] as const;
  const answers = attempts.map(async ([path, body]) => {
    const headers = body === write ? { "content-type": "application/json" } : {};
    const response = await fetch(`${next.url}${path}`, { method: "POST", headers, body });
    return `${path}: ${response.status} ${await response.text()}`;
  });
  for (const answer of await Promise.all(answers))
    expect(answer).toMatch(/: 503 .*accepts no writes.*is still running/);
  expect((await fetch(`${next.url}/readyz`)).status).toBe(200);
  expect(await post(next.url, "/db/query", ["SELECT a FROM t"])).toContain('[["first-row"]]');
  expect(await metricsOf(next)).toMatch(/^quolite_shipping_stopped 1$/m);
  expect(await metricsOf(owner)).toMatch(/^quolite_shipping_stopped 0$/m);

  await insert(owner, "late-row");
  expect(await owner.end("SIGTERM")).toBe(0);
  await insert(next, "second-row");
  expect(await next.end("SIGTERM")).toBe(0);
  expect(["late-row", "second-row", "refused-row"].map(has)).toEqual([true, true, false]);
  expect(next.output).not.toContain("without the last changes");
});

test("-replicate-stop-timeout ends a stopping node's attempts to ship", async () => {
  const { owner, replica, flags } = await startOwner();
  await owner.end("SIGTERM");
  const next = await startNode("bun", undefined, [...flags, "-replicate-stop-timeout", "300ms"]);
  const dir = replica.slice("file://".length);
  renameSync(dir, `${dir}.away`);
  writeFileSync(dir, "");
  await insert(next, "lost-row");
  const ended = next.end("SIGTERM");
  await eventually(() => expect(next.output).toContain("and this node stops"), 5_000);
  expect(await ended).toBe(1);
});

variant(
  "a write through a proxy waits for the successor of the very first node, which had no -restore-from",
  async () => {
    const { owner, flags } = await startOwner();
    let target: string | null = owner.url;
    const refused = Promise.withResolvers<void>();
    const proxy: typeof fetch = async (url, init) => {
      if (target !== null) return fetch(String(url).replace(owner.url, target), init);
      refused.resolve();
      return new Response("<h1>Bad Gateway</h1>", { status: 502 });
    };
    const db = await open({ url: owner.url, fetch: proxy });
    onTestFinished(() => db.close());
    await db.execute("INSERT INTO t VALUES ('before')");
    target = null;
    await Promise.all([owner.end("SIGTERM"), later(ticketMs + 50)]);
    const write = db.execute("INSERT INTO t VALUES ('meanwhile')");
    await refused.promise;
    target = (await startNode("bun", undefined, flags)).url;
    await write;
    expect(await db.query("SELECT a FROM t")).toEqual([{ a: "first-row" }, { a: "before" }, { a: "meanwhile" }]);
  },
);
