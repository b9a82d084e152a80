import { expect, test } from "vitest";
import { ask, later, query, startCluster, threeNodes, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const clientsEach = 8;

/** Clients that queue one row after another at a node until they are stopped. */
class QueueClients {
  readonly node: MemberProcess;
  readonly label: string;
  /** Acknowledged rows by sequence number. */
  readonly acknowledged = new Map<bigint, string>();
  readonly others: string[] = [];
  #isOver = false;
  readonly #all: Promise<unknown>;

  /** Creates the clients. The names of their rows begin with `label`. */
  constructor(node: MemberProcess, label: string) {
    this.node = node;
    this.label = label;
    this.#all = Promise.all(Array.from({ length: clientsEach }, (_, nth) => this.#write(`${label}-${nth}`)));
  }

  async end(): Promise<void> {
    this.#isOver = true;
    await this.#all;
  }

  async #write(client: string): Promise<void> {
    for (let row = 0; !this.#isOver; row++) {
      const name = `${client}-${row}`;
      const { text } = await ask(this.node, "/db/execute?queue", postOf([["INSERT INTO foo(name) VALUES(?)", name]]));
      const number = text.match(/"sequence_number":(\d+)/)?.[1];
      if (number === undefined) this.others.push(text);
      else this.acknowledged.set(BigInt(number), name);
      await later(1);
    }
  }

  /** Rows in the order in which they were queued. */
  get rows(): readonly string[] {
    return [...this.acknowledged].sort(([one], [other]) => (one < other ? -1 : 1)).map(([, name]) => name);
  }
}

/** Expects each queued row once and in order. */
async function expectInOrder(reader: MemberProcess, { label, rows, others }: QueueClients): Promise<void> {
  expect(others).toEqual([]);
  const sql = `SELECT name FROM foo WHERE name GLOB '${label}-*' ORDER BY id`;
  const { text } = await query(reader, sql, "?level=linearizable");
  const written: readonly (readonly [string])[] = JSON.parse(text).results[0].values ?? [];
  expect(written.map(([name]) => name)).toEqual(rows);
}

test("queued writes on any node are applied once and in order, even if the leader is killed or stopped", async () => {
  const cluster = await startCluster(threeNodes, longRaftTimeouts);
  const leader = await cluster.leader();
  await write(leader, "CREATE TABLE foo(id INTEGER PRIMARY KEY, name TEXT)");
  const followers = await cluster.followers();
  const clients = followers.map((node) => new QueueClients(node, node.id));
  await later(500);
  await leader.kill();
  await later(500);
  const next = await cluster.leader();
  await later(500);
  await Promise.all(clients.map((one) => one.end()));
  for (const { node } of clients)
    expect((await ask(node, "/db/execute?queue&wait&timeout=100s", postOf([]))).text).toContain("sequence_number");
  for (const one of clients) await expectInOrder(next, one);

  await leader.start();
  await cluster.leader();
  const last = new QueueClients(next, "last");
  await later(300);
  await last.end();
  // It writes the rest of its queue before another node becomes leader.
  await next.stop();
  await expectInOrder(await cluster.leader(), last);
});
