/** Every kind of request shows up once in `/activity`, can be ended, and stays ended. */
import { once } from "node:events";
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import type { ActivityRow } from "../../../src/core/service/mod.ts";
import { open } from "../../../src/runtime/web/client.ts";
import { ask, eventually, execute, numberOf, query, sharedCluster, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { StreamClient, script } from "../../support/stream-client.ts";

const series = "WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s)";
const endlessRead = `${series} SELECT count(*) FROM s WHERE i <> 'secret'`;
const endlessWrite = `INSERT INTO t ${endlessRead}`;
/** Returns enough rows to be streamed, and then searches for the next one forever. */
const streamedRead = `${series} SELECT hex(zeroblob(200000)) FROM s WHERE i < 4`;
const insert = "INSERT INTO t VALUES('secret')";
const ended = "canceled by an administrator";

const shared = sharedCluster(["node", "bun"], longRaftTimeouts);
let leader: MemberProcess;
let follower: MemberProcess;

beforeAll(async () => {
  leader = await shared.cluster.leader();
  follower = await shared.cluster.follower();
  await write(leader, "CREATE TABLE t(x)", "CREATE TABLE other(x)");
  await ask(leader, "/databases/acme", { method: "POST" });
  await execute(leader, ["CREATE TABLE t(x)"], "?db=acme");
});

async function list(): Promise<readonly ActivityRow[]> {
  const { text } = await ask(follower, "/activity");
  expect(text).not.toContain("secret");
  return JSON.parse(text).activity;
}

/** Waits until exactly these states are listed, and returns the youngest row. */
const listed = (...states: readonly ActivityRow["state"][]): Promise<ActivityRow> =>
  eventually(async () => {
    const rows = await list();
    expect(rows.map(({ state }) => state)).toEqual(states);
    return rows.at(-1) as ActivityRow;
  }, 15_000);

async function end({ id }: ActivityRow, status = 200): Promise<void> {
  expect(await ask(follower, `/activity/${id}`, { method: "DELETE" })).toMatchObject({ status });
}

afterEach(async () => {
  await listed();
  for (const parameters of ["?level=strong", "?db=acme"])
    expect(await numberOf(leader, "SELECT count(*) FROM t", parameters)).toBe(0);
});

describe.for(["leader", "follower"])("a request to the %s", (role) => {
  const node = (): MemberProcess => (role === "leader" ? leader : follower);

  test("a large write, and one that waits behind it", async () => {
    const running = execute(node(), [insert, endlessWrite, ["SELECT ?", "secret".repeat(50_000)]]);
    const row = await listed("writing");
    expect(row).toMatchObject({ db: null, holds_lock: true, sql: expect.stringContaining("RECURSIVE") });
    const waiting = execute(node(), [insert]);
    await end(await listed("writing", "waiting"));
    expect((await waiting).text).toContain(ended);
    await end(row);
    expect((await running).text).toContain(ended);
    await end(row, 404);
  });

  test.for([
    ["", 1],
    ["&db=acme", 50_000],
  ] as const)("two queued runaways, but not the rest of their batch (?queue%s)", async ([database, repeats]) => {
    const queue = (...statements: readonly string[]) => execute(node(), statements, `?queue${database}`);
    const append = (digit: number) => queue(`UPDATE ${role} SET digits = digits * 10 + ${digit}`);
    const runaway = (alias: string) =>
      `INSERT INTO t AS ${alias}("x") ${endlessRead} AND i <> '${"secret".repeat(repeats)}'`;
    const running = (alias: string) =>
      eventually(async () => {
        const row = await listed("writing");
        expect(row.sql).toContain(`${alias}("x")`);
        return row;
      }, 15_000);
    await execute(node(), [`CREATE TABLE ${role} AS SELECT 0 AS digits`], `?${database}`);
    // The writes that arrive while this one runs form the next batch.
    const blocker = execute(node(), [runaway("blocker")], `?queue&wait${database}`);
    const blocking = await running("blocker");
    await append(1);
    await queue(insert, runaway("early"));
    await append(2);
    await queue(runaway("late"));
    await append(3);
    await end(blocking);
    expect((await blocker).text).toContain(ended);
    const early = await running("early");
    await end(early);
    const late = await running("late");
    await end(early, 404);
    await end(late);
    await execute(node(), ["DELETE FROM t WHERE 0"], `?queue&wait${database}`);
    expect(await numberOf(leader, `SELECT digits FROM ${role}`, `?${database}`)).toBe(123);
  });

  test("a tenant's write that has stepped aside", async () => {
    const running = execute(node(), [endlessWrite], "?db=acme");
    const { id } = await listed("writing");
    await write(leader, "INSERT INTO other VALUES(1)");
    const row = await listed("aside");
    expect(row).toMatchObject({ id, db: "acme" });
    await end(row);
    expect((await running).text).toContain(ended);
  });

  test("a read, and a streamed one whose client has stopped reading", async () => {
    const running = query(node(), endlessRead);
    await end(await listed("reading"));
    expect((await running).text).toContain(ended);
    const response = await fetch(`${node().url}/db/query`, postOf([`${series} SELECT i FROM s`]));
    await end(await listed("reading"));
    await expect(response.text()).rejects.toThrow();
  });

  test("the client retries neither a write, nor a read, nor a transaction", async () => {
    const db = await open({ url: node().url });
    onTestFinished(() => db.close());
    for (const [state, run] of [
      ["writing", () => db.execute(endlessWrite)],
      ["reading", () => db.query(endlessRead)],
      ["in transaction", () => db.transaction((tx) => tx.execute(endlessWrite))],
    ] as const) {
      const running = run().catch(String);
      await end(await listed(state));
      expect(await running).toContain(ended);
    }
    const streamed = db.query(streamedRead).catch((error: unknown) => error);
    await end(await listed("reading"));
    expect(await streamed).toMatchObject({ message: ended });
  });

  test.for([
    ["execute", "weak"],
    ["batch", "none"],
  ])("a streamed libSQL %s at level %s ends with the error", async ([type, level]) => {
    const stmt = { sql: `${series} SELECT i FROM s` };
    const requests = [type === "batch" ? { type, batch: { steps: [{ stmt }] } } : { type, stmt }];
    const response = await fetch(`${node().url}/v2/pipeline?read_level=${level}`, {
      method: "POST",
      body: JSON.stringify({ requests }),
    });
    await end(await listed("reading"));
    expect(await response.json()).toEqual({
      base_url: null,
      baton: null,
      results: [{ type: "error", error: { code: "FAILED", message: ended } }],
    });
  });

  test("an idle transaction", async () => {
    const stream = new StreamClient((path, init) => fetch(node().url + path, init));
    await stream.send(script(`BEGIN IMMEDIATE; ${insert}`));
    const row = await listed("idle in transaction");
    expect(row.holds_lock).toBe(true);
    await end(row);
    await expect(stream.send(script("COMMIT"))).rejects.toThrow(ended);
  });

  test("a write over libSQL's WebSocket", async () => {
    const socket = new WebSocket(node().url.replace("http", "ws"), "hrana2");
    onTestFinished(() => socket.close());
    let heard = "";
    socket.addEventListener("message", ({ data }) => {
      heard += data;
    });
    await once(socket, "open");
    socket.send(JSON.stringify({ type: "hello", jwt: null }));
    const requests = [
      { type: "open_stream", stream_id: 1 },
      { type: "store_sql", sql_id: 1, sql: endlessWrite },
      { type: "execute", stream_id: 1, stmt: { sql_id: 1 } },
    ];
    for (const [id, request] of requests.entries())
      socket.send(JSON.stringify({ type: "request", request_id: id, request }));
    const row = await listed("writing");
    expect(row.sql).toContain("RECURSIVE");
    await end(row);
    await expect.poll(() => heard).toContain(ended);
  });

  test("the load of a file that is still arriving", async () => {
    const start = new TextEncoder().encode("SQLite format 3\0".padEnd(300_000));
    const { readable: body, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const upload = writable.getWriter();
    void upload.write(start);
    const running = ask(node(), "/db/load?db=acme", { method: "POST", body, duplex: "half" });
    const row = await listed("loading");
    expect(row.db).toBe("acme");
    await end(row);
    await upload.close();
    expect((await running).text).toContain(ended);
  });
});

test("a live query", async () => {
  const running = ask(follower, `/db/watch?q=${encodeURIComponent(endlessRead)}`);
  await end(await listed("reading"));
  expect((await running).text).toContain(ended);
});

test("queued writes can't be ended while they wait", async () => {
  const running = execute(leader, [endlessWrite]);
  const row = await listed("writing");
  const queued = execute(follower, ["INSERT INTO other VALUES(2)"], "?queue&wait");
  await end(await listed("writing", "waiting"), 409);
  await end(row);
  await Promise.all([running, queued]);
  expect(await numberOf(leader, "SELECT count(*) FROM other WHERE x = 2")).toBe(1);
});

test("a backup breaks off, and the next one works", async () => {
  await ask(leader, "/databases/large", { method: "POST" });
  await execute(leader, [`CREATE TABLE t AS ${series} SELECT zeroblob(100000) FROM s LIMIT 150`], "?db=large");
  for (const { url } of [leader, follower]) {
    const response = await fetch(`${url}/db/backup?db=large&fmt=sql`, { headers: { "Accept-Encoding": "identity" } });
    const row = await listed("reading");
    expect(row).toMatchObject({ db: "large", sql: "(backup)" });
    await end(row);
    await expect(response.text()).rejects.toThrow();
  }
  expect((await ask(follower, "/db/backup?db=acme&fmt=sql")).text).toContain("COMMIT");
});

test("the log names a stall inside a tenant", async () => {
  const running = execute(follower, [endlessWrite], "?db=acme");
  await listed("writing");
  await write(leader, "INSERT INTO other VALUES(1)");
  const row = await listed("aside");
  const line = new RegExp(`held for 6s: id=${row.id} db=acme client=via:${follower.id} sql="INSERT INTO t `);
  await expect.poll(() => leader.server.output, { timeout: 20_000 }).toMatch(line);
  expect(leader.server.output).not.toContain("secret");
  await end(row);
  await running;
});
