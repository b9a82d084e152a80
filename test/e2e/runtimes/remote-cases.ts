import { strict as assert } from "node:assert";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import bcrypt from "bcryptjs";
import { sql } from "../../../src/core/client/mod.ts";
import type { Database, Open, OpenOptions } from "../../../src/core/library/mod.ts";
import { freePort } from "../../support/free-port.ts";
import type { Cases } from "./verdicts.ts";

/** The starts of the titles of cases about the directories, threads and log of an embedded node. */
const embeddedOnly = [
  "opening a directory twice",
  "two embedded databases",
  "db.close releases all timers",
  "three embedded nodes form a cluster",
  "an application's worker thread",
  "an application's sockets are served",
  "the embedded database works while a test",
  "an exception in the log callback",
  // Requests on different connections may be reordered.
  "db.transaction queues calls",
];

/** Runs `use` with the URL of a new node. */
export async function withNode<T>(open: Open, options: OpenOptions, use: (url: string) => Promise<T>): Promise<T> {
  const httpAddr = `127.0.0.1:${await freePort()}`;
  const node = await open({ memory: true, httpAddr, ...options });
  return use(`http://${httpAddr}`).finally(() => node.close());
}

/** Returns an `open` that empties the node's database, and gives a client of it. A node for each case would take long. */
const emptying =
  (open: Open, url: string): Open =>
  async ({ schema, withoutClusterKey }) => {
    const db = await open({ url });
    const tables = await db.query<{ name: string }>(
      "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' ORDER BY rowid DESC",
    );
    for (const { name } of tables) await db.execute(sql`DROP TABLE ${sql.identifier(name)}`);
    await db.close();
    return open({ url, schema, withoutClusterKey });
  };

/** Returns a stream that ends in the line behind its first commit. */
function untilCommit(): TransformStream<Uint8Array, Uint8Array> {
  let [text, sent] = ["", 0];
  return new TransformStream({
    transform(chunk, controller) {
      text += Buffer.from(chunk).toString();
      const cut = /^.*?"commit".*?\n/s.exec(text)?.[0].concat('{"type":"com');
      controller.enqueue(Buffer.from((cut ?? text).slice(sent)));
      sent = text.length;
      if (cut !== undefined) controller.terminate();
    },
  });
}

/** Returns the shared library cases, run against a remote database, and the cases for remote databases only. */
export const remoteCases = (open: Open, url: string, casesOf: (open: Open) => Cases): Cases => ({
  ...Object.fromEntries(
    Object.entries(casesOf(emptying(open, url))).filter(
      ([name]) => !embeddedOnly.some((start) => name.startsWith(start)),
    ),
  ),
  "the remote client queues calls beyond its connection limit without blocking an open transaction": async () => {
    await (await emptying(open, url)({ schema: "CREATE TABLE foo(n)" })).close();
    const db = await open({ url });
    const times = (count: number, call: () => Promise<unknown>) => Promise.all(Array.from({ length: count }, call));
    const insert = (on: Pick<Database, "execute">) => on.execute("INSERT INTO foo VALUES(1)");
    let waiting: Promise<unknown> = Promise.resolve();
    await db.transaction(async (tx) => {
      waiting = times(100, () => insert(db));
      await db.query("SELECT 1");
      await insert(tx);
    });
    await Promise.all([waiting, times(50, () => db.transaction(insert))]);
    assert.deepEqual(await db.query("SELECT count(*) AS n FROM foo"), [{ n: 151 }]);
    await db.close();
  },
  "the remote client repeats no write after a lost response, and resumes a broken change stream": async () => {
    await (await emptying(open, url)({ schema: "CREATE TABLE foo(n)" })).close();
    const lost = new Set(["VALUES(1)", "VALUES(2)", "COMMIT"]);
    const faulty = async (address: string, options: RequestInit): Promise<Response> => {
      const body = await new Response(options.body).text();
      const response = await fetch(address, { ...options, body: body || null });
      if (address.includes("/db/changes")) return new Response(response.body?.pipeThrough(untilCommit()));
      if (![...lost].some((text) => body.includes(text) && lost.delete(text))) return response;
      await response.text();
      throw new TypeError("the connection has broken");
    };
    const db = await open({ url, fetch: faulty });
    const events = db.changes()[Symbol.asyncIterator]();
    await events.next();
    assert.deepEqual(await db.execute("INSERT INTO foo VALUES(1)"), { rowsAffected: 1, lastInsertId: 1 });
    await db.transaction((tx) => tx.execute("INSERT INTO foo VALUES(2)"));
    // This commit comes in three parts.
    await db.execute(
      "WITH t(n) AS (SELECT 3 UNION SELECT n + 1 FROM t WHERE n < 2500) INSERT INTO foo SELECT n FROM t",
    );
    const rows = await db.query("SELECT n FROM foo");
    assert.deepEqual([rows.length, lost.size], [2_500, 0]);
    const followed: unknown[] = [];
    while (followed.length < rows.length)
      for (const { after } of (await events.next()).value.events ?? []) followed.push(after);
    assert.deepEqual(followed, rows);
    await db.close();
  },
  "an import whose connection drops fails with OUTCOME_UNKNOWN, and is not resent": async () => {
    let writes = 0;
    const server = createServer(async (request, response) => {
      if (!(await textOf(request)).includes("DELETE") || ++writes > 1) response.end('{"result":{}}');
      else request.socket.destroy();
    });
    const port = await freePort();
    await once(server.listen(port, "127.0.0.1"), "listening");
    const db = await open({ url: `http://127.0.0.1:${port}` });
    await assert.rejects(db.import("foo", "verb\nDELETE\n"), { code: "OUTCOME_UNKNOWN" }).finally(() => db.close());
    assert.equal(writes, 1);
    server.closeAllConnections();
    server.close();
  },
  "the remote client skips an unreachable URL when it imports a file": async () => {
    await (await emptying(open, url)({})).close();
    const db = await open({ url: `http://127.0.0.1:${await freePort()}, ${url}/` });
    assert.equal((await db.import("foo", new Blob(["a,b\n1,x\n"]).stream())).rows, 1);
    await assert.rejects(db.import("foo", "a,c\n1,2\n"), { code: "FILE_INVALID" });
    await db.close();
  },
  "the remote client sends its credentials with its own calls, but not with a Request that it proxies": async () => {
    const tempDir = mkdtempSync(join(tmpdir(), "quolite-users-"));
    const auth = join(tempDir, "users.json");
    writeFileSync(auth, JSON.stringify([{ username: "zoë", password: bcrypt.hashSync("a:b@c", 4), perms: ["query"] }]));
    await withNode(open, { auth }, async (url) => {
      await assert.rejects(open({ url, auth: "zoë:wrong" }), { code: "OPEN_FAILED", message: /^unauthorized/ });
      for (const wrong of [{ url: "localhost:4001" }, { url: [] }, { url, dir: tempDir }, { url, auth: Object({}) }])
        await assert.rejects(open(wrong), { code: "OPEN_FAILED" });
      for (const options of [{ url, auth: "zoë:a:b@c" }, { url: url.replace("//", "//zoë:a%3Ab%40c@") }]) {
        const db = await open(options);
        await assert.rejects(db.execute("CREATE TABLE foo(x)"), { code: "SQLITE_AUTH" });
        await assert.rejects(db.import("foo", "a\n1\n"), { code: "UNAUTHORIZED" });
        const path = "/db/query?q=SELECT+1";
        assert.match(await (await db.fetch(path)).text(), /"values"/);
        assert.match(await (await db.fetch(new Request(`http://localhost${path}`))).text(), /^unauthorized/);
        await db.close();
      }
    }).finally(() => rmSync(tempDir, { recursive: true }));
  },
});
