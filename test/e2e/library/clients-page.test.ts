/** Follows the guide as a newcomer does: load a file, secure three nodes, put a load balancer before them, and connect. */
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { linkPackage } from "../../support/installed-package.ts";
import { startNode, workspace } from "../../support/node-fixture.ts";
import { cachedDir, run } from "../../support/package-cache.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { pythonDriver } from "../../support/python-driver.ts";
import { anyRuntime, isFullTier } from "../../support/tier.ts";

const root = join(import.meta.dirname, "../../..");
const read = (page: string): string => readFileSync(join(root, page), "utf8");
const programIn = (language: string, page = read("docs/clients.md")): string =>
  new RegExp(`\`\`\`${language}\n(.*?)\`\`\``, "s").exec(page)?.[1] ?? "";

/** Saves the page's programs in `dir`, and returns the command of each with a part of its output. */
async function examplesIn(dir: string): Promise<readonly (readonly [command: string, output: RegExp])[]> {
  const packages = await pythonDriver();
  writeFileSync(join(dir, "pets.py"), programIn("python"));
  writeFileSync(join(dir, "pets.mjs"), programIn("js"));
  linkPackage(dir);
  const examples = [
    [`PYTHONPATH=${packages} python3 pets.py`, /\(\d+, 'Luna'\)\]/],
    [`${process.execPath} pets.mjs`, /name: 'Bella'/],
  ] as const;
  // Compiling the drivers for Go and Rust takes minutes.
  if (!isFullTier) return examples;
  return [...examples, [await goExample(), /Tom has the ID \d+/], [await rustExample(), /Milo has the ID \d+/]];
}

const buildTimeoutMs = 1_800_000;

/** Builds the page's Go program, and returns its path. */
async function goExample(): Promise<string> {
  const program = programIn("go");
  const dir = await cachedDir(`go-pets-${hash("sha1", program)}`, async (to) => {
    writeFileSync(join(to, "main.go"), program);
    await run(["sh", "-c", "go mod init pets && go mod tidy && go build ."], {}, to, buildTimeoutMs);
  });
  return join(dir, "pets");
}

/** Builds the page's Rust program with the page's commands, and returns its path. */
async function rustExample(): Promise<string> {
  const program = programIn("rust");
  const setUp = /^cargo new[^`]+/m.exec(read("docs/clients.md"))?.[0] ?? "";
  const dir = await cachedDir(`rust-pets-${hash("sha1", setUp + program)}`, async (to) => {
    await run(["sh", "-ec", setUp], {}, to);
    writeFileSync(join(to, "pets/src/main.rs"), program);
    await run(["cargo", "build"], {}, join(to, "pets"), buildTimeoutMs);
  });
  return join(dir, "pets/target/debug/pets");
}

// With an empty cache, each of these builds can outlast a test's time limit.
beforeAll(async () => {
  if (isFullTier) await Promise.all([goExample(), rustExample()]);
}, 2_100_000);

test("the README's program for the library runs", () => {
  const dir = workspace();
  linkPackage(dir);
  writeFileSync(join(dir, "readme.mjs"), programIn("js", read("README.md")));
  expect(execFileSync(process.execPath, ["readme.mjs"], { cwd: dir, encoding: "utf8" })).toContain("name: 'fiona'");
});

test("a SQLite file loads as in docs/getting-started.md, and the programs of docs/clients.md use it", async () => {
  const { under, port } = await commandsOf("docs/getting-started.md");
  const [dir, node] = [workspace(), await startNode(anyRuntime)];
  execFileSync(
    "sqlite3",
    ["app.db", "CREATE TABLE pets(id INTEGER PRIMARY KEY, name); INSERT INTO pets VALUES(7, 'Old')"],
    {
      cwd: dir,
    },
  );
  const shell = new PageShell(dir);
  await shell.run(
    under("Load a SQLite file")
      .join("")
      .replace(`localhost:${port(4001)}`, node.url),
  );
  await shell.run(`export DATABASE_URL=${node.url}; unset TOKEN`);
  for (const [command, output] of await examplesIn(dir)) expect(await shell.run(command)).toMatch(output);
  expect(shell.output).toContain("[(7, 'Old'), (8, 'Luna')]");
});

test("without a SQLite file, the commands of docs/getting-started.md leave the node's tables alone", async () => {
  const { under, port } = await commandsOf("docs/getting-started.md");
  const node = await startNode(anyRuntime);
  const shell = new PageShell(workspace());
  await shell.run(`curl -sS ${node.url}/db/execute -d '["CREATE TABLE kept(n)"]'`);
  const load = under("Load a SQLite file").join("").trim();
  await shell.run(`${load.replace(`localhost:${port(4001)}`, node.url)} || true`);
  const tables = await shell.run(`curl -sS ${node.url}/db/query -d '["SELECT name FROM sqlite_schema"]'`);
  expect(tables).toContain('[["kept"]]');
});

test("the programs of docs/clients.md use a secured cluster, and outlive its leader behind the load balancer", async () => {
  const start = await commandsOf("docs/getting-started.md");
  const [nodes = ""] = start.under("Run a three-node cluster");
  const [connect = ""] = (await commandsOf("docs/clients.md", start)).under("Connecting to a secured cluster");
  const [balancer = ""] = (await commandsOf("docs/deploying.md", start)).under("Load balancer");
  const dir = workspace();
  const [shell, examples] = [new PageShell(dir), await examplesIn(dir)];
  const runExamples = async (): Promise<void> => {
    for (const [command, output] of examples) expect(await shell.run(command)).toMatch(output);
  };
  const get = (named: number, path: string): string =>
    `curl -s --cacert ca.pem -H "Authorization: Bearer $TOKEN" 'https://localhost:${start.port(named)}${path}'`;
  const untilReady = async (...ports: readonly number[]): Promise<void> => {
    for (const named of ports) await shell.run(`until ${get(named, "/readyz")} -f; do sleep 0.1; done`);
  };

  await shell.run("quolite key > cluster.key");
  await shell.run(nodes.replaceAll("quolite ", "quolite -cluster-key cluster.key -http-cert auto "));
  await shell.run(connect);
  await untilReady(4001, 4003, 4005);
  await runExamples();

  await shell.run(`${balancer}unset SSL_CERT_FILE NODE_EXTRA_CA_CERTS`);
  await eventually(async () => expect((await fetch(`http://127.0.0.1:${start.port(4000)}/readyz`)).status).toBe(200));
  await runExamples();
  await eventually(async () => expect((await shell.run(get(4001, "/nodes"))).match(/"voter":true/g)).toHaveLength(3));
  await shell.run(`kill -9 "$(${get(4001, "/status?key=os.pid")})"`);
  await runExamples();
  const count = await shell.run(get(4003, "/db/query?level=linearizable&q=SELECT+count(*)+FROM+pets"));
  expect(count).toContain(`"values":[[${3 * examples.length}]]`);
});
