/** Schema tools drop every table that they don't know, so they must not find quolite's own. */
import { execFile } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { open } from "../../../src/runtime/node/library.ts";
import { sharedCluster } from "../../support/cluster-fixture.ts";
import { adminSecret, keyFile } from "../../support/fixed-key.ts";
import { cachedDir } from "../../support/package-cache.ts";
import { npmInstall } from "./packages.ts";

const packages = [
  "prisma@6.19.3",
  "@prisma/adapter-libsql@6.19.3",
  "@mikro-orm/libsql@6.6.16",
  "@mikro-orm/core@6.6.16",
];
const users = join(import.meta.dirname, "../../fixtures/public-status.json");
const shared = sharedCluster(["node", "bun", "deno"], ["-cluster-key", keyFile, "-auth", users]);

/** Each tool's arguments for a table with these columns. */
const tools = {
  Prisma(tempDir: string, columns: readonly string[]) {
    const model = `model Author {\n id Int @id\n${columns.map((name) => `${name} String?\n`).join("")}}`;
    writeFileSync(
      join(tempDir, "pushed.prisma"),
      `datasource db {\n provider = "sqlite"\n url = "file:unused"\n}\n${model}`,
    );
    return ["node_modules/prisma/build/index.js", "db", "push", "--skip-generate"];
  },
  MikroORM: (_home: string, columns: readonly string[]) => ["mikro-orm.mjs", ...columns],
};
const inSync = { Prisma: "already in sync", MikroORM: '""' };

test.for([
  ["Prisma", null],
  ["Prisma", "acme"],
  ["MikroORM", null],
  ["MikroORM", "globex"],
] as const)(
  "%s migrates a schema (named database: %s) without dropping quolite's internal tables",
  async ([tool, name], { skip }) => {
    const tempDir = await cachedDir(packages.join(), (dir) => npmInstall(dir, packages, undefined, 280_000)).catch(
      (error) => skip(`the tools can't be had here: ${messageOf(error)}`),
    );
    for (const file of ["prisma.config.mjs", "mikro-orm.mjs"])
      cpSync(join(import.meta.dirname, "programs", file), join(tempDir, file));
    const { url } = await shared.cluster.follower();
    const admin = await open({ url, auth: adminSecret });
    onTestFinished(() => admin.close());
    const label = `${tool}-${name}`.toLowerCase();
    const tenant = await admin.databases.create(name ?? label);
    const db = name === null ? admin : tenant;
    const { secret } = await admin.tokens.create(label, { perms: ["query", "execute"], ...(name && { db: name }) });
    await db.execute("DROP TABLE IF EXISTS author", { key: label });
    const env = {
      ...process.env,
      URL: name === null ? url : `${url}/dev/${name}/`,
      TOKEN: secret,
      CHECKPOINT_DISABLE: "1",
      PRISMA_SCHEMA_ENGINE_BINARY: process.execPath,
    };
    const update = async (...columns: readonly string[]) =>
      (await promisify(execFile)(process.execPath, tools[tool](tempDir, columns), { cwd: tempDir, env })).stdout;

    await update("name");
    await db.execute("INSERT INTO author(id, name) VALUES(1, 'Ada')");
    await update("name", "email");
    expect(await update("name", "email")).toContain(inSync[tool]);
    expect(await db.query("SELECT * FROM author")).toEqual([{ id: 1, name: "Ada", email: null }]);
    expect(await db.query("SELECT count(*) > 0 AS has FROM sqlite_requests")).toEqual([{ has: 1 }]);
  },
);
