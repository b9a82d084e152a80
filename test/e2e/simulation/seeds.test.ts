import { beforeAll, expect, test } from "vitest";
import { Coverage } from "../../simulation/harness/coverage.ts";
import { buildSimulator } from "../../simulation/mutants/build-simulator.ts";
import { catchMutant } from "../../simulation/mutants/catch-mutant.ts";
import { mutants } from "../../simulation/mutants/mutants.ts";
import type { SeedRange, SeedResult } from "../../simulation/seed-runner.ts";
import { runInProcess } from "../../simulation/sim-process.ts";
import { sometimes } from "../../simulation/sometimes.ts";
import { compareSeeds } from "../../simulation/sql/seeds.ts";
import type { Overrides } from "../../simulation/swarm.ts";
import { isFullTier } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

/** Number of seeds that run without overrides. */
const freeSeeds = isFullTier ? 24 : 4;
/** In the full tier, later seeds run until every state of `sometimes.ts` was reached, but no more than these. */
const seedsMax = 240;
/** Overrides for the later seeds, one for each process. Nodes that move and members that lose their disks are rare otherwise. */
const rareClusters: readonly Overrides[] = [2, 3].map((voters) => ({ voters, replicas: 0, replacesOften: true }));
/** States that are rare in a cluster: the watchdog needs a coarse clock on every node, and a voter syncs on its main thread only if it is alone. */
const singleNodeStates = ["statement aborted", "main thread hangs in a sync"];
const singleNodes: Overrides = {
  voters: 1,
  replicas: 0,
  favors: ["runaway"],
  targetedFault: "hang in an inline write",
};
const suspendedNodes: Overrides = { voters: 1, replicas: 0, uses: ["shipping", "suspension"] };
const flagsOf = ({ voters, replacesOften, favors = [], uses = [], targetedFault }: Overrides): string =>
  [
    ` --voters ${voters} --replicas 0`,
    replacesOften ? " --replace-often" : "",
    uses.includes("suspension") ? " --suspension" : "",
    ...favors.map((name) => ` --favor ${name}`),
    targetedFault === undefined ? "" : ` --targeted-fault "${targetedFault}"`,
  ].join("");
/** Bugs that are found within seconds. The full tier runs all mutants in separate steps. */
const sought = ["log-never-synced", "vote-not-persisted", "schema-reloaded-under-explain"];

const quietly = {
  msMax: Number.MAX_SAFE_INTEGER,
  shows: "nothing",
  checksDeterminism: false,
  overrides: { voters: null, replicas: null },
} as const;

let program = "";
beforeAll(async () => {
  program = await buildSimulator(null);
});

test("simulated clusters violate no invariant under injected faults, and the runs reach the expected rare states", {
  timeout: 1_800_000,
}, async () => {
  const coverage = new Coverage();
  const failed: string[] = [];
  const missed = (): readonly string[] => sometimes.filter((name) => coverage.count(name) === 0);
  const runSeeds = (seeds: Pick<SeedRange, "first" | "count" | "stride">, overrides: Overrides | null): Promise<void> =>
    runInProcess(program, { ...quietly, ...seeds, overrides: overrides ?? quietly.overrides }, (result) => {
      const flags = overrides === null ? "" : flagsOf(overrides);
      coverage.add(result.coverage);
      if (result.violation !== null)
        failed.push(`npm run sim -- --seed ${result.seed}${flags} --trace: ${result.violation.property}`);
      const isDone = (overrides === singleNodes ? singleNodeStates : sometimes).every(
        (name) => coverage.count(name) > 0,
      );
      return overrides !== null && isDone ? "stop" : "go on";
    });
  await runSeeds({ first: 1, count: freeSeeds, stride: 1 }, null);
  if (isFullTier) await runSeeds({ first: 1, count: 40, stride: 1 }, singleNodes);
  if (isFullTier) await runSeeds({ first: 1, count: 8, stride: 1 }, suspendedNodes);
  const stride = rareClusters.length;
  const count = (seedsMax - freeSeeds) / stride;
  if (isFullTier)
    await Promise.all(
      rareClusters.map((overrides, job) => runSeeds({ first: freeSeeds + 1 + job, count, stride }, overrides)),
    );
  expect.soft(failed).toEqual([]);
  expect(missed().length, missed().join(", ")).toBeLessThanOrEqual(isFullTier ? 0 : sometimes.length / 2);
});

variant("a simulated tenant that outruns the sweeps doesn't keep growing the file", { timeout: 900_000 }, async () => {
  const failed: string[] = [];
  const overrides: Overrides = { voters: 3, replicas: 0, uses: ["rewrites"], disasters: [] };
  const range: SeedRange = { ...quietly, first: 1, count: 4, stride: 1, overrides };
  await runInProcess(program, range, ({ seed, violation }) => {
    if (violation !== null)
      failed.push(`npm run sim -- --seed ${seed}${flagsOf(overrides)} --rewrites --trace: ${violation.property}`);
    return "go on";
  });
  expect(failed).toEqual([]);
});

variant(
  "in a simulated cluster, retried writes apply once and a lock has one holder at a time",
  {
    timeout: 900_000,
  },
  async () => {
    const coverage = new Coverage();
    const failed: string[] = [];
    const overrides: Overrides = { voters: 3, replicas: 0, uses: ["idempotency keys", "leases"] };
    const range: SeedRange = { ...quietly, first: 9, count: 12, stride: 1, overrides };
    await runInProcess(program, range, ({ seed, violation, coverage: reached }) => {
      coverage.add(reached);
      if (violation !== null)
        failed.push(
          `npm run sim -- --seed ${seed}${flagsOf(overrides)} --keys --leases --trace: ${violation.property}`,
        );
      return "go on";
    });
    expect(failed).toEqual([]);
    expect(["write replayed", "lock taken over"].filter((name) => coverage.count(name) === 0)).toEqual([]);
  },
);

variant("in a simulated cluster, a cancellation tells both sides the truth", { timeout: 900_000 }, async () => {
  const coverage = new Coverage();
  const failed: string[] = [];
  const overrides: Overrides = { voters: 3, replicas: 0, uses: ["cancellations"] };
  await runInProcess(program, { ...quietly, first: 1, count: 12, stride: 1, overrides }, (result) => {
    coverage.add(result.coverage);
    if (result.violation !== null)
      failed.push(`npm run sim -- --seed ${result.seed}${flagsOf(overrides)} --cancellations --trace`);
    return "go on";
  });
  expect([failed, coverage.count("cancellation answered with 200") > 0]).toEqual([[], true]);
});

test("the simulator is deterministic for a given seed", { timeout: 300_000 }, async () => {
  const range: SeedRange = { ...quietly, first: 101, count: isFullTier ? 2 : 1, stride: 1, checksDeterminism: true };
  const violations: SeedResult["violation"][] = [];
  await runInProcess(program, range, ({ violation }) => {
    violations.push(violation);
    return "go on";
  });
  expect(violations).toEqual(Array(range.count).fill(null));
});

test.each(mutants.filter(({ name }) => sought.includes(name)))(
  "the simulator catches the mutant $name",
  { timeout: 300_000 },
  async (mutant) => {
    expect((await catchMutant(mutant)).caught).not.toBeNull();
  },
);

test.each([
  [
    "voters and a read replica on slow links transfer everything once, in bounded space",
    "--slow-links",
    { hasSlowLinks: true },
    1,
  ],
  ["guests follow their hub through faults, and liars do it no harm", "--guests", { hasGuests: true }, 1],
  [
    "guests of one database hold only committed states of their own tenant",
    "--tenant-guests",
    { hasTenantGuests: true },
    2,
  ],
  ["outboxes apply each write once and in order, or keep it", "--outbox", { hasOutboxes: true }, 4],
])("simulated %s", { timeout: 1_800_000 }, async (_, flag, kind, countInCi) => {
  const violations: SeedResult["violation"][] = [];
  const overrides = { ...quietly.overrides, ...kind };
  const count = isFullTier ? 2 * countInCi : countInCi;
  await runInProcess(program, { ...quietly, first: 4, count, stride: 1, overrides }, ({ violation }) => {
    violations.push(violation);
    return "go on";
  });
  expect(violations, `npm run sim -- ${flag} --from 4 --seeds ${count}`).toEqual(Array(count).fill(null));
});

test("generated SQL gets the answers of plain SQLite, and reaches the rare paths", { timeout: 1_800_000 }, async () => {
  const seeds = isFullTier ? { first: 41, count: 18 } : { first: 54, count: 5 };
  const { failures, reached } = await compareSeeds({ ...seeds, checksDeterminism: false });
  expect(failures).toEqual([]);
  const rare = ["main thread writes to the log", "overtaken transaction committed", "overtaken transaction conflicted"];
  const events = [
    "restart",
    "new leader",
    "load",
    "cancellation",
    "next day",
    "bulk inserts",
    "writes among timeouts",
    "queue with tokens",
    "outbox",
  ].map((name) => `path: ${name}`);
  expect([...rare, ...events].filter((name) => !reached.has(name))).toEqual([]);
});

variant("the comparison with plain SQLite is deterministic for a given seed", { timeout: 300_000 }, async () => {
  expect((await compareSeeds({ first: 22, count: 1, checksDeterminism: true })).failures).toEqual([]);
});
