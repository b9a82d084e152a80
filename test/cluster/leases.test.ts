import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { workspace } from "../process/node-fixture.ts";
import { ask, eventually, startCluster } from "./cluster-fixture.ts";
import { patient } from "./raft-timeouts.ts";

const users = [
  { username: "*", perms: ["status", "ready", "join"] },
  { username: "root", password: "1", perms: ["all"] },
  { username: "writer", password: "1", perms: ["execute"], db: "acme" },
  { username: "reader", password: "1", perms: ["query"] },
];

test("leases work through a follower, and the next leader finds them", { tags: "gate" }, async () => {
  const file = join(workspace(), "users");
  writeFileSync(file, JSON.stringify(users));
  const cluster = await startCluster(["bun", "bun", "bun"], ["-auth", file, ...patient]);
  const follower = await cluster.follower();
  const by =
    (user: string) =>
    async (request: string, body?: unknown, more = {}) => {
      const [method = "", path = ""] = request.split(" ");
      const headers = { authorization: `Bearer ${user}:1`, "content-type": "application/json", ...more };
      const answer = await ask(follower, path, { method, headers, body: JSON.stringify(body) ?? null });
      return `${answer.status} ${answer.text.trim()}`;
    };
  const [root, writer] = [by("root"), by("writer")];
  const idOf = (answer: string): number => {
    expect(answer).toMatch(/^201 /);
    return JSON.parse(answer.slice(4)).id;
  };
  const terms = { ttl: "1m", name: "job", holder: "a" };
  expect(await by("reader")("POST /db/leases", terms)).toMatch(/^401/);
  expect(await writer("POST /db/leases", terms)).toBe("404 no such database: acme");
  await root("POST /databases/acme");

  const first = idOf(await writer("POST /db/leases", terms));
  expect(await writer("POST /db/leases", terms)).toBe('409 {"error":"another lease has this name","holder":"a"}');
  expect(await writer(`POST /db/leases/${first}`)).toBe(`200 {"id":${first},"ttl_ms":60000}`);
  expect(await root(`POST /db/leases/${first}`)).toMatch(/^404 no such lease/);
  const key = { "idempotency-key": "second" };
  expect(await writer("POST /db/leases", terms, key)).toMatch(/^409 /);
  const waiting = writer("POST /db/leases?wait=30s", terms, key);
  await writer("POST /db/execute", [
    "CREATE TABLE workers(lease REFERENCES quolite_leases ON DELETE CASCADE)",
    ["INSERT INTO workers VALUES(?)", first],
  ]);
  expect(await writer(`DELETE /db/leases/${first}`)).toMatch(/^200 /);
  expect(idOf(await waiting)).toBeGreaterThan(first);
  expect(await writer("POST /db/leases?wait=30s", terms, key)).toBe(await waiting);
  expect(await writer("POST /db/leases", { ttl: "1m" }, key)).toMatch(/^422 /);
  for (const method of ["POST", "DELETE"])
    expect(await writer(`${method} /db/leases/${first}`)).toMatch(/^404 no such lease/);
  expect(await root("GET /db/query?db=acme&fmt=csv&q=SELECT+count(*)+n+FROM+workers")).toBe("200 n\r\n0");

  for (const user of [root, writer]) idOf(await user("POST /db/leases", { ttl: "1s" }));
  await root("POST /leader?wait");
  const left = "GET /db/query?fmt=csv&q=SELECT+count(*)+n+FROM+quolite_leases";
  await eventually(async () =>
    expect([await root(left), await root(`${left}&db=acme`)]).toEqual(["200 n\r\n0", "200 n\r\n1"]),
  );
});
