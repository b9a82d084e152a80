/** Tests that a database inherits nothing from the one that had its name. All requests go through a follower. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const users = [
  { username: "*", perms: ["status", "ready", "join"] },
  { username: "shop", password: "1", perms: ["all"] },
  { username: "ada", password: "1", perms: ["all"], db: "acme" },
];

test("streams, transactions and queued writes don't carry over to a new database that reuses a name", async () => {
  const file = join(workspace(), "users");
  writeFileSync(file, JSON.stringify(users));
  // Queued writes wait until their batch is full.
  const flags = ["-auth", file, "-write-queue-timeout=0", "-write-queue-batch-size=2", "-tx-lock-max=100s"];
  const node = await (await startCluster(["bun", "bun"], [...flags, ...longRaftTimeouts])).follower();
  const headersOf = (user: string) => ({ authorization: `Bearer ${user}:1`, accept: "application/x-ndjson" });
  const as = async (user: string, request: string, body?: unknown): Promise<string> => {
    const [method = "", path = ""] = request.split(" ");
    const headers = { authorization: `Bearer ${user}:1`, "content-type": "application/json" };
    return (await ask(node, path, { method, headers, body: JSON.stringify(body) ?? null })).text;
  };
  const pipeline = async (baton: string | null, ...sql: string[]): Promise<{ baton: string; code?: string }> => {
    const requests = sql.map((one) => ({ type: "execute", stmt: { sql: one } }));
    return JSON.parse(await as("ada", "POST /v3/pipeline", { baton, requests }));
  };
  const follow = async (path: string): Promise<{ text: string }> => {
    const ending = new AbortController();
    onTestFinished(() => ending.abort());
    const { body } = await fetch(node.url + path, { headers: headersOf("ada"), signal: ending.signal });
    const seen = { text: "" };
    const write = (chunk: Uint8Array): void => {
      seen.text += Buffer.from(chunk).toString();
    };
    body?.pipeTo(new WritableStream({ write })).catch(() => undefined);
    await eventually(() => expect(seen.text).toContain('"index"'));
    return seen;
  };
  const insert = (text: string): string => `INSERT INTO t VALUES('${text}')`;
  await as("shop", "POST /databases/template");
  await as("shop", "POST /db/execute?db=template", ["CREATE TABLE t(v)"]);
  await as("shop", "POST /databases/acme?from=template");

  for (const [request, body] of [["DELETE"], ["PATCH", { name: "former" }]] as const) {
    const [changes, watch] = [await follow("/db/changes"), await follow("/db/watch?interval=10ms&q=SELECT+*+FROM+t")];
    const since = /"index":(\d+)/.exec(changes.text)?.[1];
    await as("ada", "POST /db/execute", [insert("old")]);
    await as("ada", "POST /db/execute?queue", [insert("old")]);
    const idle = await pipeline(null, "SELECT 1");
    const open = await pipeline(null, "BEGIN IMMEDIATE", insert("old"));
    await as("shop", `${request} /databases/acme`, body);
    await as("shop", "POST /databases/acme?from=template");

    // This write would wait for the lock of the old transaction.
    await as("ada", "POST /db/execute", [insert("fresh")]);
    const ends = [await pipeline(open.baton, "COMMIT"), await pipeline(idle.baton, insert("old"))];
    expect(ends.map(({ code }) => code)).toEqual(["SQLITE_BUSY", "STREAM_EXPIRED"]);
    await Promise.all([1, 2].map(() => as("ada", "POST /db/execute?queue&wait", [insert("queued")])));
    expect(await as("ada", "GET /db/query?fmt=csv&q=SELECT+v+FROM+t")).toBe("v\r\nfresh\r\nqueued\r\nqueued\r\n");

    const history = await follow(`/db/changes?since=${since}`);
    await eventually(() => {
      expect(history.text).toMatch(/^[^\n]*"reason":"created".*"fresh"/s);
      expect(changes.text).toMatch(/"old".*"reason":"dropped".*"reason":"denied"/s);
      expect(watch.text).toContain("no such database: acme");
    });
    expect([history.text.includes('"old"'), /"fresh"/.test(changes.text)]).toEqual([false, false]);
    expect(watch.text.slice(watch.text.indexOf("no such database"))).not.toContain("fresh");
  }
});
