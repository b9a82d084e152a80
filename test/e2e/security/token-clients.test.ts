/** Tokens in quolite's own clients. */
import { spawnSync } from "node:child_process";
import { createPublicKey } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/packaged-library.ts";
import { commandFor } from "../../support/server-process.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";

const perms = ["query"];
const failsWith = (code: string, call: Promise<unknown>) => expect(call).rejects.toMatchObject({ code });

async function opened(options: Parameters<typeof open>[0]): Promise<Database> {
  const db = await open(options);
  onTestFinished(() => db.close());
  return db;
}

function shellAt(url: string): (token: string, ...lines: readonly string[]) => string {
  const [program = "", ...args] = commandFor("bun", "src/runtime/bun/main.ts");
  return (token, ...lines) => {
    const env = { ...process.env, QUOLITE_TOKEN: token };
    const ran = spawnSync(program, [...args, "sql", "-p", new URL(url).port, ...lines], { env, encoding: "utf8" });
    return ran.stdout + ran.stderr;
  };
}

async function manage(db: Database): Promise<void> {
  const acme = await db.databases.create("acme");
  const { secret, ...shop } = await acme.tokens.create("shop", { perms, expires: "1h" });
  expect(shop).toEqual({ name: "shop", perms, db: "acme", expires: expect.any(String), subject: null });
  const pod = await db.tokens.create("pod@k8s", { perms, subject: "system:pod" });
  expect(await Readable.from(db.tokens.list()).toArray()).toEqual([pod, shop]);
  expect(await Readable.from(acme.tokens.list()).toArray()).toEqual([shop]);
  await failsWith("TOKEN_EXISTS", db.tokens.create("shop", { perms }));
  await failsWith("NO_SUCH_DATABASE", db.tokens.create("other", { perms, db: "missing" }));
  await failsWith("ARGS_INVALID", db.tokens.create("other", { perms, expiry: "1h" } as never));
  for (const name of [undefined as never, "", "shop?x", secret]) await failsWith("ARGS_INVALID", db.tokens.drop(name));
  const read = () => db.fetch("/db/query?q=SELECT+1", { headers: { Authorization: `Bearer ${secret}` } });
  expect((await read()).status).toBe(200);
  const tables = { t: ["read"] } as const;
  expect(await acme.tokens.update("shop", { tables, expires: undefined })).toEqual({ ...shop, tables });
  const { secret: next, ...rotated } = await db.tokens.rotate("shop", { overlap: "1m" });
  expect(rotated).toEqual({ ...shop, tables, overlapEnds: expect.any(String) });
  expect(await Readable.from(acme.tokens.list()).toArray()).toEqual([rotated]);
  expect([next === secret, (await read()).status]).toEqual([false, 200]);
  await failsWith("ARGS_INVALID", db.tokens.rotate("shop", undefined as never));
  await failsWith("NO_SUCH_TOKEN", acme.tokens.update("pod@k8s", { perms }));
  await failsWith("NO_SUCH_TOKEN", acme.tokens.drop("pod@k8s"));
  await acme.tokens.drop("shop");
  await expect.poll(async () => (await read()).status, { timeout: 10_000 }).toBe(401);
  await failsWith("NO_SUCH_TOKEN", db.tokens.drop("shop"));
}

test("the embedded library manages tokens, and logs the changes", async () => {
  const lines: string[] = [];
  const db = await opened({ memory: true, clusterKey: keyFile, log: (line) => lines.push(line) });
  await manage(db);
  for (const line of [
    "create database acme outcome=ok",
    "drop token shop outcome=ok",
    "drop token REDACTED outcome=error",
  ])
    expect(lines).toContain(`[audit] this process ${line}`);
});

test("the library lists more than a page of tokens", async () => {
  const db = await opened({ memory: true, clusterKey: keyFile });
  await Promise.all(Array.from({ length: 1_001 }, (_, at) => db.tokens.create(`t${at}`, { perms })));
  expect(await Readable.from(db.tokens.list()).toArray()).toHaveLength(1_001);
});

test("the remote client manages tokens, and the audit log names a token that revokes itself", async () => {
  const server = await startNode("bun", undefined, ["-cluster-key", keyFile, "-http-log"]);
  const db = await opened({ url: server.url, auth: adminSecret });
  await manage(db);
  const holder = async (name: string, permission: string): Promise<Database> =>
    opened({ url: server.url, auth: (await db.tokens.create(name, { perms: [permission] })).secret });
  await failsWith("UNAUTHORIZED", (await holder("reader", "query")).tokens.drop("reader"));
  await (await holder("ops", "all")).tokens.drop("ops");
  await expect.poll(() => server.output).toMatch(/\[audit\] .* DELETE \/tokens\/ops 200 \S+ user=ops outcome=ok/);
  expect(server.output).toMatch(/\[audit\] .* POST \/tokens\/ops 201 \S+ user=admin outcome=ok/);
  expect(server.output + (await (await db.fetch("/status")).text())).not.toMatch(/ql[a-z]_[0-9a-f]/);
});

test("the shell logs in with QUOLITE_TOKEN, and manages tokens", async () => {
  const { url } = await startNode("bun", undefined, ["-cluster-key", keyFile]);
  await (await opened({ url, auth: adminSecret })).databases.create("acme");
  const shell = shellAt(url);
  const secret = shell(
    adminSecret,
    ".tokens create pod ui subject=a=b",
    ".use acme",
    ".tokens create shop query,execute expires=1h",
  );
  expect(secret).toMatch(/^qlt_[0-9a-f]{32,}\n$/);
  expect(shell(secret, "SELECT 6 * 7", ".tokens")).toMatch(/42.*401 Unauthorized/s);
  const rotate = [".tokens update shop perms=query", ".tokens rotate shop 1h", ".tokens list acme"];
  expect(shell(adminSecret, ...rotate)).toMatch(/^qlt_\w+\nshop +query db=acme expires=\S+ overlap_ends=/);
  expect(shell(adminSecret, ".use acme", ".tokens drop pod")).toContain("no such token: pod in the database acme");
  expect(
    shell(adminSecret, ".tokens list acme", ".tokens drop shop", ".tokens", ".tokens create x query acme"),
  ).toMatch(/^shop +query db=acme expires=\S+Z \S+\npod +ui subject=a=b\n.*usage: \.tokens/);
  expect(shell(adminSecret, "-u", "nobody:wrong", "SELECT 1")).toMatch(/unauthorized/i);
  expect(shell("a\nb", "SELECT 1")).toContain("must be a single line");
});

test("the library and the shell create, list and use tokens that are limited to tables", async () => {
  const { url } = await startNode("bun", undefined, ["-cluster-key", keyFile]);
  const db = await opened({ url, auth: adminSecret });
  const acme = await db.databases.create("acme");
  await acme.batch(['CREATE TABLE "My notes"(n)', "CREATE TABLE secrets(s)"]);
  const tables = { "My notes": ["read", "insert"] } as const;
  const { secret, ...app } = await acme.tokens.create("app", { perms: ["query", "execute"], tables });
  expect(app).toMatchObject({ db: "acme", tables });
  expect(await Readable.from(db.tokens.list()).toArray()).toEqual([app]);
  await failsWith("ARGS_INVALID", db.tokens.create("other", { perms, tables }));
  const limited = await opened({ url, auth: secret });
  await limited.execute('INSERT INTO "My notes" VALUES(41)');
  await failsWith("SQLITE_AUTH", limited.execute("SELECT * FROM secrets"));

  const shell = shellAt(url);
  const create = '.tokens create ada query,execute tables={"My notes": ["read", "insert"]}';
  expect(shell(adminSecret, `${create} tables={}`)).toContain("usage: .tokens");
  expect(shell(adminSecret, `${create} db=acme db=zeta`)).toContain("usage: .tokens");
  for (const value of ["notes", "null"])
    expect(shell(adminSecret, `.tokens create ada query tables=${value}`)).toContain("expected JSON");
  const [ada = "", listed] = shell(adminSecret, `${create} db=acme`, ".tokens").split("\n");
  expect(listed).toContain(`query,execute tables=${JSON.stringify(tables)} db=acme`);
  const lines = [".tables", ".schema", 'INSERT INTO "My notes" VALUES(1)', 'SELECT sum(n) FROM "My notes"'];
  expect(shell(ada, ...lines, "SELECT * FROM secrets")).toMatch(/My notes.*CREATE TABLE.*42.*read.*secrets/s);
});

test("tables limits a provider's subject, and grants nothing in the file of -auth or in a self-signed token", async () => {
  const issuer = new TokenIssuer();
  const tables = { notes: ["read"] } as const;
  const usersWith = (fields: object): string =>
    JSON.stringify([
      { username: "*", perms: ["ready"] },
      { username: "ada", perms, ...fields },
      { username: "bob", perms },
    ]);
  const files = {
    "-auth": usersWith({}),
    "-auth-jwt-key": issuer.publicKey,
    "-auth-jwks": JSON.stringify({ keys: [createPublicKey(issuer.publicKey).export({ format: "jwk" })] }),
  };
  const dir = workspace();
  const flags = ["-cluster-key", keyFile, "-auth-issuer", "idp", "-auth-audience", "db"];
  for (const [flag, text] of Object.entries(files)) {
    writeFileSync(join(dir, flag), text);
    flags.push(flag, join(dir, flag));
  }
  const server = await startNode("bun", undefined, flags);
  const db = await opened({ url: server.url, auth: adminSecret });
  await db.batch(["CREATE TABLE notes(n)", "CREATE TABLE secrets(s)"]);
  await db.tokens.create("pod", { perms, tables, subject: "system:pod" });
  const read = async (table: string, claims: object): Promise<string> => {
    const headers = { authorization: issuer.header({ aud: "db", exp: 2 ** 32, ...claims }) };
    return (await fetch(`${server.url}/db/query?q=SELECT+count(*)+FROM+${table}`, { headers })).text();
  };
  const pod = { iss: "idp", sub: "system:pod" };
  expect(await read("notes", pod)).toContain("[[0]]");
  expect(await read("secrets", pod)).toMatch(/"error":.*secrets/);
  expect(await read("secrets", { sub: "ada" })).toContain("[[0]]");
  expect(await read("secrets", { sub: "ada", tables })).toMatch(/^unauthorized: .* can't enforce/);
  writeFileSync(join(dir, "-auth"), usersWith({ tables }));
  await expect.poll(() => server.output, { timeout: 20_000 }).toMatch(/locked out .* user 2: unknown key "tables"/);
  expect(await read("secrets", { sub: "ada" })).toMatch(/^unauthorized/);
  expect(await read("secrets", { sub: "bob" })).toContain("[[0]]");
});
