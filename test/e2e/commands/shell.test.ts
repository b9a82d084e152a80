import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, fchmodSync, openSync, readFileSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { freePort } from "../../support/free-port.ts";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";

const script = `CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT, big INTEGER)
INSERT INTO foo(name, big) VALUES('bolt', 9007199254740993), (NULL, -1)
SELECT * FROM foo
.mode csv
INSERT INTO foo(name) VALUES(
  'two lines'
)
SELECT id, big FROM foo
SELECT * FROM nowhere
.mode xml
.ready
.tables
.backup backup.sqlite
.dump dump.sql foo
DELETE FROM foo
  WHERE id = 99
.tabels
DROP TABLE foo
.restore dump.sql
.output out.csv
SELECT count(*) FROM foo
.output
.read more.sql
exit
`;

/** Returns the command that starts the program under the name `rqlite`. */
function rqliteIn(tempDir: string, runtime: "node" | "bun" | "deno"): readonly string[] {
  const command = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
  const [program, link] = [command.at(-1) ?? "", join(tempDir, command.length === 1 ? "rqlite" : "rqlite.mjs")];
  if (command.length === 1) symlinkSync(program, link);
  else writeFileSync(link, `import ${JSON.stringify(program)};\n`);
  return [...command.slice(0, -1), link];
}

describe.each(runtimesFor("node"))("the shell on %s", (runtime) => {
  test("the shell prints the same output for a piped script as rqlite's shell", async () => {
    const { port } = await startNode(anyRuntime);
    const tempDir = workspace();
    writeFileSync(join(tempDir, "more.sql"), "-- a comment\n\nSELECT 1 AS one\nDELETE FROM foo\nWHERE id = 1;\n");
    const [program = "", ...args] = rqliteIn(tempDir, runtime);
    // The first host is down.
    const hosts = ["-p", String(await freePort()), "-a", `127.0.0.1:${port}`];
    const ran = spawnSync(program, [...args, ...hosts], { cwd: tempDir, input: script, encoding: "utf8" });
    for (const name of ["backup.sqlite", "dump.sql", "out.csv"])
      expect(statSync(join(tempDir, name)).mode & 0o777, `${name} is private`).toBe(0o600);
    const prompt = `127.0.0.1:${port}> `;
    expect(ran.stderr).toMatch(/^\[client\] \S+ host '127\.0\.0\.1:\d+' is unavailable .*\n$/);
    expect(ran.stdout.split(prompt)).toEqual([
      expect.stringMatching(
        /^Welcome to the rqlite CLI\.\nEnter "\.help" for usage hints\.\nConnected to http:\/\/127\.0\.0\.1:\d+ running version v\S+\n$/,
      ),
      "0 row affected\n",
      "2 rows affected\n",
      [
        "+----+-------+------------------+",
        "| id | name  | big              |",
        "+----+-------+------------------+",
        "| 1  | bolt  | 9007199254740993 |",
        "+----+-------+------------------+",
        "| 2  | <nil> | -1               |",
        "+----+-------+------------------+",
        "",
      ].join("\n"),
      "",
      "1 row affected\n",
      "id,big\n1,9007199254740993\n2,-1\n3,NULL\n",
      "Error: no such table: nowhere\n",
      "ERR! invalid mode 'xml'. Use 'column', 'csv', 'json', or 'line'\n",
      "ready\n",
      "name\nfoo\n",
      "backup file written successfully\n",
      "SQL text file written successfully\n",
      "0 row affected\n",
      "ERR! there is no command .tabels; did you mean .tables?\n",
      expect.stringMatching(/^\d+ rows? affected\n$/),
      expect.stringMatching(/^last inserted ID: 3\nrows affected: 1\nDatabase restored successfully\.\n$/),
      "",
      "",
      "",
      "one\n1\n1 row affected\n",
      "bye~\n",
    ]);
    expect(ran.status).toBe(0);
    expect(readFileSync(join(tempDir, "out.csv"), "utf8")).toBe("count(*)\n3\n");
    expect(readFileSync(join(tempDir, "backup.sqlite")).subarray(0, 15).toString()).toBe("SQLite format 3");
  });
});

test.each(runtimesFor("bun"))(
  "the shell on %s writes all output to a slow pipe, and exits when the pipe closes",
  async (runtime) => {
    const { port } = await startNode(anyRuntime);
    const shell = `${commandFor(runtime, `src/runtime/${runtime}/main.ts`).join(" ")} sql -p ${port}`;
    const pipe = (line: string) => spawnSync("sh", ["-c", line], { encoding: "utf8", timeout: 60_000 });
    // A person may read for longer than a node waits for a reader of its log.
    const slow = pipe(`echo "SELECT hex(zeroblob(200000))" | ${shell} | { sleep 2; tr -dc 0 | wc -c; }`);
    expect(slow.stdout).toMatch(/^ *4\d{5}\n$/);
    expect(pipe(`yes "SELECT 1" | ${shell} | head -n 1`)).toMatchObject({
      status: 0,
      stdout: "1\n",
    });
    // Writes to a read-only descriptor fail, as they do on a full disk.
    expect(pipe(`echo .dump | ${shell} 1</dev/null`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("fatal: can't write to standard output: EBADF"),
    });
    const file = join(workspace(), "pets.csv");
    writeFileSync(file, "name;weight\nRex;12,5\n");
    // The input stays for the next command.
    expect(
      pipe(`echo rest | { ${shell} ".import ${file}" "SELECT * FROM pets" "SELECT no"; echo $?; cat; }`).stdout,
    ).toBe("1|Rex|12.5\n1\nrest\n");
  },
);

test("without a reachable node a script exits with 1, and with 0 under the name rqlite", async () => {
  const port = String(await freePort());
  const run = ([program = "", ...args]: readonly string[]) =>
    spawnSync(program, [...args, "-p", port], { input: ".backup nightly.sqlite\n", encoding: "utf8" });
  const error = "ERR! no host available to perform the request\n";
  expect(run([...commandFor("node", "src/runtime/node/main.ts"), "sql"])).toMatchObject({
    status: 1,
    stdout: "",
    stderr: expect.stringContaining(`; name a running node with -H and -p, or start one\n${error}`),
  });
  expect(run(rqliteIn(workspace(), "node"))).toMatchObject({ status: 0, stdout: error });
});

test.each(runtimesFor("node"))(
  "a piped script on %s ends at an error or a bad byte, and keeps what came before",
  async (runtime) => {
    const { port } = await startNode(anyRuntime);
    const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const pipe = (script: string) =>
      spawnSync(program, [...args, "sql", "-p", String(port)], {
        input: Buffer.from(script, "latin1"),
        encoding: "utf8",
      });
    const start = `CREATE TABLE IF NOT EXISTS t(a);\n${"INSERT INTO t VALUES(1);\n".repeat(3000)}`;
    for (const [rest, error] of [
      ["INSERT INTO t VALUES(1, 2);\nDELETE FROM t;\n", /2 values were supplied \(line 3002\)\n$/],
      ["DELETE FROM t\nWHERE a = '\xfc';\n", /ERR! line 3003 is not valid UTF-8: .*\n$/],
    ] as const)
      expect(pipe(start + rest)).toMatchObject({ status: 1, stdout: "", stderr: expect.stringMatching(error) });
    expect(pipe("SELECT count(*) FROM t")).toMatchObject({ status: 0, stdout: "6000\n", stderr: "" });
  },
);

test("the shell's .sysdump writes each node's diagnostics, and the error of each unreachable node", async () => {
  const silent = `http://127.0.0.1:${await freePort()}`;
  const server = createServer((request, response) => {
    const own = `http://${request.headers.host}`;
    const nodes = { nodes: [{ api_addr: silent }, { api_addr: own }] };
    response.end(request.url?.startsWith("/nodes?nonvoters") ? JSON.stringify(nodes) : `answer to ${request.url}`);
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  onTestFinished(() => void server.close());
  const { port } = z.object({ port: z.number() }).parse(server.address());
  const tempDir = workspace();
  const [program = "", ...args] = commandFor("node", "src/runtime/node/main.ts");
  const shell = spawn(program, [...args, "sql", "-p", String(port)], {
    cwd: tempDir,
    stdio: ["pipe", "ignore", "ignore"],
  });
  shell.stdin.end(".sysdump out.txt\n");
  await once(shell, "exit");
  const part = (url: string, path: string, status: string, text: string): string =>
    `\n${"=".repeat(41)}\nURL: ${url}/${path}\nStatus: ${status}\n\n${text}\n`;
  const paths = ["status?pretty", "nodes?pretty", "readyz", "debug/vars"];
  const refused = `dial tcp ${silent.slice("http://".length)}: connect: connection refused`;
  expect(readFileSync(join(tempDir, "out.txt"), "utf8")).toBe(
    [
      ...paths.map((path) => part(silent, path, refused, "")),
      ...paths.map((path) => part(`http://127.0.0.1:${port}`, path, "200 OK", `answer to /${path}`)),
    ].join(""),
  );
});

test("the shell's .read runs dumps and transactions as a single connection would", async () => {
  const tempDir = workspace();
  const { port } = await startNode(anyRuntime, join(tempDir, "data"), ["-fk"]);
  const files = {
    "dump.sql": `PRAGMA foreign_keys=OFF;BEGIN TRANSACTION;CREATE TABLE child(
  p NOT NULL REFERENCES parent(id) -- it's a key;
);
${"INSERT INTO child VALUES(1);\n".repeat(3000)}CREATE TABLE parent(id INTEGER PRIMARY KEY);
CREATE TRIGGER t AFTER UPDATE ON parent BEGIN
  SELECT CASE WHEN new.id < 0 THEN RAISE(ABORT, 'negative; END;') END;
END; -- of the trigger
INSERT INTO parent VALUES(1);
COMMIT;`,
    "history.sql":
      "BEGIN;\nCREATE TABLE quolite_migrations(position);\nINSERT INTO quolite_migrations VALUES(1);\nCOMMIT;",
    "writes.sql": "INSERT INTO child VALUES(9)\nINSERT INTO parent VALUES(2)\nBEGIN;\nDELETE FROM child;\n",
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(tempDir, name), text);
  const undone = "The transaction was rolled back.\n";
  const lines = [
    [".mode csv", ""],
    [".read dump.sql", "0 row affected\n1 row affected\n"],
    [
      ".read writes.sql",
      "Error: FOREIGN KEY constraint failed\n1 row affected\nError: the transaction has no COMMIT: nothing of it was run\n",
    ],
    ["BEGIN; DELETE FROM child; UPDATE parent SET id = -id; COMMIT;", `Error: negative; END;\n${undone}`],
    ["BEGIN; INSERT INTO child VALUES(2); SELECT count(*) n FROM child; COMMIT", "1 row affected\nn\n3001\n"],
    ["SAVEPOINT a\nDELETE FROM child\nROLLBACK", expect.stringContaining(undone)],
    [
      `.read ${join(import.meta.dirname, "../../fixtures/sqlite3-dumps/3.53.4.sql")}`,
      expect.not.stringMatching(/err/i),
    ],
    [".read history.sql", "1 row affected\n"],
    // The second time, the hidden table exists already.
    [".read history.sql", "1 row affected\n"],
    ["SELECT count(*) n FROM child; SELECT count(*) > 0 n FROM words", "n\n3001\nn\n1\n"],
  ];
  const [program = "", ...args] = rqliteIn(tempDir, "node");
  const input = lines.map(([line]) => `${line}\n`).join("");
  const ran = spawnSync(program, [...args, "-p", String(port)], { cwd: tempDir, input, encoding: "utf8" });
  expect(ran.stdout.split(`127.0.0.1:${port}> `).slice(1, -1)).toEqual(lines.map(([, printed]) => printed));
});

test("the shell loads a dump that drops sqlite_sequence, and needs no permission to load for statistics", async () => {
  const tempDir = workspace();
  const users = [
    { username: "*", perms: ["ready", "status"] },
    { username: "admin", password: "a", perms: ["all"] },
    { username: "writer", password: "w", perms: ["execute", "query", "status"] },
  ];
  writeFileSync(join(tempDir, "users.json"), JSON.stringify(users));
  const { port } = await startNode(anyRuntime, join(tempDir, "data"), ["-auth", join(tempDir, "users.json")]);
  const table = (name: string): string => `DROP TABLE IF EXISTS "${name}";
CREATE TABLE "${name}"(id INTEGER PRIMARY KEY AUTOINCREMENT);
INSERT INTO "${name}" VALUES(1);`;
  const dump = `-- Adminer 4.8.1 SQLite 3 dump
${table("box")}
DROP TABLE IF EXISTS "sqlite_sequence";
CREATE TABLE "sqlite_sequence"("name", "seq");
INSERT INTO "sqlite_sequence" ("name", "seq") VALUES ('box', '5'), ('tray', '7');
${table("tray")}
-- end`;
  writeFileSync(join(tempDir, "dump.sql"), dump);
  const statistics = (name: string): string =>
    `${table(name)}\nANALYZE sqlite_master;\nINSERT INTO sqlite_stat1 VALUES('${name}', NULL, '100');`;
  writeFileSync(join(tempDir, "loose.sql"), statistics("loose"));
  // After the first daily pass, every dump of the default database has such rows.
  writeFileSync(join(tempDir, "own.sql"), `PRAGMA foreign_keys=OFF;\nBEGIN;\n${statistics("own")}\nCOMMIT;`);
  const [program = "", ...args] = rqliteIn(tempDir, "node");
  const shell = (user: string, lines: readonly string[]): string => {
    const input = [".mode csv", ...lines, ""].join("\n");
    return spawnSync(program, [...args, "-p", String(port), "-u", user], { cwd: tempDir, input, encoding: "utf8" })
      .stdout;
  };
  const counters = "SELECT group_concat(name || quote(seq), ' ' ORDER BY name) FROM sqlite_sequence";
  const loads = [".read dump.sql", counters, ".read dump.sql", counters, ".restore dump.sql", counters];
  const loaded = shell("admin:a", loads);
  expect(loaded).not.toMatch(/err/i);
  expect(loaded.match(/box5 tray7\b/g)).toHaveLength(3);
  const seeded = shell("writer:w", [".read loose.sql", ".read own.sql", counters]);
  expect(seeded).not.toMatch(/err/i);
  expect(seeded).toContain("box5 loose1 own1 tray7");
});

test("a key that is redirected to a new file is private, while a file with a chosen mode or with contents keeps its mode", () => {
  const [program = "", ...args] = commandFor("node", "src/runtime/node/main.ts");
  const modeAfter = (mode: number, text: string): number => {
    const path = join(workspace(), "cluster.key");
    const file = openSync(path, "a");
    onTestFinished(() => closeSync(file));
    fchmodSync(file, mode);
    writeFileSync(file, text);
    spawnSync(program, [...args, "key"], { stdio: ["ignore", file, "inherit"] });
    expect(readFileSync(path, "utf8")).toMatch(/^qlk_/m);
    return statSync(path).mode & 0o777;
  };
  expect([modeAfter(0o644, ""), modeAfter(0o640, ""), modeAfter(0o644, "old\n")]).toEqual([0o600, 0o640, 0o644]);
});
