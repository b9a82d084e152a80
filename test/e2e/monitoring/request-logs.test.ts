import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { eventually, idleCluster } from "../../support/cluster-fixture.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { commandFor } from "../../support/server-process.ts";

/** Counts far enough to take a while on any machine. */
const counting = "WITH RECURSIVE n(i) AS (VALUES (1) UNION ALL SELECT i + 1 FROM n WHERE i < 300000)";

test("-slow-query logs slow statements without their literals and parameters", async () => {
  const server = await startNode("bun", undefined, ["-slow-query", "10ms"]);
  await post(server.url, "/db/execute", ["CREATE TABLE t (a)"]);
  const summary = "WITH RECURSIVE n(i) AS (VALUES (?) UNION ALL SELECT i + ? FROM n WHERE i < ?)";
  // A thread limits its lines, and on a busy machine any request may be slow.
  await eventually(async () => {
    await post(server.url, "/db/query", [[`${counting} SELECT count(*), ?, 'told' FROM n`, "bound"], "SELECT 1"]);
    await post(server.url, "/db/execute", [`INSERT INTO t ${counting} SELECT count(*) FROM n`]);
    expect(server.output).toMatch(/\[slow-query\] \S+ \S+ [\d.]+m?s: /);
    expect(server.output).toContain(`${summary} SELECT count(*), ?, ? FROM n scanned=`);
    expect(server.output).toContain(`INSERT INTO t ${summary} SELECT count(*) FROM n`);
  });
  expect(server.output).not.toMatch(/bound|told|SELECT 1/);
});

test("-http-log logs each request without its query string", async () => {
  const server = await startNode("bun", undefined, ["-http-log"]);
  await fetch(`${server.url}/db/query?q=SELECT+'secret'`);
  await post(server.url, "/db/query?db=shop", ["SELECT 1"]);
  await fetch(`${server.url}/no%0Awhere`);
  await eventually(() => expect(server.output).toMatch(/\[http\] \S+ \S+ \S*127\.0\.0\.1 GET \/no%0Awhere 404 \S+s\n/));
  expect(server.output).toMatch(/ GET \/db\/query 200 [\d.]+(?:µs|ms|s)\n/);
  expect(server.output).toMatch(/ POST \/db\/query 404 \S+s db=shop\n/);
  expect(server.output).not.toContain("secret");
});

test("the audit log records who changed databases and members, and contains no secrets", async () => {
  const file = join(workspace(), "users.json");
  const perms = { "ada\nl": ["all"], reader: ["query"], peer: ["join", "remove"] };
  const users = Object.entries(perms).map(([username, perms]) => ({ username, password: "hunter2", perms }));
  writeFileSync(file, JSON.stringify(users));
  const cluster = await idleCluster(["bun", "bun"], ["-auth", file]);
  const [first, second] = [cluster.node(1), cluster.node(2)];
  const leader = await first.launch();
  const ask = async (line: string, body: string | null = null, user = "ada\nl", { url } = first): Promise<string> => {
    const [method = "", path] = line.split(" ");
    const headers = { Authorization: `Basic ${btoa(`${user}:hunter2`)}` };
    return (await fetch(url + path, { method, headers, body })).text();
  };
  await eventually(async () => expect(await ask("GET /readyz")).toContain("leader ok"));
  await ask("POST /databases/acme");
  await ask("PATCH /databases/acme", '{"name":"globex"}');
  await ask("DELETE /databases/globex", null, "reader");
  await ask("GET /db/backup?db=globex");
  await ask("POST /db/load", "nonsense");
  await ask("POST /boot", null, "unknown");
  const secret = `qlt_${"5e".repeat(32)}`;
  expect(await ask(`POST /databases/${secret}?${secret}&typo`)).toContain("REDACTED");
  await ask("DELETE /databases/eyJhbGciOiJFZERTQSJ9.e30.5e5e5e");

  const flags = ["-join-as", "peer", "-http-log", "-http-threads", "1", "-raft-cluster-remove-shutdown"];
  const follower = await second.launch(["-join", first.raftAddress, ...flags]);
  await eventually(async () =>
    expect(await ask("GET /db/query?q=SELECT+1", null, "reader", second)).toContain("[[1]]"),
  );
  await eventually(() => expect(follower.output).toMatch(/ GET \/db\/query 200 \S+ user=reader\n/));
  await eventually(() => expect(follower.output).toContain("node HTTP API available"));
  await follower.end("SIGTERM");
  await ask("DELETE /remove", '{"id":"n 9"}');

  const audited = (): string[] =>
    [...leader.output.matchAll(/^\[audit\] \S+ \S+ (?:\S*127\.0\.0\.1 )?(.*)/gm)].map(([, line = ""]) =>
      line.replace(/ [\d.]+[µm]?s /, " "),
    );
  await eventually(() => expect(audited().at(-1)).toContain("/remove"));
  expect([...new Set(audited())]).toEqual([
    "POST /databases/acme 201 user=ada%0Al outcome=ok",
    "PATCH /databases/acme 200 user=ada%0Al to=globex outcome=ok",
    "DELETE /databases/globex 401 user=reader outcome=refused",
    "GET /db/backup 200 user=ada%0Al db=globex outcome=started",
    "GET /db/backup 200 user=ada%0Al db=globex outcome=ok",
    "POST /db/load 400 user=ada%0Al outcome=error",
    "POST /boot 401 outcome=refused",
    "POST /databases/REDACTED 400 user=ada%0Al outcome=refused",
    "DELETE /databases/REDACTED 400 user=ada%0Al outcome=refused",
    "node n2 join user=peer node=n2 outcome=ok",
    "node n2 remove user=peer node=n2 outcome=ok",
    "DELETE /remove 200 user=ada%0Al node=n%209 outcome=ok",
  ]);
  expect(leader.output + follower.output + (await ask("GET /status"))).not.toMatch(/5e5e5e|hunter2/);
});

test("the logs and the activity explain forwarded requests, and a drop's time restores its table", async () => {
  const dir = workspace();
  const replica = `file://${dir}/replica`;
  const flags = [...clusterKeyFlags(), "-replicate", replica, "-replicate-interval=100ms", "-slow-query=50ms"];
  const cluster = await idleCluster(["bun", "bun"], flags);
  const leader = await cluster.node(1).launch();
  const follower = await cluster.node(2).launch(["-join", cluster.node(1).raftAddress, "-raft-non-voter"]);
  const send = (path: string, body?: unknown, method?: string) => asAdmin(cluster.node(2), path, body, method);
  const logged = (pattern: RegExp, server = leader) => eventually(() => expect(server.output).toMatch(pattern));
  const restored = (...args: readonly string[]): string => {
    const [program = "", ...start] = commandFor("bun", "src/runtime/bun/main.ts");
    execFileSync(program, [...start, "restore", "-force", "-d", "acme", "-o", `${dir}/copy`, ...args, replica], {
      stdio: "pipe",
    });
    return readFileSync(`${dir}/copy`, "latin1");
  };
  await eventually(() => send("/databases/acme", {}));
  await send("/db/execute?db=acme&queue&wait", ["CREATE TABLE coupons AS SELECT 1 Code", "DELETE FROM missing"]);
  await logged(/schema change user=admin client=\S*127\.0\.0\.1 db=acme .*"CREATE TABLE coupons/);
  await logged(/queued write \d+ failed: user=admin db=acme no such table/, follower);

  const endless = `${counting.replace("300000", "1e15")} select count(*) from "coupons", n where "code" <> "secret"`;
  const running = send("/db/query?db=acme&level=weak", [endless]);
  await eventually(async () => {
    const [row] = (await send("/activity")).activity;
    expect(row).toMatchObject({ state: "reading", sql: expect.stringContaining('where "code" <> ?') });
    await send(`/activity/${row.id}`, {}, "DELETE");
  });
  await running;
  await logged(/\[slow-query\] .*"coupons".* db=acme scanned=\d+ user=admin/);

  await eventually(() => expect(restored()).toContain("CREATE TABLE coupons"));
  await send("/db/execute?db=acme&transaction", ["DROP TABLE coupons", "CREATE TABLE afterwards(a)"]);
  const drop = /schema change user=admin client=via:n2 db=acme before=(\S+) outcome=ok sql="DROP TABLE coupons"/;
  await logged(drop);
  await logged(/forwarding user=admin client=\S*127\.0\.0\.1 db=acme sql="DROP TABLE coupons"/, follower);
  await eventually(() => expect(restored()).toContain("afterwards"));
  const before = restored("-timestamp", drop.exec(leader.output)?.[1] ?? "");
  expect(before).toContain("CREATE TABLE coupons");
  expect(before).not.toContain("afterwards");
});
