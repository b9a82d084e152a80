/** A leader and a follower for one large database, and the requests that move its table in and out. */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { expect } from "vitest";
import { ask, handOver } from "../../support/cluster-fixture.ts";
import { ClusterProcess, type MemberProcess } from "../../support/cluster-process.ts";
import { download, execute, postFile, requestWithoutTimeout } from "../../support/http-calls.ts";
import { postOf } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { censusQuery, type LargeTable } from "./large-table.ts";

/** The log keeps four segments for new nodes, so with small ones they need a snapshot. */
const flags = [...longRaftTimeouts, "-raft-log-segment=4194304", "-changes-keep=4000000000"];

export const roles = ["leader", "follower"] as const;
export type Role = (typeof roles)[number];

export class LargeCluster {
  readonly processes: ClusterProcess;
  /** Null for the default database. */
  readonly database: string | null;

  private constructor(processes: ClusterProcess, database: string | null) {
    this.processes = processes;
    this.database = database;
  }

  /** Creates the nodes without starting them. The first one is to lead. */
  static async create(runtimes: readonly RuntimeName[], database: string | null): Promise<LargeCluster> {
    const tempDir = mkdtempSync(join(tmpdir(), "quolite-large-"));
    return new LargeCluster(await ClusterProcess.create({ runtimes, tempDir, flags }), database);
  }

  get leader(): MemberProcess {
    return this.processes.node(1);
  }

  get follower(): MemberProcess {
    return this.processes.node(2);
  }

  /** Starts both nodes, and waits however long a restore takes. */
  async start(more: readonly string[] = []): Promise<void> {
    const join = ["-join", this.leader.raftAddress];
    await Promise.all([this.leader.start(more, 1_800_000), this.follower.start([...more, ...join], 1_800_000)]);
    await handOver(this.processes, this.leader);
  }

  async end(): Promise<void> {
    await this.processes.end();
    rmSync(this.processes.tempDir, { recursive: true, force: true });
  }

  /** Returns the query string for a request. The default timeouts are too short for a busy machine. */
  search(parameters = "", database = this.database): string {
    return `?timeout=30m&linearizable_timeout=30m${database === null ? "" : `&db=${database}`}${parameters && `&${parameters}`}`;
  }

  /** Loads, imports and backups must work with their default timeout. */
  #urlOf(node: MemberProcess, route: string, parameters: string, database: string | null): string {
    const search = this.search(parameters, database);
    return `${node.url}/db/${route}${/load|import|backup/.test(route) ? search.replace("timeout=30m&", "") : search}`;
  }

  /** Sends a request that manages databases, and expects success. */
  async manage(role: Role, method: "POST" | "DELETE", path: string): Promise<void> {
    const { status, text } = await requestWithoutTimeout(method, `${this[role].url}${path}`);
    expect(status, text).toBeLessThan(300);
  }

  /** Removes the table, so that a load that does nothing can't pass. */
  async clear(...then: readonly string[]): Promise<void> {
    await execute(this.leader.url, ["DROP TABLE IF EXISTS t", ...then], this.search());
  }

  async upload(role: Role, route: "load" | "import", path: string): Promise<void> {
    await postFile(this.#urlOf(this[role], route, route === "import" ? "table=t" : "", this.database), path);
  }

  get(node: MemberProcess, route: string, parameters = "", database = this.database): ReturnType<typeof download> {
    return download(this.#urlOf(node, route, parameters, database));
  }

  /** Saves a SQLite file, and returns its path. */
  async save(chunks: AsyncIterable<Uint8Array>): Promise<string> {
    const path = join(this.processes.tempDir, "download.sqlite");
    for (const suffix of ["-wal", "-shm"]) rmSync(path + suffix, { force: true });
    await pipeline(chunks, createWriteStream(path));
    return path;
  }

  /** Expects the table on every running node. A linearizable read uses the node's own copy. */
  async expectEverywhere(table: LargeTable, database = this.database): Promise<void> {
    for (const node of this.processes.up) {
      const { text } = await ask(
        node,
        `/db/query${this.search("level=linearizable", database)}`,
        postOf([censusQuery]),
      );
      expect(text, node.id).toContain(`"values":[[${table.census}]]`);
    }
  }
}
