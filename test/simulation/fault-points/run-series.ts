/**
 * Fails the nth operation of a short write, for n = 1, 2, … until the write runs through, as SQLite does to test itself. Random faults
 * rarely hit a window of two pages. At each point the answer must be the truth: the database has what plain SQLite makes of the statements
 * that the client may consider stored.
 */
import { present } from "../../../src/core/base/mod.ts";
import { delay } from "../../../src/core/ports/mod.ts";
import { Rng } from "../../support/rng.ts";
import { Coverage } from "../harness/coverage.ts";
import { Simulation, Violation } from "../harness/simulation.ts";
import type { Trace } from "../harness/trace.ts";
import { reportOf, type SeedReport } from "../run-seed.ts";
import { textOf } from "../sql/cluster.ts";
import { firstOf } from "./claims.ts";
import { Expected } from "./expected.ts";
import { isShortage } from "./faults.ts";
import { Injection } from "./injection.ts";
import type { Client, Report } from "./path.ts";
import { type Series, type SeriesChoice, seriesNamed } from "./series.ts";
import { type Neighbor, neighborSql, Stage, tenant } from "./stage.ts";
import { neighborTable } from "./workloads.ts";

const runMsMax = 1e9;
/** The simulator takes a node's instances of SQLite back only when that ends, and each point needs a new one. */
const pointsPerNode = 100;
/** After this time the node has finished with the request of a client that has left. */
const settlingMs = 1500;
const namesSql = `SELECT name FROM ${neighborTable}`;
const shownLineLength = 400;
const pageBytes = 4096;
/** What a tenant may grow by beyond the scenario's own rows: the tables for idempotency keys and for the marks of outboxes. */
const ownBytesMax = 4 * pageBytes;

const shown = (set: number, count: number): string =>
  `{${Array.from({ length: count }, (_, at) => at + 1).filter((number) => set & (1 << (number - 1)))}}`;

/** The part of a series that runs on one node. */
class SeriesRun {
  readonly entries = 0;
  /** The number of points that were tried. */
  operations = 0;
  /** The point that is being tried. */
  n: number;
  /** True once the scenario has run through. */
  isComplete = false;
  readonly stage: Stage;
  readonly #sim: Simulation;
  readonly #series: Series;
  readonly #step: number;
  readonly #expected: Expected;

  constructor(sim: Simulation, series: Series, first: number, step: number) {
    this.#sim = sim;
    this.#series = series;
    this.n = first;
    this.#step = step;
    this.#expected = new Expected(series.workload);
    this.stage = new Stage(sim, series);
  }

  async live(): Promise<void> {
    if (!(await this.#sim.play(() => this.#play(), runMsMax))) throw new Violation("every series ends", "");
  }

  close(): void {
    this.stage.cluster.close();
  }

  async #play(): Promise<void> {
    await this.stage.start();
    for (; this.operations < pointsPerNode; this.n += this.#step) {
      this.isComplete = !(await this.#tryPoint());
      if (this.isComplete) return;
      this.operations++;
    }
  }

  /** Returns false if the scenario has run through before the fault was due. */
  async #tryPoint(): Promise<boolean> {
    const { stage } = this;
    const { path, fault, isBusy, workload } = this.#series;
    await stage.reset();
    const releaseRowIds = isBusy && !path.replacesAll ? await stage.reserveRowIds() : null;
    // The nth new page exceeds it.
    const quotaBytes = fault.kind === "quota" ? stage.backups.before.length + (this.n - 1) * pageBytes : null;
    if (quotaBytes !== null) await stage.setQuota(quotaBytes);
    stage.cluster.script.length = 0;

    const connection = new AbortController();
    const neighbors: Neighbor[] = [];
    const cancellations: Promise<void>[] = [];
    const interrupt = () => (fault.kind === "disconnect" ? connection.abort() : cancellations.push(stage.endRequest()));
    const injection = new Injection(fault, this.n, {
      sim: this.#sim,
      statements: workload.statements,
      hasNeighbors: isBusy,
      interrupt,
    });
    const report = await injection.during(async () => {
      const answered = await path.run(this.#client(connection.signal, neighbors));
      await Promise.all(neighbors.map(({ verdict }) => verdict));
      if (connection.signal.aborted) await this.#sim.sleep(settlingMs);
      return answered;
    });
    await Promise.all(cancellations);
    if (quotaBytes !== null) await stage.setQuota(null);
    const hasStruck = quotaBytes === null ? injection.hasStruck : quotaBytes < stage.backups.after.length + ownBytesMax;
    stage.cluster.note("the fault is gone");

    await releaseRowIds?.();
    await this.#goOn(connection.signal.aborted ? {} : report);
    const stored = await this.#checkData(report);
    if (!hasStruck && stored !== firstOf(workload.statements.length))
      throw new Violation("a write succeeds without a fault", "");
    this.#checkEarlierStatements(report, injection, stored);
    await this.#checkNeighbors(neighbors, injection);
    if (isBusy) await this.#checkChanges(stored);
    if (path.retry === "always" || (path.retry === "key" && isBusy)) await this.#retry(stored);
    return hasStruck;
  }

  /** `neighbors` collects the writes that join the client's. It is null for a client that writes alone. */
  #client(signal: AbortSignal, neighbors: Neighbor[] | null): Client {
    const { stage } = this;
    const { cluster } = stage;
    const { path, workload, isTenant, isBusy } = this.#series;
    const node = present(cluster.nodes.at(-1), "a cluster has a node");
    const idempotencyKey = isBusy && path.retry === "key" ? `point-${this.n}` : undefined;
    let isFirst = true;
    const hasNeighbors = isBusy && neighbors !== null && (isTenant || path.replacesAll !== true);
    const gather = async (sleep: (ms: number) => Promise<void>) =>
      hasNeighbors ? stage.gather(neighbors, sleep) : undefined;
    return {
      statements: workload.statements,
      backup: stage.backups.after,
      libsqlPrefix: isTenant ? `/dev/${tenant}` : "",
      signal,
      idempotencyKey,
      device: stage.device,
      async send(target, body) {
        if (signal.aborted) return { type: "refused" };
        const headers = {
          ...stage.limitedUser,
          ...(idempotencyKey && isFirst && { "idempotency-key": idempotencyKey }),
        };
        isFirst = false;
        const url = target.startsWith("/db/") ? stage.urlOf(target) : target;
        const reply = await cluster.send(node, url, { body, headers, signal });
        cluster.note(`  -> ${reply.type === "answer" ? reply.status : reply.type} ${textOf(reply).trim()}`);
        return reply;
      },
      embedded: (application) =>
        cluster.withLibrary(node, (db, timers) =>
          application(isTenant ? db.database(tenant) : db, () => gather((ms) => delay(timers, ms))),
        ),
      joinNeighbors: () => gather((ms) => this.#sim.sleep(ms)),
    };
  }

  /** The next write comes before any check, because it would commit whatever the failed one has left on its connection. */
  async #goOn({ goOn }: Pick<Report, "goOn">): Promise<void> {
    const onStream = await goOn?.(neighborSql("same stream"));
    const next = await this.stage.write(neighborSql("next"));
    for (const verdict of [onStream ?? next, next])
      if (verdict.type !== "done") throw new Violation("the next request works", JSON.stringify(verdict));
  }

  /** Returns the set of statements that is stored. */
  async #checkData(report: Report): Promise<number> {
    const claim = typeof report.claim === "function" ? await report.claim() : report.claim;
    const { queries, virtualQueries, statements } = this.#series.workload;
    const [integrity, ...rows] = await this.stage.read(["PRAGMA integrity_check", ...queries, ...virtualQueries]);
    if (`${integrity}` !== "ok") throw new Violation("the database is intact", `${integrity}`);
    const content = JSON.stringify(rows);
    const stored = this.#expected.contents.findIndex(({ whole }) => whole === content);
    if (stored < 0) throw new Violation("a statement is stored once or not at all", content);
    if (claim.includes(stored)) return stored;
    const claimed = claim.map((set) => shown(set, statements.length)).join(" or ");
    const message = `by the answers, the statements ${claimed} are stored, but the database has ${shown(stored, statements.length)}`;
    throw new Violation("the answer is the truth", message);
  }

  #checkEarlierStatements({ keepsEarlier }: Report, { fault, statementsInTime }: Injection, stored: number): void {
    const earlier = firstOf(statementsInTime);
    if (fault.kind === "time limit" && keepsEarlier && (stored & earlier) !== earlier)
      throw new Violation("statements before a time limit stay committed", `${statementsInTime} had ended in time`);
  }

  async #checkNeighbors(neighbors: readonly Neighbor[], { fault, hasStruckSharedWork }: Injection): Promise<void> {
    const { isTenant } = this.#series;
    if (neighbors.length === 0) return;
    const [inDefault = []] = await this.stage.read([namesSql], false);
    const [inTenant = []] = isTenant ? await this.stage.read([namesSql]) : [];
    for (const neighbor of neighbors) {
      const verdict = await neighbor.verdict;
      const count = [...inDefault, ...inTenant].filter(([name]) => name === neighbor.name).length;
      const message = `${neighbor.name} is stored ${count} times after ${JSON.stringify(verdict)}`;
      if (count !== Number(verdict.type === "done")) throw new Violation("a neighbor's answer is the truth", message);
      if (verdict.type !== "done" && !(isShortage(fault) && hasStruckSharedWork))
        throw new Violation("a neighbor is unharmed", message);
    }
  }

  async #checkChanges(stored: number): Promise<void> {
    const changes = await this.stage.changesThrough("next");
    if (changes === null && this.#series.path.replacesAll) return;
    const replayed = changes === null ? "a reset" : this.#expected.afterChanges(changes);
    const { reported } = present(this.#expected.contents[stored], "every set has its content");
    if (replayed !== reported)
      throw new Violation("the change stream equals the data", `expected ${reported}, found ${replayed}`);
  }

  /** A key is remembered only if a part of its write was applied. Any other retry must run in full. */
  async #retry(stored: number): Promise<void> {
    const { path, workload } = this.#series;
    this.stage.cluster.note("the client retries");
    const report = await path.run(this.#client(new AbortController().signal, null));
    const afterRetry = await this.#checkData(report);
    const count = workload.statements.length;
    const expected = stored !== 0 && path.retry === "key" ? stored : firstOf(count) & ~(report.tooLarge ?? 0);
    if (afterRetry !== expected)
      throw new Violation("a retry applies once", `${shown(stored, count)} has become ${shown(afterRetry, count)}`);
  }
}

/** Runs the series that belongs to a seed. Seeds beyond the last series begin again with the first, at other points of a sample. */
export async function runSeries(seed: number, trace: Trace, { words, pointsEach }: SeriesChoice): Promise<SeedReport> {
  const all = seriesNamed(words);
  const series = present(all[(seed - 1) % all.length], "seeds begin with 1");
  const step = pointsEach === null ? 1 : Math.ceil(series.fault.usualPoints / pointsEach);
  const coverage = new Coverage();
  let n = new Rng(seed, "first point").within(1, step);
  for (let operations = 0; ;) {
    const sim = new Simulation(seed, trace);
    const run = new SeriesRun(sim, series, n, step);
    const report = await reportOf(sim, run);
    operations += run.operations;
    coverage.add([[`fault point: ${series.fault.kind}`, run.operations]]);
    n = run.n;
    if (!run.isComplete && report.violation === null) continue;
    const { violation } = report;
    return { ...report, operations, coverage, violation: violation && withScript(violation, series, run) };
  }
}

function withScript({ property, message }: NonNullable<SeedReport["violation"]>, { name }: Series, run: SeriesRun) {
  const script = run.stage.cluster.script.map((line) => line.replace(/(.)\1{40,}/g, "$1…").slice(0, shownLineLength));
  return { property, message: [`${name}, at point ${run.n}`, ...script, "", message].join("\n") };
}
