/** The nodes that the sweep's cases run on. Each setup differs from the plain one in one respect. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, get } from "node:http";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { hashSync } from "bcryptjs";
import { type ClusterOptions, ClusterProcess } from "../../test/support/cluster-process.ts";
import { adminSecret, keyFile } from "../../test/support/fixed-key.ts";
import { freePort } from "../../test/support/free-port.ts";
import type { RuntimeName } from "../../test/support/server-process.ts";
import { TokenIssuer } from "../../test/support/token-issuer.ts";
import { administer, pathsIn, type Site, tlsFile } from "./sweep-load.ts";

/** What is deferred on `stack` runs after the last case, and throws if the feature was not at work. */
export interface Setup {
  readonly nodes?: number;
  readonly rows?: number;
  /** Named databases, which get the same tables as the default one. */
  readonly databases?: readonly string[];
  /** The interval of background work, which each turn has to span. */
  readonly intervalMs?: number;
  readonly flags?: (dir: string, stack: AsyncDisposableStack) => readonly string[] | Promise<readonly string[]>;
  readonly prepare?: (site: Site, stack: AsyncDisposableStack) => Promise<unknown>;
}

export type Program = Pick<ClusterOptions, "binary"> & { readonly runtime: RuntimeName };

export const plainRows = 10_000;
export const tenants = Array.from({ length: 10 }, (_, place) => `tenant${place}`);
export const password = "password";
export const perms = ["query", "execute"];
export const ownIssuer = new TokenIssuer();
export const provider = { iss: "provider", aud: "quolite", ...generateKeyPairSync("rsa", { modulusLength: 2048 }) };

const schemaOf = (rows: number): readonly string[] => [
  "CREATE TABLE events(id INTEGER PRIMARY KEY, n INTEGER, note TEXT)",
  "CREATE TABLE items(id INTEGER PRIMARY KEY, name TEXT, price REAL, note TEXT, code BLOB)",
  `INSERT INTO items WITH RECURSIVE r(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM r WHERE i < ${rows})
    SELECT i, printf('item%dx', i), i / 4.0, printf('colour%d size%d %.80c', i % 97, i % 13, 'x'), x'00ff00ff' FROM r`,
];

function fileOf(dir: string, name: string, content: string | object): string {
  writeFileSync(join(dir, name), typeof content === "string" ? content : JSON.stringify(content));
  return join(dir, name);
}

const usersFlags = (dir: string, ...users: readonly object[]): readonly string[] => [
  "-auth",
  fileOf(dir, "users", [{ username: "*", perms: ["ready"] }, { username: "app", password, perms }, ...users]),
];

function expectAtEnd(stack: AsyncDisposableStack, what: string, isFound: () => boolean): void {
  stack.defer(() => {
    if (!isFound()) throw new Error(`expected ${what}, found none`);
  });
}

function backupDir(dir: string, stack: AsyncDisposableStack, suffix: string): string {
  const target = mkdtempSync(join(dir, "backup-"));
  expectAtEnd(stack, "a backup", () =>
    readdirSync(target, { recursive: true, encoding: "utf8" }).some((name) => name.endsWith(suffix)),
  );
  return target;
}

const withSql = (body: readonly string[]): Setup => ({
  prepare: (site) => administer(site, { path: "/db/execute?transaction", body }),
});

const withStream = (path: string): Setup => ({
  async prepare({ cluster }, stack) {
    const request = get(cluster.node(1).url + path);
    const [response] = await once(request, "response");
    response.resume();
    stack.defer(() => void request.destroy());
    expectAtEnd(stack, `an open stream from ${path}`, () => response.statusCode === 200 && !response.closed);
  },
});

export const setups = {
  plain: {},
  /** For cases that leave something behind, which the plain node must not pay for. */
  spare: {},
  cluster: { nodes: 3 },
  large: { rows: 10 * plainRows },
  tenants: { databases: tenants },
  tables: withSql(
    Array.from({ length: 2000 }, (_, place) => `CREATE TABLE t${place}(id INTEGER PRIMARY KEY, name TEXT)`),
  ),
  search: withSql([
    "CREATE VIRTUAL TABLE search USING fts5(name, note)",
    "INSERT INTO search SELECT name, note FROM items",
  ]),
  users: { flags: (dir) => usersFlags(dir, { username: "admin", password: adminSecret, perms: ["all"] }) },
  secured: {
    flags: (dir) => [
      ...usersFlags(dir, { username: "hashed", password: hashSync(password), perms }),
      ...["-cluster-key", keyFile, "-auth-jwt-key", fileOf(dir, "key.pem", ownIssuer.publicKey)],
      ...["-auth-jwks", fileOf(dir, "jwks", { keys: [provider.publicKey.export({ format: "jwk" })] })],
      ...["-auth-issuer", provider.iss, "-auth-audience", provider.aud],
    ],
  },
  securedTenants: { databases: tenants.slice(0, 1), flags: () => ["-cluster-key", keyFile] },
  securedCluster: { nodes: 3, flags: () => ["-cluster-key", keyFile] },
  tls: {
    flags: () => [
      ...["-http-cert", tlsFile("node"), "-http-key", tlsFile("node-key")],
      ...["-http-ca-cert", tlsFile("authority"), "-http-verify-client"],
    ],
  },
  changes: withStream("/db/changes"),
  liveQuery: withStream("/db/watch?q=SELECT+max(id)+FROM+events"),
  webhook: {
    intervalMs: 500,
    async flags(_dir, stack) {
      let deliveries = 0;
      const port = await freePort();
      const server = createServer((request, response) => {
        deliveries++;
        request.resume().on("end", () => response.end());
      });
      await once(stack.use(server).listen(port, "127.0.0.1"), "listening");
      expectAtEnd(stack, "a call of the webhook", () => deliveries > 0);
      return ["-cdc-config", `http://127.0.0.1:${port}`];
    },
  },
  replicate: { intervalMs: 1000, flags: (dir, stack) => ["-replicate", `file://${backupDir(dir, stack, ".ltx")}`] },
  autoBackup: {
    intervalMs: 1000,
    flags(dir, stack) {
      const sub = { dir: backupDir(dir, stack, ".gz"), name: "db.gz" };
      return ["-auto-backup", fileOf(dir, "backup.json", { version: 1, type: "file", interval: "1s", sub })];
    },
  },
} as const satisfies Record<string, Setup>;

/** Starts a single node that serves HTTPS, which the readiness check of `formUp` doesn't speak. */
async function startWithTls(site: Site): Promise<void> {
  const server = await site.cluster.node(1).launch();
  for (let attempt = 0; attempt < 600 && !server.isOver; attempt++) {
    if (await administer(site, { path: "/readyz" }).catch(() => null)) return;
    await pause(100);
  }
  throw new Error(`expected the node to become ready:\n${server.report}`);
}

/** Starts and fills the nodes of a setup. They end with `stack`. */
export async function startSite(
  setup: Setup,
  { runtime, binary }: Program,
  dir: string,
  stack: AsyncDisposableStack,
): Promise<Site> {
  const { nodes = 1, rows = plainRows, databases = [] } = setup;
  const tempDir = stack.adopt(mkdtempSync(join(dir, "data-")), (made) => rmSync(made, { recursive: true }));
  const flags = (await setup.flags?.(tempDir, stack)) ?? [];
  const cluster = await ClusterProcess.create({
    runtimes: Array.from({ length: nodes }, () => runtime),
    binary,
    flags,
    tempDir,
  });
  stack.defer(() => cluster.end());
  const site = { cluster, usesTls: flags.includes("-http-cert") };
  await (site.usesTls ? startWithTls(site) : cluster.formUp());
  for (const name of databases) await administer(site, { path: `/databases/${name}`, body: "" });
  for (const path of ["/db/execute", ...pathsIn("/db/execute", databases)])
    await administer(site, { path, body: schemaOf(rows) });
  await setup.prepare?.(site, stack);
  return site;
}
