/** Tests the package's adapters with the real ORMs, on an embedded database and on a remote one. */
import { execFile } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { expect, onTestFinished, type TestContext, test, vi } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { Statement } from "../../../src/core/sql/sqlite/statement.ts";
import { keyFile } from "../../support/fixed-key.ts";
import { freePort } from "../../support/free-port.ts";
import { open } from "../../support/this-runtime.ts";
import { isFullTier } from "../../support/tier.ts";
import { noneInCi } from "../../support/variants.ts";
import { application } from "./application.ts";

const modules = join(import.meta.dirname, "../../../node_modules");
const documented = [
  { name: "drizzle", packages: ["drizzle-orm@0.45.4"] },
  { name: "kysely", packages: ["kysely@0.29.10"] },
  { name: "prisma", packages: ["@prisma/client@7.10.1", "prisma@7.10.1"] },
];
/** Prisma takes minutes to install. */
const orms = documented.filter(({ name }) => isFullTier || name !== "prisma");
const drizzle1 = { name: "drizzle-1", packages: ["drizzle-orm@1.0.0-rc.6"] };

// With these, Prisma asks no server for news or for its engine of migrations.
const env = { ...process.env, CHECKPOINT_DISABLE: "1", PRISMA_SCHEMA_ENGINE_BINARY: process.execPath };

/** Installs an ORM beside the programs of `adapters`. Returns a function that runs a command there, and returns its output. */
async function installed({ name, packages }: (typeof orms)[number], skip: TestContext["skip"]) {
  const tempDir = await application(packages, "links").catch((error) =>
    skip(`${name} can't be had here: ${messageOf(error)}`),
  );
  onTestFinished(() => rmSync(tempDir, { recursive: true, force: true }));
  cpSync(join(import.meta.dirname, "adapters"), tempDir, { recursive: true });
  const run = (program: string, ...args: readonly string[]): Promise<string> =>
    new Promise((resolve, reject) =>
      execFile(program, args, { cwd: tempDir, env, timeout: 200_000 }, (error, stdout, stderr) =>
        error === null ? resolve(stdout) : reject(new Error(stdout + stderr, { cause: error })),
      ),
    );
  if (name === "prisma") await run(process.execPath, "node_modules/prisma/build/index.js", "generate");
  return run;
}

test.for(documented)("the manual installs the tested versions of $name", ({ packages }) => {
  const manual = readFileSync(join(import.meta.dirname, "../../../docs/orms.md"), "utf8");
  const minorVersions = packages.map((name) => name.replace(/\.\d+$/, ""));
  expect(manual).toContain(`\`npm install ${minorVersions.join(" ")}\``);
});

test.for([...orms, drizzle1])(
  "the $name adapter works with the real ORM, and its types compile",
  async (orm, { skip }) => {
    const run = await installed(orm, skip);
    expect(await run(process.execPath, `${orm.name}.mjs`, String(await freePort()))).toBe("done\n");
    const options = "--noEmit --allowJs --checkJs --noImplicitAny false --allowImportingTsExtensions";
    const platform = ["--module", "nodenext", "--types", "node", "--typeRoots", join(modules, "@types")];
    const tsc = join(modules, ".bin/tsc");
    const report = await run(tsc, "--singleThreaded", ...options.split(" "), ...platform, `${orm.name}.mjs`).catch(
      messageOf,
    );
    // The ORMs' own declarations have errors, but `--skipLibCheck` would skip ours too.
    const errors = report.split("\n").filter((line) => /^\S/.test(line));
    expect(errors.filter((line) => !/node_modules\/(?:drizzle-orm|kysely|@prisma|\.prisma)\//.test(line))).toEqual([]);
  },
);

const pets = `CREATE TABLE Owner(id INTEGER PRIMARY KEY, name TEXT UNIQUE, age INTEGER);
  CREATE TABLE Pet(id INTEGER PRIMARY KEY, ownerId INTEGER REFERENCES Owner); CREATE INDEX by_owner ON Pet(ownerId);
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30) INSERT INTO Owner SELECT i, 'owner ' || i, i FROM n;
  INSERT INTO Pet(ownerId) SELECT a.id FROM Owner a, Owner b WHERE b.id < 9`;

test.for(orms)("SQLite prepares the reads that $name sends only for their first run", async (orm, { skip }) => {
  const run = await installed(orm, skip);
  // This database has no threads, so that the test can observe its statements.
  const db = await open({ memory: true, schema: pets });
  const server = createServer(async (request, response) => {
    const { url = "/", method = "GET" } = request;
    const answer = await db.fetch(url, { method, body: method === "GET" ? null : await text(request) });
    response.writeHead(answer.status, Object.fromEntries(answer.headers)).end(await answer.text());
  });
  const port = await freePort();
  await once(server.listen(port, "127.0.0.1"), "listening");
  const { step } = Statement.prototype;
  /** Each statement's number of preparations at the end of each of its runs. */
  const counts = new Map<Statement, { sql: string; runs: number[] }>();
  const spy = vi.spyOn(Statement.prototype, "step").mockImplementation(function (this: Statement) {
    const result = step.call(this);
    if (result !== "done" || this.parameterCount === 0 || !/Owner|Pet/.test(this.sql)) return result;
    counts.set(this, { sql: this.sql, runs: [...(counts.get(this)?.runs ?? []), this.preparations] });
    return result;
  });
  onTestFinished(async () => {
    spy.mockRestore();
    server.close();
    await db.close();
  });

  await run(process.execPath, "reads.mjs", orm.name, `http://127.0.0.1:${port}`);
  const statements = [...counts.values()];
  expect(statements.reduce((sum, { runs }) => sum + runs.length, 0)).toBeGreaterThanOrEqual(60);
  // A read may run inline or in a reader, and each has its own cache.
  for (const [sql, copies] of Map.groupBy(statements, (one) => one.sql)) expect(copies.length, sql).toBeLessThan(4);
  expect(statements.filter(({ runs }) => runs.at(-1) !== runs[0])).toEqual([]);
});

test.for(noneInCi(orms))("$name reads from a replica without a leader at the level none", async (orm, { skip }) => {
  const run = await installed(orm, skip);
  const address = async (): Promise<string> => `127.0.0.1:${await freePort()}`;
  const hubAddress = await address();
  const hub = await open({ memory: true, raftAddr: hubAddress, schema: pets });
  const member = { raftAddr: await address(), httpAddr: await address(), join: [hubAddress], raftNonVoter: true };
  const replica = await open({ ...member, memory: true, level: "none" }).finally(() => hub.close());
  onTestFinished(() => replica.close());
  await expect(run(process.execPath, "reads.mjs", orm.name, `http://${member.httpAddr}`, "none")).resolves.toBe("");
});

test.for(noneInCi(orms))(
  "$name does everything but migrate with a token for all actions on all tables",
  async (orm, { skip }) => {
    const run = await installed(orm, skip);
    const httpAddr = `127.0.0.1:${await freePort()}`;
    const node = await open({ memory: true, httpAddr, clusterKey: keyFile });
    onTestFinished(() => node.close());
    for (const name of ["", "named"]) {
      const db = name === "" ? node : await node.databases.create(name);
      await db.exec(`CREATE TABLE Owner(id INTEGER PRIMARY KEY AUTOINCREMENT, name TEXT UNIQUE, age INTEGER);
      CREATE TABLE Pet(id INTEGER PRIMARY KEY AUTOINCREMENT, born DATETIME, weight REAL, price DECIMAL, chip BIGINT,
        isTame BOOLEAN, photo BLOB, notes JSONB, ownerId INTEGER REFERENCES Owner ON DELETE CASCADE)`);
      const { secret } = await db.tokens.create(`app${name}`, {
        perms: ["query", "execute"],
        tables: { "*": ["read", "insert", "update", "delete"] },
      });
      const schema = () => db.query("SELECT sql FROM sqlite_schema");
      const before = await schema();
      expect(await run(process.execPath, "without-ddl.mjs", orm.name, `http://${httpAddr}`, secret, name)).toBe(
        "done\n",
      );
      expect(await schema()).toEqual(before);
    }
  },
);
