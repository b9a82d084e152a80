/**
 * `npm run bench -- tokens reads` compares the processor time of point reads with a token and with a plain password.
 * `npm run bench -- tokens memory` creates and uses many tokens on a small node, which needs Linux with cgroups, and root.
 * Options: `--runtime compiled`, `--program dist/quolite`, `--pairs 20`, `--tokens 100000`, `--memory 128`.
 */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { parseArgs } from "node:util";
import { adminSecret, keyFile } from "../../test/support/fixed-key.ts";
import { MemoryGroup } from "../../test/support/memory-group.ts";
import { runtimeNamed, ServerProcess } from "../../test/support/server-process.ts";
import { skip } from "../check/steps.ts";
import { drive } from "./load.ts";
import { median } from "./report.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    runtime: { type: "string", default: "compiled" },
    program: { type: "string", default: "dist/quolite" },
    pairs: { type: "string", default: "20" },
    tokens: { type: "string", default: "100000" },
    memory: { type: "string", default: "128" },
  },
});
const [clients, warmUpPairs] = [32, 3];
const users = [
  { username: "app", password: "password", perms: ["query"] },
  { username: "*", perms: ["ready"] },
];
const read = { path: "/db/query", body: '["SELECT name FROM t WHERE id = 1"]' };

await using stack = new AsyncDisposableStack();
const group = positionals[0] === "memory" ? MemoryGroup.create(Number(values.memory) * 2 ** 20) : undefined;
if (group === null) skip("the memory of a process group can't be limited here, so nothing was measured");
stack.defer(() => group?.remove());
const tempDir = stack.adopt(mkdtempSync(join(tmpdir(), "quolite-bench-")), (made) => rmSync(made, { recursive: true }));
writeFileSync(join(tempDir, "users"), JSON.stringify(users));
const server = await ServerProcess.start({
  runtime: runtimeNamed(values.runtime),
  binary: values.program,
  dir: join(tempDir, "data"),
  flags: ["-cluster-key", keyFile, "-auth", join(tempDir, "users")],
  under: group?.under ?? [],
});
stack.defer(async () => void (await server.end("SIGKILL")));
const agent = new Agent({ keepAlive: true });

function post(path: string, body: string, secret = adminSecret): Promise<string> {
  return new Promise((resolve, reject) => {
    const options = { agent, method: "POST", headers: { Authorization: `Bearer ${secret}` } };
    request(server.url + path, options, (response) => resolve(text(response)))
      .on("error", reject)
      .end(body);
  });
}

const create = async (name: string): Promise<string> =>
  JSON.parse(await post(`/tokens/${name}`, '{"perms":["query"]}')).secret;

async function readUs(authorization: string): Promise<number> {
  const beforeMs = server.usage().cpuMs;
  const { requests, errors } = await drive(server.url, { ...read, authorization, clients, seconds: 1 });
  if (errors > 0) throw new Error(`${errors} reads failed`);
  return ((server.usage().cpuMs - beforeMs) * 1000) / requests;
}

async function compareReads(): Promise<void> {
  const [password, token] = [`Basic ${btoa("app:password")}`, `Bearer ${await create("reader")}`];
  const pairs = [];
  for (let turn = -warmUpPairs; turn < Number(values.pairs); turn++) {
    const pair =
      turn % 2 === 0
        ? { passwordUs: await readUs(password), tokenUs: await readUs(token) }
        : { tokenUs: await readUs(token), passwordUs: await readUs(password) };
    if (turn >= 0) pairs.push(pair);
  }
  const ratios = pairs.map(({ tokenUs, passwordUs }) => tokenUs / passwordUs).sort((a, b) => a - b);
  const quartiles = [0.25, 0.75].map((share) => ratios[Math.floor(ratios.length * share)]?.toFixed(2)).join(" to ");
  const baseUs = median(pairs.map(({ passwordUs }) => passwordUs)).toFixed(0);
  console.log(`a token takes ${median(ratios).toFixed(2)} (quartiles ${quartiles}) of a password's ${baseUs} µs`);
}

async function forEachToken(name: string, work: (index: number) => Promise<void>): Promise<void> {
  const [count, beforeMs] = [Number(values.tokens), server.usage().cpuMs];
  let [next, peakBytes] = [0, 0];
  using _sampling = setInterval(() => {
    peakBytes = Math.max(peakBytes, group?.privateBytes ?? 0);
  }, 20);
  const client = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: clients }, client));
  const eachMs = ((server.usage().cpuMs - beforeMs) / count).toFixed(2);
  console.log(`${name} ${count} tokens: ${eachMs} ms of processor each, at most ${Math.round(peakBytes / 2 ** 20)} MB`);
}

await post("/db/execute", `["CREATE TABLE t(id INTEGER PRIMARY KEY, name)", "INSERT INTO t VALUES(1, 'fiona')"]`);
if (group === undefined) await compareReads();
else {
  const secrets: string[] = [];
  await forEachToken("created", async (index) => void secrets.push(await create(`t${index}`)));
  await forEachToken("used", async (index) => {
    const answer = await post(read.path, read.body, secrets[index] ?? "");
    if (!answer.includes("fiona")) throw new Error(answer);
  });
}
