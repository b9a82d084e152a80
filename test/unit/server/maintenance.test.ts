import { expect, test } from "vitest";
import { createMetrics } from "../../../src/core/metrics/mod.ts";
import { Maintenance } from "../../../src/core/server/maintenance.ts";
import { configOf } from "../../support/config-fixture.ts";
import { FaultyFiles } from "../../support/faulty-files.ts";
import { Loopback } from "../peers/transport/loopback.ts";

const minuteMs = 60_000;

/** A node that runs scheduled maintenance, on a simulated clock. */
class Simulation extends Loopback {
  readonly store = createMetrics().store;
  readonly log: string[] = [];
  /** The jobs that ran, with their minute. */
  readonly done: string[] = [];
  databases: { name: string; bytes: number }[] = [];
  isLeader = true;
  isBusy = false;
  fault: string | null = null;
  #lastIndex = 0;

  start(files: FaultyFiles, ...flags: readonly string[]): { readonly maintenance: Maintenance; stop(): void } {
    const stop = new AbortController();
    const harness = this;
    const run = async (job: string) => {
      this.done.push(`${job} @${Math.floor(this.nowMs / minuteMs)}`);
      return this.fault;
    };
    const node = {
      get isLeader() {
        return harness.isLeader;
      },
      get lastIndex() {
        return harness.isBusy ? ++harness.#lastIndex : harness.#lastIndex;
      },
      databasesAfter: async (after: string) => this.databases.filter(({ name }) => name > after).slice(0, 2),
      vacuum: () => run("VACUUM"),
      optimize: (database = "optimization") => run(database),
    };
    const log = { log: (_module: string, text: string) => this.log.push(text) };
    const entropy = { fill: (into: Uint8Array) => into.fill(0) };
    const { clock, timers } = this;
    const ports = { clock, timers, entropy, files, log, signal: stop.signal };
    const maintenance = new Maintenance(configOf(flags), node, ports, this.store);
    maintenance.start();
    return { maintenance, stop: () => stop.abort() };
  }
}

const hourly = ["-auto-vacuum-int=1h", "-auto-optimize-int=0"] as const;

test("the leader runs the automatic VACUUM on schedule, even across restarts", async () => {
  const harness = new Simulation();
  const files = new FaultyFiles();
  files.makeDir("/data");
  const first = harness.start(files, ...hourly);
  expect(first.maintenance.vacuums).toEqual({ lastMs: null, nextMs: 1_000 + 60 * minuteMs });
  await harness.run(30 * minuteMs);
  first.stop();
  const { maintenance, stop } = harness.start(files, ...hourly);
  await harness.run(31 * minuteMs);
  expect(harness.done).toEqual(["VACUUM @60"]);
  expect(maintenance.vacuums?.lastMs).toBeGreaterThan(60 * minuteMs);
  expect(harness.log).toEqual([expect.stringMatching(/^database vacuumed in /)]);
  expect(harness.store).toMatchObject({ num_auto_vacuums: 1, num_auto_vacuums_failed: 0 });
  stop();
  // Turning it off once resets the schedule.
  harness.start(files, "-auto-optimize-int=0").stop();
  expect(harness.start(files, ...hourly).maintenance.vacuums?.lastMs).toBeNull();
});

test("a scheduled optimization is briefly postponed during writes, and isn't retried early after a failure", async () => {
  const harness = new Simulation();
  harness.isBusy = true;
  harness.fault = "no room for the log: ENOSPC";
  harness.start(new FaultyFiles(), "-auto-optimize-int=1h");
  await harness.run(61 * minuteMs);
  expect(harness.done).toEqual([]);
  await harness.run(60 * minuteMs);
  expect(harness.done).toEqual(["optimization @66"]);
  expect(harness.store).toMatchObject({ num_auto_optimizes: 0, num_auto_optimizes_failed: 1 });
});

test("only the leader runs the automatic VACUUM", async () => {
  const harness = new Simulation();
  harness.isLeader = false;
  harness.start(new FaultyFiles(), ...hourly);
  await harness.run(61 * minuteMs);
  harness.isLeader = true;
  await harness.run(30 * minuteMs);
  expect(harness.done).toEqual([]);
  await harness.run(30 * minuteMs);
  expect(harness.done).toHaveLength(1);
});

test("the optimization reaches the large tenants on every page of the catalog, even if some fail", async () => {
  const harness = new Simulation();
  harness.fault = "database or disk is full";
  harness.databases = [..."abcde"].map((name) => ({ name, bytes: "ae".includes(name) ? 2 ** 20 : 8192 }));
  harness.start(new FaultyFiles(), "-auto-optimize-int=1h");
  await harness.run(62 * minuteMs);
  expect(harness.done.slice(1)).toEqual(["a @60", "e @60"]);
  expect(harness.log.at(-1)).toMatch(/^0 of 2 large named databases .* in e: database or disk is full/);
});
