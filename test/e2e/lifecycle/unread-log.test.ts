/** A node keeps serving whatever happens to the reader of its standard error, and its last lines get out. */
import { execFile, execFileSync } from "node:child_process";
import { closeSync, constants, createReadStream, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { describe, expect, onTestFinished, test } from "vitest";
import { eventually } from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { droppedIn, HeldStream } from "../../support/held-stream.ts";
import { workspace } from "../../support/node-fixture.ts";
import { commandFor, type ServerOptions, ServerProcess } from "../../support/server-process.ts";
import { runtimesFor } from "../../support/tier.ts";
import { firstInCi, variant } from "../../support/variants.ts";

async function execute({ url }: ServerProcess, statements: readonly string[]): Promise<void> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(`${url}/db/execute`, { method: "POST", headers, body: JSON.stringify(statements) });
  expect(await response.text()).toMatch(/^\{"results":(?!.*"error")/);
}

async function droppedLinesOf({ url }: ServerProcess): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return Number(/^quolite_stderr_dropped_lines_total (\d+)$/m.exec(text)?.[1]);
}

const withStderr = (path: string): readonly string[] => ["sh", "-c", `exec "$@" 2>${path}`, "sh"];

describe.each(runtimesFor("bun"))("on %s", (runtime) => {
  async function launch(options: Partial<ServerOptions>): Promise<ServerProcess> {
    const server = await ServerProcess.launch({ runtime, dir: join(workspace(), "data"), ...options });
    onTestFinished(async () => void (await server.end("SIGKILL")));
    return server;
  }

  async function start(options: Partial<ServerOptions>): Promise<ServerProcess> {
    const server = await launch(options);
    await server.ready("/readyz");
    return server;
  }

  test.each(firstInCi(["pipe", "socket", "terminal"] as const))(
    "a node serves while its %s is full, and a slow reader gets every thread's lines up to the exit",
    async (kind) => {
      const stream = new HeldStream(kind);
      const flags = ["-http-log", "-http-threads", "2", "-slow-query", "1ns"];
      const server = await start({ under: stream.under, flags });
      await stream.makeBlocking();
      const tables = Array.from({ length: 200 }, (_, at) => `table_${at}`);
      for (const name of tables) await execute(server, [`CREATE TABLE ${name}(${"long_name".repeat(20)})`]);
      expect(await droppedLinesOf(server)).toBe(0);
      stream.release();
      expect(await server.end("SIGTERM")).toBe(0);
      const lines = await stream.lines();
      expect(lines.filter((line) => !/^\[[\w-]+\] [\d/]+ [\d:]+ /.test(line))).toEqual([]);
      expect(lines[0]).toContain("quolite starting");
      expect(lines.flatMap((line) => /^\[audit\].*(table_\d+)/.exec(line)?.[1] ?? [])).toEqual(tables);
      expect(lines.filter((line) => /^\[http\].* POST /.test(line))).toHaveLength(tables.length);
      expect(lines.some((line) => line.startsWith("[slow-query]"))).toBe(true);
      expect(lines.at(-1)).toContain("quolite server stopped");
    },
  );

  test("a node stops in order although nobody ever reads its log, its banner or its webhook's changes", async () => {
    const server = await start({ under: new HeldStream("pipe-for-both").under, flags: ["-cdc-config", "stdout"] });
    await execute(server, ["CREATE TABLE notes(text)", "INSERT INTO notes VALUES('unread')"]);
    expect(await server.end("SIGTERM")).toBe(0);
  });

  test("a webhook's changes wait for the reader of standard output, and don't mix with the log's lines", async () => {
    const stream = new HeldStream("pipe-for-both");
    const webhook = JSON.stringify({ endpoint: "stdout", max_batch_size: 1 });
    const server = await start({ under: stream.under, flags: ["-http-log", "-cdc-config", webhook] });
    await execute(server, ["CREATE TABLE notes(text)"]);
    const addNotes = async (): Promise<void> => {
      for (let count = 0; count < 10; count++)
        await execute(server, ["INSERT INTO notes VALUES(hex(randomblob(50000)))"]);
    };
    await addNotes();
    stream.release();
    await addNotes();
    await eventually(() => {
      const batches = stream.linesSoFar.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line));
      expect(JSON.stringify(batches).match(/"[0-9A-F]{100000}"/g)).toHaveLength(20);
    });
  });

  test("a node counts the lines that a closed pipe refuses, and tells the pipe's next reader", async () => {
    const path = join(workspace(), "pipe");
    execFileSync("mkfifo", [path]);
    const firstReader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    const server = await start({ under: withStderr(path) });
    closeSync(firstReader);
    await execute(server, ["CREATE TABLE first(x)", "CREATE TABLE second(x)"]);
    await eventually(async () => expect(await droppedLinesOf(server)).toBeGreaterThanOrEqual(2));
    let text = "";
    createReadStream(path, "utf8").on("data", (chunk) => {
      text += chunk;
    });
    await eventually(async () => expect(text.split("\n").map(droppedIn)).toContain(await droppedLinesOf(server)));
    expect(await server.end("SIGTERM")).toBe(0);
  });

  variant("a log file has the line of a request that was answered just before a kill", async () => {
    const path = join(workspace(), "log");
    const server = await start({ under: withStderr(path) });
    await execute(server, ["CREATE TABLE last_words(x)"]);
    await server.end("SIGKILL");
    expect(readFileSync(path, "utf8")).toContain("last_words");
  });

  test("a start that fails says why to a reader that comes late", async () => {
    const stream = new HeldStream("pipe");
    const flags = ["-join", `localhost:${await freePort()}`, "-join-attempts", "1"];
    // The node creates its directory after its first lines, and just before it fails.
    const server = await launch({ under: stream.under, flags, dir: stream.gate });
    expect(await server.ended).toBe(1);
    const lines = await stream.lines();
    expect(lines[0]).toContain("quolite starting");
    expect(lines.at(-1)).toContain("failed to join");
  });

  variant("a wrong flag ends the program although nobody reads its standard error", async () => {
    const server = await launch({ under: new HeldStream("pipe").under, flags: ["-no-such-flag"] });
    expect(await server.ended).toBe(2);
  });

  test.each(firstInCi(["exception", "rejection"]))("an uncaught %s is the log's last line", async (crash) => {
    const stream = new HeldStream("pipe");
    const program = commandFor(runtime, "test/e2e/lifecycle/crashing-node.ts");
    const raftFlags = ["-raft-addr", `localhost:${await freePort()}`];
    const prefix = [...stream.under, "env", `CRASH=${crash}`, ...program, ...raftFlags];
    const dir = join(workspace(), "data");
    const server = await start({ command: (port) => [...prefix, "-http-addr", `localhost:${port}`, dir] });
    process.kill(server.pid, "SIGUSR2");
    stream.release();
    expect(await server.ended).toBe(1);
    const lines = await stream.lines();
    expect(lines[0]).toContain("quolite starting");
    expect(lines.at(-1)).toMatch(/fatal: uncaught Error: a bug .*crashing-node\.ts/);
  });

  async function runApplication(stream: HeldStream, file: string): Promise<string> {
    const application = commandFor(runtime, "test/e2e/lifecycle/warning-application.ts");
    const [program = "", ...args] = [...stream.under, ...application, runtime, file];
    return (await promisify(execFile)(program, args)).stdout;
  }

  test.each(firstInCi(["socket", "pipe", "terminal"] as const))(
    "the library's warning neither blocks on an application's full %s, nor changes its flags, nor is lost at its end",
    async (kind) => {
      const stream = new HeldStream(kind);
      expect(await runApplication(stream, stream.gate)).toBe("same flags");
      expect(await stream.lines()).toContainEqual(expect.stringMatching(/^quolite migrate: /));
    },
  );

  variant("an application ends although nobody reads the library's warning", async () => {
    expect(await runApplication(new HeldStream("socket"), join(workspace(), "ended"))).toBe("same flags");
  });
});
