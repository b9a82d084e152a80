import { writeFileSync } from "node:fs";
import { join } from "node:path";
import bcrypt from "bcryptjs";
import { describe, expect, onTestFinished, test } from "vitest";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { ask } from "../../support/raw-http.ts";
import { ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { TokenIssuer } from "../../support/token-issuer.ts";

/**
 * The permissions of each route. The methods are wrong, so that nothing happens: an allowed request
 * gets 405 or 404.
 */
const routes: readonly (readonly [path: string, ...permissions: readonly string[]])[] = [
  ["/"],
  ["/console"],
  ["/nowhere"],
  ["/console/", "ui"],
  ["/db/execute", "execute"],
  ["/db/query", "query"],
  ["/db/request", "query", "execute"],
  ["/db/backup", "backup"],
  ["/db/load", "load"],
  ["/db/sql", "query"],
  ["/boot", "load"],
  ["/db/optimize", "optimize"],
  ["/snapshot", "snapshot"],
  ["/reap", "snapshot"],
  ["/remove", "remove"],
  ["/status", "status"],
  ["/nodes", "status"],
  ["/leader", "leader-ops"],
  ["/readyz", "ready"],
  ["/licenses", "status"],
  ["/debug/vars", "status"],
  ["/debug/pprof/", "status"],
];
const permissions = [...new Set(routes.flatMap(([, ...needed]) => needed)), "join", "join-read-only", "unheard-of"];

interface Entry {
  readonly username: string;
  readonly password?: string;
  readonly perms: readonly string[];
}

const users: readonly Entry[] = [
  ...permissions.map((name) => ({ username: name, password: `of ${name}`, perms: [name] })),
  { username: "both", password: "of both", perms: ["query", "execute"] },
  { username: "all", password: "of all", perms: ["all"] },
  { username: "hashed", password: bcrypt.hashSync("of hashed", 10), perms: ["status"] },
];
const issuer = new TokenIssuer();
const basic = (text: string): string => `Authorization: Basic ${Buffer.from(text).toString("base64")}\r\n`;
const headerOf = (name: string): string => basic(`${name}:of ${name}`);

describe.each(runtimesFor("bun"))("credentials on %s", (runtime) => {
  test("every route requires its permissions, and changes to the credentials file apply without a restart", async () => {
    const file = join(workspace(), "users.json");
    const write = (entries: readonly Entry[]): void => writeFileSync(file, JSON.stringify(entries));
    write([...users, { username: "*", perms: ["ready"] }]);
    const key = join(workspace(), "tokens.pem");
    writeFileSync(key, issuer.publicKey);
    const server = await startNode(runtime, undefined, ["-auth", file, "-auth-jwt-key", key, "-http-pprof"]);
    const { port } = server;
    const statusOf = async (path: string, header = ""): Promise<number> =>
      (await ask(port, path, "PROPFIND", header)).status;

    const wrong = [
      "",
      basic("all:of"),
      basic("all"),
      basic(":"),
      basic("*:"),
      basic("nobody:of all"),
      basic("hashed:of all"),
      "Authorization: Basic\r\n",
      "Authorization: Basic !!!\r\n",
      "Authorization: Bearer all\r\n",
      `Authorization: Basic ${"QUFB".repeat(5_000)}\r\n`,
    ];
    for (const header of wrong) {
      const { status, headers, body } = await ask(port, "/db/query?q=SELECT%201", "GET", header);
      expect([header.slice(0, 40), status, body.toString()]).toEqual([
        header.slice(0, 40),
        401,
        "unauthorized: this takes the name and password of a user with the permission query\n",
      ]);
      expect(headers["www-authenticate"]).toBe('Basic realm="rqlite"');
      expect(headers["content-type"]).toBe("text/plain; charset=utf-8");
      expect(await statusOf("/readyz", header)).toBe(405);
    }
    const good = await ask(port, "/db/query?q=SELECT%201", "GET", headerOf("query"));
    expect([good.status, good.headers["www-authenticate"]]).toEqual([200, 'Basic realm="rqlite"']);
    expect((await ask(port, "/status", "GET", headerOf("hashed"))).status).toBe(200);
    const byForwardId = async (claims: object) =>
      ask(port, "/db/query?q=SELECT%201", "GET", `Authorization: ${issuer.header(claims)}\r\n`);
    expect((await byForwardId({ sub: "query" })).status).toBe(200);
    expect((await byForwardId({ sub: "query", exp: 1 })).body.toString()).toBe("unauthorized: the token has expired\n");
    const counted = JSON.parse((await ask(port, "/debug/vars", "GET", headerOf("all"))).body.toString()).http;
    expect([counted.auth_fail, counted.auth_ok > wrong.length]).toEqual([wrong.length + 1, true]);

    // A malformed file changes nothing. The next valid one does.
    writeFileSync(file, "[{");
    const hasLogged = async (text: string): Promise<void> => {
      const endMs = performance.now() + 20_000;
      while (!server.output.includes(text) && performance.now() < endMs) await new Promise((r) => setTimeout(r, 20));
      expect(server.output).toContain(text);
    };
    await hasLogged(
      `failed to reload credentials, so the previous ones remain in use: ${file}: JSON syntax error in line 1, column 3`,
    );
    expect(await statusOf("/db/query", headerOf("query"))).toBe(405);
    const extended = JSON.stringify([...users, { username: "björn", password: "b", perms: ["querry"] }]);
    writeFileSync(file, extended, "latin1");
    await hasLogged(`${file} is not valid UTF-8: save it as UTF-8`);
    writeFileSync(file, extended);
    await hasLogged(`credentials reloaded from ${file}`);
    await hasLogged(`${file}: user ${users.length + 1}: unknown permission "querry" has no effect`);

    for (const [path, ...needed] of routes) {
      for (const { username, perms } of users) {
        const isAllowed = perms.includes("all") || needed.every((permission) => perms.includes(permission));
        const status = await statusOf(path, headerOf(username));
        expect([path, username, status !== 401]).toEqual([path, username, isAllowed]);
      }
      expect([path, (await statusOf(path)) === 401]).toEqual([path, needed.length > 0]);
      expect((await ask(port, path, "OPTIONS")).status).toBe(200);
    }
  });

  test("a flood of wrong passwords for a bcrypt user doesn't block other users' requests", async () => {
    const file = join(workspace(), "users.json");
    writeFileSync(file, JSON.stringify([...users, { username: "*", perms: ["ready"] }]));
    const { port } = await startNode(runtime, undefined, ["-auth", file]);
    const flood = Array.from({ length: 100 }, (_, n) => ask(port, "/status", "GET", basic(`hashed:${n}`)));
    const tookMs: number[] = [];
    let isOver = false;
    const ended = Promise.all(flood).finally(() => {
      isOver = true;
    });
    while (!isOver) {
      const startedMs = performance.now();
      expect((await ask(port, "/db/query?q=SELECT%201", "GET", headerOf("query"))).status).toBe(200);
      tookMs.push(performance.now() - startedMs);
    }
    const statuses = (await ended).map(({ status }) => status);
    expect([...new Set(statuses)].sort()).toEqual([401, 503]);
    // Each password takes a tenth of a second. If others had to wait for it, there would be few responses.
    expect(tookMs.length).toBeGreaterThan(20);
  });
});

describe("a credentials file", () => {
  test.each([
    ["is missing", null, /failed to get credential store: open .*: no such file or directory/],
    ["is not a JSON array", "null", /failed to get credential store: .*users\.json: expected a JSON array/],
  ])("a node exits with the reason if its credentials file %s", async (_name, text, reason) => {
    const dir = workspace();
    const file = join(dir, "users.json");
    if (text !== null) writeFileSync(file, text);
    const server = await ServerProcess.launch({
      runtime: "node",
      dir: join(dir, "data"),
      flags: ["-auth", file],
    });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    expect(await server.ended).toBe(1);
    expect(server.output).toMatch(reason);
  });
});
