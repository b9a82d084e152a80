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

const endless = "WITH RECURSIVE c(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM c) SELECT max(n) FROM c";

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

variant(
  "in an overlapping deployment, the new node ships its writes to the replica once the old node stops",
  async () => {
    const { owner, has, flags } = await startOwner();
    const next = await startNode("bun", undefined, flags);
    await insert(next, "second-row");
    expect(await Promise.all([next.end("SIGTERM"), owner.end("SIGTERM")])).toEqual([0, 0]);
    expect(has("second-row")).toBe(true);
  },
);

variant(
  "in an overlapping deployment, a new node without writes restores the old node's last ones before it continues",
  async () => {
    const { owner, has, flags } = await startOwner();
    await fetch(`${owner.url}/db/leases`, { method: "POST", body: '{"ttl":"2s","name":"nightly-job"}' });
    await eventually(() => expect(has("nightly-job")).toBe(true));
    const next = await startNode("bun", undefined, flags);
    // The end of the restored lease changes the new node's database, but is no client's write.
    const leases = () => post(next.url, "/db/query", ["SELECT count(*) FROM quolite_leases"]);
    await eventually(async () => expect(await leases()).toContain("[[0]]"));
    await insert(owner, "late-row");
    expect(await owner.end("SIGTERM")).toBe(0);
    await eventually(async () => expect(await post(next.url, "/db/query", ["SELECT a FROM t"])).toContain("late-row"));
    await insert(next, "second-row");
    await shipped(next);
    expect([has("late-row"), has("second-row")]).toEqual([true, true]);
    expect(next.output).not.toContain("without the last changes");
  },
);

variant("a new node lets an open transaction end before it restores the old node's last writes", async () => {
  const { owner, flags } = await startOwner();
  const next = await startNode("bun", undefined, flags);
  const execute = async (baton: string | null, sql: string) => {
    const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
    const text = await (await fetch(`${next.url}/v2/pipeline`, { method: "POST", body })).text();
    expect(text).toContain('"type":"ok"');
    return JSON.parse(text).baton;
  };
  let baton = await execute(await execute(null, "BEGIN IMMEDIATE"), "INSERT INTO t VALUES ('undone-row')");
  await insert(owner, "late-row");
  expect(await owner.end("SIGTERM")).toBe(0);
  await eventually(async () => {
    baton = await execute(baton, "SELECT 1");
    expect(next.output).toContain("waiting for a transaction");
  }, 4_000);
  await execute(baton, "ROLLBACK");
  await eventually(async () => expect(await post(next.url, "/db/query", ["SELECT a FROM t"])).toContain("late-row"));
});

variant("a write that is queued while a new node restores again is applied to the restored data", async () => {
  const { owner, flags } = await startOwner();
  const next = await startNode("bun", undefined, flags);
  const rows = () => post(next.url, "/db/query", ["SELECT a FROM t"]);
  await insert(owner, "late-row");
  // The restore refuses requests, and then waits for this one.
  const reading = post(next.url, "/db/query?db_timeout=3s", [endless]);
  expect(await owner.end("SIGTERM")).toBe(0);
  await eventually(async () => expect(await rows()).toContain("not open"));
  await post(next.url, "/db/execute?queue&noleader", ["INSERT INTO t VALUES ('queued-row')"]);
  await reading;
  await eventually(async () => expect(await rows()).toContain('["late-row"],["queued-row"]'));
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
  "a second node can't ship to a replica whose owner is running, and exits with 1 if it has unshipped writes",
  async () => {
    const { owner, has, flags } = await startOwner();
    const [reader, drill] = await Promise.all([startNode("bun", undefined, flags), startNode("bun", undefined, flags)]);
    await insert(drill, "drill-row");
    await eventually(async () => expect((await statusOf(drill)).error).toContain("is still running"));
    expect(await metricsOf(drill)).toMatch(/^quolite_shipping_stopped 1$/m);
    expect(await metricsOf(owner)).toMatch(/^quolite_shipping_stopped 0$/m);
    expect(await Promise.all([reader.end("SIGTERM"), drill.end("SIGTERM")])).toEqual([0, 1]);
    expect(drill.output).toMatch(/lacks the changes since .*, and this node stops/);
    await insert(owner, "owner-row");
    await shipped(owner);
    expect([has("owner-row"), has("drill-row")]).toEqual([true, false]);
  },
);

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

test("the calls of an embedded database wait while it restores again", async () => {
  const { owner, replica } = await startOwner();
  const db = await open({ dir: workspace(), restoreFrom: replica, replicate: replica });
  onTestFinished(() => db.close());
  const lateRow = async (): Promise<unknown> => {
    for await (const rows of db.live("SELECT a FROM t WHERE a = 'late-row'")) if (rows.length > 0) return rows;
    return null;
  };
  const watchedEarly = lateRow();
  await insert(owner, "late-row");
  // The restore refuses requests, and then waits for this one.
  const blocker = new AbortController();
  db.query(endless, { signal: blocker.signal }).catch(() => undefined);
  expect(await owner.end("SIGTERM")).toBe(0);
  await eventually(async () => expect((await db.fetch("/readyz")).status).toBe(503));
  const calls = Promise.all([
    watchedEarly,
    lateRow(),
    db.execute("INSERT INTO t VALUES ('one')"),
    db.execute("INSERT INTO t VALUES ('two')"),
    db.transaction((tx) => tx.query("SELECT 1")),
    db.import("people", "name\nAda\n"),
    db.lock("job").then((lock) => lock.release()),
    db.databases.create("acme"),
  ]);
  const aborted = db.execute("INSERT INTO t VALUES ('aborted')", { signal: AbortSignal.timeout(20) });
  await expect(aborted).rejects.toMatchObject({ name: "TimeoutError" });
  blocker.abort();
  expect((await calls).slice(0, 2)).toEqual([[{ a: "late-row" }], [{ a: "late-row" }]]);
  expect((await db.query("SELECT a FROM t")).map(({ a }) => a)).toEqual(["first-row", "late-row", "one", "two"]);
});
