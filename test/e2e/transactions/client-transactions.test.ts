/** The remote client's transactions: its WebSocket, the fallback to HTTP, and the mode `parallel`. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Database, RemoteOptions, Transaction } from "../../../src/core/client/mod.ts";
import { open } from "../../../src/runtime/web/client.ts";
import { idleCluster, sharedCluster, startCluster, threeNodes } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { packageDir } from "../../support/installed-package.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";
import { firstInCi } from "../../support/variants.ts";

const shared = sharedCluster(["bun"]);
const schema = "DROP TABLE IF EXISTS foo; CREATE TABLE foo(n); INSERT INTO foo VALUES(0)";
const increment = (on: Transaction) => on.execute("UPDATE foo SET n = n + 1");
const stored = async (on: Transaction) => (await on.query<{ n: number }>("SELECT n FROM foo"))[0]?.n;

async function opened(options: RemoteOptions): Promise<Database> {
  const db = await open({ schema, ...options });
  onTestFinished(() => db.close());
  return db;
}

/** Starts a proxy that counts handshakes and HTTP pipelines. With `diesAtResponse`, it ends instead of passing one on. */
async function proxyTo(node: MemberProcess, changeHandshake = (text: string) => text) {
  const port = await freePort();
  const proxy = { url: `http://127.0.0.1:${port}`, upgrades: 0, posts: 0, diesAtResponse: false };
  const sockets: Socket[] = [];
  const end = (): void => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connect(node.ports.http, "127.0.0.1").setNoDelay();
    sockets.push(client, upstream);
    client.on("error", () => undefined).on("close", () => upstream.destroy());
    upstream.on("error", () => undefined).on("close", () => client.end());
    upstream.on("data", (bytes) => (proxy.diesAtResponse ? end() : client.write(bytes)));
    client.on("data", (bytes) => {
      const text = bytes.toString("latin1");
      const isUpgrade = text.startsWith("GET /v3/pipeline");
      if (isUpgrade) proxy.upgrades++;
      if (text.startsWith("POST /v3/pipeline")) proxy.posts++;
      upstream.write(isUpgrade ? changeHandshake(text) : bytes);
    });
  });
  await once(server.listen(port, "127.0.0.1"), "listening");
  onTestFinished(end);
  return proxy;
}

/** Runs statements until one of them needs no HTTP request. */
async function untilOnSocket(proxy: { readonly posts: number }, tx: Transaction): Promise<void> {
  for (let before = -1; before !== proxy.posts; await tx.query("SELECT 1")) {
    before = proxy.posts;
    expect(before).toBeLessThan(5_000);
  }
}

test("the client upgrades a transaction to a WebSocket, and COMMIT applies once if that socket drops", async () => {
  const node = shared.cluster.node(1);
  const proxy = await proxyTo(node);
  const db = await opened({ url: [proxy.url, node.url] });
  await db.transaction(async (tx) => {
    await untilOnSocket(proxy, tx);
    await increment(tx);
    proxy.diesAtResponse = true;
  });
  expect(await stored(db)).toBe(1);
});

test("an optimistic (parallel) transaction retries after a conflict, and takes the write lock after three conflicts", async () => {
  const db = await opened({ url: shared.cluster.node(1).url });
  let [runs, other]: [number, Promise<unknown> | null] = [0, null];
  const double = async (tx: Transaction): Promise<number> => {
    const n = Number(await stored(tx));
    other = increment(db);
    if (++runs !== 4) await other;
    await tx.execute("UPDATE foo SET n = ?", 2 * n + 10);
    return n;
  };
  expect(await db.transaction(double, "parallel")).toBe(3);
  await other;
  expect([runs, await stored(db)]).toEqual([4, 17]);
  await expect(db.transaction(double, "concurrent")).rejects.toMatchObject({ extendedCode: "SQLITE_BUSY_SNAPSHOT" });
  // The conflict of another transaction is an ordinary error.
  await expect(db.transaction(() => db.transaction(double, "concurrent"), "parallel")).rejects.toThrow();
  expect(runs).toBe(6);
});

test("the client sends a parallel transaction's BEGIN with its first statement, even if that statement fails", async () => {
  const proxy = await proxyTo(shared.cluster.node(1));
  const db = await opened({ url: proxy.url });
  const before = proxy.posts;
  const ended = await db.transaction(async (tx) => tx, "parallel");
  await expect(increment(ended)).rejects.toMatchObject({ code: "TRANSACTION_CLOSED" });
  expect(await db.transaction(increment, "parallel")).toMatchObject({ rowsAffected: 1 });
  expect(proxy.posts - before).toBe(2);
  const firsts: readonly ((tx: Transaction) => Promise<unknown>)[] = [
    increment,
    (tx) => tx.exec("DELETE FROM foo; INSERT INTO foo VALUES(5)"),
    (tx) => expect(tx.query("SELECT * FROM missing")).rejects.toThrow("no such table"),
    (tx) => expect(tx.execute("DELETE FROM foo; COMMIT")).rejects.toThrow(),
  ];
  for (const first of firsts) {
    const work = (tx: Transaction) => Promise.all([first(tx), increment(tx)]).then(() => Promise.reject("undo"));
    await expect(db.transaction(work, "parallel")).rejects.toBe("undo");
  }
  expect(await stored(db)).toBe(1);
});

test("large values, named databases and abort signals work for transactions that share one WebSocket", async () => {
  const proxy = await proxyTo(shared.cluster.node(1));
  const db = await opened({ url: proxy.url });
  const named = await db.databases.create("acme");
  await named.exec(schema);
  const numbers = "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c)";
  await named.transaction(async (tx) => {
    const text = "€".repeat(1_000);
    expect(await tx.query("SELECT length(?) AS n", text.repeat(100))).toEqual([{ n: 100_000 }]);
    await untilOnSocket(proxy, tx);
    expect(await tx.query(`${numbers} SELECT ? AS text FROM c LIMIT 2000`, text)).toEqual(Array(2_000).fill({ text }));
    const endless = db.transaction(async (other) => {
      await increment(other);
      await untilOnSocket(proxy, other);
      await other.query(`${numbers} SELECT count(*) FROM c`, { signal: AbortSignal.timeout(100) });
    }, "concurrent");
    await expect(endless).rejects.toMatchObject({ name: "TimeoutError" });
    await increment(tx);
  });
  expect([await stored(db), await stored(named)]).toEqual([0, 1]);
});

async function expectHttp(proxy: Awaited<ReturnType<typeof proxyTo>>, options: Partial<RemoteOptions> = {}) {
  const db = await opened({ url: proxy.url, ...options });
  proxy.posts = 0;
  for (let count = 0; count < 20; count++) await db.transaction(increment);
  expect(proxy).toMatchObject({ posts: 60, upgrades: options.fetch === undefined ? 1 : 0 });
  return db;
}

test.for([
  ["drops the upgrade", /^upgrade:.*\r\n/im, ""],
  ["adds credentials", /\r\n/, "\r\nAuthorization: Basic YTpi\r\n"],
  ["adds a query string", / HTTP/, "?db=other HTTP"],
] as const)("the client falls back from WebSocket to HTTP behind a proxy that %s", async ([, pattern, replacement]) => {
  await expectHttp(await proxyTo(shared.cluster.node(1), (text) => text.replace(pattern, replacement)));
});

test("a client that is given a custom fetch function uses HTTP instead of opening a WebSocket", async () => {
  await expectHttp(await proxyTo(shared.cluster.node(1)), { fetch });
});

test.for(["node", "deno"] as const)(
  "a node on %s enforces permissions and the body size limit on WebSocket requests",
  async (runtime) => {
    const cluster = await idleCluster([runtime]);
    const users = ["all", "query"].map((name) => ({ username: name, password: "ö", perms: [name] }));
    const file = join(cluster.tempDir, "users.json");
    writeFileSync(file, JSON.stringify([...users, { username: "*", perms: ["ready"] }]));
    await cluster.node(1).start(["-auth", file, "-http-body-max", "2000"]);
    const proxy = await proxyTo(cluster.node(1));
    const run = (db: Database, work: (tx: Transaction) => Promise<unknown>) =>
      db.transaction((tx) => untilOnSocket(proxy, tx).then(() => work(tx)), "deferred");
    const writer = await opened({ url: proxy.url, auth: "all:ö" });
    await run(writer, increment);
    await expect(run(writer, (tx) => tx.query("SELECT ?", "x".repeat(3_000)))).rejects.toThrow(
      "larger than 2000 bytes",
    );
    const reader = await opened({ url: proxy.url, auth: "query:ö", schema: undefined });
    await expect(run(reader, increment)).rejects.toMatchObject({ code: "SQLITE_AUTH" });
    expect(await stored(reader)).toBe(1);
  },
);

test.for(firstInCi(["kill", "stop", "pause"] as const))(
  "a client transaction continues on another node after a %s of the node that holds its WebSocket",
  async (end) => {
    const cluster = await startCluster(threeNodes, [...longRaftTimeouts, "-tx-idle-max", "60s"]);
    const follower = await cluster.follower();
    const proxy = await proxyTo(follower);
    const db = await opened({ url: [proxy.url, (await cluster.leader()).url] });
    await db.transaction(async (tx) => {
      await untilOnSocket(proxy, tx);
      await increment(tx);
      await follower[end]();
    }, "parallel");
    expect(await stored(db)).toBe(1);
  },
);

test.for(["node", "bun", "deno"] as const)(
  "a client program on %s exits without calling close(), despite an open WebSocket",
  async (runtime) => {
    const node = shared.cluster.node(1);
    const proxy = await proxyTo(node);
    const client = `file://${packageDir}/client.js`;
    writeFileSync(
      join(shared.cluster.tempDir, "program.mjs"),
      `const db = await (await import("${client}")).open({ url: "${proxy.url}" });
    for (let count = 0; count < 100; count++) await db.transaction((tx) => tx.query("SELECT 1"));
    console.log("done");`,
    );
    const [program = "", ...args] = commandFor(runtime, "program.mjs", shared.cluster.tempDir);
    const child = spawn(program, args, { stdio: ["ignore", "pipe", "inherit"], timeout: 60_000 });
    let hasFinished = false;
    child.stdout.once("data", () => {
      hasFinished = true;
      // It ends even if the node hangs, except on Deno, which can't drop a WebSocket whose peer doesn't respond.
      if (runtime !== "deno") node.pause();
    });
    const [code] = await once(child, "close");
    node.resume();
    expect([code, hasFinished]).toEqual([0, true]);
    expect(proxy.posts).toBeLessThan(300);
  },
);
