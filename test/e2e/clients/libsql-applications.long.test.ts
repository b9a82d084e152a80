import { cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { open } from "../../../src/runtime/node/library.ts";
import { eventually, startCluster } from "../../support/cluster-fixture.ts";
import type { ClusterProcess } from "../../support/cluster-process.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { cachedDir, run } from "../../support/package-cache.ts";
import { npmInstall } from "./packages.ts";

const packages = [
  "@mastra/libsql@1.31.1",
  "@mastra/core@1",
  "drizzle-kit@0.31",
  "drizzle-orm@0.45",
  "@libsql/client@0.18",
];
const users = join(import.meta.dirname, "../../fixtures/public-status.json");
const installMs = 400_000;

/** A load balancer. It records the responses to searches, because Mastra silently scans the table if one fails. */
async function balancer(cluster: ClusterProcess) {
  const searches: string[] = [];
  const server = createServer(async (request, response) => {
    const [method, body] = [request.method as string, Buffer.concat(await request.toArray())];
    const headers = { authorization: request.headers.authorization ?? "" };
    const answer = await fetch(`${cluster.up.at(-1)?.url}${request.url}`, {
      method,
      headers,
      ...(method === "POST" && { body }),
    });
    const text = await answer.text();
    if (body.includes("vector_top_k") && body.includes("docs")) searches.push(text);
    response.writeHead(answer.status, { "content-type": "application/json" }).end(text);
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => void server.close());
  return { searches, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` };
}

const schema = (title: string) => `import { customType, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
  const embedding = customType({ dataType: () => "F32_BLOB(3)" });
  export const movies = sqliteTable("movies", { id: integer().primaryKey(), title: ${title}, embedding: embedding() });`;

test("Mastra, Drizzle and drizzle-kit work with a tenant's token, through a failover and a restore", {
  timeout: installMs + 120_000,
}, async ({ skip }) => {
  const installed = await cachedDir(packages.join(), (dir) => npmInstall(dir, packages, "2026-12-30", installMs)).catch(
    (error) => skip(`the packages can't be had here: ${messageOf(error)}`),
  );
  const cluster = await startCluster(["node", "bun", "deno"], ["-cluster-key", keyFile, "-auth", users]);
  const admin = await open({ url: cluster.up.map(({ url }) => url), auth: adminSecret });
  onTestFinished(() => admin.close());
  const { url, searches } = await balancer(cluster);
  const project = join(cluster.tempDir, "project");
  mkdirSync(project);
  symlinkSync(join(installed, "node_modules"), join(project, "node_modules"));
  cpSync(join(import.meta.dirname, "programs/vector-stores.mjs"), join(project, "stores.mjs"));
  writeFileSync(
    join(project, "drizzle.config.js"),
    `export default { dialect: "turso", schema: "schema.js", dbCredentials: { url: process.env.URL, authToken: process.env.TOKEN } };`,
  );
  async function tenant(name: string) {
    const db = await admin.databases.create(name);
    const { secret } = await admin.tokens.create(name, { perms: ["query", "execute"], db: name });
    return {
      db,
      start: (...args: string[]) =>
        run([process.execPath, ...args], { URL: `${url}/dev/${name}/`, TOKEN: secret }, project),
    };
  }
  const acme = await tenant("acme");
  async function migrate(title: string) {
    writeFileSync(join(project, "schema.js"), schema(title));
    for (const command of ["generate", "migrate"]) await acme.start("node_modules/drizzle-kit/bin.cjs", command);
    return (await acme.db.query("SELECT sql FROM sqlite_schema WHERE name = 'movies'"))[0]?.sql;
  }

  await migrate("text()");
  // drizzle-kit writes an ALTER COLUMN for this.
  expect(await migrate('text().default("untitled")')).toContain(`"title" text DEFAULT 'untitled'`);
  await acme.start("stores.mjs", "fill");

  await (await cluster.leader()).kill();
  await eventually(() => acme.db.execute("DELETE FROM movies WHERE 0"));
  expect(await migrate('text().notNull().default("untitled")')).toContain(`"title" text NOT NULL DEFAULT 'untitled'`);
  await acme.start("stores.mjs");

  const restored = await tenant("restored");
  const headers = { authorization: `Bearer ${adminSecret}` };
  const node = cluster.up[0]?.url;
  const body = await (await fetch(`${node}/db/backup?db=acme`, { headers })).bytes();
  expect((await fetch(`${node}/db/load?db=restored`, { method: "POST", headers, body })).status).toBe(200);
  await restored.start("stores.mjs");
  expect(await restored.db.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
  expect(searches.length).toBeGreaterThanOrEqual(3);
  expect(searches.filter((text) => text.includes('"error"'))).toEqual([]);
});
