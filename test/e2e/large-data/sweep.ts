/** Runs the same tests on a table of each size, and compares the memory that they need. */
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { ask } from "../../support/cluster-fixture.ts";
import { commandFor, ServerProcess } from "../../support/server-process.ts";
import { LargeCluster } from "./large-cluster.ts";
import { LargeTable } from "./large-table.ts";
import { PeakMemory } from "./peak-memory.ts";

type Runtime = "node" | "bun" | "deno";

/** The runtimes of the leader, the follower and a node that joins later. The leader's also runs the commands. */
export type Runtimes = readonly [Runtime, Runtime, Runtime];

const sizes = [64, ...(process.env.QUOLITE_MEGABYTES === undefined ? [] : [Number(process.env.QUOLITE_MEGABYTES)])];
const inMemoryMegabytesMax = 200;
export const waitMsMax = 1_800_000;

/** What the tests of one size share. They run in order. */
export class Sweep {
  readonly runtimes: Runtimes;
  readonly peaks: PeakMemory;
  cluster!: LargeCluster;
  table!: LargeTable;
  /** The table for SQL loads, which must fit into `-http-body-max`, and for the shell's query results. */
  tableInMemory!: LargeTable;

  constructor(runtimes: Runtimes, peaks: PeakMemory) {
    this.runtimes = runtimes;
    this.peaks = peaks;
  }

  path(name: string): string {
    return join(this.cluster.processes.tempDir, name);
  }

  /** Declares a test whose memory must not depend on the size, and during which no election may happen. */
  stream(title: string, work: () => Promise<void>): void {
    test(title, async () => {
      const { leader, follower } = this.cluster;
      const term = await this.#term();
      await this.peaks.during(title, [leader.server, follower.server], work);
      expect(await this.#term(), "the Raft term").toBe(term);
    });
  }

  async #term(): Promise<number> {
    return JSON.parse((await ask(this.cluster.leader, "/status")).text).store.raft.term;
  }

  /** Runs the shell through the follower, and returns its peak memory. */
  shell(...lines: readonly string[]): Promise<number> {
    const { follower, database } = this.cluster;
    return this.command("sql", "-p", String(follower.ports.http), ...(database ? ["-d", database] : []), ...lines);
  }

  /** Runs a subcommand of quolite, and returns its peak memory. */
  async command(...args: readonly string[]): Promise<number> {
    const [runtime] = this.runtimes;
    const command = () => [...commandFor(runtime, `src/runtime/${runtime}/main.ts`), ...args];
    const child = await ServerProcess.launch({ runtime, dir: "", command });
    let peakBytes = 0;
    for (; !child.isOver; await setTimeout(50)) peakBytes = Math.max(peakBytes, child.usage().peakResidentBytes);
    expect(await child.ended, child.output).toBe(0);
    return peakBytes;
  }
}

/** Declares a suite for each size, with its own cluster. A null `database` is the default one. */
export function describeSizes(database: string | null, runtimes: Runtimes, declare: (sweep: Sweep) => void): void {
  const peaks = new PeakMemory();
  describe.each(sizes)("a table of %d MB", { timeout: 2 * waitMsMax }, (megabytes) => {
    const sweep = new Sweep(runtimes, peaks);
    beforeAll(async () => {
      sweep.cluster = await LargeCluster.create(runtimes.slice(0, 2), database);
      await sweep.cluster.start();
      if (database !== null) await sweep.cluster.manage("leader", "POST", `/databases/${database}`);
      const { tempDir } = sweep.cluster.processes;
      sweep.table = new LargeTable(tempDir, megabytes);
      sweep.tableInMemory =
        megabytes > inMemoryMegabytesMax ? new LargeTable(tempDir, inMemoryMegabytesMax) : sweep.table;
    }, waitMsMax);
    afterAll(() => sweep.cluster.end());
    declare(sweep);
  });
}
