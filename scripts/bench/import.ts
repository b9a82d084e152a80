/**
 * Imports a CSV file in turns into a new node and with `.import` of the `sqlite3` shell, and compares their times.
 * `npm run bench -- import [--runtime node] [--rows 500000] [--turns 5] [--only plain] [--memory 128] [--program dist/quolite]`
 * Needs Linux, `bash` and `sqlite3`. `--memory` also needs cgroups and root.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { queryNumber } from "../../test/support/http-calls.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";
import { skip } from "../check/steps.ts";
import { median, short } from "./report.ts";
import { elapsedMs } from "./rows.ts";

const { values } = parseArgs({
  options: {
    runtime: { type: "string", default: "compiled" },
    rows: { type: "string", default: "500000" },
    turns: { type: "string", default: "5" },
    only: { type: "string" },
    memory: { type: "string" },
    program: { type: "string", default: "dist/quolite" },
  },
});
const rowCount = Number(values.rows);

interface Style {
  readonly separator: string;
  readonly mark: string;
  /** Rewrites a date like 2026-01-31. */
  readonly date: (iso: string) => string;
}

const styles: Readonly<Record<string, Style>> = {
  plain: { separator: ",", mark: ".", date: (iso) => iso },
  european: { separator: ";", mark: ",", date: (iso) => iso.split("-").reverse().join(".") },
};

const firstNames = ["Ann", "Bo", "Chloé", "Dmitri", "Emma", "Farid", "Grace", "Hiroshi", "Ines", "Jack", "Kim"];
const lastNames = ["Smith", "Müller", "O'Brien", "Garcia", "Nguyen", "Kowalski", "Rossi"];
const centsOf = (id: number): number => (id * 7919) % 1_000_000;
const allCents = Array.from({ length: rowCount }, (_, at) => centsOf(at + 1)).reduce((sum, cents) => sum + cents);

function fileOf({ separator, mark, date }: Style): string {
  const fieldsOf = (id: number): readonly (string | number)[] => [
    id,
    `${firstNames[id % firstNames.length]} ${lastNames[id % lastNames.length]}`,
    `user${id}@example.com`,
    `"${id % 997} Main St${separator} ${id % 50 === 0 ? '""The Mill""' : "Springfield"}"`,
    (centsOf(id) / 100).toFixed(2).replace(".", mark),
    date(new Date(Date.UTC(2015, 0, 1 + ((id * 31) % 4000))).toISOString().slice(0, 10)),
  ];
  const lines = Array.from({ length: rowCount }, (_, at) => fieldsOf(at + 1).join(separator));
  return `${["id", "name", "mail", "address", "balance", "since"].join(separator)}\n${lines.join("\n")}\n`;
}

interface Times {
  readonly cpuMs: number;
  readonly wallMs: number;
}

/** The shell gets the table that the node would create, because it makes all columns TEXT otherwise. */
function timeShell(file: string, { separator }: Style, database: string): Times {
  const commands = [
    "CREATE TABLE t(id INTEGER PRIMARY KEY, name TEXT, mail TEXT, address TEXT, balance REAL, since TEXT)",
    ".mode csv",
    `.separator ${separator}`,
    `.import --skip 1 ${file} t`,
    "SELECT max(id) FROM t",
  ];
  const script = 'TIMEFORMAT="%R %U %S"; time sqlite3 "$@"';
  const { stdout, stderr } = spawnSync("bash", ["-c", script, "-", database, ...commands]);
  if (Number(stdout) !== rowCount) throw new Error(`expected ${rowCount} rows from sqlite3, found ${stderr}`);
  const [wallMs = 0, userMs = 0, systemMs = 0] = String(stderr)
    .split(" ")
    .map((seconds) => Number(seconds.replace(",", ".")) * 1000);
  return { cpuMs: userMs + systemMs, wallMs };
}

/** Waits until the node is idle, so that the checkpoint after an import counts too. */
async function settledCpuMs(server: ServerProcess): Promise<number> {
  for (;;) {
    const before = server.usage().cpuMs;
    await new Promise((resolve) => setTimeout(resolve, 500));
    if (server.usage().cpuMs - before <= 10) return before;
  }
}

async function timeImport(server: ServerProcess, file: string, table: string): Promise<Times> {
  const body = readFileSync(file);
  const beforeMs = await settledCpuMs(server);
  const wallMs = await elapsedMs(async () => {
    const answer = await (await fetch(`${server.url}/db/import?table=${table}`, { method: "POST", body })).text();
    if (!answer.includes(`"rows":${rowCount},`)) throw new Error(`expected ${rowCount} rows, found ${answer}`);
  });
  const cpuMs = (await settledCpuMs(server)) - beforeMs;
  const cents = await queryNumber(
    server.url,
    `SELECT sum(round(balance * 100)) FROM ${table} WHERE since = date(since)`,
  );
  if (cents !== allCents) throw new Error(`expected a sum of ${allCents} cents, found ${cents}`);
  return { cpuMs, wallMs };
}

type Pair = readonly [node: Times, shell: Times];

/** Returns the times of a new node's first import, during which the runtime compiles the program, and those of its second one. */
async function takeTurn(text: string, style: Style): Promise<Readonly<Record<"first" | "second", Pair>>> {
  const group = values.memory === undefined ? undefined : MemoryGroup.create(Number(values.memory) * 2 ** 20);
  if (group === null) skip("this machine can't limit a group's memory, so nothing was tried");
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-import-"));
  const file = join(tempDir, "rows.csv");
  writeFileSync(file, text);
  const server = await ServerProcess.start({
    runtime: runtimeNamed(values.runtime),
    dir: join(tempDir, "data"),
    binary: values.program,
    under: group?.under ?? [],
  });
  const pair = async (name: string): Promise<Pair> => [
    await timeImport(server, file, name),
    timeShell(file, style, join(tempDir, name)),
  ];
  try {
    return { first: await pair("one"), second: await pair("two") };
  } finally {
    await server.end("SIGKILL");
    group?.remove();
    rmSync(tempDir, { recursive: true, force: true });
  }
}

function compare(pairs: readonly Pair[], key: keyof Times): string {
  const [nodeMs, shellMs] = ([0, 1] as const).map((side) => short(median(pairs.map((pair) => pair[side][key]))));
  return `${nodeMs} ms to ${shellMs} ms (${median(pairs.map(([node, shell]) => node[key] / shell[key])).toFixed(2)}×)`;
}

for (const [name, style] of Object.entries(styles)) {
  if (values.only !== undefined && values.only !== name) continue;
  const text = fileOf(style);
  const turns = [];
  while (turns.length < Number(values.turns)) turns.push(await takeTurn(text, style));
  for (const which of ["first", "second"] as const) {
    const pairs = turns.map((turn) => turn[which]);
    console.log(
      `${name}, ${which} import: processor ${compare(pairs, "cpuMs")}, wall clock ${compare(pairs, "wallMs")}`,
    );
  }
}
