/**
 * Measures how far one long request lets a new node grow, for two lengths of its body. The slope between them is the memory for each
 * further byte, without the garbage that any long request leaves.
 * `npm run bench -- memory [--runtime node] [--only value,texts] [--megabytes 20,80] [--program dist/quolite] [--checkout DIR]`
 * Exits with 1 if a slope is above the limit of its case. Needs Linux.
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { execute } from "../../test/support/http-calls.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";

const { values } = parseArgs({
  options: {
    runtime: { type: "string", default: "compiled" },
    only: { type: "string" },
    megabytes: { type: "string", default: "20,80" },
    program: { type: "string", default: "dist/quolite" },
    checkout: { type: "string" },
  },
});

/** A request whose body repeats an item between its start and its end. */
interface Case {
  readonly path: string;
  readonly body: readonly [start: string, item: (number: number) => string, end: string];
  /** Most memory for each further byte of the body, besides twice the answer. Default: twice the body, and room for noise. */
  readonly slopeMax?: number;
  /** True if its answer needs no memory. */
  readonly isStreamed?: boolean;
}

const customer = (number: number): string => `customer ${String(number).padStart(7, "0")}`;
const letters = (): string => "abcd".repeat(25);
const lines = (): string => `${"abcd".repeat(24)}\\n`;
const update = "UPDATE t SET a=? WHERE 0";
const libsqlValue = (type: string, member: string): string =>
  `{"stmt":{"sql":"${update}","args":[{"type":"${type}","${member}":"`;
const step = (number: number, sql = update): string =>
  `{"stmt":{"sql":"${sql}","args":[{"type":"text","value":"${customer(number)}"}]}},`;
const request = (number: number): string => `{"type":"execute",${step(number, "SELECT ?").slice(1)}`;
const rqlite = "/db/execute?transaction";

const cases: Readonly<Record<string, Case>> = {
  value: { path: rqlite, body: [`[["${update}","`, letters, '"]]'] },
  escapes: { path: rqlite, body: [`[["${update}","`, lines, '"]]'] },
  "libsql-value": { path: "/v1/execute", body: [libsqlValue("text", "value"), lines, '"}]}}'] },
  "libsql-blob": { path: "/v1/execute", body: [libsqlValue("blob", "base64"), letters, '"}]}}'] },
  pipeline: {
    path: "/v2/pipeline",
    body: [`{"requests":[{"type":"execute",${libsqlValue("text", "value").slice(1)}`, lines, '"}]}}]}'],
  },
  read: { path: "/db/query", body: ['[["SELECT a FROM t WHERE a=?","', letters, '"]]'], slopeMax: 3.4 },
  "in-sql": { path: rqlite, body: [`["UPDATE t SET a='`, letters, `' WHERE b"]`], slopeMax: 4.4 },
  inserted: { path: rqlite, body: ['[["INSERT INTO t(a) VALUES(?)","', letters, '"]]'], slopeMax: 6 },
  statements: { path: rqlite, body: ["[", (number) => `["${update}","${customer(number)}"],`, '""]'] },
  texts: { path: rqlite, body: ["[", (number) => `"UPDATE t SET a='${customer(number)}' WHERE 0",`, '""]'] },
  "libsql-steps": { path: "/v1/batch", body: ['{"batch":{"steps":[', step, '{"stmt":{"sql":"DELETE FROM t"}}]}}'] },
  "libsql-reads": {
    path: "/v2/pipeline",
    body: ['{"requests":[', request, '{"type":"close"}]}'],
    slopeMax: 2.6,
    isStreamed: true,
  },
  script: { path: "/db/load", body: ["BEGIN;", (number) => `UPDATE t SET a='${customer(number)}' WHERE 0;\n`, "END;"] },
  inserts: { path: rqlite, body: ["[", (number) => `["INSERT INTO t VALUES(?,?)","${customer(number)}",1],`, '""]'] },
};

function bodyOf([start, item, end]: Case["body"], bytes: number): Buffer<ArrayBuffer> {
  const body = Buffer.alloc(bytes);
  let length = body.write(start);
  for (let number = 0; length < bytes - 300; number++) length += body.write(item(number), length);
  return body.subarray(0, length + body.write(end, length));
}

/** Returns the growth of a new node, and the length of its answer, in MB. */
async function measure({ path, body }: Case, megabytes: number): Promise<{ grown: number; answer: number }> {
  const tempDir = mkdtempSync(join(tmpdir(), "quolite-memory-"));
  const server = await ServerProcess.start({
    runtime: runtimeNamed(values.runtime),
    dir: join(tempDir, "data"),
    binary: values.program,
    checkout: values.checkout,
  });
  const post = async (bytes: number): Promise<number> => {
    const headers = { "content-type": path === "/db/load" ? "text/plain" : "application/json" };
    const response = await fetch(`${server.url}${path}`, { method: "POST", headers, body: bodyOf(body, bytes) });
    const text = await response.text();
    if (!response.ok || text.includes('"error"')) throw new Error(`${response.status} ${text.slice(0, 200)}`);
    return text.length;
  };
  try {
    await execute(server.url, ["CREATE TABLE t(a, b)"]);
    // This starts the threads.
    await post(100_000);
    await new Promise((resolve) => setTimeout(resolve, 500));
    const { residentBytes } = server.usage();
    const answerBytes = await post(megabytes * 1e6);
    return { grown: (server.usage().peakResidentBytes - residentBytes) / 1e6, answer: answerBytes / 1e6 };
  } finally {
    await server.end("SIGKILL");
    rmSync(tempDir, { recursive: true, force: true });
  }
}

const [shortMb = 20, longMb = 80] = values.megabytes.split(",").map(Number);
const row = (name: string, ...cells: readonly string[]): void =>
  console.log(name.padEnd(14) + cells.map((cell) => cell.padStart(10)).join(""));

row(values.runtime, `${shortMb} MB`, `${longMb} MB`, "slope", "answer");
for (const [name, each] of Object.entries(cases)) {
  if (values.only?.split(",").includes(name) === false) continue;
  try {
    const [short, long] = [await measure(each, shortMb), await measure(each, longMb)];
    const slope = (long.grown - short.grown) / (longMb - shortMb);
    const answer = long.answer / longMb;
    const isOver = slope > (each.slopeMax ?? 2.3) + (each.isStreamed === true ? 0 : 2 * answer);
    row(name, short.grown.toFixed(0), long.grown.toFixed(0), slope.toFixed(2), answer.toFixed(2), isOver ? "over" : "");
    if (isOver) process.exitCode = 1;
  } catch (error) {
    row(name, String(error));
    process.exitCode = 1;
  }
}
