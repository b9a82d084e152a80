/** Tests the requests that would reach more data than their sender or the application has intended. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";

async function opened(options: Parameters<typeof open>[0]): Promise<Database> {
  const db = await open(options);
  onTestFinished(() => db.close());
  return db;
}

const textOf = async (response: Response): Promise<string> => `${response.status} ${await response.text()}`;

test.each([
  ["an embedded", (options: object) => opened({ memory: true, ...options })],
  [
    "a remote",
    async ({
      withoutClusterKey,
      ...options
    }: {
      readonly withoutClusterKey?: boolean;
      readonly clusterKey?: string;
    }) => {
      const { fetch } = await opened({ memory: true, ...options });
      return opened({ url: "http://localhost:4001", auth: adminSecret, fetch, withoutClusterKey });
    },
  ],
])("the mounted API of %s database serves visitors only if it has users or is meant to be open", async (_, start) => {
  const path = "/db/query?q=SELECT+1";
  const visit = async (db: Database, headers = {}): Promise<string> =>
    textOf(await db.fetch(new Request(`https://shop.example${path}`, { headers })));
  const plain = await start({});
  await plain.databases.create("acme");
  for (const db of [plain, plain.database("acme")]) {
    expect(await visit(db)).toMatch(/^403 .*withoutClusterKey/);
    expect((await db.fetch(path)).status).toBe(200);
  }
  expect(await visit(await start({ withoutClusterKey: true }))).toMatch(/^200 /);
  const secured = await start({ clusterKey: keyFile });
  expect(await visit(secured)).toMatch(/^401 /);
  expect(await visit(secured, { authorization: `Bearer ${adminSecret}` })).toMatch(/^200 /);
});

test.each(["httpAddr", "raftAddr"])("open refuses a public %s without a key or users", async (option) => {
  await expect(open({ memory: true, [option]: "db.invalid:4001" })).rejects.toThrow(
    /anyone who can reach db.invalid:4001 .* withoutClusterKey/,
  );
});

test("an unset db makes no token for all databases once there are named ones", async () => {
  const db = await opened({ memory: true, clusterKey: keyFile });
  const perms = ["query"];
  expect(await db.tokens.create("early", { perms, db: undefined })).toMatchObject({ db: null });
  const acme = await db.databases.create("acme");
  await expect(db.tokens.create("unset", { perms, db: undefined })).rejects.toMatchObject({
    code: "ARGS_INVALID",
    message: expect.stringContaining("leave db out"),
  });
  expect(await db.tokens.create("all", { perms })).toMatchObject({ db: null });
  expect(await acme.tokens.create("own", { perms, db: undefined })).toMatchObject({ db: "acme" });
});

test.each([{ tables: { "*": ["read"], salaries: undefined } }, { db: () => "acme" }, { database: undefined }])(
  "a token's options %o are refused, although JSON would drop a part of them",
  async (options) => {
    const { fetch } = await opened({ memory: true, clusterKey: keyFile });
    const db = await opened({ url: "http://localhost:4001", auth: adminSecret, fetch });
    const create = (more: object): Promise<unknown> => db.tokens.create("app", { perms: ["query"], ...more });
    await expect(create(options)).rejects.toMatchObject({ code: "ARGS_INVALID" });
    expect(await create({ tables: undefined, expires: undefined })).toMatchObject({ name: "app", expires: null });
  },
);

test("a request that names a database in a way that selects none doesn't run in the default database", async () => {
  const db = await opened({ memory: true, clusterKey: keyFile, schema: "CREATE TABLE here AS SELECT 'default'" });
  const read = async (base: string, headers = {}, token = adminSecret): Promise<string> => {
    const body = JSON.stringify({ stmt: { sql: "SELECT * FROM here" } });
    const init = { method: "POST", body, headers: { authorization: `Bearer ${token}`, ...headers } };
    return textOf(await db.fetch(`${base}/v1/execute`, init));
  };
  expect(await read("", { "x-namespace": "acme" })).toMatch(/^404 .*no such database: acme/);
  expect(await read("", { "x-namespace": "" })).toMatch(/^400 /);
  expect(await read("", { "x-namespace": "default" })).toMatch(/^200 .*"default"/);
  await (await db.databases.create("acme")).execute("CREATE TABLE here AS SELECT 'acme'");
  const { secret } = await db.tokens.create("shop", { perms: ["query"], db: "acme" });
  for (const base of ["/acme", "/proxy/Acme", "http://acme.localhost:4001", "http://acme.db.localhost"]) {
    expect(await read(base)).toMatch(/^400 .*acme is a database.*\/dev\/acme\//);
    expect(await read(base, {}, secret)).toMatch(/^200 .*"acme"/);
  }
  for (const base of ["/proxy", "http://db.localhost", "http://acme.example.com"])
    expect(await read(base)).toMatch(/^200 .*"default"/);
  expect(await read("http://acme.localhost/dev/acme")).toMatch(/^200 .*"acme"/);
});

test("a signed token doesn't reach a database that has taken the name of its own", async () => {
  const issuer = new TokenIssuer();
  const authJwtKey = join(workspace(), "tokens.pem");
  writeFileSync(authJwtKey, issuer.publicKey);
  const db = await opened({ memory: true, clusterKey: keyFile, authJwtKey });
  const issue = (name: string): string => issuer.header({ db: name, iat: Math.floor(Date.now() / 1000) });
  const read = async (authorization: string): Promise<string> =>
    textOf(await db.fetch("/db/query?q=SELECT+1", { headers: { authorization } }));
  for (const name of ["acme", "zeta"]) await db.databases.create(name);
  const former = issue("acme");
  const other = issue("zeta");
  expect(await read(former)).toMatch(/^200 /);
  await db.databases.drop("acme");
  await db.databases.create("acme");
  expect(await read(former)).toMatch(/^401 .*issue a new one/);
  expect(await read(issue("acme"))).toMatch(/^200 /);
  expect(await read(other)).toMatch(/^200 /);
});

test("open refuses a file of users with a restriction that it can't enforce", async () => {
  const auth = join(workspace(), "users.json");
  writeFileSync(auth, JSON.stringify([{ username: "ada", password: "a", perms: ["query"], database: "acme" }]));
  await expect(open({ memory: true, auth })).rejects.toThrow(/user 1: unknown key "database" .* with "db"/);
});
