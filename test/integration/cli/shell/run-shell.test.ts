/** Tests the shell with a whole node in this process. */
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { runShell } from "../../../../src/core/cli/shell/mod.ts";
import type { HttpClient, Program, Terminal } from "../../../../src/core/ports/mod.ts";
import { open, ports } from "../../../support/this-runtime.ts";

const db = await open({ memory: true });
const dir = mkdtempSync(join(tmpdir(), "quolite-shell-"));
afterAll(() => db.close().finally(() => rmSync(dir, { recursive: true })));
await db.exec(`CREATE TABLE pet(id INTEGER PRIMARY KEY, name TEXT, x); CREATE INDEX by_name ON pet(name);
  INSERT INTO pet VALUES(1, 'Rex | it''s', 2.0), (20, '=日本', NULL); CREATE VIEW person AS SELECT 1; CREATE TABLE log(a)`);

const clientOf = (node: Pick<typeof db, "fetch">): Pick<HttpClient, "request"> => ({
  async request({ method, url, headers, body }) {
    const sent = body === null || body instanceof Uint8Array ? body : body.stream;
    const response = await node.fetch(url, { method, headers, body: sent, duplex: "half" } as RequestInit);
    const { status, statusText } = response;
    return { status, statusText, headers: new Map(response.headers), body: response.body ?? new Blob([]).stream() };
  },
});

interface Start {
  readonly node?: Pick<typeof db, "fetch">;
  readonly input?: readonly string[];
  readonly program?: Program;
  /** Makes the shell interactive, in a terminal of this size. */
  readonly size?: ReturnType<Terminal["window"]>;
  readonly monotonicMs?: () => number;
  /** False if the reader of standard output is gone. */
  readonly hasReader?: boolean;
}

async function run(args: readonly string[], start: Start = {}) {
  const {
    input = [],
    program = "quolite",
    size = null,
    node = db,
    monotonicMs = () => ports.clock.monotonicMs(),
  } = start;
  let [out, error] = ["", ""];
  const process = {
    ...ports.process,
    program,
    env: () => undefined,
    writeOut(text: string) {
      out += text;
      return start.hasReader ?? true;
    },
    writeError(text: string) {
      error += text;
    },
  };
  const openTerminal: typeof ports.openTerminal = async (options) => {
    const terminal = await ports.openTerminal({ ...options, lines: options.lines ?? input });
    let read = 0;
    return {
      ...terminal,
      isInteractive: size !== null,
      isTyped: size !== null,
      isOutputTerminal: size !== null,
      window: () => size,
      // Only a pipe has its next line ready.
      get nextLine() {
        return size === null ? (input[read] ?? null) : null;
      },
      readLine(prompt) {
        read++;
        return terminal.readLine(prompt);
      },
    };
  };
  const code = await runShell(
    {
      ...ports,
      process,
      openTerminal,
      clock: { ...ports.clock, monotonicMs },
      httpClient: { ...ports.httpClient, ...clientOf(node) },
    },
    args,
  );
  return { code, out, error };
}
const printed = async (...args: string[]): Promise<string> => (await run(args)).out;
const pets = "SELECT * FROM pet";

test.each([
  [[], "1|Rex | it's|2.0\n20|=日本|\n"],
  [["-header", ".mode tabs", ".nullvalue -"], "id\tname\tx\n1\tRex | it's\t2.0\n20\t=日本\t-\n"],
  [["-csv", ".headers off"], "1,Rex | it's,2.0\n20,'=日本,\n"],
  [["-json"], `[\n  {"id": 1, "name": "Rex | it's", "x": 2.0},\n  {"id": 20, "name": "=日本", "x": null}\n]\n`],
  [[".head on", ".sep ;"], "id;name;x\n1;Rex | it's;2.0\n20;=日本;\n"],
  [["-header", "-separator", ";"], "id;name;x\n1;Rex | it's;2.0\n20;=日本;\n"],
  [["-noheader", "-csv", "--separator=|"], `1|"Rex | it's"|2.0\n20|'=日本|\n`],
  [[".mode csv --lossless"], `"id","name","x"\n1,"Rex | it's",2.0\n20,"=日本",\n`],
  [["-header", ".mode quote"], "'id','name','x'\n1,'Rex | it''s',2.0\n20,'=日本',NULL\n"],
  [[".mode insert copy"], "INSERT INTO copy VALUES(1,'Rex | it''s',2.0);\nINSERT INTO copy VALUES(20,'=日本',NULL);\n"],
  [
    ["-markdown"],
    "| id | name        |    x |\n|----|-------------|------|\n|  1 | Rex \\| it's |  2.0 |\n| 20 | =日本       | NULL |\n",
  ],
  [
    ["--mode=table", ".width 3 4", "-noheader"],
    "+-----+------+------+\n|   1 | Rex… |  2.0 |\n|  20 | =日… | NULL |\n+-----+------+------+\n",
  ],
])("the shell formats the result of an SQL argument according to the options %j", async (args, text) => {
  expect(await run([...args, pets])).toEqual({ code: 0, out: text, error: "" });
});

test("a script stops at its first error like arguments, and names the line", async () => {
  const lines = ["INSERT INTO log VALUES(1) RETURNING *", "SELECT no", "INSERT INTO log VALUES(2)"];
  const error = "Error: no such column: no";
  expect(await run(lines)).toEqual({ code: 1, out: "1\n", error: `${error}\n` });
  for (const args of [[], ["--bail"]])
    expect(await run(args, { input: lines })).toEqual({ code: 1, out: "1\n", error: `${error} (line 2)\n` });
  expect(await printed("SELECT group_concat(a) FROM log")).toBe("1,1,1\n");
  expect(await run(["app.db"])).toMatchObject({ code: 1, error: expect.stringContaining("'.restore app.db'") });
});

test("a script whose reader is gone fails only if statements are left", async () => {
  const hasReader = false;
  expect(await run([], { hasReader, input: ["SELECT 1;", "", "-- the end", ".exit"] })).toMatchObject({ code: 0 });
  expect(await run([], { hasReader, input: [".bail off", "SELECT 1;", "SELECT 2;"] })).toEqual({
    code: 1,
    out: "1\n",
    error: "ERR! standard output is closed, so the rest of the script was not run (line 3)\n",
  });
});

test("after .bail off a script goes on, and still exits with 1", async () => {
  const input = [".bail off", "SELECT no;", ".nothing", "SELECT 1;", ".bail on", "SELECT 2;", "SELEC;", "SELECT 3;"];
  const { code, out, error } = await run([], { input });
  expect([code, out, error.match(/line \d/g)]).toEqual([1, "1\n2\n", ["line 2", "line 3", "line 7"]]);
  expect(await run([], { input: input.slice(0, 4) })).toMatchObject({ code: 1, out: "1\n" });
});

test.each([
  [["SELECT 1;", ".backup /missing/file", "SELECT 2;"], /^ERR! .*\(line 2\)\n$/],
  [["SELECT 1;", ".exit 1", "SELECT 2;"], /^ERR! .exit and .quit take no argument/],
  [["SELECT 1;", "", "BEGIN;", "SELECT 2;"], /^Error: the transaction has no COMMIT.*\(line 3\)/],
  [["SELECT 1;", "BEGIN;", "SELECT no;", "COMMIT;", "SELECT 2;"], /^Error: no such column: no \(line 2, or later/],
])("the script %j fails", async (input, error) => {
  expect(await run([], { input })).toEqual({ code: 1, out: "1\n", error: expect.stringMatching(error) });
});

test.each(["list", "csv", "json", "column", "line"])("a script prints the mode %s as arguments do", async (mode) => {
  const node = await emptyNode();
  await node.exec("CREATE TABLE t(day DATE, active BOOLEAN, note); INSERT INTO t VALUES(20260131, -1, '=1+1')");
  const lines = [`.mode ${mode}`, "CREATE TABLE IF NOT EXISTS u(a)", "DELETE FROM u", "SELECT * FROM t"];
  const piped = await run([], { node, input: lines });
  expect(piped).toEqual(await run(lines, { node }));
  expect(piped.out).toMatch(/20260131.*-1/s);
});

/** Runs lines in each way that a script can reach the shell, on a node of their own. Returns each run with the node's requests. */
async function* scriptRuns(lines: readonly string[]) {
  const file = join(dir, "script.sql");
  writeFileSync(file, lines.join("\n"));
  const read = `.read '${file}'`;
  for (const [args, start] of [
    [[], { input: lines }],
    [[read], {}],
    [[], { input: [read], size: { columns: 80, rows: 24 } }],
  ] as const) {
    const node = await emptyNode();
    let requestCount = 0;
    const fetch: typeof db.fetch = (...request) => {
      requestCount++;
      return node.fetch(...request);
    };
    const { code, out, error } = await run(args, { ...start, node: { fetch } });
    yield { node, requestCount, text: out + error, code, isTyped: "size" in start };
  }
}

const inserts = (first: number, count: number): readonly string[] =>
  Array.from({ length: count }, (_, at) => `INSERT INTO t VALUES(${first + at}, NULL);`);

test.each([
  ["a duplicate", "INSERT INTO t VALUES(500, NULL), (1, NULL);", 100],
  ["FAIL, which keeps a row", "INSERT INTO t VALUES(500, NULL), (-1, NULL);", 101],
  ["ROLLBACK", "INSERT INTO t VALUES(-2, NULL);", 100],
  ["a deferred foreign key that a later row would satisfy", "INSERT INTO t VALUES(500, 101);", 100],
  ["a syntax error", "INSERT INTO t VALUES(500,, 1);", 100],
])("a batch of writes ends at %s, as if they were sent one by one", async (_, failing, count) => {
  const lines = [
    "CREATE TABLE t(id INTEGER PRIMARY KEY, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED);",
    "CREATE TRIGGER a BEFORE INSERT ON t WHEN new.id = -1 BEGIN SELECT RAISE(FAIL, 'no'); END;",
    "CREATE TRIGGER b BEFORE INSERT ON t WHEN new.id = -2 BEGIN SELECT RAISE(ROLLBACK, 'no'); END;",
    ...[...inserts(1, 100), failing, ...inserts(101, 10), "DELETE FROM t;", ".print after"],
  ];
  for await (const { node, requestCount, text, code, isTyped } of scriptRuns(lines)) {
    expect(await node.query("SELECT count(*) n FROM t")).toEqual([{ n: count }]);
    expect(text.match(/1 row affected/g)).toHaveLength(100);
    expect(text).toMatch(/affected\nError: .*line 104\)\n(?:bye~\n)?$/);
    expect(code).toBe(isTyped ? 0 : 1);
    expect(requestCount).toBeLessThan(100);
  }
});

test("a batch has the script's settings, and goes on after an error with .bail off", async () => {
  const start = ["CREATE TABLE t(id INTEGER PRIMARY KEY, parent REFERENCES t);", "PRAGMA foreign_keys=OFF;"];
  const orphan = [...inserts(1, 9), "INSERT INTO t VALUES(10, 99);"];
  for await (const { node } of scriptRuns([...start, ...orphan, ".bail off", ...inserts(6, 10)]))
    expect(await node.query("SELECT count(*) n, max(parent) parent FROM t")).toEqual([{ n: 15, parent: 99 }]);
});

test("slow writes and a new kind of write get a request, and so a time limit, of their own", async () => {
  const node = await emptyNode();
  let nowMs = 0;
  const sizes: number[] = [];
  const fetch: typeof db.fetch = (url, init) => {
    const body = init?.body instanceof Uint8Array ? new TextDecoder().decode(init.body) : "";
    const size = body.match(/INTO t|UPDATE/g)?.length ?? 0;
    if (size > 0) sizes.push(size);
    nowMs += size * (body.includes("UPDATE") ? 1000 : 1);
    return node.fetch(url, init);
  };
  const input = ["CREATE TABLE t(a, b);", ...inserts(1, 600), ...Array(3).fill("UPDATE t SET b = 1;")];
  expect((await run([], { node: { fetch }, input, monotonicMs: () => nowMs })).code).toBe(0);
  expect(sizes).toEqual([1, 500, 99, 1, 1, 1]);
});

const child = 'CREATE TABLE "loans" ("id" integer PRIMARY KEY AUTOINCREMENT, "book" REFERENCES "books");';
const loan = 'INSERT INTO "loans" VALUES(1,1);';
const parent = ['CREATE TABLE "books" ("id" integer PRIMARY KEY);', 'INSERT INTO "books" VALUES(1);'];
const trigger = 'CREATE TRIGGER "gone" AFTER DELETE ON "books" BEGIN DELETE FROM loans; END;';
const counter = `INSERT INTO "sqlite_sequence" VALUES('loans',7);`;
const counters = ['DROP TABLE IF EXISTS "sqlite_sequence";', "CREATE TABLE sqlite_sequence(name,seq);", counter];
const delimited = ["DELIMITER ;;", `${trigger};`, "", "DELIMITER ;"];
const ending = [trigger, 'DELETE FROM "sqlite_sequence";', counter];

test.each([
  ["Adminer", ["-- Adminer 4.8.1 SQLite 3 3.40.1 dump", "", child, loan, ...parent, ...delimited, ...counters]],
  ["Adminer without its header", [...parent, child, loan, ...counters, ...delimited]],
  ["D1", ["PRAGMA defer_foreign_keys=TRUE;", child, loan, ...parent, ...ending]],
  ["sqlite3", ["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;", child, loan, ...parent, ...ending, "COMMIT;"]],
  ["Python", ["BEGIN TRANSACTION;", child, loan, ...parent, ...ending, "COMMIT;"]],
])("a dump of %s loads whole as a script", async (_, lines) => {
  for await (const { node, text, code } of scriptRuns(lines)) {
    expect([code, text]).toEqual([0, expect.not.stringMatching(/err/i)]);
    const sql = "SELECT book, seq, s.name FROM loans, books, sqlite_sequence, sqlite_schema s WHERE type = 'trigger'";
    expect(await node.query(sql)).toEqual([{ book: 1, seq: 7, name: "gone" }]);
  }
});

test(".dump without a file prints the database, and .import rejects a directory", async () => {
  expect(await printed(".dump")).toMatch(/CREATE TABLE pet.*'=日本'.*COMMIT;/s);
  expect((await run([`.import ${dir} t`])).error).toContain("is a pipe or a directory");
});

test("the shell's .print and quote mode produce the same output as sqlite3", async () => {
  expect(await printed(String.raw`.print a  'b\t c' "d\te"`, ".print")).toBe("a b\\t c d\te\n\n");
  expect(await printed("-quote", "SELECT x'00ff', 'x'")).toBe("X'00ff','x'\n");
});

test("the shell prints an affected-row count only for statements that change rows", async () => {
  const { error } = await run([
    "CREATE TABLE two(a)",
    "INSERT INTO two VALUES(1), (2)",
    "CREATE INDEX on_two ON two(a)",
    "PRAGMA foreign_keys = ON",
    "BEGIN; CREATE TABLE three(a); DROP TABLE three; COMMIT",
    "CREATE TABLE three(a); INSERT INTO three VALUES(1)",
  ]);
  expect(error).toBe("2 rows affected\n1 row affected\n");
});

test(".tables, .indexes and .schema filter the schema by a name pattern", async () => {
  expect(await printed(".tables pe%", ".indexes pet")).toBe("person\npet\nby_name\n");
  expect(await printed(".schema PET")).toBe(
    "CREATE TABLE pet(id INTEGER PRIMARY KEY, name TEXT, x);\nCREATE INDEX by_name ON pet(name);\n",
  );
});

test(".import reports inferred types or the failing line, and .once writes one result to a CSV file", async () => {
  const [file, out] = [join(dir, "My Prices!.csv"), join(dir, "out.csv")];
  writeFileSync(file, "\ufeffid;price\r\n1;1.234\r\n", "utf16le");
  expect(await run([`.import "${file}"`, "SELECT * FROM my_prices"])).toEqual({
    code: 0,
    out: "1|1.234\n",
    error:
      "Created my_prices (id INTEGER, price TEXT)\nwarning: price is text because “1.234” can be read in two ways. Set the option decimal to point or comma. (1 value, at line 2)\n1 row imported\n",
  });
  expect(await printed(`.import --csv --skip 1 --decimal point '${file}' other`, "SELECT * FROM other")).toBe(
    "1|1.234\n",
  );
  expect((await run([`.import --decimal point "${file}" other`])).error).toBe(
    `ERR! ${file}: Line 2: UNIQUE constraint failed: other.id\n`,
  );
  expect(await printed("-csv", `.once ${out}`, pets, "SELECT 1 a")).toBe("a\n1\n");
  expect(readFileSync(out, "utf8")).toBe("id,name,x\r\n1,Rex | it's,2.0\r\n20,'=日本,\r\n");
});

test.each([
  ["--skip 1 --header", "a,b\n1,2\n3,4\n"],
  ["--skip 1 --noheader", "a,b\n1,2\n3,4\n"],
  ["--preamble 1", "x,y\na,b\n1,2\n3,4\n"],
  ["--skip 2", "x,y\nx,y\na,b\n1,2\n3,4\n"],
])(".import %s skips the leading lines and keeps every data row", async (options, text) => {
  const file = join(dir, "skipped.csv");
  writeFileSync(file, text);
  const lines = ["DROP TABLE IF EXISTS skipped", `.import ${options} '${file}'`, "SELECT * FROM skipped"];
  expect(await printed(...lines, "DROP TABLE skipped")).toBe("1|1|2\n2|3|4\n");
});

test.each([
  [".open shop.db", "can't open files. .restore FILE replaces"],
  [".once |less", "starts no program"],
  ['.output "| less"', "starts no program"],
])("the shell rejects sqlite3's command %s with an explanation", async (line, advice) => {
  expect(await run([line])).toEqual({ code: 1, out: "", error: expect.stringContaining(advice) });
});

test("the interactive shell truncates results to the terminal size, unless .maxrows is off", async () => {
  const sql =
    "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 50) SELECT i, hex(zeroblob(40)) a, 1 b, i * 1e9 c, i * 1e9 d FROM n";
  const size = { columns: 36, rows: 20 };
  const lines = (await run([], { input: [sql], size })).out.split("\n").slice(3, -2);
  expect(lines.slice(-4)).toEqual([
    "│ 13 │ 000000000… │ 1 │ 130000000… │",
    "└────┴────────────┴───┴────────────┘",
    "1 more column: .mode line shows all",
    "The first 13 rows: .maxrows off shows all",
  ]);
  expect((await run([], { input: [".maxrows off", sql], size })).out).toContain(`│ 50 │ ${"0".repeat(80)} │`);
});

test("the shell run as rqlite prints rqlite's banner and prompts, and offers none of quolite's additions", async () => {
  const { code, out } = await run(["SELECT 5"], {
    program: "rqlite",
    input: [".mode box", ".import a b", "SELECT NULL a"],
  });
  expect([code, ...out.split("127.0.0.1:4001> ")]).toEqual([
    0,
    expect.stringMatching(/^Welcome to the rqlite CLI\./),
    "ERR! invalid mode 'box'. Use 'column', 'csv', 'json', or 'line'\n",
    expect.stringMatching(/^ERR! there is no command \.import/),
    "+-------+\n| a     |\n+-------+\n| <nil> |\n+-------+\n",
    "bye~\n",
  ]);
});

test.each([
  "INSERT INTO kept VALUES(1) RETURNING a; INSERT INTO kept VALUES(2)",
  "DROP TRIGGER IF EXISTS none; INSERT INTO kept VALUES(1); INSERT INTO kept VALUES(2)",
  "SAVEPOINT a; INSERT INTO kept VALUES(9); ROLLBACK TO a; INSERT INTO kept VALUES(1), (2); SELECT 1; RELEASE a",
  'SAVEPOINT "A"; INSERT INTO kept VALUES(1), (2); RELEASE a',
])("the shell runs every statement of the line %s", async (line) => {
  await db.exec("CREATE TABLE kept(a)");
  const { code } = await run([line]);
  const rows = await db.query("SELECT a FROM kept");
  await db.exec("DROP TABLE kept");
  expect([code, rows]).toEqual([0, [{ a: 1 }, { a: 2 }]]);
});

test("the interactive shell waits for the semicolon before it runs a DELETE without WHERE", async () => {
  await db.exec("CREATE TABLE typed(a); INSERT INTO typed VALUES(1), (2), (3)");
  const size = { columns: 80, rows: 24 };
  // The empty line stands for a pause: a line that follows at once counts as pasted.
  await run([], { size, input: ["DELETE FROM typed", "", "WHERE a = 1;", "UPDATE typed SET a = -a", "", ";"] });
  expect(await printed("SELECT a FROM typed", "DROP TABLE typed")).toBe("-2\n-3\n");
});

test.each([[""], ["-- only one"], ["/* only", "", "one */", " "]])(
  "a script keeps a DELETE's WHERE behind the lines %j",
  async (...between) => {
    const lines = ["DELETE FROM piped", ...between, "WHERE a = 1", ...between, "UPDATE piped SET a = -a", ...between];
    const file = join(dir, "between.sql");
    writeFileSync(file, lines.join("\n"));
    for (const input of [lines, [`.read ${file}`]]) {
      await db.exec("CREATE TABLE piped(a); INSERT INTO piped VALUES(1), (2)");
      await run([], { input });
      expect(await printed("SELECT a FROM piped", "DROP TABLE piped")).toBe("-2\n");
    }
  },
);

test.each([
  ["EXPLAIN QUERY PLAN\nDELETE FROM whole;", "1|2\n"],
  ["ALTER TABLE whole\nDROP COLUMN b;", "1\n"],
  ["UPDATE whole SET a = CASE\nWHEN b THEN 5\nEND\nWHERE b;", "5|2\n"],
  ["UPDATE whole SET a = 'x  \ny';", "x  \ny|2\n"],
  [".quit\nDELETE FROM whole;", "1|2\n"],
])("the script %j does what it does in sqlite3", async (script, rows) => {
  const file = join(dir, "whole.sql");
  writeFileSync(file, script);
  for (const input of [script.split("\n"), [`.read ${file}`]]) {
    await db.exec("CREATE TABLE whole(a, b); INSERT INTO whole VALUES(1, 2)");
    const { code } = await run([], { input });
    expect([code, await printed("SELECT * FROM whole", "DROP TABLE whole")]).toEqual([0, rows]);
  }
});

const person = (...input: string[]) => run([], { size: { columns: 80, rows: 24 }, input });

test("the shell waits for the semicolon of a typed write, except when run as rqlite or from a pipe", async () => {
  const fill =
    "DROP TABLE IF EXISTS o; CREATE TABLE o(year, state); INSERT INTO o VALUES(2024, 'paid'), (2024, 'draft')";
  const states = "SELECT state FROM o";
  for (const start of ["", "WITH unused AS (SELECT 1) ", "SELECT 1; /* ; */ "]) {
    await db.exec(fill);
    await person(`${start}DELETE FROM o WHERE year = 2024 -- ;`, "AND state = 'draft'; -- done");
    expect(await printed(states)).toBe("paid\n");
  }
  expect((await person("SELECT replace('a', 'a', 'shown')", "DROP TABLE o")).out).toMatch(/shown.*it was not run/s);
  await run([], { input: ["UPDATE o SET state = 'piped'"] });
  await run([], { size: { columns: 80, rows: 24 }, program: "rqlite", input: ["INSERT INTO o VALUES(1, 'rqlite')"] });
  expect(await printed(states, "DROP TABLE o")).toBe("piped\nrqlite\n");
});

test(".dump prints only the requested tables, and asks an interactive user before overwriting a file", async () => {
  const dumped = await printed(".dump PET l%");
  expect([/TABLE pet.*'=日本'/s.test(dumped), dumped.includes("TABLE log"), dumped.includes("VIEW")]).toEqual([
    true,
    true,
    false,
  ]);
  expect(await printed(".dump person")).toContain("CREATE VIEW person");
  expect((await run([".dump pet nothing"])).error).toContain("no such table: nothing");
  const file = join(dir, "precious");
  for (const [dump, isWritten] of [
    [() => person(`.dump ${file}`, ""), false],
    [() => person(`.dump ${file}`, "y"), true],
    [() => run([], { input: [`.dump ${file} pet`] }), true],
  ] as const) {
    writeFileSync(file, "mine");
    await dump();
    expect(readFileSync(file, "utf8")).toMatch(isWritten ? /CREATE TABLE pet/ : /^mine$/);
  }
});

test("the shell's dot commands accept a quoted path that contains spaces", async () => {
  const [dump, backup, output] = ["my dump.sql", "my backup.sqlite", "my output.txt"].map((name) => join(dir, name));
  writeFileSync(join(dir, "my script.sql"), "SELECT 6 * 7;");
  const input = [`.dump "${dump}" pet`, `.backup "${backup}"`, `.restore '${backup}'`, `.output "${output}"`];
  expect((await run([], { input: [...input, `.read "${join(dir, "my script.sql")}"`] })).error).toBe("");
  expect(readFileSync(dump as string, "utf8")).toContain("CREATE TABLE pet");
  expect(readFileSync(output as string, "utf8")).toContain("42");
  expect((await run(['.dump ""'])).error).toContain("please specify an output file");
});

test(".dump rejects an unquoted path with a space instead of reading its second part as a table name", async () => {
  mkdirSync(join(dir, "my files"));
  const { error } = await run([`.dump ${join(dir, "my files", "dump.sql")}`]);
  expect(error).toContain("put a path with spaces in quotes");
  expect(existsSync(join(dir, "my"))).toBe(false);
});

test.each([
  ["a no-break space in its path", "10\u202fAM.sql", ""],
  ["an ideographic space in its path", "日本\u3000語.sql", " pet"],
  ["a slash in its list of tables", "slash.sql", " in/out,pet"],
])(".dump accepts %s", async (_, name, tables) => {
  const file = join(dir, name);
  const node = await emptyNode();
  await node.exec("CREATE TABLE pet(a); CREATE TABLE [in/out](a)");
  for (const program of ["quolite", "rqlite"] as const) {
    expect((await run([], { node, program, input: [`.dump ${file}${tables}`] })).out).toContain("written successfully");
    expect(readFileSync(file, "utf8")).toContain("CREATE TABLE pet");
    rmSync(file);
  }
});

test(".read takes the encoding from a byte order mark, and runs nothing of a file that it can't decode", async () => {
  const file = join(dir, "western.sql");
  const script = "SELECT 1;\nSELECT 'Zürich';";
  writeFileSync(file, `\ufeff${script}`, "utf16le");
  expect(await printed(`.read ${file}`)).toBe("1\nZürich\n");
  for (const [encoding, error] of [
    ["latin1", /western\.sql: line 2 is not valid UTF-8: save/],
    ["utf16le", /line 1 has a NUL byte.* UTF-16 without a byte order mark/],
  ] as const) {
    writeFileSync(file, script, encoding);
    expect(await run([`.read ${file}`])).toEqual({ code: 1, out: "", error: expect.stringMatching(error) });
  }
});

test(".import needs --encoding for a file that is not Unicode", async () => {
  const [node, file] = [await emptyNode(), join(dir, "cities.csv")];
  writeFileSync(file, "id,name\n1,\xcc\xe8\xf0\n", "latin1");
  expect(await run([`.import ${file}`], { node })).toMatchObject({
    code: 1,
    error: expect.stringContaining("--encoding"),
  });
  expect((await run([`.import --encoding windows-1251 ${file}`, "SELECT name FROM cities"], { node })).out).toBe(
    "Мир\n",
  );
});

test(".read keeps a statement together across a comment, and finds the end of a transaction behind one", async () => {
  const file = join(dir, "commented.sql");
  const lines = [
    "CREATE TABLE noted(a); INSERT INTO noted VALUES(1), (2), (3);",
    "DELETE FROM noted",
    "-- not all of them",
    "WHERE a = 1;",
    'SAVEPOINT/**/"a b"; DELETE FROM noted WHERE a = 2; RELEASE [A B] -- done',
  ];
  writeFileSync(file, lines.join("\n"));
  expect((await run([`.read ${file}`])).code).toBe(0);
  expect(await printed("SELECT group_concat(a) FROM noted")).toBe("3\n");
  await run(["DROP TABLE noted"]);
});

test(".schema ends a definition behind its comment, and .read loads libSQL's inf", async () => {
  const file = join(dir, "infinite.sql");
  const lines = ["BEGIN;", "CREATE TABLE far(a);", "CREATE INDEX near ON far(a) -- why", ";"];
  writeFileSync(file, [...lines, "INSERT INTO far VALUES(-inf);", "COMMIT;"].join("\n"));
  expect((await run([`.read ${file}`])).code).toBe(0);
  expect(await printed(".schema near", "SELECT a = -9e999 FROM far")).toBe(`${lines[2]}\n;\n1\n`);
  await run(["CREATE VIEW wide AS SELECT 1 /* open"]);
  expect(await printed(".schema wide")).toBe("CREATE VIEW wide AS SELECT 1 /* open*/;\n");
  await run(["DROP TABLE far", "DROP VIEW wide"]);
});

test(".restore and .boot ask an interactive user for confirmation", async () => {
  const file = join(dir, "before.sqlite");
  await run([`.backup ${file}`, "CREATE TABLE later(a)"]);
  expect((await person(`.restore ${file}`, "no", `.boot ${file}`)).out.match(/cancelled/g)).toHaveLength(2);
  expect(await printed(".tables later")).toBe("later\n");
  await person(`.restore ${file}`, "yes");
  expect(await printed(".tables later")).toBe("");
});

test("in the shell, a user with only the query permission can read, and one with only execute can write", async () => {
  const auth = join(dir, "users.json");
  writeFileSync(
    auth,
    JSON.stringify(["query", "execute"].map((name) => ({ username: name, password: "pw", perms: [name] }))),
  );
  const node = await open({ memory: true, auth });
  onTestFinished(() => node.close());
  const as = (user: string, ...lines: string[]) => run(["-u", `${user}:pw`, ...lines], { node });
  expect((await as("execute", "CREATE TABLE t(a)", "PRAGMA foreign_keys = ON", "INSERT INTO t VALUES(7)")).code).toBe(
    0,
  );
  const input = Array(5).fill("DELETE FROM t WHERE a = 0;");
  expect((await run(["-u", "execute:pw"], { node, input })).code).toBe(0);
  expect(await as("query", "SELECT a FROM t", "BEGIN; SELECT a + 1 FROM t; COMMIT", "DELETE FROM t")).toMatchObject({
    out: "7\n8\n",
    error: expect.stringMatching(/401.*permission execute/),
  });
});

test("a script in a named database stores the last_insert_rowid() of its earlier requests, or fails", async () => {
  await (await db.databases.create("seeded")).exec("CREATE TABLE parent(a); CREATE TABLE child(parent)");
  const parent = (id: string) => `INSERT INTO parent(rowid) VALUES(${id})`;
  const child = "INSERT INTO child VALUES(LAST_INSERT_ROWID( ))";
  const script = [
    ...[parent("7"), "UPDATE parent SET a = 'last_insert_rowid()'", "SELECT a FROM parent", child],
    ...[parent("9007199254740993"), `BEGIN; ${child}; ${parent("-3")}; ${child}; ${parent("20")}; COMMIT`, child],
    "SELECT group_concat(parent) FROM child",
  ];
  expect(await run(["-d", "seeded", ...script])).toMatchObject({
    code: 0,
    out: "last_insert_rowid()\n7,9007199254740993,-3,20\n",
  });
  const { error } = await run(["-d", "seeded", `${parent("30")} RETURNING 1`, child]);
  expect(error).toMatch(/last_insert_rowid\(\) has no row/);
});

test.each(["changes", "total_changes"])("a script in a named database stores no 0 for %s()", async (name) => {
  await (await db.databases.create(name)).exec("CREATE TABLE log(count); INSERT INTO log VALUES(-1), (-2)");
  const writes = ["UPDATE log SET count = 0", `INSERT INTO log VALUES(${name}())`];
  const refused = { code: 1, error: expect.stringContaining("between BEGIN and COMMIT") };
  expect(await run(["-d", name, ...writes])).toMatchObject(refused);
  const whole = await run(["-d", name, "BEGIN", ...writes, "COMMIT", "SELECT group_concat(count) FROM log"]);
  expect(whole).toMatchObject({ code: 0, out: "0,0,2\n" });
});

test("ATTACH in the shell lasts for one transaction, and the shell explains this when it is used outside one", async () => {
  await db.databases.create("acme");
  await (await db.databases.create("zeta")).exec("CREATE TABLE notes AS SELECT 'of zeta'");
  const attach = "ATTACH 'zeta' AS zeta";
  const within = await run([".use acme;", `BEGIN; ${attach}; SELECT * FROM zeta.notes; COMMIT`]);
  expect([within.out, within.error.includes("BEGIN")]).toEqual(["of zeta\n", false]);
  expect((await run(["-d", "acme", attach])).error).toContain("between BEGIN and COMMIT");
  expect((await run([attach])).error).toMatch(/^Error: ATTACH is not supported in the default database.*\n$/);
  expect((await run([".open acme"])).error).toContain(".use NAME");
});

test("the shell says why a backup was refused", async () => {
  const { error } = await run([`.backup ${join(dir, "refused.db")}`], { node: db.database("missing") });
  expect(error).toMatch(/server responded with: 404.*no such database/);
});

test.each([
  [".backup", "error"],
  [".backup", "close"],
  [".dump", "error"],
  [".dump", "close"],
] as const)("%s keeps the old file if a truncated response ends with %s", async (command, ending) => {
  const file = join(dir, "nightly");
  writeFileSync(file, "old");
  const fetch: typeof db.fetch = async (url, init) => {
    const response = await db.fetch(url, init);
    if (!String(url).includes("db/backup")) return response;
    const part = new Uint8Array(await response.arrayBuffer()).subarray(0, -20);
    return new Response(new ReadableStream({ start: (body) => body.enqueue(part), pull: (body) => body[ending]() }));
  };
  expect(await run([`${command} ${file}`], { node: { fetch } })).toMatchObject({ code: 1, out: "" });
  expect(readFileSync(file, "utf8")).toBe("old");
});

test.each(["SELECT no", "DELETE FROM log WHERE 0"])(".once leaves no stale result after %s", async (sql) => {
  const file = join(dir, "report.csv");
  writeFileSync(file, "old");
  await run([`.once ${file}`, sql]);
  expect(readFileSync(file, "utf8")).toBe("");
});

test("the shell repeats a write whose response a proxy has lost, and reports the unknown outcome of an import", async () => {
  let losses = 0;
  const node: Pick<typeof db, "fetch"> = {
    async fetch(url, init) {
      const response = await db.fetch(url, init);
      const isWrite = init?.body instanceof Uint8Array && new TextDecoder().decode(init.body).includes("TABLE once");
      if (isWrite && losses++ === 0) return new Response("upstream reset", { status: 500 });
      return String(url).includes("db/import") ? new Response("upstream reset", { status: 503 }) : response;
    },
  };
  expect(await run(["CREATE TABLE once(a)"], { node })).toMatchObject({ code: 0, error: "" });
  expect(losses).toBe(2);
  writeFileSync(join(dir, "once.csv"), "a\n1\n");
  const { error } = await run([`.import ${join(dir, "once.csv")}`], { node });
  expect(error).toContain("upstream reset; whether this request was carried out is unknown");
});

async function emptyNode(): Promise<typeof db> {
  const node = await open({ memory: true });
  onTestFinished(() => node.close());
  return node;
}

test(".databases creates, copies and drops a database, and refuses what it doesn't understand", async () => {
  const node = await emptyNode();
  const lines = [
    ".databases create one",
    ".use one",
    "CREATE TABLE t AS SELECT 'tea'",
    ".databases create two from=one;",
  ];
  expect(await run([...lines, ".use two", ".databases drop one", "SELECT * FROM t"], { node })).toMatchObject({
    out: "tea\n",
  });
  const refusals = {
    "create three form=two": "usage",
    "create a/b": "name",
    "create two": "database two exists",
    "create three from=two at=2020-01-08 13:55:00 +01": "-replicate",
    "drop one": "no such database",
    drop: "usage",
  };
  for (const [words, error] of Object.entries(refusals))
    expect(await run([`.databases ${words}`], { node })).toMatchObject({
      code: 1,
      error: expect.stringContaining(error),
    });
  expect((await run([".databases"], { node })).out).toMatch(/^two .*\n$/);
});

test("with named databases, a dump has to name one, and (default) never reaches a whole file", async () => {
  const node = await emptyNode();
  const [file, backup] = [join(dir, "default.sql"), join(dir, "all.sqlite")];
  await node.exec("CREATE TABLE own(a); INSERT INTO own VALUES('tea')");
  await node.fetch("/databases/acme", { method: "POST" });
  for (const command of [".dump", `.dump ${file}`, ".dump own"])
    expect(await run([command], { node })).toMatchObject({ code: 1, error: expect.stringContaining(".use (default)") });
  expect(existsSync(file)).toBe(false);
  const lines = [`.dump ${file}`, "DROP TABLE own", `.read ${file}`, "DROP TABLE own", `.restore ${file}`];
  expect(await run(["-d", "(default)", ...lines], { node })).toMatchObject({ code: 0 });
  expect((await run(["SELECT a FROM own"], { node })).out).toBe("tea\n");
  expect((await run([`.backup ${backup}`], { node })).code).toBe(0);
  for (const command of [".backup", ".restore", ".boot"])
    expect((await run([".use (default)", `${command} ${backup}`], { node })).code).toBe(1);
});

test(".dump takes all the tables after its file, and keeps the old file if one of them is unknown", async () => {
  const file = join(dir, "some.sql");
  const node = await emptyNode();
  await node.exec("CREATE TABLE pet(a); CREATE TABLE log(a); CREATE TABLE other(a)");
  expect((await run([`.dump ${file} PET, log`], { node })).code).toBe(0);
  const whole = readFileSync(file, "utf8");
  expect(whole.match(/CREATE TABLE \w+/g)).toEqual(["CREATE TABLE log", "CREATE TABLE pet"]);
  expect(await run([`.dump ${file} pet logs`], { node })).toMatchObject({
    code: 1,
    error: expect.stringContaining('"logs"'),
  });
  expect(readFileSync(file, "utf8")).toBe(whole);
});

test.each(["", "<html>Please sign in</html>", "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TA"])(
  "the response %j passes for no backup or dump",
  async (body) => {
    const file = join(dir, "good");
    writeFileSync(file, "good");
    const node = { fetch: async () => new Response(body) };
    for (const command of [`.backup ${file}`, `.dump ${file}`, ".dump"])
      expect(await run([command], { node })).toMatchObject({ code: 1, out: "" });
    expect(readFileSync(file, "utf8")).toBe("good");
  },
);

test("a contentless index survives .dump and .read, and a failed load shows the SQL error", async () => {
  const [source, node] = [await emptyNode(), await emptyNode()];
  const file = join(dir, "index.sql");
  await source.exec("CREATE VIRTUAL TABLE docs USING fts5(a, content=''); INSERT INTO docs(rowid, a) VALUES(7, 'tea')");
  await source.exec("CREATE TABLE a(b)");
  await run([`.dump ${file}`], { node: source });
  expect((await run([`.read ${file}`, "SELECT rowid FROM docs('tea')"], { node })).out).toMatch(/^7$/m);
  for (const command of [".read", ".restore"]) {
    const { code, error } = await run([`${command} ${file}`], { node });
    expect([code, error]).toEqual([1, expect.stringMatching(/^Error: table a already exists/)]);
  }
});

test.each([".restore", ".boot"])("%s refuses the empty file that a failed download leaves", async (command) => {
  const file = join(dir, "nothing");
  writeFileSync(file, "");
  const { code, error } = await run([`${command} ${file}`], { node: await emptyNode() });
  expect([code, error]).toEqual([1, expect.stringContaining(`${file} is empty`)]);
});

test.each([".restore", ".boot"])("%s loads a database only if its file has all of it", async (command) => {
  const node = await emptyNode();
  const home = mkdtempSync(join(dir, "app-"));
  const [file, link] = [join(home, "db.sqlite"), join(home, "link")];
  symlinkSync(file, link);
  const errorOf = async (path = file): Promise<string> => (await run([`${command} ${path}`], { node })).error;
  using app = new DatabaseSync(file);
  app.exec("PRAGMA journal_mode = WAL; CREATE TABLE t(a)");
  for (const path of [file, link]) expect(await errorOf(path)).toContain(`may lack the changes in ${file}-wal`);
  app.exec("PRAGMA wal_checkpoint(TRUNCATE)");
  expect(await errorOf()).toBe("");
  app.exec("PRAGMA journal_mode = PERSIST; PRAGMA cache_size = 1; BEGIN; INSERT INTO t VALUES(zeroblob(1000000))");
  expect(await errorOf()).toContain("may hold half of a transaction");
  app.exec("COMMIT");
  expect([existsSync(`${file}-journal`), await errorOf()]).toEqual([true, ""]);
  const writing: Start["node"] = {
    fetch(...request) {
      app.exec("INSERT INTO t VALUES(zeroblob(100000))");
      return node.fetch(...request);
    },
  };
  expect((await run([`${command} ${file}`], { node: writing })).code).toBe(1);
  expect((await run(["SELECT count(*) FROM t"], { node })).out).toBe("1\n");
  mkdirSync(join(home, "raft"));
  writeFileSync(join(home, "raft/node.json"), "{}");
  expect(await errorOf()).toContain("belongs to a node");
});

/** Returns a node on which a note refers to a user. */
async function family() {
  const node = await open({ memory: true });
  onTestFinished(() => node.close());
  await node.exec(`CREATE TABLE users(id INTEGER PRIMARY KEY); CREATE TABLE notes(user REFERENCES users ON DELETE CASCADE);
    INSERT INTO users VALUES(1); INSERT INTO notes VALUES(1)`);
  return node;
}

test.each([
  ["quolite", []],
  ["rqlite", [{ user: 1 }]],
] as const)("under the name %s, deleting a parent leaves the children %j", async (program, left) => {
  const node = await family();
  await run([], { node, program, input: ["DELETE FROM users;"] });
  expect(await node.query("SELECT * FROM notes")).toEqual(left);
});

test.each([
  ["quolite", ["BEGIN TRANSACTION;", "CREATE TABLE cats(a);", "INSERT INTO cats VALUES(1);", "COMMIT;"]],
  ["rqlite", ["PRAGMA table_info(users);", "PRAGMA foreign_key_check;"]],
] as const)("under the name %s, an OFF before %j leaves other clients' foreign keys on", async (program, sqls) => {
  const node = await family();
  const post = async (sql: string) =>
    (await node.fetch("/db/execute", { method: "POST", headers: { "content-type": "text/plain" }, body: sql })).text();
  await post("PRAGMA foreign_keys=ON");
  expect(await run([], { node, program, input: ["PRAGMA foreign_keys=OFF;", ...sqls] })).toMatchObject({ code: 0 });
  expect(await post("INSERT INTO notes VALUES(2)")).toContain("FOREIGN KEY");
});

const rebuild = [
  "CREATE TABLE copy(id INTEGER PRIMARY KEY, name);",
  "INSERT INTO copy SELECT id, 'ada' FROM users;",
  "DROP TABLE users;",
  "ALTER TABLE copy RENAME TO users;",
];

test.each([
  [["PRAGMA foreign_keys=OFF;", ...rebuild]],
  [["PRAGMA main.foreign_keys = 0;", "SELECT 1;", ".tables", ...rebuild, "PRAGMA foreign_keys=ON;"]],
  [["PRAGMA foreign_keys=OFF;", "BEGIN TRANSACTION;", ...rebuild, "PRAGMA foreign_key_check;", "COMMIT;"]],
  [["BEGIN;", "PRAGMA foreign_keys=OFF;", ...rebuild, "COMMIT;"]],
])("the script %j keeps the child rows", async (input) => {
  const node = await family();
  expect(await run([], { node, input })).toMatchObject({ code: 0 });
  expect(await node.query("SELECT name FROM notes JOIN users ON id = user")).toEqual([{ name: "ada" }]);
});

test.each([
  [rebuild],
  [["BEGIN TRANSACTION;", ...rebuild, "COMMIT;"]],
  [["PRAGMA foreign_keys=OFF;", "PRAGMA foreign_keys=ON;", ...rebuild]],
  [
    [
      "PRAGMA foreign_keys=ON;",
      "BEGIN TRANSACTION;",
      "DROP TABLE IF EXISTS users;",
      "CREATE TABLE users(id);",
      "COMMIT;",
    ],
  ],
])("the script %j fails at its DROP TABLE", async (input) => {
  const node = await family();
  expect(await run([], { node, input })).toMatchObject({
    code: 1,
    error: expect.stringContaining("PRAGMA foreign_keys=OFF"),
  });
  expect(await node.query("SELECT * FROM notes")).toEqual([{ user: 1 }]);
});

test.each([
  ["sqlite3's dump", "PRAGMA foreign_keys=OFF;\n", "cats", 0],
  ["Python's dump", "", '"cats"', 0],
  ["a script", "", "cats", 1],
])(".read of %s with a child before its parent", async (_, start, table, code) => {
  const node = await family();
  const file = join(dir, "cats.sql");
  writeFileSync(
    file,
    `${start}BEGIN TRANSACTION;\nCREATE TABLE cats(home REFERENCES homes, kind CHECK (kind IN ("tabby")));
INSERT INTO ${table} VALUES(1,'tabby');\nCREATE TABLE homes(id INTEGER PRIMARY KEY);\nINSERT INTO "homes" VALUES(1);\nCOMMIT;\n`,
  );
  expect(await run([`.read '${file}'`, "DELETE FROM users"], { node })).toMatchObject({ code });
  // The dump's PRAGMA has ended with its file.
  expect(await node.query("SELECT * FROM notes")).toHaveLength(code);
});
