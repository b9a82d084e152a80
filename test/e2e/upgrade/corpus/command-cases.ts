/** Command lines: the flags of a node, the other commands, and scripts for the shell. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { pathToFileURL } from "node:url";
import { type Answer, linesOf } from "./answers.ts";
import { answerOf, call, post, read, runHttpCases } from "./http-runner.ts";
import type { Stage } from "./stage.ts";

interface Output {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs a command in the stage's directory, which is also its home. */
export async function run(stage: Stage, [program = "", ...args]: readonly string[], input = ""): Promise<Output> {
  const child = spawn(program, args, { cwd: stage.dir, env: { ...process.env, HOME: stage.dir, NO_COLOR: "1" } });
  child.stdin.on("error", () => undefined).end(input);
  const [stdout, stderr, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, "close")]);
  return { code, stdout, stderr };
}

function outputAnswer(name: string, { code, stdout, stderr }: Output): Answer {
  return {
    name,
    lines: [`exit code ${code}`, ...linesOf(stdout), ...linesOf(stderr.trimEnd()).map((line) => `stderr: ${line}`)],
  };
}

const wrongFlags = [
  ["-no-such-flag"],
  ["-raft-snap", "many"],
  ["-raft-election-timeout=5"],
  ["-http-addr", "localhost"],
  ["-http-cert", "cert.pem"],
  ["-bootstrap-expect", "3", "-raft-non-voter"],
  ["one", "two"],
  ["-memory-max", "512XB"],
  ["-raft-outbound-only"],
  ["-hub", "https://localhost"],
];

/** Flags whose effects `flagEffects` shows, in each form that Go's syntax allows. */
const changedFlags = [
  "-fk",
  "--http-allow-origin=https://app.example.com",
  "--http-body-max",
  "2000000",
  "-write-queue-tx=true",
  "-tx-max",
  "8",
  "-extensions",
  "vector,regexp",
];

const flagEffects = [
  read("PRAGMA foreign_keys"),
  read("SELECT 'abc' REGEXP 'b+'", "", { headers: { origin: "https://app.example.com" } }),
  post("/db/execute", [
    "CREATE TABLE a(id INTEGER PRIMARY KEY)",
    "CREATE TABLE b(a REFERENCES a)",
    "INSERT INTO b VALUES(1)",
  ]),
];

/** Returns the flags with their types and defaults, the refusals of wrong ones, and the answers of a node that is given them all. */
export async function flagAnswers(stage: Stage): Promise<readonly Answer[]> {
  const quolite = (args: readonly string[]) => run(stage, [...stage.subject.program, ...args]);
  const listed = async (args: readonly string[], pattern: RegExp): Promise<Answer> => {
    const { stdout, stderr } = await quolite(args);
    return { name: `quolite ${args.join(" ")}`, lines: (stdout + stderr).match(pattern) ?? [], mayGrow: true };
  };
  const flags = await listed(["-h"], /(?<=^ {2})-\S.*/gm);
  const answers = [flags, await listed(["help"], /(?<=^ {2}quolite )[a-z]+/gm)];
  for (const command of ["sql", "bench", "restore", "migrate"])
    answers.push(await listed([command, "--help"], /(?<=\s)--?[a-zA-Z][\w-]*/g));
  for (const args of wrongFlags) {
    const { code, stderr } = await quolite(args);
    answers.push({
      name: `quolite ${args.join(" ")}`,
      lines: [`exit code ${code}`, stderr.replace(/^.*\d\d:\d\d:\d\d\S* /, "").split("\n")[0] ?? ""],
    });
  }
  const defaults = flags.lines.flatMap((line) => {
    const [, flag, value] = /^(\S+) .*\(default ([\d.hms]+)\)$/.exec(line) ?? [];
    // Some flags refuse the zero that stands for "not set", and others need a destination.
    return flag === undefined || /^-(?:replicate|otlp)/.test(flag) || /^0s?$/.test(value ?? "")
      ? []
      : [`${flag}=${value}`];
  });
  const { port, server } = await stage.node("n1", [...defaults, ...changedFlags]);
  answers.push(...(await runHttpCases(port, flagEffects)).map(answerOf));
  answers.push({ name: "SIGTERM", lines: [`exit code ${await server.end("SIGTERM")}`] });
  for (const args of [
    ["peers", "n1"],
    ["peers", "-json", "n1"],
    ["check", "missing"],
  ]) {
    answers.push(outputAnswer(`quolite ${args.join(" ")}`, await quolite(args)));
  }
  const check = await quolite(["check", "n1"]);
  return [
    ...answers,
    outputAnswer("quolite check n1", { ...check, stdout: check.stdout.replace(/(?<=log: .*)\d+/g, "NUMBER") }),
    ...(await salvageAnswers(stage)),
    ...(await replicaAnswers(stage)),
    ...(await migrateAnswers(stage)),
  ];
}

/** Returns the answers of salvaging the stopped node `n1`, and of doing so again to the same file. */
async function salvageAnswers(stage: Stage): Promise<readonly Answer[]> {
  const answers: Answer[] = [];
  for (const name of ["quolite check -salvage", "quolite check -salvage to an existing file"]) {
    const output = await run(stage, [...stage.subject.program, "check", "-salvage", "salvaged.sqlite", "n1"]);
    const stdout = output.stdout.replace(/entry \d+, last written at \S+/, "entry NUMBER, last written at TIME");
    answers.push(outputAnswer(name, { ...output, stdout }));
  }
  return answers;
}

/** Returns the answers of a node with a replica and a size with a unit, and the verification of that replica. */
async function replicaAnswers(stage: Stage): Promise<readonly Answer[]> {
  const urlOf = (name: string): string => pathToFileURL(join(stage.dir, name)).href;
  const { port, server } = await stage.node("n2", ["-http-body-max", "1MiB", "-replicate", urlOf("replica")]);
  const large = [`SELECT '${"x".repeat(1024 * 1024)}'`];
  const cases = [post("/db/execute", ["CREATE TABLE t(x)"]), post("/db/query", large, { name: "a body beyond 1MiB" })];
  const answers = (await runHttpCases(port, cases)).map(answerOf);
  await server.end("SIGTERM");
  for (const name of ["replica", "missing"]) {
    const output = await run(stage, [...stage.subject.program, "restore", "-verify", urlOf(name)]);
    answers.push(outputAnswer(`quolite restore -verify ${name}`, output));
  }
  return answers;
}

/** Returns the answers of `quolite migrate`, for the default database and for tenants. */
async function migrateAnswers(stage: Stage): Promise<readonly Answer[]> {
  const { port } = await stage.node("n3");
  await runHttpCases(port, [post("/databases/acme"), post("/databases/globex")]);
  mkdirSync(join(stage.dir, "steps"));
  stage.file("steps/1_tags.sql", "CREATE TABLE tags(name TEXT);\n");
  stage.file("steps/2_first.sql", "INSERT INTO tags VALUES('new');\n");
  const answers: Answer[] = [];
  for (const args of [["steps"], ["-db", "acme", "steps"], ["-all", "steps"], ["-prefix", "nobody", "steps"]]) {
    const output = await run(stage, [...stage.subject.program, "migrate", "-url", `http://127.0.0.1:${port}`, ...args]);
    answers.push(outputAnswer(`quolite migrate ${args.join(" ")}`, output));
  }
  const cases = [
    read("SELECT * FROM tags, pragma_user_version"),
    call("PATCH", "/databases/acme", { body: '{"release":true}' }),
  ];
  return [...answers, ...(await runHttpCases(port, cases)).map(answerOf), ...(await mergeAnswers(stage, port))];
}

/** Returns the answers of `quolite migrate` after a merge has put a step with a down section between the applied ones. */
async function mergeAnswers(stage: Stage, port: number): Promise<readonly Answer[]> {
  stage.file("steps/1_users.sql", "-- migrate:up\nCREATE TABLE users(name);\n-- migrate:down\nDROP TABLE users;\n");
  const answers: Answer[] = [];
  for (const flag of ["-dry-run", "-out-of-order"]) {
    const command = [...stage.subject.program, "migrate", "-url", `http://127.0.0.1:${port}`, flag, "steps"];
    answers.push(outputAnswer(`quolite migrate ${flag} after a merge`, await run(stage, command)));
  }
  const cases = [
    read("SELECT name, hash FROM quolite_migrations"),
    read("SELECT name, type FROM pragma_table_info('quolite_migrations')"),
    read("SELECT name FROM sqlite_schema"),
  ];
  return [...answers, ...(await runHttpCases(port, cases)).map(answerOf)];
}

interface Script {
  readonly name: string;
  readonly args?: readonly string[];
  readonly input?: readonly string[];
  /** A file that the script writes. */
  readonly file?: string;
}

const select = "SELECT * FROM foo;";
const modes = ["box", "table", "markdown", "list", "tabs", "insert foo", "csv", "json", "line", "column"];

const scripts: readonly Script[] = [
  {
    name: "statements with and without a semicolon",
    input: [
      "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT, price REAL, photo BLOB)",
      "CREATE INDEX foo_name ON foo(name);",
      "INSERT INTO foo VALUES(1, 'Köln, \"am\" Rhein', 1.5, x'00ff'), (2, NULL, 2, NULL), (3, 'gone', 0, NULL);",
      "DELETE FROM foo",
      "WHERE id = 3;",
      "CREATE TRIGGER noted AFTER DELETE ON foo BEGIN",
      "  SELECT 1;",
      "END;",
      select,
      "SELEC 1;",
    ],
  },
  { name: "modes", input: modes.flatMap((mode) => [`.mode ${mode}`, select]) },
  {
    name: "settings",
    input: [
      ".mode list",
      ".headers off",
      ".nullvalue NIL",
      ".separator ;",
      select,
      ".mode box",
      ".width 3 8",
      select,
      ".consistency strong",
      ".consistency",
      ".changes on",
      "UPDATE foo SET price = price;",
      ".unknown",
    ],
  },
  { name: "the schema", input: [".tables", ".tables f%", ".schema", ".indexes foo", ".ready", ".exit", select] },
  {
    name: "transactions",
    input: [
      "BEGIN;",
      "DELETE FROM foo;",
      "ROLLBACK;",
      "BEGIN;",
      "UPDATE foo SET price = 3 WHERE id = 2;",
      select,
      "COMMIT;",
      "BEGIN;",
      "DELETE FROM foo;",
    ],
  },
  {
    name: "pragmas",
    input: [
      "PRAGMA case_sensitive_like=ON;",
      "SELECT 'a' LIKE 'A';",
      "PRAGMA foreign_keys=ON;",
      "PRAGMA foreign_keys;",
    ],
  },
  { name: "arguments", args: [select, "SELECT * FROM missing", select] },
  { name: "-csv", args: ["-csv", "-header", select] },
  { name: "-json", args: ["-json", select] },
  { name: "--bail", args: ["--bail"], input: ["SELEC;", select] },
  { name: ".import and .read", input: [".import prices.csv", ".read script.sql", ".read missing.sql"] },
  { name: ".once", input: [".mode csv", ".once out.csv", select], file: "out.csv" },
  { name: ".dump", input: [".dump", ".dump dump.sql prices", ".dump dump.sql foo"], file: "dump.sql" },
  { name: ".dump with the name of a table", args: [".dump prices"] },
  {
    name: ".backup and .restore",
    input: [".backup copy.db", "DELETE FROM foo;", ".restore copy.db", select, ".boot copy.db"],
  },
];

const namedScripts: readonly Script[] = [
  { name: ".use", input: [".databases", ".use acme", "CREATE TABLE orders(x);", ".use", ".tables", ".use missing"] },
  { name: "-d", args: ["-d", "acme", ".tables"] },
];

/** These run last, so that they change no response that an earlier release has recorded. */
const lastScripts: readonly Script[] = [
  { name: ".activity, .cancel and .top", input: [".activity", ".top reset", ".top", ".top db", ".cancel none"] },
  {
    name: "statements that are split as in sqlite3",
    input: [
      "# a comment",
      "SELECT 1 +",
      "1",
      "GO",
      "SELECT 2 +",
      "2",
      "/",
      "EXPLAIN QUERY PLAN",
      "DELETE FROM prices;",
      "SELECT count(*) FROM prices;",
    ],
  },
  { name: ".guests", input: [".guests"] },
  { name: "-db", args: ["-db", "acme", ".tables"] },
  { name: "-c with SQL", args: ["-c", "SELECT 1"] },
];

/** Runs the scripts one after the other against one node. */
export async function shellAnswers(stage: Stage): Promise<readonly Answer[]> {
  const { port } = await stage.node("n1");
  stage.file("prices.csv", "code,price\n0123,1.5\n");
  stage.file("script.sql", "INSERT INTO prices(code) VALUES('x');\nSELECT * FROM prices;\n");
  const answers: Answer[] = [];
  const runScript = async (
    { name, args = [], input = [], file }: Script,
    command = [...stage.subject.program, "sql"],
  ): Promise<void> => {
    const output = await run(
      stage,
      [...command, "-H", "127.0.0.1", "-p", String(port), ...args],
      input.map((line) => `${line}\n`).join(""),
    );
    // The banner of rqlite's shell has the version.
    answers.push(outputAnswer(name, { ...output, stdout: output.stdout.replace(/v\d+\.\d+\.\d+\S*/g, "VERSION") }));
    if (file !== undefined) answers.push({ name: file, lines: linesOf(readFileSync(join(stage.dir, file), "utf8")) });
  };
  for (const script of scripts) await runScript(script);
  const rqlite = [...stage.subject.runtime, join(stage.subject.packageDir, "rqlite.js")];
  await runScript(
    {
      name: "under the name rqlite",
      input: [".tables", ".schema", "UPDATE foo SET price = 4", select, "SELEC", ".dump foo"],
      file: "foo",
    },
    rqlite,
  );
  await runHttpCases(port, [post("/databases/acme")]);
  for (const script of [...namedScripts, ...lastScripts]) await runScript(script);
  for (const [flag, address] of Object.entries({ "-url": `http://127.0.0.1:${port}`, "-H": `127.0.0.1:${port}` })) {
    const output = await run(stage, [...stage.subject.program, "sql", flag, address, "SELECT 1"]);
    answers.push(outputAnswer(`${flag} with a port`, output));
  }
  return answers;
}
