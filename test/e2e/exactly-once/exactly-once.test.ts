import { connect, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  eventually,
  execute,
  idleCluster,
  later,
  numberOf,
  query,
  startCluster,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts, raftTimeouts } from "../../support/raft-timeouts.ts";
import { isFullTier } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const table = "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)";
/** Parameters of requests that wait for the next leader, also on a busy machine. */
const unhurried = "timeout=60s";

/** Clients that write one row after another, each through its own node, until they are stopped. */
class Writers {
  /** The response to each row's INSERT, or "" if there was none. */
  readonly answers = new Map<string, string>();
  #isOver = false;
  readonly #all: Promise<unknown>;

  constructor(nodes: readonly MemberProcess[], each: number, parameters: string) {
    const clients = nodes.flatMap((node) => Array.from({ length: each }, (_, nth) => ({ node, nth })));
    this.#all = Promise.all(clients.map(({ node, nth }) => this.#write(node, `${node.id}-${nth}`, parameters)));
  }

  get done(): number {
    let done = 0;
    for (const answer of this.answers.values()) if (isDone(answer)) done++;
    return done;
  }

  /** Waits for that many more successful writes. */
  async more(count: number): Promise<void> {
    const before = this.done;
    await eventually(() => expect(this.done).toBeGreaterThan(before + count));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#all;
  }

  get errors(): readonly string[] {
    return [...this.answers.values()].filter((answer) => !isDone(answer));
  }

  async #write(node: MemberProcess, client: string, parameters: string): Promise<void> {
    for (let row = 0; !this.#isOver; row++) {
      const name = `${client}-${row}`;
      this.answers.set(name, "");
      const sql = `INSERT INTO foo(name) VALUES('${name}') RETURNING id, name`;
      const response = await fetch(`${node.url}/db/execute?${parameters}`, postOf([sql]));
      this.answers.set(name, await response.text());
    }
  }
}

const isDone = (answer: string): boolean => answer.includes(`"values"`);

/** Expects each acknowledged row exactly once, under the ID in its response, and no other row twice. */
async function expectOnce(node: MemberProcess, { answers }: Writers): Promise<void> {
  const sql = "SELECT name, group_concat(id) FROM foo GROUP BY name";
  const { text } = await query(node, sql, "?level=linearizable&linearizable_timeout=60s&timeout=60s");
  const rows = new Map<string, string>(JSON.parse(text).results[0].values ?? []);
  for (const ids of rows.values()) expect(ids).toMatch(/^\d+$/);
  for (const [name, answer] of answers)
    if (isDone(answer)) expect(answer, name).toContain(`"values":[[${rows.get(name)},"${name}"]]`);
}

test("writes through followers succeed exactly once while the leader is killed repeatedly", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  await write(await cluster.leader(), table);
  for (let round = 0; round < (isFullTier ? 3 : 2); round++) {
    const leader = await cluster.leader();
    const followers = await cluster.followers();
    const writers = new Writers(followers, 8, unhurried);
    await writers.more(100);
    await leader.kill();
    await writers.more(100);
    await leader.start();
    await writers.end();
    expect(writers.errors).toEqual([]);
    for (const node of followers) await expectOnce(node, writers);
    await write(leader, "DELETE FROM foo");
  }
});

variant("a leader that is paused and resumed executes no forwarded write twice", async () => {
  const cluster = await startCluster();
  await write(await cluster.leader(), table);
  for (const [parameters, stillMs] of [
    [unhurried, 4_000],
    ["timeout=1s", 3_000],
  ] as const) {
    const leader = await cluster.leader();
    const followers = await cluster.followers();
    const writers = new Writers(followers, 8, parameters);
    await writers.more(100);
    leader.pause();
    await later(stillMs);
    leader.resume();
    await writers.more(100);
    await writers.end();
    if (parameters === unhurried) expect(writers.errors).toEqual([]);
    // Delayed messages to the old leader have arrived by now.
    await later(500);
    await cluster.leader();
    for (const node of cluster.up) await expectOnce(node, writers);
    await write(leader, "DELETE FROM foo");
  }
});

variant("large writes that are truncated from a deposed leader's log are retried on the new leader", async () => {
  const cluster = await startCluster(threeNodes, raftTimeouts("2s"));
  const leader = await cluster.leader();
  const followers = await cluster.followers();
  await write(leader, table);
  const sql = `INSERT INTO foo(name) VALUES('${"x".repeat(100_000)}')`;
  for (const node of followers) node.pause();
  const answers = [
    fetch(`${leader.url}/db/execute?${unhurried}`, postOf([sql])),
    fetch(
      `${leader.url}/v2/pipeline?${unhurried}`,
      postOf(JSON.stringify({ requests: [{ type: "execute", stmt: { sql } }] })),
    ),
  ].map(async (response) => (await response).text());
  await later(500);
  leader.pause();
  // Their sockets hold the entries.
  await Promise.all(followers.map((node) => node.kill()));
  await Promise.all(followers.map((node) => node.start()));
  // The old leader learns the fate of its entries once others are committed in their places.
  for (const node of followers) await write(node, `CREATE TABLE ${node.id}(a)`);
  leader.resume();
  expect(await Promise.all(answers)).toEqual([
    expect.stringContaining('"rows_affected":1'),
    expect.stringContaining('"affected_row_count":1'),
  ]);
  expect(await numberOf(leader, "SELECT count(*) FROM foo", "?level=strong")).toBe(2);
});

/** A proxy in front of a node's port, whose connections can be cut. */
class CutRoad {
  readonly port: number;
  targetPort = 0;
  readonly #sockets = new Set<Socket>();

  private constructor(port: number) {
    this.port = port;
  }

  static async open(): Promise<CutRoad> {
    const road = new CutRoad(await freePort());
    const server = createServer({ noDelay: true }, (from) => road.#join(from));
    await new Promise<void>((resolve) => server.listen(road.port, "127.0.0.1", resolve));
    onTestFinished(() => {
      server.close();
      road.cut();
    });
    return road;
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  #join(from: Socket): void {
    const to = connect({ port: this.targetPort, host: "127.0.0.1", noDelay: true });
    for (const [one, other] of [
      [from, to],
      [to, from],
    ] as const) {
      this.#sockets.add(one);
      one.on("error", () => {});
      one.on("close", () => {
        this.#sockets.delete(one);
        other.destroy();
      });
      one.pipe(other);
    }
  }
}

variant("dropped connections between nodes neither lose nor duplicate a forwarded write", async () => {
  const cluster = await idleCluster([]);
  const roads: CutRoad[] = [];
  for (let nth = 0; nth < 3; nth++) {
    const road = await CutRoad.open();
    const node = await cluster.add("bun", [...longRaftTimeouts, "-raft-adv-addr", `localhost:${road.port}`]);
    road.targetPort = node.ports.raft;
    roads.push(road);
  }
  await cluster.formUp();
  const leader = await cluster.leader();
  await write(leader, table);
  const writers = new Writers(await cluster.followers(), 8, unhurried);
  const road = roads[cluster.nodes.indexOf(leader)];
  for (let cuts = 0; cuts < 15; cuts++) {
    await writers.more(20);
    road?.cut();
  }
  await writers.end();
  expect(writers.errors).toEqual([]);
  for (const node of cluster.nodes) await expectOnce(node, writers);
  expect(await numberOf(leader, "SELECT count(*) FROM foo", "?level=strong")).toBe(writers.done);
});

variant(
  "a write guarded by the application's own unique key can be resent to any node after the leader dies",
  async () => {
    const cluster = await startCluster(threeNodes, longRaftTimeouts);
    const leader = await cluster.leader();
    await write(leader, "CREATE TABLE done(key TEXT PRIMARY KEY)", "CREATE TABLE stock(id INTEGER PRIMARY KEY, left)");
    await write(leader, "INSERT INTO stock VALUES(3, 10)");
    const order = [["INSERT INTO done(key) VALUES(?)", "order-17"], "UPDATE stock SET left = left - 1 WHERE id = 3"];
    const send = (node: MemberProcess) => execute(node, order, "?transaction");
    expect((await send(leader)).text).not.toContain("error");
    await leader.kill();
    for (const node of cluster.up) expect((await send(node)).text).toContain("UNIQUE constraint failed: done.key");
    expect(await numberOf(await cluster.leader(), "SELECT left FROM stock", "?level=strong")).toBe(9);
  },
);
