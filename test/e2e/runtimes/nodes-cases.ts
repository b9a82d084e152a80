import { strict as assert } from "node:assert";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { get } from "node:http";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import type { RuntimePorts, WorkerHandle, Workers } from "../../../src/core/ports/mod.ts";
import { type NodeExit, NodeServer } from "../../../src/core/server/mod.ts";
import type { Caller, ReadLevel, Service, StatementCall } from "../../../src/core/service/mod.ts";
import { kinds } from "../../../src/core/sql/kinds/mod.ts";
import { plainOptions } from "../../../src/core/sql/results/mod.ts";
import { configOf } from "../../support/config-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { raftTimeouts } from "../../support/raft-timeouts.ts";
import { threadFlags } from "../../support/server-process.ts";
import { remainingFiles } from "./open-files.ts";
import type { Cases } from "./verdicts.ts";

const caller: Caller = { isClosed: () => false, remoteAddress: "this process", authorization: null };

const callOf = (endpoint: "execute" | "query", sql: string, level: ReadLevel): StatementCall => ({
  kind: kinds[endpoint].json,
  body: new TextEncoder().encode(JSON.stringify([sql])),
  requestOptions: {
    options: plainOptions,
    level,
    freshnessMs: 0,
    freshnessStrict: false,
    linearizableTimeoutMs: 10_000,
    timeoutMs: 20_000,
    redirect: false,
  },
});

async function submit(service: Service, endpoint: "execute" | "query", sql: string, level: ReadLevel): Promise<string> {
  const reply = await service.submit(callOf(endpoint, sql, level), caller);
  return reply.type === "json" ? new TextDecoder().decode(reply.body) : JSON.stringify(reply);
}

/** A node's data directory and ports, which stay the same between runs. */
class Member {
  readonly dir: string;
  readonly http: number;
  readonly raft: number;
  readonly log: string[] = [];
  readonly #ports: RuntimePorts;
  #flags: readonly string[] = [];

  private constructor(ports: RuntimePorts, dir: string, http: number, raft: number) {
    this.#ports = ports;
    this.dir = dir;
    this.http = http;
    this.raft = raft;
  }

  static async create(ports: RuntimePorts, dir: string, http?: number): Promise<Member> {
    return new Member(ports, dir, http ?? (await freePort()), await freePort());
  }

  joining(others: readonly Member[]): void {
    const addresses = others.map(({ raft }) => `127.0.0.1:${raft}`).join(",");
    this.#flags = ["-join", addresses, "-bootstrap-expect", `${others.length}`];
  }

  create(ports = this.#ports, more = threadFlags()): NodeServer {
    const addresses = ["-http-addr", `127.0.0.1:${this.http}`, "-raft-addr", `127.0.0.1:${this.raft}`];
    const flags = [...addresses, ...raftTimeouts("3s"), ...this.#flags, ...more];
    const log = { log: (module: string, text: string): void => void this.log.push(`[${module}] ${text}`) };
    return new NodeServer({ ports, config: configOf(flags, this.dir), log });
  }

  /** Starts the node. On a busy machine, threads of the node before it may still use the directory. */
  async start(): Promise<NodeServer> {
    for (;;) {
      const node = this.create();
      const started = await node.start();
      if (started.ok) return node;
      assert.match(started.error.message, /already in use; each node/);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  async expectPortsFree(): Promise<void> {
    await expectFree(this.http);
    await expectFree(this.raft);
  }
}

/** Rejects if the port is in use. */
async function expectFree(port: number): Promise<void> {
  const server = createServer();
  await new Promise<void>((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, "127.0.0.1", resolve);
  });
  await new Promise((resolve) => server.close(resolve));
}

/** Sends a GET on a new connection, which may reach any serving thread. Resolves to the status and the body. */
const ask = (port: number, path: string, auth: string): Promise<string> =>
  new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path: encodeURI(path), auth, agent: false }, async (response) =>
      resolve(`${response.statusCode} ${(await response.toArray()).join("")}`),
    ).on("error", reject);
  });

/** Asks for a WebSocket on a new connection, as a web page of `origin` does. Resolves to the status. */
const upgrade = (port: number, origin: string): Promise<number> =>
  new Promise((resolve, reject) => {
    const socket = connect(port, "127.0.0.1").on("error", reject);
    const override = `Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${"A".repeat(22)}==`;
    socket.write(`GET / HTTP/1.1\r\nHost: 127.0.0.1:${port}\r\nOrigin: ${origin}\r\n${override}\r\n\r\n`);
    socket.once("data", (bytes) => {
      socket.destroy();
      resolve(Number(bytes.toString().split(" ")[1]));
    });
  });

async function until(isDone: () => boolean): Promise<void> {
  while (!isDone()) await new Promise((resolve) => setTimeout(resolve, 20));
}

/** Checks what only real serving threads can show. The simulator checks their reads. */
async function serveInThreads(ports: RuntimePorts, tempDir: string): Promise<void> {
  const member = await Member.create(ports, join(tempDir, "threads"));
  const users = join(tempDir, "users.json");
  const setPassword = (password: string): void =>
    writeFileSync(users, JSON.stringify([{ username: "ann", password, perms: ["all"] }]));
  setPassword("old");
  const threads: WorkerHandle[] = [];
  const workers: Workers = {
    start(role, data, events) {
      const thread = ports.workers.start(role, data, events);
      if (role === "serving") threads.push(thread);
      return thread;
    },
  };
  const flags = ["-http-threads=2", "-auth", users];
  const node = member.create({ ...ports, workers }, flags);
  assert.ok((await node.start()).ok, member.log.join("\n"));
  await submit(node.service, "execute", "CREATE TABLE foo(x)", "weak");
  let rows = 0;
  const writeAndRead = async (auth: string): Promise<void> => {
    for (let round = 0; round < 30; round++) {
      await submit(node.service, "execute", `INSERT INTO foo VALUES(${++rows})`, "weak");
      if (round === 20) await node.service.snapshot();
      assert.match(await ask(member.http, "/db/query?q=SELECT max(x) FROM foo", auth), RegExp(`\\[\\[${rows}]]`));
    }
  };
  await writeAndRead("ann:old");
  assert.match(await ask(member.http, "/debug/vars?key=db", "ann:old"), /"queries": 30,/);
  assert.match(await ask(member.http, "/status?key=http", "ann:old"), /"threads":2,/);

  const rival = await Member.create(ports, join(tempDir, "threads-rival"), member.http);
  assert.equal(failureOf(await rival.create(ports, flags).start()), "address");

  setPassword("newer");
  while (!member.log.some((line) => line.includes("credentials reloaded")))
    await ask(member.http, "/db/query?q=SELECT 1", "ann:old");
  for (let round = 0; round < 10; round++)
    assert.match(await ask(member.http, "/db/query?q=SELECT 1", "ann:old"), /^401/);

  threads[0]?.post("a message that makes it throw");
  await until(() => threads.length === 3);
  await writeAndRead("ann:newer");
  // After that, only replacement threads are left.
  threads[1]?.terminate();
  await until(() => threads.length === 4);
  while ((await ask(member.http, "/readyz", "ann:newer").catch(() => null)) === null);
  await writeAndRead("ann:newer");
  assert.deepEqual(await node.stop(), stopped);
  await member.expectPortsFree();
}

/** Checks that one of two nodes gets a port, though the other one starts before its threads listen. */
async function raceForPort(ports: RuntimePorts, tempDir: string): Promise<void> {
  const first = await Member.create(ports, join(tempDir, "race-first"));
  const second = await Member.create(ports, join(tempDir, "race-second"), first.http);
  const rival = second.create(ports, ["-http-threads=1"]);
  const rivalStart = Promise.withResolvers<NodeExit>();
  const workers: Workers = {
    start(role, data, events) {
      const thread = ports.workers.start(role, data, events);
      const post: WorkerHandle["post"] = (message, transfer) => {
        if (role !== "serving" || !JSON.stringify(message).includes('"listen"')) return thread.post(message, transfer);
        rivalStart.resolve(rival.start());
        setTimeout(() => thread.post(message, transfer), 2_000);
      };
      return { post, terminate: () => thread.terminate() };
    },
  };
  const node = first.create({ ...ports, workers }, ["-http-threads=1"]);
  const starts = await Promise.all([node.start(), rivalStart.promise]);
  await Promise.all([node.stop(), rival.stop()]);
  assert.ok(starts[0].ok);
  assert.equal(failureOf(starts[1]), "address");
}

/** Checks that a serving thread learns the members' origins without having relayed a request. */
async function admitMembersPage(ports: RuntimePorts, tempDir: string): Promise<void> {
  const members = await Promise.all(["a", "b"].map((name) => Member.create(ports, join(tempDir, `pages-${name}`))));
  for (const member of members) member.joining(members);
  const [threaded, other] = members;
  assert.ok(threaded && other);
  const nodes = [threaded.create(ports, ["-http-threads=1"]), other.create(ports, [])];
  try {
    for (const started of await Promise.all(nodes.map((node) => node.start()))) assert.ok(started.ok);
    for (const node of nodes) await submit(node.service, "query", "SELECT 1", "linearizable");
    const page = `http://127.0.0.1:${other.http}`;
    await (await fetch(`${page}/cluster`)).text();
    let status = 0;
    for (let tries = 0; tries < 100 && status !== 101; tries++) status = await upgrade(threaded.http, page);
    assert.equal(status, 101);
    assert.equal(await upgrade(threaded.http, "http://pages.example"), 400);
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

/** Checks that a leader whose process was suspended does not serve a weak read based on its old role. */
async function readAfterSuspension(ports: RuntimePorts, tempDir: string): Promise<void> {
  let suspendedMs = 0;
  const clock = { nowMs: () => ports.clock.nowMs(), monotonicMs: () => ports.clock.monotonicMs() + suspendedMs };
  const members = await Promise.all(["a", "b"].map((name) => Member.create(ports, join(tempDir, `suspended-${name}`))));
  for (const member of members) member.joining(members);
  const nodes = members.map((member) => member.create({ ...ports, clock }));
  const answersAtOnce = async ({ service }: NodeServer): Promise<boolean> => {
    const reply = service.submit(callOf("query", "SELECT 1", "weak"), caller);
    return (await reply).type === "json" && !(reply instanceof Promise);
  };
  try {
    for (const started of await Promise.all(nodes.map((node) => node.start()))) assert.ok(started.ok);
    for (let round = 0; suspendedMs === 0; round++) {
      const node = nodes[round % nodes.length];
      assert.ok(node);
      const isLeader = await answersAtOnce(node);
      await new Promise((resolve) => setTimeout(resolve, 20));
      if (!isLeader) continue;
      suspendedMs = 60_000;
      assert.equal(await answersAtOnce(node), false);
    }
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
}

const stopped: NodeExit = { ok: true, value: null };
const failureOf = (outcome: NodeExit): string => (outcome.ok ? "none" : outcome.error.type);

export const nodesCases = (ports: RuntimePorts, tempDir: string): Cases => ({
  "three nodes in one process form a cluster, and a restarted node catches up on a missed write": async () => {
    const members = await Promise.all([1, 2, 3].map((number) => Member.create(ports, join(tempDir, `n${number}`))));
    for (const member of members) member.joining(members);
    const nodes = await Promise.all(members.map((member) => member.start()));
    const [first, second, third] = nodes;
    const [, , thirdMember] = members;
    assert.ok(first && second && third && thirdMember);
    const write = (sql: string): Promise<string> => submit(first.service, "execute", sql, "weak");
    assert.equal(await write("CREATE TABLE foo(name TEXT)"), '{"results":[{}]}');
    assert.match(await write("INSERT INTO foo VALUES('one')"), /"rows_affected":1/);
    assert.deepEqual(await third.stop(), stopped);
    await thirdMember.expectPortsFree();
    assert.match(await write("INSERT INTO foo VALUES('two')"), /"rows_affected":1/);
    const again = await thirdMember.start();
    const read = await fetch(
      `http://127.0.0.1:${thirdMember.http}/db/query?level=linearizable&q=SELECT%20count(*)%20FROM%20foo`,
    );
    assert.match(await read.text(), /"values":\[\[2\]\]/);
    assert.match(await submit(second.service, "query", "SELECT name FROM foo", "strong"), /\[\["one"\],\["two"\]\]/);
    for (const end of await Promise.all([first, second, again].map((node) => node.stop())))
      assert.deepEqual(end, stopped);
    for (const member of members) await member.expectPortsFree();
  },
  "HTTP worker threads hold their port exclusively, see new writes and passwords, and restart after a crash":
    async () => {
      if (ports.process.os === "linux") await serveInThreads(ports, tempDir);
    },
  "when two nodes with HTTP threads start on one port at once, only the first gets it": async () => {
    if (ports.process.os === "linux") await raceForPort(ports, tempDir);
  },
  "an HTTP worker thread accepts a WebSocket from another member's origin, but not from a foreign one": async () => {
    if (ports.process.os === "linux") await admitMembersPage(ports, tempDir);
  },
  "a leader that was suspended doesn't serve a weak read before it confirms its leadership": () =>
    readAfterSuspension(ports, tempDir),
  "a node that fails to start releases its ports, and leaves a running node unaffected": async () => {
    const owner = await Member.create(ports, join(tempDir, "owner"));
    const running = await owner.start();
    const fails = async (member: Member, type: string): Promise<void> => {
      const node = member.create();
      assert.equal(failureOf(await node.start()), type, member.log.join("\n"));
      assert.equal(failureOf(await node.ended), type);
      assert.equal(failureOf(await node.stop()), type);
    };
    const other = await Member.create(ports, owner.dir);
    await fails(other, "data-folder");
    await other.expectPortsFree();
    const rival = await Member.create(ports, join(tempDir, "rival"), owner.http);
    await fails(rival, "address");
    assert.ok(!existsSync(rival.dir));
    await expectFree(rival.raft);
    assert.match(await submit(running.service, "query", "SELECT 1", "none"), /\[\[1\]\]/);
    assert.deepEqual(await running.stop(), stopped);
    const votes = join(owner.dir, "hard-state");
    writeFileSync(
      votes,
      readFileSync(votes).map((byte) => byte ^ 1),
    );
    await fails(owner, "data-folder");
    await owner.expectPortsFree();
  },
  "a node whose engine thread dies reports the error, and releases its data directory": async () => {
    const member = await Member.create(ports, join(tempDir, "failing"));
    const node = await member.start();
    assert.match(await submit(node.service, "execute", "CREATE TABLE foo(x)", "weak"), /\{\}/);
    await node.stop();
    const filesBefore = await remainingFiles(tempDir);
    let endEngine = (): void => undefined;
    const workers: Workers = {
      start(role, data, events) {
        const thread = ports.workers.start(role, data, events);
        if (role === "engine") endEngine = () => thread.terminate();
        return thread;
      },
    };
    const failing = member.create({ ...ports, workers });
    assert.ok((await failing.start()).ok);
    for (let read = 0; read < 100; read++)
      assert.match(await submit(failing.service, "query", "SELECT * FROM foo", "none"), /"columns":\["x"\]/);
    endEngine();
    const end = await failing.ended;
    assert.ok(!end.ok);
    assert.deepEqual(end.error, { type: "internal", message: "engine thread ended: terminated" });
    assert.deepEqual(await remainingFiles(tempDir), filesBefore);
    await (await member.start()).stop();
  },
  "a data directory stays locked until the last thread of its stopped node has exited": async () => {
    const member = await Member.create(ports, join(tempDir, "late"));
    const end = Promise.withResolvers<void>();
    const workers: Workers = {
      start: (role, data, events) =>
        ports.workers.start(role, data, {
          message: (message) => events.message(message),
          exit: (error) => void end.promise.then(() => events.exit(error)),
        }),
    };
    const node = member.create({ ...ports, workers });
    assert.ok((await node.start()).ok);
    assert.deepEqual(await node.stop(), stopped);
    assert.equal(failureOf(await member.create().start()), "data-folder");
    end.resolve();
    await (await member.start()).stop();
  },
  "stopping a node cancels its startup and its pending calls": async () => {
    const member = await Member.create(ports, join(tempDir, "stopped"));
    const early = member.create();
    const start = early.start();
    assert.deepEqual(await early.stop(), stopped);
    assert.equal(failureOf(await start), "stopped");
    await member.expectPortsFree();
    member.joining([member, await Member.create(ports, "")]);
    const searching = member.create();
    const search = searching.start();
    await until(() => member.log.some((line) => line.includes("notify")));
    const { service } = searching;
    const calls = [
      submit(service, "execute", "CREATE TABLE foo(x)", "weak"),
      service.remove({ id: "nobody", timeoutMs: 60_000, redirect: false }, caller),
      service.cpuProfile(60),
    ];
    assert.equal(failureOf(await searching.stop()), "cluster");
    await Promise.all(calls);
    assert.equal(failureOf(await search), "cluster");
  },
  "restarting a node leaks no file descriptors": async () => {
    const member = await Member.create(ports, join(tempDir, "again"));
    const files: (readonly string[])[] = [];
    for (let run = 0; run < 3; run++) {
      const node = await member.start();
      assert.match(await submit(node.service, "execute", `CREATE TABLE t${run}(x)`, "weak"), /\{\}/);
      assert.match(await submit(node.service, "query", "SELECT count(*) FROM t0", "none"), /\[\[0\]\]/);
      assert.deepEqual(await node.stop(), stopped);
      files.push(await remainingFiles(tempDir));
    }
    assert.deepEqual(files[2], files[0]);
  },
});
