/** The real process from its first output to its exit code. */

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/free-port.ts";
import { post, startNode, workspace } from "../../support/node-fixture.ts";
import { commandFor, type RuntimeName, ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { savedDirs, unpack } from "../upgrade/saved-directories.ts";

const runtimes = runtimesFor("deno");

/** A node whose stdout is read, too. */
class Speaker {
  readonly #child: ChildProcess;
  readonly ended: Promise<unknown[]>;
  out = "";
  error = "";

  constructor(runtime: Exclude<RuntimeName, "compiled">, flags: readonly string[]) {
    const [program = "", ...args] = commandFor(runtime, `src/runtime/${runtime}/main.ts`);
    const child = spawn(program, [...args, ...flags], { stdio: ["ignore", "pipe", "pipe"] });
    child.stdout.on("data", (bytes: Buffer) => {
      this.out += bytes.toString();
    });
    child.stderr.on("data", (bytes: Buffer) => {
      this.error += bytes.toString();
    });
    this.ended = once(child, "close");
    this.#child = child;
    onTestFinished(() => void child.kill("SIGKILL"));
  }

  /** Waits until stderr matches. */
  async says(words: RegExp): Promise<void> {
    await expect.poll(() => this.error, { interval: 10 }).toMatch(words);
  }

  signal(signal: "SIGINT" | "SIGTERM"): void {
    this.#child.kill(signal);
  }
}

describe.each(runtimes)("the server process on %s", (runtime) => {
  test("a node prints its banner to stdout, and logs its startup and shutdown to stderr", async () => {
    const [http, raft] = [await freePort(), await freePort()];
    const dir = join(workspace(), "data");
    const flags = ["-http-addr", `localhost:${http}`, "-raft-addr", `localhost:${raft}`, dir];
    const node = new Speaker(runtime, flags);
    await node.says(/\/console\/\n/);
    node.signal("SIGINT");
    await node.says(/received signal/);
    node.signal("SIGTERM");
    expect(await node.ended).toEqual([0, null]);
    expect(node.out).toMatch(/^\n( .*\n)+\n$/);
    const stamp = /^\[(\w+)\] \d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d (.*)$/;
    const lines = node.error.trimEnd().split("\n");
    for (const line of lines) expect(line).toMatch(stamp);
    const output = lines.map((line) => line.replace(stamp, "$1: $2")).filter((line) => !line.includes("terminated"));
    expect(output).toEqual([
      expect.stringMatching(/^quolite: quolite starting, version v\d+\.\d+\.\d+, SQLite 3\.\d+\.\d+, commit \w+$/),
      expect.stringMatching(/^quolite: \w+ v?\d.*, target architecture is \w+, operating system target is \w+$/),
      expect.stringMatching(/^quolite: launch command: .*data$/),
      `quolite: ${dir} has no node state, so this node is new`,
      expect.stringMatching(`^store: node localhost:${raft} leads in term \\d+$`),
      `quolite: node HTTP API available at http://localhost:${http}`,
      `quolite: connect using the command-line tool via 'quolite sql -H localhost -p ${http}'`,
      `quolite: visit the node's console at http://localhost:${http}/console/`,
      'quolite: received signal "interrupt"',
      "quolite: quolite server stopped",
    ]);
  });
});

test("a node without configuration files or tokens loads neither zod nor jose", async () => {
  const tempDir = workspace();
  const [preload, list] = [join(tempDir, "preload.mjs"), join(tempDir, "loaded")];
  const hook = `(url, context, next) => (fs.appendFileSync(${JSON.stringify(list)}, url + "\\n"), next(url, context))`;
  writeFileSync(preload, `import fs from "node:fs"; (await import("node:module")).registerHooks({ load: ${hook} });`);
  // The source, because a bundle hides the names of its packages.
  const root = join(import.meta.dirname, "../../..");
  const program = [process.execPath, "--import", preload, join(root, "src/runtime/node/main.ts")];
  const rest = ["-raft-addr", `localhost:${await freePort()}`, join(tempDir, "data")];
  const command = (port: number): string[] => [...program, "-http-addr", `localhost:${port}`, ...rest];
  const server = await ServerProcess.launch({ runtime: "node", dir: tempDir, command });
  onTestFinished(async () => void (await server.end("SIGKILL")));
  await server.ready("/readyz");
  expect(await post(server.url, "/db/execute", ["CREATE TABLE t (a)"])).not.toContain("error");
  const packages = readFileSync(list, "utf8").match(/(?<=node_modules\/)[^/]+/g);
  expect(packages).toContain("hono");
  expect(packages).not.toContain("zod");
  expect(packages).not.toContain("jose");
});

test("a node warns at startup if the clock is earlier than its data directory's last use", async () => {
  const dir = unpack(readdirSync(savedDirs)[0] ?? "", "stopped", workspace());
  const later = new Date(Date.now() + 3 * 3_600_000);
  utimesSync(join(dir, "db.sqlite"), later, later);
  const node = await startNode("node", dir);
  expect(node.output).toMatch(
    /\[store\] .* the clock is (?:3h0m0s|2h5\dm\d+s) behind the last use of this data directory; correct it/,
  );
});

/** Errors that end a start with a valid command line. `{free}` and `{taken}` are ports. */
const ends: readonly (readonly [flags: string, output: RegExp])[] = [
  // The Raft port is checked first.
  [
    "-http-addr localhost:{taken} -raft-addr 127.0.0.1:{taken}",
    /failed to listen on 127\.0\.0\.1:\d+: .*address already in use; .* choose another one with -raft-addr/,
  ],
  ["-http-addr localhost:{taken}", /failed to start HTTP server: .*already in use; .* with -http-addr/],
  ["-http-addr localhost:99999", /failed to start HTTP server: listen tcp: address localhost:99999: invalid port/],
  ["-raft-addr localhost:99999", /failed to listen on localhost:99999: listen tcp: address localhost:99999: invalid/],
  [
    "-node-cert none.pem -node-key none.pem",
    /failed to start node mux: failed to create node-to-node mux: cannot create cert monitor: open none\.pem: no such/,
  ],
  ["-auth none.json", /failed to get credential store: open none\.json: no such file/],
  ["-http-cert none.pem -http-key none.pem", /failed to start HTTP server: open none\.pem: no such file/],
  ["-raft-heartbeat-timeout 2s", /failed to open store: creating the raft system failed: ElectionTimeout \(1s\) must/],
  ["-raft-non-voter", /clustering failure: cannot create a new non-voting node without joining it to an existing clus/],
];

describe("startup failures", () => {
  test("a node logs the reason and exits with 1 for an unusable port, a missing file or conflicting flags", async () => {
    const tempDir = workspace();
    const owner = await startNode("node");
    const starts = ends.map(async ([flags, output], index) => {
      const line = `-http-addr localhost:{free} -raft-addr localhost:{free} ${flags}`.split(" ");
      const words = await Promise.all(
        line.map(async (word) =>
          word
            .replace("{taken}", `${owner.port}`)
            .replace("{free}", word.includes("{free}") ? `${await freePort()}` : ""),
        ),
      );
      const node = new Speaker("node", [...words, join(tempDir, `${index}`)]);
      const [code] = await node.ended;
      expect.soft(node.error, flags).toMatch(output);
      expect.soft(code, flags).toBe(1);
    });
    await Promise.all(starts);
  });

  test("a node exits with 1 if its data directory is a file or is in use by another node", async () => {
    const dir = join(workspace(), "data");
    await startNode("node", dir);
    const ports = ["-http-addr", `localhost:${await freePort()}`, "-raft-addr", `localhost:${await freePort()}`];
    const second = new Speaker("node", [...ports, dir]);
    expect(await second.ended).toEqual([1, null]);
    expect(second.error).toMatch(/already in use; each node needs its own data directory/);
    const onFile = new Speaker("node", [...ports, join(dir, "db.sqlite")]);
    expect(await onFile.ended).toEqual([1, null]);
    expect(onFile.error).toMatch(/not a directory.*; choose a directory, not a file/);
  });

  test("SIGTERM cancels a pending join, and the node exits without draining requests", async () => {
    const [http, raft, nobody] = [await freePort(), await freePort(), await freePort()];
    const addresses = ["-http-addr", `localhost:${http}`, "-raft-addr", `localhost:${raft}`];
    const node = new Speaker("node", [...addresses, "-join", `localhost:${nobody}`, join(workspace(), "data")]);
    await node.says(/failed to join via node at/);
    // A node without a cluster can do nothing for this request, so it does not wait for the rest as a member would.
    const client = connect(http, "localhost").on("error", () => undefined);
    client.write("POST /db/execute HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\n");
    await once(client, "data");
    let answer = "";
    client.on("data", (bytes) => {
      answer += bytes;
    });
    node.signal("SIGTERM");
    const rest = setTimeout(() => client.write("[]"), 6_000);
    expect(await node.ended).toEqual([1, null]);
    clearTimeout(rest);
    expect(answer).toBe("");
    expect(node.error).toMatch(/received signal "terminated"\n.* clustering failure: join operation canceled\n/);
  });
});
