/** Clients that write through all nodes of a cluster, and check that nothing acknowledged is lost. */
import { expect } from "vitest";
import { ask, eventually, later, numberOf, query } from "../cluster/cluster-fixture.ts";
import { postOf } from "../process/node-fixture.ts";
import type { ClusterProcess, MemberProcess } from "../support/cluster-process.ts";

const clientCount = 4;
/** Pause of a client after each write: the test needs load, not the machine's whole time. */
const pauseMs = 10;
/** One write in so many is read again, through another node. */
const readEach = 10;

/** Each client writes one row at a time, through a different node each time. Every second client queues its rows. */
export class CheckedClients {
  readonly acknowledged: string[] = [];
  /** Rows that a linearizable read did not find though they were acknowledged. */
  readonly unseen: string[] = [];
  readonly #cluster: ClusterProcess;
  readonly #clients: Promise<unknown>;
  #isOver = false;

  private constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
    this.#clients = Promise.all(Array.from({ length: clientCount }, (_, client) => this.#run(client)));
  }

  static async start(cluster: ClusterProcess): Promise<CheckedClients> {
    await eventually(async () => {
      const create = postOf(["CREATE TABLE IF NOT EXISTS row(name TEXT)"]);
      expect((await ask(await cluster.leader(), "/db/execute", create)).text).not.toContain("error");
    });
    return new CheckedClients(cluster);
  }

  /** Stops writing. Every node that is up must have every acknowledged row, and no row twice. */
  async expectAll(): Promise<void> {
    this.#isOver = true;
    await this.#clients;
    expect(this.unseen).toEqual([]);
    expect(this.acknowledged.length).toBeGreaterThan(100);
    for (const node of this.#cluster.up) {
      // A linearizable read waits until the node has everything.
      const { text } = await query(
        node,
        "SELECT name FROM row",
        "?level=linearizable&linearizable_timeout=60s&timeout=60s",
      );
      const rows: readonly (readonly [string])[] = JSON.parse(text).results[0].values;
      const names = new Set(rows.map(([name]) => name));
      expect(names.size, `rows that ${node.id} has twice`).toBe(rows.length);
      expect(
        this.acknowledged.filter((name) => !names.has(name)),
        `rows that ${node.id} lacks`,
      ).toEqual([]);
    }
  }

  async #run(client: number): Promise<void> {
    const path = client % 2 === 0 ? "/db/execute" : "/db/execute?queue&wait&timeout=10s";
    for (let turn = client; !this.#isOver; turn++) {
      const nodes = this.#cluster.up;
      const node = nodes[turn % nodes.length];
      const name = `${client}-${turn}`;
      if (node !== undefined && (await wrote(node, path, name))) {
        this.acknowledged.push(name);
        if (turn % readEach === 0) await this.#readAgain(nodes[(turn + 1) % nodes.length] ?? node, name);
      }
      await later(pauseMs);
    }
  }

  async #readAgain(node: MemberProcess, name: string): Promise<void> {
    const sql = `SELECT count(*) FROM row WHERE name = '${name}'`;
    // The node may be stopping, or there may be no leader.
    const count = await numberOf(node, sql, "?level=linearizable").catch(() => null);
    if (count === 0) this.unseen.push(name);
  }
}

/** Inserts a row. Returns false if the outcome is an error or unknown. */
async function wrote(node: MemberProcess, path: string, name: string): Promise<boolean> {
  try {
    const { status, text } = await ask(node, path, postOf([["INSERT INTO row(name) VALUES(?)", name]]));
    return status === 200 && !text.includes(`"error"`);
  } catch {
    return false;
  }
}
