import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../src/runtime/web/client.ts";
import { startCluster } from "../../support/cluster-fixture.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor } from "../../support/server-process.ts";

const users = [
  { username: "*", perms: ["status", "ready", "join"] },
  { username: "admin", password: "1", perms: ["all"] },
  { username: "app", password: "1", perms: ["query", "execute"] },
  { username: "ada", password: "1", perms: ["all"], db: "c-ada" },
];
const slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000000) SELECT max(i) FROM n";

test("quolite migrate lists failures, resumes, and lifts a timeout through a follower only for an administrator", async () => {
  const dir = workspace();
  const write = (path: string, text: string): void => {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  };
  write("users", JSON.stringify(users));
  const cluster = await startCluster(["bun", "bun"], ["-auth", join(dir, "users"), ...longRaftTimeouts]);
  const { url } = await cluster.follower();
  const db = await open({ url, auth: "admin:1" });
  onTestFinished(() => db.close());
  const migrate = (runtime: "node" | "bun" | "deno", user: string, flags: string) => {
    const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const words = ["migrate", "-url", url.replace("//", `//${user}:1@`), ...flags.split(" "), "prisma"];
    return spawnSync(program, [...args, ...words], { cwd: dir, encoding: "utf8" });
  };
  write("prisma/migration_lock.toml", 'provider = "sqlite"');
  write("prisma/20250101_init/migration.sql", "\ufeffCREATE TABLE a(x);\r\n");
  write("prisma/20250202_more/migration.sql", "CREATE TABLE b(x);\r\n");
  await db.databases.create("template");
  expect(migrate("bun", "app", "-prefix c- -template template")).toMatchObject({ status: 0, stderr: "" });
  await db.databases.create("c-ada");
  await (await db.databases.create("c-bob")).exec("CREATE TABLE b(y)");

  expect(migrate("node", "app", "-prefix c- -baseline 0")).toMatchObject({
    status: 1,
    stdout: "1 migrated to version 2, 1 failed\n",
    stderr: expect.stringMatching(/1 remaining\n.*c-bob: 20250202_more\/migration.sql:1: table b already exists\n$/s),
  });
  await db.database("c-bob").exec("DROP TABLE b");
  expect(migrate("deno", "app", "-all")).toMatchObject({ status: 0, stdout: "1 migrated to version 2, 0 failed\n" });
  expect(migrate("bun", "app", "-all").stdout).toBe("3 already up to date, 0 failed\n");
  expect(migrate("bun", "app", `-url ${url}`).stderr).toContain("set QUOLITE_TOKEN");
  expect(migrate("bun", "app", "-prefix d-")).toMatchObject({
    status: 1,
    stderr: 'fatal: there are named databases, but none whose name begins with "d-"\n',
  });

  await db.databases.setLimits("c-ada", { timeoutMs: 100 });
  write("prisma/20250303_slow/migration.sql", `INSERT INTO a ${slow}`);
  for (const user of ["app", "ada"])
    expect(migrate("bun", user, "-db c-ada -lift-timeout")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("unauthorized"),
    });
  expect(migrate("bun", "admin", "-db c-ada").stderr).toContain("timeout_ms has passed");
  expect(migrate("bun", "admin", "-db c-ada -lift-timeout").stdout).toBe("migrated from version 2 to 3\n");
  for (const flags of ["-db a -all", "-template t", "-prefix=", "extra"])
    expect(migrate("bun", "admin", flags).status).toBe(2);
  // A user who is bound to one database can't list the others.
  expect(migrate("bun", "ada", "-all")).toMatchObject({ status: 1, stderr: expect.stringMatching(/unauthorized/i) });
});

test("the commands of docs/migrations.md take a directory through a merge and a squash", async () => {
  const { blocks } = await commandsOf("docs/migrations.md");
  const [start = "", first = "", tenants = "", merge = "", outOfOrder = "", squash = ""] = blocks;
  const shell = new PageShell(workspace());
  await shell.run(start);
  expect(await shell.run(first)).toContain("migrated from version 0 to 2");
  expect(await shell.run(tenants)).toMatch(/0310_cents.sql +pending in 2\n2 to migrate.*2 migrated to version 2/s);
  const refusal = await shell.run(`${merge.trim()} 2>&1 || echo "exit code $?"`);
  expect(refusal).toMatch(/0305_tags.sql is new, but comes before 0310_cents.sql.*exit code 1/s);
  expect(await shell.run(outOfOrder)).toMatch(/migrated from version 2 to 3.*2 migrated to version 3/s);
  expect(await shell.run(squash)).toMatch(
    /now at version 1: 1 recorded as applied, 0 newly run.*2 migrated to version 1/s,
  );
  const misnamed = await shell.run(`${merge.trim().replace("0305_tags", "0306_tokens")} 2>&1 || true`);
  expect(misnamed).toContain("0306_tokens.sql is new");
  expect(misnamed).not.toContain("QUOLITE_TOKEN");
});
