import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ask, eventually, idleCluster } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";

test("a libSQL JWT can access only its namespaces, even through a follower's HTTP thread", async () => {
  const [old, current, tempDir] = [new TokenIssuer(), new TokenIssuer(), workspace()];
  const users = [
    { username: "admin", password: "pw", perms: ["all"] },
    { username: "*", perms: ["status", "ready"] },
  ];
  writeFileSync(join(tempDir, "users"), JSON.stringify(users));
  writeFileSync(join(tempDir, "keys"), old.publicKey + current.publicKey);
  const tokenFlags = ["-auth-jwt-key", join(tempDir, "keys"), "-auth-audience", "shop"];
  const cluster = await idleCluster(
    [],
    [...longRaftTimeouts, "-auth", join(tempDir, "users"), "-join-as", "admin", ...tokenFlags],
  );
  await cluster.add(anyRuntime);
  const follower = await cluster.add("bun", ["-http-threads", "2"]);
  await cluster.formUp();
  const send = (claims: object, path: string, body: object, issuer = current) =>
    ask(follower, path, {
      method: "POST",
      body: JSON.stringify(body),
      headers: { "content-type": "application/json", authorization: issuer.header({ aud: "shop", ...claims }) },
    });
  const create = ["CREATE TABLE IF NOT EXISTS t(a)"];
  const statusOf = async (claims: object, path: string) => (await send(claims, path, create)).status;

  expect(await send({ id: "default" }, "/db/execute", create, old)).toMatchObject({
    status: 200,
    text: expect.not.stringContaining("error"),
  });
  expect(await statusOf({ aud: "mail" }, "/db/execute")).toBe(401);
  for (const name of ["acme", "zeta"])
    await eventually(async () => expect((await send({ sub: "admin" }, `/databases/${name}`, {})).status).toBe(201));

  const mixed = { p: { ro: { ns: ["acme"] }, rw: { ns: ["zeta"] } } };
  expect(await statusOf(mixed, "/db/execute?db=zeta")).toBe(200);
  for (const claims of [mixed, { id: "zeta" }, { id: "default" }])
    expect(await statusOf(claims, "/db/execute?db=acme")).toBe(401);
  expect(await statusOf(mixed, "/db/execute")).toBe(401);
  const run = async (sql: string) => (await send(mixed, "/dev/acme/v1/execute", { stmt: { sql } })).text;
  expect(await run("SELECT count(*) FROM sqlite_schema")).toContain('"value":"0"');
  expect(await run("CREATE TABLE u(a)")).toContain('"error"');
  await eventually(async () =>
    expect((await send({ id: "default" }, "/db/execute", create)).text).toContain("no such database"),
  );
});
