/** Tests the commands' shared options and their messages, with a node in this process. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { runQuolite } from "../../../src/core/cli/mod.ts";
import type { HttpClient, Process } from "../../../src/core/ports/mod.ts";
import { open, ports } from "../../support/this-runtime.ts";

const db = await open({ memory: true });
const dir = mkdtempSync(join(tmpdir(), "quolite-commands-"));
afterAll(() => db.close().finally(() => rmSync(dir, { recursive: true })));
function file(name: string, text: string): string {
  writeFileSync(join(dir, name), text);
  return join(dir, name);
}

let token = "secret";

/** `seen` has the origin, credentials and authorities of the command's requests. */
async function run(...commandLine: string[]) {
  const result = { code: -1, out: "", error: "", seen: new Set<string>() };
  const request: HttpClient["request"] = async ({ method, url, headers, body, tls }) => {
    result.seen.add(`${new URL(url).origin} ${new Headers(headers).get("authorization")} ${tls?.authorities}`);
    const response = await db.fetch(url, { method, body } as RequestInit);
    return {
      status: response.status,
      statusText: "",
      headers: new Map(response.headers),
      body: response.body ?? new Blob([]).stream(),
    };
  };
  const writeError = (text: string): void => {
    result.error += text;
  };
  const process: Process = {
    ...ports.process,
    program: "quolite",
    commandLine,
    env: (name) => (name === "QUOLITE_TOKEN" ? token : undefined),
    onSignal: () => undefined,
    writeOut(text) {
      result.out += text;
      return true;
    },
    writeError,
    writeLog: writeError,
    exit(code) {
      result.code = code;
      throw new Error("exited");
    },
  };
  await expect(runQuolite({ ...ports, process, httpClient: { ...ports.httpClient, request } })).rejects.toThrow(
    "exited",
  );
  return result;
}

test.each([
  ["-db", "acme"],
  ["-d", "globex"],
])("migrate, bench and sql take -url, %s, -ca-cert and QUOLITE_TOKEN", async (flag, name) => {
  await db.fetch(`/databases/${name}`, { method: "POST" });
  file("1.sql", "CREATE TABLE notes(text)");
  const options = ["-url", "https://127.0.0.1:1", flag, name, "-ca-cert", file("ca.pem", "PEM")];
  const expected = { code: 0, seen: new Set(["https://127.0.0.1:1 Bearer secret PEM"]) };
  const insert = "INSERT INTO notes VALUES(1)";
  expect(await run("migrate", ...options, dir)).toMatchObject(expected);
  expect(await run("bench", ...options, "-o", insert, "-n", "2", insert)).toMatchObject(expected);
  expect(await run("sql", ...options, "-list", "SELECT count(*) FROM notes")).toMatchObject({
    ...expected,
    out: "3\n",
  });
});

/** Returns a function that writes files into a new directory, and migrates a new database from it. */
async function migratorOf(
  name: string,
): Promise<(texts: Record<string, string>, ...flags: string[]) => Promise<unknown>> {
  const steps = join(dir, `.${name}`);
  await db.databases.create(name);
  return (texts, ...flags) => {
    for (const [path, text] of Object.entries(texts)) {
      mkdirSync(dirname(join(steps, path)), { recursive: true });
      writeFileSync(join(steps, path), text);
    }
    return run("migrate", "-db", name, ...flags, steps);
  };
}

const refused = (text: string): object => ({ code: 1, error: expect.stringContaining(text) });

test("the command and the library refuse a comment about undoing, and cut a marked file", async () => {
  const migrate = await migratorOf("undo");
  const tenant = db.database("undo");
  const unmarked = "CREATE TABLE a(x);\n-- Rollback: drop it again\nDROP TABLE a;";
  const found = 'line 2 has "-- Rollback: drop it again"';
  expect(await migrate({ "1.sql": unmarked }, "-dry-run")).toMatchObject(refused(`1.sql: ${found}`));
  expect(await migrate({})).toMatchObject(refused(`1.sql: ${found}`));
  await expect(tenant.migrate(["CREATE TABLE first(x)", unmarked])).rejects.toThrow(found);
  expect(await tenant.query("SELECT name FROM sqlite_schema")).toEqual([]);

  const marked = "-- migrate:up\nCREATE TABLE a(x);\n-- migrate:down\nDROP TABLE a;";
  await tenant.migrate([{ name: "1.sql", sql: marked }]);
  // An applied step is not judged again.
  const next = { "2.sql": "-- Up\n-- Down\nDROP TABLE a" };
  expect(await migrate({ "1.sql": unmarked.replace(": drop it again", ""), ...next })).toMatchObject({
    code: 0,
    error: "",
    out: "migrated from version 1 to 2\n",
  });
  expect(await tenant.query("SELECT name FROM sqlite_schema")).toEqual([{ name: "a" }]);
});

test("migrate refuses Flyway's placeholders and steps in a subdirectory, unless they are recorded", async () => {
  const migrate = await migratorOf("flyway");
  const first = `CREATE TABLE a AS SELECT '\${name}' AS text`;
  expect(await migrate({ "V1__a.sql": first })).toMatchObject(refused("V1__a.sql: line 1 has the placeholder"));
  expect(await migrate({ "V1__a.sql.conf": "placeholderReplacement=false" })).toMatchObject({ code: 0 });
  expect(await migrate({ "V1__a.sql.conf": "", "V3__c.sql": "SELECT 3" })).toMatchObject({ code: 0 });
  expect(await migrate({ "2026/V2__b.sql": "SELECT 2" })).toMatchObject(
    refused("2026/V2__b.sql: steps in a subdirectory don't run"),
  );
  expect(await migrate({}, "-repair", "3")).toMatchObject({ code: 0 });
  expect(await migrate({})).toMatchObject({ code: 0, out: "already at version 3\n" });
});

test.each(["-fk", "bench", "restore", "repair"])("quolite %s --help prints to stdout", async (word) => {
  const out = expect.stringContaining(`Usage: quolite ${word === "-fk" ? "[flags]" : word}`);
  expect(await run(word, "--help")).toMatchObject({ code: 0, out, error: "" });
});

test("quolite --help begins with the commands and an example, in lines of at most 120 characters", async () => {
  const { out } = await run("--help");
  expect(out).toMatch(/\n {2}sql +Open a shell.*\n {2}repair .*\nExamples:\n.*\nCommon flags:\n/s);
  for (const line of out.split("\n")) expect(line.length).toBeLessThanOrEqual(120);
});

const backup = file("app.db", "SQLite format 3\0");

test.each([
  ["168h for 7 days", 2, ["-replicate-retention", "7d"]],
  ["such as 30s", 2, ["-db-timeout", "30"]],
  ["Raft address as HOST:PORT", 1, ["-join", "http://127.0.0.1:1"]],
  ["expected the data directory", 2, ["check", backup]],
  ["is a backup itself", 1, ["restore", "-verify", backup]],
  ["not a valid configuration file", 1, ["restore", "-verify", file("backup.json", "{")]],
  ["-d must not be empty", 2, ["bench", "-d", "", "SELECT 1"]],
  ["only one of -a and -url", 2, ["bench", "-a", "a:1", "-url", "b:1", "SELECT 1"]],
  ["expected one database", 2, ["migrate", "-d", "a", "-db", "b", dir]],
  ["only one of -db, -prefix and -all", 2, ["migrate", "-d", "a", "-all", dir]],
])("a wrong command line is told: %s", async (text, code, args) => {
  expect(await run(...args)).toMatchObject({ code, out: "", error: expect.stringContaining(text) });
});

test("bench refuses a malformed QUOLITE_TOKEN", async () => {
  token = "two\nlines";
  onTestFinished(() => {
    token = "secret";
  });
  expect(await run("bench", "-n", "1", "DROP TABLE IF EXISTS absent")).toMatchObject({
    code: 2,
    error: expect.stringContaining("QUOLITE_TOKEN"),
  });
});

test("the shell warns of a -c that names no file", async () => {
  // The missing database ends the shell before it reads its input.
  expect((await run("sql", "-c", "VACUM", "-d", "absent")).error).toContain("-c (--ca-cert) names no file");
});

test(".status shows each thread as a block", async () => {
  expect((await run("sql", ".status memory")).out).toMatch(/threads:\n {4}0:\n(?: {6}.*\n)* {6}role: main\n/);
});

test("bench sends QUOLITE_TOKEN from its first request on", async () => {
  const { code, seen } = await run("bench", "-a", "node", "-n", "2", "DROP TABLE IF EXISTS absent");
  expect(code).toBe(0);
  expect([...seen]).toEqual(["http://node Bearer secret undefined"]);
});
