/** A token's table rules hold on every way that SQL takes, through the leader and through a follower. */
import { createPublicKey } from "node:crypto";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { jsonToProtobuf } from "../../../src/core/api/hrana/protobuf-encoder.ts";
import { cursorRequest, type Message, pipelineRequest } from "../../../src/core/api/hrana/protobuf-schema.ts";
import { eventually, idleCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";
import { admin, callWith, createToken, keyedFlags } from "../exactly-once/keyed-calls.ts";

interface Client {
  readonly node: MemberProcess;
  readonly token: string;
  /** The database to which the token is bound. */
  readonly db?: string;
}

/** Sends a statement, and returns the text of the response. */
type Way = (client: Client, sql: string) => Promise<string>;

const perms = ["query", "execute"];
const tables = { notes: ["read", "insert"] };
const schema = [
  "CREATE TABLE notes(x CHECK (x <> ''))",
  "CREATE TABLE salaries(x)",
  "INSERT INTO notes VALUES('public')",
  "INSERT INTO salaries VALUES('private')",
];
const readSalaries = "SELECT x FROM salaries";
const readRefusal = /read[^{}]*salaries|salaries[^{}]*read/;
const deleteRefusal = /delete[^{}]*notes|notes[^{}]*delete/;

const call = async ({ node, token }: Client, request: string, body?: object): Promise<string> =>
  (await callWith(token, node, request, body)).text();

const execute = (sql: string) => ({ type: "execute", stmt: { sql } });
const pipelineOf = (...texts: string[]) => ({ requests: texts.map(execute) });
const batchOf = (sql: string) => ({ batch: { steps: [{ stmt: { sql } }] } });
const posting =
  (path: string, bodyOf = (sql: string): object => [sql]): Way =>
  (client, sql) =>
    call(client, `POST ${path}`, bodyOf(sql));

const inProtobuf =
  (path: string, message: Message, bodyOf: (sql: string) => object): Way =>
  async ({ node, token }, sql) => {
    const body = jsonToProtobuf(message, bodyOf(sql));
    const headers = { authorization: `Bearer ${token}` };
    return (await fetch(node.url + path, { method: "POST", headers, body })).text();
  };

const inTransaction =
  (mode: string): Way =>
  async (client, sql) => {
    const { tx } = JSON.parse(await call(client, `POST /db/transaction?mode=${mode}`));
    const text = await call(client, `POST /db/request?tx=${tx}&seq=1`, [sql]);
    expect(await call(client, `POST /db/transaction/commit?tx=${tx}&seq=2`)).toBe("{}");
    return text;
  };

/** Returns a function that sends a message and waits for the next one. */
async function openSocket(url: string, protocol: string): Promise<(message: string | object) => Promise<string>> {
  const socket = new WebSocket(url.replace("http", "ws"), protocol);
  onTestFinished(() => socket.close());
  await once(socket, "open");
  return async (message) => {
    socket.send(typeof message === "string" ? message : JSON.stringify(message));
    return new Response((await once(socket, "message"))[0].data).text();
  };
}

const onStream = (request: object) => ({ type: "request", request_id: 1, request: { ...request, stream_id: 1 } });

/** Sends `sql` on a stream on which the administrator has run `before`. */
const afterTokenChange =
  (before: string): Way =>
  async ({ node, token, db }, sql) => {
    const send = await openSocket(db === undefined ? node.url : `${node.url}/?db=${db}`, "hrana3");
    await send({ type: "hello", jwt: admin });
    await send(onStream({ type: "open_stream" }));
    expect(await send(onStream(execute(before)))).toContain("response_ok");
    await send({ type: "hello", jwt: token });
    return send(onStream(execute(sql)));
  };

const commonWays: Record<string, Way> = {
  request: posting("/db/request"),
  "long body": posting("/db/request", (sql) => [`${sql} -- ${"x".repeat(100_000)}`]),
  "idempotency key": posting("/db/request", (sql) => ({ once: [crypto.randomUUID()], request: [sql] })),
  "immediate transaction": inTransaction("immediate"),
  "parallel transaction": inTransaction("parallel"),
  statements: posting("/", (sql) => ({ statements: [sql] })),
  batch: posting("/v1/batch", batchOf),
  pipeline: posting("/v3/pipeline", pipelineOf),
  cursor: posting("/v3/cursor", batchOf),
  "protobuf pipeline": inProtobuf("/v3-protobuf/pipeline", pipelineRequest, pipelineOf),
  "protobuf cursor": inProtobuf("/v3-protobuf/cursor", cursorRequest, batchOf),
  WebSocket: afterTokenChange(readSalaries),
  async baton(client, sql) {
    const { baton } = JSON.parse(await call(client, "POST /v3/pipeline", pipelineOf("BEGIN")));
    return call(client, "POST /v3/pipeline", { baton, ...pipelineOf(sql, "COMMIT") });
  },
  async "pipeline socket"({ node, token }, sql) {
    const send = await openSocket(`${node.url}/v3/pipeline`, "quolite-pipeline1");
    await send(`Bearer ${token}`);
    return send(`1 \n${JSON.stringify(pipelineOf(sql))}`);
  },
};

const readingWays: Record<string, Way> = {
  ...commonWays,
  linearizable: posting("/db/query?level=linearizable"),
  none: posting("/db/query?level=none"),
  weak: posting("/db/query"),
  strong: posting("/db/query?level=strong"),
  export: posting("/db/query?fmt=csv"),
  async "live query"({ node, token }, sql) {
    const { body } = await callWith(token, node, `GET /db/watch?q=${encodeURIComponent(sql)}`);
    let text = "";
    for await (const chunk of body ?? []) {
      text += Buffer.from(chunk);
      if (/data: .*\n/.test(text)) break;
    }
    return text;
  },
};

const writingWays: Record<string, Way> = {
  ...commonWays,
  execute: posting("/db/execute"),
  "time limit": posting("/db/execute?db_timeout=1m"),
  queue: posting("/db/execute?queue&wait"),
};

async function checkWays(client: Client, label: string): Promise<void> {
  for (const [name, send] of Object.entries(readingWays)) {
    expect.soft(await send(client, "SELECT x FROM notes LIMIT 1"), `${label}, ${name}`).toContain("public");
    expect.soft(await send(client, readSalaries), `${label}, ${name}`).toMatch(readRefusal);
  }
  for (const [name, send] of Object.entries(writingWays)) {
    await send(client, `INSERT INTO notes VALUES('${label}')`);
    expect.soft(await send(client, "DELETE FROM notes"), `${label}, ${name}`).toMatch(deleteRefusal);
  }
  const count = await call(client, "POST /db/query", [["SELECT count(*) FROM notes WHERE x = ?", label]]);
  expect.soft(count, label).toContain(`[[${Object.keys(writingWays).length}]]`);
}

async function checkOtherRoutes(client: Client): Promise<void> {
  expect(JSON.parse(await call(client, "GET /db/tables")).tables).toMatchObject([{ name: "notes", rows_exact: true }]);
  expect(await call(client, "POST /db/sql", [readSalaries])).toMatch(readRefusal);
  for (const route of ["GET /db/changes", "POST /db/import?table=notes", "POST /db/leases"])
    expect(await call(client, route)).toContain("this token is limited to tables and actions");
  expect(await call(client, "GET /dump")).toContain("lacks the permission backup");
}

async function checkDefaultOnly(node: MemberProcess): Promise<void> {
  const owner = { node, token: admin };
  const terms = { perms, db: "(default)" };
  expect(await call(owner, "POST /tokens/loose", terms)).toContain("default database needs tables");
  expect(await call(owner, "POST /tokens/loose", { perms, db: "default" })).toContain('set db to "(default)"');
  const token = await createToken(node, `analyst-${node.id}`, { ...terms, tables: { "*": ["read", "insert"] } });
  const client = { node, token };
  expect(await call(owner, "GET /tokens")).toContain('"db":"(default)"');
  expect(await call(client, "POST /db/query?level=strong", [readSalaries])).toContain("private");
  for (const sql of ["SELECT * FROM sqlite_pages", "SELECT * FROM sqlite_databases", "ATTACH 'acme' AS acme"])
    expect(await call(client, "POST /db/request", [sql])).toContain("not authorized");
  expect(await call(client, "GET /databases")).not.toContain("acme");

  const refusal = "reaches only the default database";
  for (const path of ["query?level=none&", "execute?queue&", "request?", "transaction?", "sql?"])
    expect(await call(client, `POST /db/${path}db=acme`, [readSalaries]), path).toContain(refusal);
  expect(await call(client, "GET /db/watch?q=SELECT+1&db=acme")).toContain(refusal);
  expect(await call(client, "POST /dev/acme/v3/pipeline", pipelineOf(readSalaries))).toContain(refusal);
  const headers = { authorization: `Bearer ${token}`, "x-namespace": "acme" };
  expect(await (await fetch(`${node.url}/db/tables`, { headers })).text()).toContain(refusal);
  const send = await openSocket(`${node.url}/?db=acme`, "hrana3");
  expect(await send({ type: "hello", jwt: token })).toContain(refusal);
}

/** A token that replaces an unlimited one of the same name inherits no stored answer, transaction or forbidden setting. */
async function checkSuccessor(node: MemberProcess): Promise<void> {
  const name = `app-${node.id}`;
  const first = { node, token: await createToken(node, name, { perms }) };
  const keyed = { once: ["key"], request: ["UPDATE salaries SET x = x RETURNING x"] };
  const { baton } = JSON.parse(await call(first, "POST /v3/pipeline", pipelineOf("BEGIN")));
  const ending = { baton, ...pipelineOf(readSalaries, "COMMIT") };
  expect(await call(first, "POST /v3/pipeline", ending)).toContain("private");
  expect(await call(first, "POST /db/request", keyed)).toContain("private");
  await call({ node, token: admin }, `DELETE /tokens/${name}`);
  const second = { node, token: await createToken(node, name, { perms, tables }) };
  expect(await call(second, "POST /db/request", keyed)).toContain("this idempotency key was used for other");
  expect(await call(second, "POST /v3/pipeline", ending)).not.toContain("private");
  expect(await afterTokenChange("BEGIN READONLY")(second, readSalaries)).toContain("another user has begun");
  const afterPragma = afterTokenChange("PRAGMA ignore_check_constraints = 1");
  expect(await afterPragma(second, "INSERT INTO notes VALUES('')")).toContain("CHECK constraint failed");
}

test("table rules hold on every way that SQL takes, and a refusal names table and action and changes nothing", async () => {
  const issuer = new TokenIssuer();
  const keys = join(workspace(), "jwks.json");
  writeFileSync(keys, JSON.stringify({ keys: [createPublicKey(issuer.publicKey).export({ format: "jwk" })] }));
  const providerFlags = ["-auth-jwks", keys, "-auth-issuer", "idp", "-auth-audience", "db"];
  const cluster = await idleCluster([anyRuntime], [...longRaftTimeouts, ...keyedFlags(), ...providerFlags]);
  await cluster.add("bun", ["-http-threads", "1"]);
  await cluster.formUp();
  const leader = await cluster.leader();
  const owner = { node: leader, token: admin };
  await eventually(async () => expect((await callWith(admin, leader, "POST /databases/acme")).status).toBe(201));
  for (const query of ["", "?db=acme"])
    expect(await call(owner, `POST /db/execute${query}`, schema)).not.toContain("error");
  await createToken(leader, "person", { perms, tables, subject: "ada" });
  const tokens = {
    plain: await createToken(leader, "plain", { perms, tables }),
    tenant: await createToken(leader, "tenant", { perms, tables, db: "acme" }),
    subject: issuer.header({ iss: "idp", aud: "db", sub: "ada", exp: Date.now() }).slice("Bearer ".length),
  };

  for (const node of cluster.up) {
    // Clients share the results of equal live queries.
    const watching = await callWith(admin, node, `GET /db/watch?q=${encodeURIComponent(readSalaries)}`);
    for (const [kind, token] of Object.entries(tokens)) {
      // A subject differs from the plain token only in how it is looked up.
      if (kind === "subject")
        expect(await call({ node, token }, "POST /db/execute", ["DELETE FROM notes"])).toMatch(deleteRefusal);
      else await checkWays({ node, token, ...(kind === "tenant" && { db: "acme" }) }, `${kind} at ${node.id}`);
      await checkOtherRoutes({ node, token });
    }
    await watching.body?.cancel();
    expect(await call({ node, token: tokens.plain }, "POST /db/query?db=acme", [readSalaries])).toMatch(readRefusal);
    await checkSuccessor(node);
    await checkDefaultOnly(node);
    // libSQL's `migrate()` only notices an error of the whole request.
    const steps = ["PRAGMA foreign_keys=off", "SELECT 1"].map((sql) => ({ stmt: { sql } }));
    const migration = await call({ node, token: tokens.plain }, "POST /v2/pipeline", {
      requests: [{ type: "batch", batch: { steps } }],
    });
    expect(migration).toContain("run migrations with a token without tables");
    expect(migration).not.toContain("step_errors");
  }
  for (const name of ["main.salaries", '"salaries"', "salaries "])
    expect(await call(owner, "POST /tokens/loose", { perms, tables: { ...tables, [name]: [] } })).toContain(
      "bare name",
    );
});
