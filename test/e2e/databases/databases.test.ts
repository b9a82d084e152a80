import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";

const users = [
  { username: "*", perms: ["status", "ready", "join"] },
  { username: "shop", password: "1", perms: ["all"] },
  { username: "ada", password: "1", perms: ["all"], db: "acme" },
];

async function as(user: string, node: MemberProcess, request: string, body?: unknown): Promise<string> {
  const [method = "", path = ""] = request.split(" ");
  const headers = { authorization: `Bearer ${user}:1`, "content-type": "application/json" };
  const { status, text } = await ask(node, path, { method, headers, body: JSON.stringify(body) ?? null });
  return `${status} ${text.trim()}`;
}

test("named databases work through followers, confine a user to one database, and survive SIGKILL", async () => {
  const file = join(workspace(), "users");
  writeFileSync(file, JSON.stringify(users));
  const cluster = await startCluster(["bun", "bun", "bun"], ["-auth", file, ...longRaftTimeouts]);
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const notes = "GET /db/query?fmt=csv&q=SELECT+text+FROM+notes";
  expect(await as("ada", follower, notes)).toBe("404 no such database: acme");
  expect(await as("shop", follower, "POST /databases/acme")).toBe('201 {"name":"acme"}');
  expect(await as("shop", follower, "POST /databases/acme")).toMatch(/^409 /);
  await as("ada", follower, "POST /db/execute", ["CREATE TABLE notes(text)", "INSERT INTO notes VALUES('one')"]);
  expect(await as("shop", follower, "POST /databases/zeta?from=acme")).toMatch(/^201 /);
  await as("ada", follower, "POST /db/execute?queue&wait", ["INSERT INTO notes VALUES('two')"]);
  expect(await as("shop", follower, "POST /db/execute?db=nobody", ["SELECT 1"])).toBe("404 no such database: nobody");
  for (const request of [`${notes}&db=zeta`, "GET /databases", "DELETE /databases/zeta", "POST /boot", "GET /leader"])
    expect(await as("ada", follower, request)).toBe("401 unauthorized: this user reaches only the database acme");
  expect(await as("ada", follower, "POST /db/request", ["ATTACH 'zeta' AS zeta"])).toContain('"error"');

  // The ID of another database's transaction grants no access to that database.
  const { tx } = JSON.parse((await as("shop", follower, "POST /db/transaction?db=zeta")).slice(4));
  expect(await as("ada", follower, `${notes}&tx=${tx}&seq=1`)).toMatch(/^4/);

  const sql = [...commandFor("bun", "src/runtime/bun/main.ts"), "sql -u shop:1 -p", new URL(follower.url).port].join(
    " ",
  );
  const printed = await new PageShell(workspace()).run(`${sql} -d acme 'SELECT count(*) FROM notes' .databases`);
  expect(printed).toMatch(/^2\nacme +8.2 kB\nzeta +8.2 kB\n/);

  for (const node of cluster.nodes) await node.kill();
  await Promise.all(cluster.nodes.map((node) => node.start()));
  await eventually(async () => {
    expect(await as("ada", leader, `${notes}&level=linearizable`)).toBe("200 text\r\none\r\ntwo");
    expect(await as("shop", follower, `${notes}&db=zeta&level=none`)).toBe("200 text\r\none");
    expect(await as("shop", follower, "GET /status?key=store.databases")).toBe("200 2");
  });
  expect(await as("shop", follower, notes)).toBe("400 no such table: notes");
});

test("the commands of docs/databases.md give each customer of a web shop a database", async () => {
  const { blocks, port } = await commandsOf("docs/databases.md");
  const [start = "", signUp = "", token = "", migration = "", leaving = ""] = blocks;
  const shell = new PageShell(workspace());
  await shell.run(start);
  expect(await shell.run(signUp)).toContain('{"name":"customer-bob"}');
  expect(await shell.run(token)).toMatch(/"rows_affected":1.*reaches only the database customer-ada/s);
  await shell.run(migration);
  for (const name of ["template", "customer-ada", "customer-bob"])
    expect(await shell.run(`shop localhost:${port(4001)}/db/tables?db=${name}`)).toContain('"wishes"');
  expect(await shell.run(leaving)).toMatch(/1,green tea.*"databases":\[\{"name":"customer-bob"/s);
  expect(await shell.run("head -c 15 ada.sqlite; grep -c 'green tea' ada.sqlite")).toContain("SQLite format 31");
  for (const block of blocks.slice(5)) await shell.run(block);
});
