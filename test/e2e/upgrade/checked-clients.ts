/** Clients that write through all nodes of a cluster, and check that nothing acknowledged is lost. */
import { expect } from "vitest";
import { ask, eventually, later, numberOf, query } from "../../support/cluster-fixture.ts";
import type { ClusterProcess, MemberProcess } from "../../support/cluster-process.ts";
import { postOf } from "../../support/node-fixture.ts";

/** Pause of a client after each write: the test needs load, not the machine's whole time. */
const pauseMs = 10;
/** One write in so many is read again, through another node. */
const readEach = 10;

/** Clients of the default database and of two named ones, of which one is a copy of the other. */
const clients = [
  { database: "", isQueued: false },
  { database: "", isQueued: true },
  { database: "db=acme&", isQueued: false },
  { database: "db=copy&", isQueued: true },
] as const;
type Client = (typeof clients)[number];

/** Each client writes one row at a time, through a different node each time. */
export class CheckedClients {
  /** Rows by the parameter that names their database. */
  readonly #acknowledged = new Map<string, string[]>(clients.map(({ database }) => [database, []]));
  /** Rows that a linearizable read did not find though they were acknowledged. */
  readonly unseen: string[] = [];
  readonly #cluster: ClusterProcess;
  readonly #clients: Promise<unknown>;
  #isOver = false;

  private constructor(cluster: ClusterProcess) {
    this.#cluster = cluster;
    this.#clients = Promise.all(clients.map((client, number) => this.#run(client, number)));
  }

  static async start(cluster: ClusterProcess): Promise<CheckedClients> {
    const create = postOf(["CREATE TABLE IF NOT EXISTS row(name TEXT)"]);
    for (const path of ["/db/execute", "/databases/acme", "/db/execute?db=acme", "/databases/copy?from=acme"]) {
      await eventually(async () => {
        const { status, text } = await ask(
          await cluster.leader(),
          path,
          path.startsWith("/db/") ? create : { method: "POST" },
        );
        expect([200, 201, 409], text).toContain(status);
        if (status === 200) expect(text).not.toContain("error");
      });
    }
    return new CheckedClients(cluster);
  }

  /** Stops writing. Every node that is up must have every acknowledged row in its database, and no row twice. */
  async expectAll(): Promise<void> {
    await eventually(() => {
      for (const rows of this.#acknowledged.values()) expect(rows.length).toBeGreaterThan(50);
    });
    this.#isOver = true;
    await this.#clients;
    expect(this.unseen).toEqual([]);
    for (const node of this.#cluster.up) {
      for (const [database, acknowledged] of this.#acknowledged) {
        // A linearizable read waits until the node has everything.
        const parameters = `?${database}level=linearizable&linearizable_timeout=60s&timeout=60s`;
        const { text } = await query(node, "SELECT name FROM row", parameters);
        const rows: readonly (readonly [string])[] = JSON.parse(text).results[0].values;
        const names = new Set(rows.map(([name]) => name));
        expect(names.size, `rows that ${node.id} has twice`).toBe(rows.length);
        expect(
          acknowledged.filter((name) => !names.has(name)),
          `rows that ${node.id} lacks`,
        ).toEqual([]);
        expect(
          [...names].filter((name) => !name.startsWith(`${database}#`)),
          "rows of another database",
        ).toEqual([]);
      }
    }
  }

  async #run({ database, isQueued }: Client, number: number): Promise<void> {
    const path = `/db/execute?${database}${isQueued ? "queue&wait&timeout=10s" : ""}`;
    for (let turn = number; !this.#isOver; turn++) {
      const nodes = this.#cluster.up;
      const node = nodes[turn % nodes.length];
      const name = `${database}#${number}-${turn}`;
      if (node !== undefined && (await wrote(node, path, name))) {
        this.#acknowledged.get(database)?.push(name);
        if (turn % readEach === 0) await this.#readAgain(nodes[(turn + 1) % nodes.length] ?? node, database, name);
      }
      await later(pauseMs);
    }
  }

  async #readAgain(node: MemberProcess, database: string, name: string): Promise<void> {
    const sql = `SELECT count(*) FROM row WHERE name = '${name}'`;
    // The node may be stopping, or there may be no leader.
    const count = await numberOf(node, sql, `?${database}level=linearizable`).catch(() => null);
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
