import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { postOf, startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";

interface Output {
  readonly code: number | null;
  readonly out: string;
  readonly error: string;
}

interface LineCase {
  readonly line: readonly string[];
  readonly code: number;
  readonly error: RegExp;
  readonly out?: RegExp;
}

/** Command lines that rqlite refuses, and flags of missing features. */
const cases: readonly LineCase[] = [
  { line: ["-h"], code: 0, error: /^$/, out: /-http-addr/ },
  { line: ["--help"], code: 0, error: /^$/, out: /-raft-snap-wal-size/ },
  { line: ["-version"], code: 0, error: /^\w+ \S+ \w+ \w+ \S.* sqlite3\.\d+\.\d+ \(commit / },
  { line: ["-bogus", "data"], code: 2, error: /^flag provided but not defined: -bogus \(.*\n$/ },
  { line: ["---x", "data"], code: 2, error: /^bad flag syntax: ---x \(.*\n$/ },
  { line: ["-http-addr"], code: 2, error: /^flag needs an argument: -http-addr \(.*\n$/ },
  {
    line: ["-fk=maybe", "data"],
    code: 2,
    error: /^invalid boolean value "maybe" for -fk: parse error \(.*\nexpected true or false\n$/,
  },
  {
    line: ["-raft-snap", "abc", "data"],
    code: 2,
    error: /^invalid value "abc" for flag -raft-snap: parse error \(.*\nexpected a whole number.*\n$/,
  },
  { line: ["data", "more"], code: 1, error: /arguments after data directory \(.*data\) are not accepted \(\[more\]\)/ },
  {
    line: ["-http-addr", "localhost", "data"],
    code: 1,
    error: /^fatal: HTTP bind address not valid: write HOST:PORT, such as localhost:4001\n$/,
  },
  {
    line: ["-http-addr", "localhost:4002", "data"],
    code: 1,
    error: /^fatal: HTTP and Raft addresses must differ\n/,
  },
  {
    line: ["-http-cert", "a.pem", "data"],
    code: 1,
    error: /^fatal: either both -http-cert and -http-key must be set, or neither\n/,
  },
  { line: ["-extensions-path", "nowhere", "data"], code: 1, error: /^fatal: extension path does not exist: / },
];

describe.each(runtimesFor("bun"))("the command line on %s", (runtime) => {
  const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  const say = (line: readonly string[], cwd: string): Output => {
    const run = spawnSync(program, [...args, ...line], { cwd, encoding: "utf8", timeout: 120_000 });
    return { code: run.status, out: run.stdout, error: run.stderr };
  };

  test("invalid flags, -help and -version print the expected message and exit code", () => {
    const tempDir = workspace();
    for (const { line, code, error, out = /^$/ } of cases) {
      const output = say(line, tempDir);
      expect.soft(output.error, line.join(" ")).toMatch(error);
      expect.soft(output.code, line.join(" ")).toBe(code);
      expect.soft(output.out, line.join(" ")).toMatch(out);
    }
    expect(existsSync(join(tempDir, "data"))).toBe(false);
  });

  test("a node whose HTTP port is in use logs the error and exits with code 1", async () => {
    const tempDir = workspace();
    const server = await startNode(runtime);
    const raft = `localhost:${await freePort()}`;
    const output = say(["-http-addr", `localhost:${server.port}`, "-raft-addr", raft, join(tempDir, "data")], tempDir);
    expect(output.error).toMatch(/failed to start HTTP server: .*\n/);
    expect(output.code).toBe(1);
  });

  test("SIGTERM stops a node with exit code 0, even with requests in flight", async () => {
    const server = await startNode(runtime);
    const requests = Array.from({ length: 20 }, (_, n) =>
      fetch(`${server.url}/db/execute`, postOf([`CREATE TABLE t${n}(a)`])).then(
        (response) => response.text(),
        (error: unknown) => String(error),
      ),
    );
    await Promise.race(requests);
    expect(await server.end("SIGTERM")).toBe(0);
    await Promise.all(requests);
    expect(server.output).toMatch(/\[\w+\] \d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d received signal "terminated"/);
    expect(server.output).toMatch(/server stopped/);
  });
});

describe("the name rqlited", () => {
  test("the executable requires a data directory argument when it is invoked as rqlited", () => {
    const [program = "", ...args] = commandFor("node", "test/e2e/commands/rqlited.ts");
    const output = spawnSync(program, args, { encoding: "utf8", timeout: 120_000 });
    expect(output.stderr).toMatch(/failed to parse command-line flags: missing required argument: DataPath/);
    expect(output.status).toBe(1);
  });
});
