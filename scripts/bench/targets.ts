/** Reference numbers of rqlite v10, and goals. */

/**
 * Numbers of rqlite v10 (Go, native SQLite) on two cores like those this project is developed on, at another hour. They
 * show orders of magnitude. Only numbers of one run on one machine can be compared.
 */
const rqliteAlone: Readonly<Record<string, number>> = {
  "insert-1": 1300,
  "insert-64": 10_000,
  "insert-256": 12_500,
  "insert-100": 73_000,
  "read-none-64": 17_000,
  "read-weak-64": 17_000,
  "read-linearizable-64": 17_000,
  "read-strong-64": 11_000,
  "select-10000": 32,
  boot: 1700,
  backup: 500,
  count: 120,
  "restart-clean": 1450,
  "restart-crash": 1450,
  "cold-start": 1400,
  "idle-cpu": 2,
  "idle-memory": 38,
};

/** Numbers of three rqlite nodes on the same two cores, through the leader. */
const rqliteCluster: Readonly<Record<string, number>> = {
  "insert-1": 700,
  "insert-64": 6600,
  "insert-256": 8500,
  "insert-100": 25_000,
  "failover-min": 1600,
  "failover-max": 2400,
};

/** Returns rqlite's numbers by the names of the bench's rows, for one node or for a cluster of three. */
export function rqliteWith(nodes: number): Readonly<Record<string, number>> {
  return nodes === 1 ? rqliteAlone : rqliteCluster;
}

type Numbers = (row: string) => number;

export interface Target {
  readonly sentence: string;
  /** Returns NaN if a number is missing. `beside` has the other server's of this run, and `rqlite` adds the known ones. */
  readonly measured: (value: Numbers, rqlite: Numbers, beside: Numbers) => number;
  readonly goal: number;
  readonly better: "higher" | "lower";
}

const timesBeside = (name: string, sentence: string, goal: number): Target => ({
  sentence: `${sentence} / the other server's, if that is rqlite`,
  measured: (v, _, beside) => v(name) / beside(name),
  goal,
  better: "higher",
});

/** Goals for one node, as ratios of numbers from the same run or as absolute limits. */
const targetsAlone: readonly Target[] = [
  timesBeside("insert-1", "inserts at 1 client", 1.8),
  timesBeside("insert-64", "inserts at 64 clients", 2.5),
  timesBeside("queued-64", "queued inserts at 64 clients", 2),
  timesBeside("update-random", "random updates at 64 clients", 2),
  // The single executable should reach 3.
  timesBeside("read-weak-64", "point reads at 64 clients", 2.5),
  {
    sentence: "inserts at 64 clients / do-nothing POST",
    measured: (v) => v("insert-64") / v("do-nothing-64"),
    goal: 0.5,
    better: "higher",
  },
  { sentence: "inserts at 1 client / syncs", measured: (v) => v("insert-1") / v("sync"), goal: 0.25, better: "higher" },
  ...["none", "weak", "linearizable"].map(
    (level): Target => ({
      sentence: `${level} point reads at 64 clients / do-nothing POST`,
      measured: (v) => v(`read-${level}-64`) / v("do-nothing-64"),
      goal: 2 / 3,
      better: "higher",
    }),
  ),
  { sentence: "10,000 rows in one SELECT, ms", measured: (v) => v("select-10000"), goal: 8, better: "lower" },
  { sentence: "clean restart with 400 MB, ms", measured: (v) => v("restart-clean"), goal: 150, better: "lower" },
  { sentence: "crash restart with 400 MB, ms", measured: (v) => v("restart-crash"), goal: 150, better: "lower" },
  { sentence: "cold start, ms", measured: (v) => v("cold-start"), goal: 200, better: "lower" },
];

const timesRqlite = (name: string, sentence: string, goal: number): Target => ({
  sentence: `${sentence} / rqlite's`,
  measured: (v, rqlite) => v(name) / rqlite(name),
  goal,
  better: "higher",
});

const atMost = (name: string, sentence: string, goal: number): Target => ({
  sentence,
  measured: (v) => v(name),
  goal,
  better: "lower",
});

/** Goals for a cluster. */
const targetsCluster: readonly Target[] = [
  timesRqlite("insert-1", "inserts at 1 client", 2),
  timesRqlite("insert-64", "inserts at 64 clients", 3),
  timesRqlite("insert-256", "inserts at 256 clients", 3),
  timesRqlite("insert-100", "rows at 100 in a transaction", 1),
  atMost("failover-median", "no write after SIGKILL of the leader, median ms", 1500),
  // Twice the default heartbeat and election timeouts.
  atMost("failover-max", "no write after SIGKILL of the leader, longest ms", 4000),
  atMost("graceful-max", "no write while the leader stops, longest ms", 100),
  atMost("graceful-failed", "failed writes while the leader stops", 0),
  atMost("catch-up-longest-write", "longest write while a node catches up, ms", 200),
  atMost("idle-cpu", "idle leader, % of a core", 1),
  atMost("idle-cpu-follower", "idle follower, % of a core", 1),
];

export function targetsWith(nodes: number): readonly Target[] {
  return nodes === 1 ? targetsAlone : targetsCluster;
}
