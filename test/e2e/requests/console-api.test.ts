/** The routes that the console is made of, on real nodes. */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { get } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ask, sharedCluster, write } from "../../support/cluster-fixture.ts";
import { postOf, startNode, workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime, anyRuntimes } from "../../support/tier.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";

type Event = Record<string, unknown>;

/** Returns a list that grows with the events of a stream. */
async function follow(url: string): Promise<Event[]> {
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  const { body } = await fetch(url, { headers: { Accept: "application/x-ndjson" }, signal: ending.signal });
  const events: Event[] = [];
  const read = async (): Promise<void> => {
    let rest = "";
    for await (const text of body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      events.push(...lines.map((line) => JSON.parse(line)));
    }
  };
  read().catch(() => undefined);
  return events;
}

describe("the console's HTTP endpoints", () => {
  const shared = sharedCluster(anyRuntimes, longRaftTimeouts);

  test("/db/tables lists the tables, and estimates the row counts that it can't compute in time", async () => {
    const node = await shared.cluster.follower();
    await write(
      node,
      `CREATE TABLE "it's ""odd"""(a)`,
      `INSERT INTO "it's ""odd""" VALUES(1), (2)`,
      "CREATE TABLE pair(a PRIMARY KEY) WITHOUT ROWID",
      "CREATE VIRTUAL TABLE note USING fts5(body)",
      "CREATE VIEW endless AS WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT i FROM n",
    );
    expect(JSON.parse((await ask(node, "/db/tables?bytes")).text).tables).toEqual([
      { name: "endless", type: "view", rows: null, rows_exact: false, bytes: null },
      { name: `it's "odd"`, type: "table", rows: 2, rows_exact: true, bytes: 4096 },
      { name: "note", type: "virtual", rows: 0, rows_exact: true, bytes: 5 * 4096 },
      { name: "pair", type: "table", rows: 0, rows_exact: true, bytes: 4096 },
    ]);
    // Eight endless views use up the time for counting.
    await write(node, ...[1, 2, 3, 4, 5, 6, 7].map((n) => `CREATE VIEW endless${n} AS SELECT * FROM endless`));
    expect(JSON.parse((await ask(node, "/db/tables")).text).tables[8]).toMatchObject({ rows: 2, rows_exact: false });
    expect(JSON.parse((await ask(node, "/db/tables?tables=PAIR,none")).text).tables).toMatchObject([{ name: "pair" }]);
  });

  test("/db/changes sends commits and live query results in one stream", async () => {
    const node = await shared.cluster.follower();
    await write(node, "CREATE TABLE t(a)");
    expect(await ask(node, "/db/changes?q=DROP+TABLE+t")).toMatchObject({ status: 400 });
    const events = await follow(`${node.url}/db/changes?q=SELECT+count(*)+FROM+t&refresh=1s`);
    await write(node, "INSERT INTO t VALUES(7)");
    const last = (type: string) => (): Event | undefined => events.findLast((event) => event.type === type);
    await expect.poll(last("commit")).toMatchObject({ id: expect.any(String), events: [{ after: { a: 7 } }] });
    await expect.poll(last("result")).toMatchObject({ result: { values: [[1]] } });
    expect(events.filter(({ type, id }) => type === "result" && id !== undefined)).toEqual([]);
    expect(JSON.parse((await ask(node, "/console/session")).text)).toMatchObject({
      login: "none",
      recording_changes: true,
    });
  });

  test.each([1, 2, 3])("node %i rejects browser requests with a foreign Origin or Host header", async (number) => {
    const node = shared.cluster.node(number);
    const headers = { "content-type": "text/plain", origin: "https://evil.example" };
    expect((await ask(node, "/db/execute", { method: "POST", headers, body: "DROP TABLE t" })).status).toBe(403);
    // `fetch` can't set `Host`.
    const browser = { host: "evil.example", "user-agent": "Mozilla/5.0", connection: "keep-alive" };
    for (const [path, statusCode] of [
      ["/db/query?q=SELECT+1", 403],
      ["/console/session", 403],
      ["/readyz", 200],
    ] as const) {
      const rebound = get(node.url + path, { headers: browser, agent: false });
      expect(await once(rebound, "response")).toMatchObject([{ statusCode }]);
      rebound.destroy();
    }
    expect((await ask(node, "/readyz", { method: "HEAD" })).status).toBe(200);
  });

  test("/cluster reports the leader's death, and the other nodes allow CORS requests from its console", async () => {
    const [leader, node] = [await shared.cluster.leader(), await shared.cluster.follower()];
    const { nodes } = JSON.parse((await ask(leader, "/cluster")).text);
    expect(nodes.map(({ id, role }: Event) => [id, role])).toEqual(
      shared.cluster.nodes.map((one) => [one.id, one === leader ? "leader" : "follower"]),
    );
    expect(nodes.find(({ id }: Event) => id === leader.id)).toMatchObject({
      api_url: `http://${leader.httpAddress}`,
      lag: 0,
      pid: expect.any(Number),
    });
    // The nodes share one clock, so only the time of the call, less than 900 ms, can show as an offset.
    for (const { clock_offset_ms } of nodes) expect(Math.abs(clock_offset_ms ?? Number.NaN)).toBeLessThan(900);
    expect(nodes.reduce((sum: number, { writes }: Event) => sum + Number(writes), 0)).toBeGreaterThanOrEqual(4);
    await leader.kill();
    const { headers } = await fetch(`${node.url}/status`, { headers: { origin: leader.url } });
    expect(headers.get("access-control-allow-origin")).toBe(leader.url);

    const reports = await follow(`${node.url}/cluster`);
    const has = (type: string, id: string) => expect.arrayContaining([expect.objectContaining({ type, node: id })]);
    const next = await shared.cluster.leader();
    await expect.poll(() => reports.at(-1)).toMatchObject({ leader: next.id, events: has("leader", next.id) });
    expect(reports.at(-1)).toMatchObject({ events: has("unreachable", leader.id) });
    await leader.start();
    await expect.poll(() => reports.at(-1)).toMatchObject({ events: has("reachable", leader.id) });
  });
});

test("a console login exchanges a password or a token for a session cookie, and logout invalidates it", async () => {
  const [tempDir, issuer] = [workspace(), new TokenIssuer()];
  const users = [
    { username: "ada", password: "ä:1", perms: ["ui", "query"] },
    { username: "app", password: "2", perms: ["query"] },
    { username: "*", perms: ["ready"] },
  ];
  writeFileSync(join(tempDir, "users"), JSON.stringify(users));
  writeFileSync(join(tempDir, "key"), issuer.publicKey);
  const { url } = await startNode(anyRuntime, undefined, [
    "-auth",
    join(tempDir, "users"),
    "-auth-jwt-key",
    join(tempDir, "key"),
  ]);
  const session = `${url}/console/session`;
  const logIn = (body: object): Promise<Response> => fetch(session, { method: "POST", body: JSON.stringify(body) });
  const needed = { login: "needed", methods: ["password", "token"] };
  expect(await (await fetch(session)).json()).toEqual(needed);
  for (const [body, text] of [
    [{ user: "ada", password: "wrong" }, "the name, the password or the token is wrong"],
    [{ user: "app", password: "2" }, "lacks the permission ui"],
    [{ token: issuer.header({ exp: 1 }).slice(7) }, "the token has expired"],
    [{ user: 1 }, "the body must be"],
  ] as const) {
    const refused = await logIn(body);
    expect([await refused.text(), refused.headers.get("set-cookie")]).toEqual([expect.stringContaining(text), null]);
  }
  const byForwardId = await logIn({ token: issuer.header({ a: "ro" }).slice(7) });
  expect(await byForwardId.json()).toMatchObject({ login: "done", user: null, permissions: ["query", "ready"] });

  const done = await logIn({ user: "ada", password: "ä:1" });
  expect(await done.json()).toMatchObject({ login: "done", user: "ada", permissions: ["query", "ready", "ui"] });
  expect(done.headers.get("set-cookie")).toMatch(/; HttpOnly; SameSite=Strict$/);
  const headers = { cookie: `other=1; ${done.headers.get("set-cookie")?.split(";")[0]}` };
  const read = async (): Promise<number> => (await fetch(`${url}/db/query?q=SELECT+1`, { headers })).status;
  expect(await read()).toBe(200);
  const denied = await fetch(`${url}/db/execute`, { ...postOf([]), headers });
  expect([denied.status, denied.headers.get("www-authenticate")]).toEqual([401, null]);
  expect(await (await fetch(session, { method: "DELETE", headers })).json()).toEqual(needed);
  expect(await read()).toBe(401);
});
