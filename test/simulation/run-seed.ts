import { present } from "../../src/core/base/mod.ts";
import { EpochHistory } from "./checks/epoch-history.ts";
import type { Inspector } from "./checks/inspector.ts";
import { LogFollower, type ReceivedEntries } from "./checks/log-follower.ts";
import { QueryHistory } from "./checks/query-history.ts";
import { type Election, RaftSafety } from "./checks/raft-safety.ts";
import { ReplicaCheck } from "./checks/replica-check.ts";
import { RowCopies, sameRows } from "./checks/row-copies.ts";
import { type RowsNode, RowsReader } from "./checks/rows-reader.ts";
import { compareDatabases } from "./checks/same-databases.ts";
import { StreamClients } from "./checks/stream-clients.ts";
import { WatchClients, watchedQueries } from "./checks/watch-clients.ts";
import { WebhookReceiver } from "./checks/webhook-receiver.ts";
import { Disasters } from "./disasters.ts";
import { EdgeRun } from "./edge/edge-run.ts";
import type { Faults } from "./faults.ts";
import { FirstNode } from "./first-node.ts";
import { fillLeader } from "./full-leader.ts";
import { GuestRun } from "./guests/guest-run.ts";
import { TenantRun } from "./guests/tenant-run.ts";
import type { Coverage } from "./harness/coverage.ts";
import { watchNodes } from "./harness/node-watch.ts";
import { watchServers } from "./harness/server-watch.ts";
import { SimulatedNetwork } from "./harness/simulated-network.ts";
import { SimulatedStore } from "./harness/simulated-store.ts";
import { Simulation, Violation } from "./harness/simulation.ts";
import type { Trace } from "./harness/trace.ts";
import { hangDisks } from "./hung-disks.ts";
import { LoadPhases } from "./load-phases.ts";
import { Machine } from "./machine.ts";
import { NetworkFaults } from "./network-faults.ts";
import { restartOffline } from "./offline-restart.ts";
import { Operator } from "./operator.ts";
import { OutboxRun } from "./outbox/outbox-run.ts";
import { suspendSoleVoter } from "./suspension.ts";
import {
  dayMs,
  drawAction,
  drawOptions,
  drawWeights,
  type Overrides,
  type SwarmOptions,
  withDrawnWorkloads,
} from "./swarm.ts";
import { Bank } from "./workload/bank.ts";
import { Bulk } from "./workload/bulk.ts";
import { Cancellations } from "./workload/cancellations.ts";
import { CaptureRequests } from "./workload/capture-requests.ts";
import { Families } from "./workload/families.ts";
import { Images } from "./workload/images.ts";
import { interactiveWorkloads } from "./workload/interactive.ts";
import { Lists } from "./workload/lists.ts";
import { Locks } from "./workload/locks.ts";
import { Marks } from "./workload/marks.ts";
import { Migrations } from "./workload/migrations.ts";
import { OvertakenReads } from "./workload/overtaken-reads.ts";
import { Payments } from "./workload/payments.ts";
import { Queue } from "./workload/queue.ts";
import { Registers } from "./workload/registers.ts";
import { Retries } from "./workload/retries.ts";
import { Rewrites } from "./workload/rewrites.ts";
import { Serving } from "./workload/serving.ts";
import { Tenants } from "./workload/tenants.ts";
import { type Action, Client, type Workload, WorkloadContext } from "./workload/workload-context.ts";

/** The result of a run. */
export interface SeedReport {
  readonly seed: number;
  /** Null if every property held. */
  readonly violation: { readonly property: string; readonly message: string } | null;
  readonly simulatedMs: number;
  readonly operations: number;
  /** Number of committed entries. */
  readonly entries: number;
  readonly digest: string;
  readonly coverage: Coverage;
}

/** Without faults, each of these steps takes much less. */
const setupMsMax = 60_000;
const drainMsMax = 120_000;
const stopMsMax = 60_000;
const answerMsMax = 30_000;
const convergeMsMax = 60_000;
const watchMsMax = 300_000;
const disastersMsMax = 3_600_000;
/** Number of daily restarts, and how long the nodes idle before each job. */
const days = 5;
const idleMs = 10_000;
/** Probability that the disks of a cluster fill up after the faults. */
const fullLeaderChance = 0.5;
const offlineRestartChance = 0.4;
/** Number of reads that go through the log beside other writes. */
const strongReads = 8;
/** With so few clients and readers, no queue may grow further. */
const messagesMax = 400;
/** Number of clients that use a leader which is cut off, and the number of the first one. */
const rushClients = 4;
const rushedFrom = 100;
/** Number of the first client that runs a loop of a workload. */
const loopingFrom = 70;
/** Most unsent bytes of one connection. A Raft link takes one more message of about 4 MiB at 16 MiB, and the network may duplicate it. */
const unsentBytesMax = (16 + 2 * 4.25) * 1024 * 1024;

/** Runs one seed from the first start of its nodes to their last stop. */
export async function runSeed(
  seed: number,
  trace: Trace,
  inspector: Inspector,
  overrides: Overrides = { voters: null, replicas: null },
): Promise<SeedReport> {
  const sim = new Simulation(seed, trace);
  if (overrides.hasGuests === true) return reportOf(sim, new GuestRun(sim, inspector));
  if (overrides.hasOutboxes === true) return reportOf(sim, new OutboxRun(sim, inspector));
  if (overrides.hasTenantGuests === true) return reportOf(sim, new TenantRun(sim, inspector));
  const run =
    overrides.hasSlowLinks === true
      ? new EdgeRun(sim, inspector)
      : new Run(sim, inspector, withDrawnWorkloads(sim.rng("workloads"), overrides));
  return reportOf(sim, run);
}

/** Lets a run live until its end or its first violation. */
export async function reportOf(
  sim: Simulation,
  run: Pick<Run, "live" | "close" | "operations" | "entries">,
): Promise<SeedReport> {
  let violation: SeedReport["violation"] = null;
  try {
    await run.live();
  } catch (error) {
    const { property, message } =
      error instanceof Violation
        ? error
        : {
            property: "nothing unforeseen happens",
            message: error instanceof Error ? (error.stack ?? "") : `${error}`,
          };
    violation = { property, message };
    sim.line("checker", `VIOLATION: ${property}: ${message}`);
  }
  run.close();
  const { seed, trace, nowMs: simulatedMs, coverage } = sim;
  const { operations, entries } = run;
  return { seed, violation, simulatedMs, operations, entries, digest: trace.digest(), coverage };
}

class Run {
  readonly #sim: Simulation;
  readonly #options: SwarmOptions;
  readonly #network: SimulatedNetwork;
  readonly #store: SimulatedStore;
  /** Null: nothing is shipped. */
  readonly #replica: ReplicaCheck | null;
  readonly #loadPhases: LoadPhases;
  readonly #copies: RowCopies;
  readonly #safety: RaftSafety;
  readonly #context: WorkloadContext;
  readonly #machines: readonly Machine[];
  readonly #followers: ReadonlyMap<string, LogFollower>;
  readonly #captureRequests: CaptureRequests;
  readonly #rowsReader: RowsReader;
  readonly #operator: Operator;
  readonly #networkFaults: NetworkFaults;
  readonly #epochs = new EpochHistory();
  readonly #registers: Registers;
  readonly #marks: Marks;
  readonly #images: Images;
  readonly #tenants: Tenants;
  readonly #payments: Payments;
  readonly #inspector: Inspector;
  readonly #overrides: Overrides;
  readonly #workloads: readonly Workload[];
  readonly #streamClients: StreamClients;
  readonly #watchClients: WatchClients;
  readonly #webhook: WebhookReceiver;
  readonly #received: ReceivedEntries = new Map();
  readonly #audits: readonly string[];
  readonly #actions: readonly Action[];
  readonly #weights: ReadonlyMap<string, number>;
  /** Number of clients that watch queries. */
  readonly #watchers: number;
  /** Number of clients that follow row changes. */
  readonly #streamers: number;
  operations = 0;
  /** Until then, row changes are recorded and read. */
  #isAllWritten = false;
  #clientsLeft = 0;
  #clientsRushed = 0;

  constructor(sim: Simulation, inspector: Inspector, overrides: Overrides) {
    this.#sim = sim;
    this.#inspector = inspector;
    this.#overrides = overrides;
    const rng = sim.rng("options");
    const others = {
      shipping: sim.rng("shipping options"),
      transactions: sim.rng("transaction options"),
      serving: sim.rng("serving options"),
      longWrites: sim.rng("options of long writes"),
    };
    const options = drawOptions(rng, others, overrides);
    this.#options = options;
    this.#network = new SimulatedNetwork(sim, options.link);
    const queries = new QueryHistory(inspector.sqlite, watchedQueries);
    this.#copies = new RowCopies(inspector.sqlite, sim, queries);
    this.#safety = new RaftSafety(sim, inspector.hasher, this.#copies);
    const loadPhases = new LoadPhases(sim, options.tempo);
    this.#loadPhases = loadPhases;
    this.#store = new SimulatedStore(sim, options.store);
    const site = {
      sim,
      loadPhases,
      network: this.#network,
      store: this.#store,
      inspector,
      safety: this.#safety,
      audits: () => this.#audits,
    };
    this.#machines = options.nodes.map((node, at) => {
      const hasRightClock = options.hasOneWrongClock && at > 0;
      return new Machine(site, node, hasRightClock ? { ...options.faults, clockMs: null } : options.faults);
    });
    this.#operator = new Operator(sim, loadPhases, this.#machines, this.#safety, options.topology, options.operator);
    this.#networkFaults = new NetworkFaults(
      sim,
      loadPhases,
      this.#network,
      this.#machines,
      this.#safety,
      options.networkFaults,
      (name) => this.#rush(name),
    );
    watchNodes((node, event, effects) => {
      const name = present(sim.running, "a node's machine runs in a thread").name.replace("/main", "");
      this.#safety.stepped(name, node, event, effects);
      if (this.#safety.isLeader(name) && effects.some(({ type }) => type === "commit"))
        this.#machines.find((machine) => machine.name === name)?.faults.committed();
    });
    const received = this.#received;
    this.#replica = options.isShipping ? new ReplicaCheck(this.#store, inspector.hasher, received, this.#safety) : null;
    this.#followers = new Map(
      this.#machines.map(({ name }) => [name, new LogFollower(sim, inspector.hasher, this.#safety, name, received)]),
    );
    this.#captureRequests = new CaptureRequests(sim, (since) => this.#safety.changesRecorded(since));
    const processes = new Map<string, RowsNode>();
    this.#rowsReader = new RowsReader(sim, this.#safety, processes, (name) => this.#tenants.doomed.has(name));
    watchServers((server) => {
      const thread = present(sim.running, "a node starts in a thread");
      const name = thread.name.replace("/main", "");
      this.#followers.get(name)?.follow(server, thread);
      this.#replica?.watchLog(sim, name, server.committedLog);
      this.#captureRequests.started(server.settings, thread);
      processes.set(name, { name, thread, rowChanges: server.rowChanges, settings: server.settings });
    });
    const context = this.#makeContext();
    this.#context = context;
    this.#streamClients = new StreamClients(context, this.#safety);
    this.#watchClients = new WatchClients(context, queries);
    const { uses = [] } = overrides;
    this.#watchers = sim.rng("clients of live queries").pick(uses.includes("live queries") ? [3] : [0, 0, 1, 3]);
    this.#streamers = sim.rng("clients of streams").pick(uses.includes("streams") ? [3] : [0, 0, 1, 3]);
    this.#webhook = new WebhookReceiver(context);
    this.#store.hook = (body) => this.#webhook.received(body);
    this.#marks = new Marks(context, this.#epochs);
    this.#registers = new Registers(context);
    this.#payments = new Payments(context);
    const content: Workload[] = [
      this.#marks,
      this.#registers,
      new Lists(context),
      new Bank(context, this.#marks),
      new Families(context, this.#marks),
      new Bulk(context, this.#marks),
      new Queue(context),
      this.#payments,
      ...interactiveWorkloads(context),
      ...(this.#options.nodes.every(({ flags }) => flags.includes("-http-threads=0")) ? [] : [new Serving(context)]),
    ];
    this.#audits = content.flatMap(({ audits }) => audits);
    this.#images = new Images(context, inspector, this.#epochs, {
      setup: (epoch) => content.flatMap((workload) => workload.setup(epoch)),
      audits: this.#audits,
      loaded: (epoch, span, by) => this.#registers.loaded(epoch, span, by),
    });
    const tenantCounts = uses.includes("named databases") ? ([2, 3, 5] as const) : ([0, 0, 0, 2, 3, 5] as const);
    const tenantCount = uses.includes("rewrites") ? 0 : sim.rng("named databases").pick<number>(tenantCounts);
    this.#tenants = new Tenants(context, inspector, tenantCount);
    const overridden = [
      ...(uses.includes("overtaken reads") ? [new OvertakenReads(context)] : []),
      ...(uses.includes("idempotency keys") ? [new Retries(context, tenantCount > 0)] : []),
      ...(uses.includes("rewrites") ? [new Rewrites(context)] : []),
      ...(uses.includes("leases") ? [new Locks(context)] : []),
      ...(uses.includes("migrations") ? [new Migrations(context, this.#payments)] : []),
      ...(uses.includes("cancellations") ? [new Cancellations(context)] : []),
    ];
    this.#workloads = [...content, this.#images, this.#tenants, ...overridden];
    this.#actions = this.#workloads.flatMap(({ actions }) => actions);
    this.#weights = drawWeights(rng, this.#actions, overrides);
  }

  get entries(): number {
    return this.#safety.commitIndex;
  }

  async live(): Promise<void> {
    this.#tellOptions();
    if (this.#options.steadySkewMs !== 0) this.#machines[0]?.node.shiftClock(this.#options.steadySkewMs);
    this.#operator.form();
    this.#networkFaults.disturbForming(this.#options.formingFaults);
    await this.#until("the cluster is formed", setupMsMax, () => this.#operator.isFormed());
    await this.#do("the database is set up", setupMsMax, null, (client) => this.#setUp(client));
    for (const workload of this.#workloads)
      if (workload.beforeFaults !== undefined)
        await this.#do("named databases are set up", setupMsMax, null, workload.beforeFaults.bind(workload));
    await this.#sufferFaults();
    await this.#until("the operator is done", setupMsMax, () => this.#operator.isIdle);
    await this.#do("marks are written in a row", setupMsMax, null, (client) => this.#writeInARow(client));
    await this.#fillDisks();
    await this.#do("hung disks are dealt with", watchMsMax, null, () =>
      hangDisks(
        this.#context,
        this.#safety,
        this.#machines,
        () => this.#hasConverged(),
        this.#overrides.hangsAfterSmallWrites,
      ),
    );
    await this.#suspendSoleVoter();
    await this.#restartOffline();
    this.#captureRequests.end();
    this.#isAllWritten = true;
    if (this.#watchers > 0)
      await this.#do("live results are the final ones", watchMsMax, null, (client) =>
        this.#watchClients.settle(client, (writing) => this.#marks.single(writing)),
      );
    await this.#compareAcrossRestart(await this.#settle());
    for (const workload of this.#workloads) workload.judge();
    this.#streamClients.judge(this.#received);
    const lostBefore = Math.max(...this.#machines.map(({ node }) => node.changesLostBefore));
    this.#webhook.judge(this.#streamClients.commits, lostBefore);
    await this.#judgeReplica();
    this.#judgeBounds();
    await (this.#options.restartsDaily ? this.#restartDaily() : this.#sufferDisasters());
  }

  /** The life of a device with a daily job: it starts, idles, writes once, and is stopped or killed. */
  async #restartDaily(): Promise<void> {
    const pass = (ms: number) => this.#sim.run(() => false, this.#sim.nowMs + ms);
    for (let day = 0; day < days; day++) {
      await this.#do("the daily job has run", answerMsMax, null, async (client) => {
        const reply = await client.statements("execute", [[`CREATE TABLE IF NOT EXISTS day${day} (a)`]]);
        return reply.outcome === "done";
      });
      if (day % 2 === 0) await this.#stop();
      for (const { node, faults } of this.#machines) {
        faults.isHeld = true;
        if (node.isUp) node.kill();
      }
      await pass(dayMs);
      this.#start();
      await this.#settle();
      await pass(idleMs);
    }
    // The day's snapshot may have been stored just now, and the files that it supersedes are removed only afterwards.
    await pass(idleMs);
    await this.#judgeReplica();
    this.#replica?.judgeDailySize();
    this.#sim.coverage.hit("replica bounded after daily restarts");
  }

  async #judgeReplica(): Promise<void> {
    const suspensions = this.#machines.map(({ faults }) => faults.suspensions);
    await this.#replica?.judge(this.#sim, this.#options, suspensions);
  }

  /** Begins a new cluster, which a backup replica of the old one would prevent. */
  async #loseFirstDisk(): Promise<void> {
    const [first, second, third] = this.#machines;
    if (this.#options.isShipping || first === undefined || second === undefined || third === undefined) return;
    if (!this.#sim.rng("first disk").chance(0.5)) return;
    for (const { node } of this.#machines) if (node.isUp) node.kill();
    await new FirstNode(this.#sim).run(first, second, third);
  }

  async #sufferDisasters(): Promise<void> {
    watchServers(null);
    this.#store.hook = () => undefined;
    this.#store.isWriteOnce = false;
    const parts = {
      context: this.#context,
      network: this.#network,
      machines: this.#machines,
      payments: this.#payments,
    };
    const disasters = new Disasters({ ...parts, inspector: this.#inspector });
    await this.#do("the disasters are over", disastersMsMax, null, async () => {
      await disasters.run(this.#overrides.disasters);
      await this.#loseFirstDisk();
      return true;
    });
  }

  close(): void {
    watchNodes(null);
    watchServers(null);
    for (const { node, faults } of this.#machines) {
      faults.isHeld = true;
      if (node.isUp) node.kill();
    }
    this.#copies.close();
  }

  #tellOptions(): void {
    const { nodes, ...rest } = this.#options;
    const weights = Object.fromEntries(this.#weights);
    for (const { name, flags, ...node } of nodes)
      this.#sim.line("sim", `${name}: ${flags.join(" ")} ${JSON.stringify(node)}`);
    this.#sim.line("sim", `seed ${this.#sim.seed}: ${JSON.stringify({ ...rest, weights })}`);
  }

  #makeContext(): WorkloadContext {
    const byName = new Map(this.#machines.map((machine) => [machine.name, machine]));
    const machineOf = (name: string): Machine => present(byName.get(name), "clients ask nodes that there are");
    const site = {
      names: [...byName.keys()],
      request: (name: string, request: Parameters<Machine["node"]["request"]>[0]) =>
        machineOf(name).node.request(request),
      processName: (name: string) => machineOf(name).node.processName,
      isNewestAt: (name: string, calledMs: number, returnedMs: number) => this.#isNewestAt(name, calledMs, returnedMs),
      leader: () => this.#lastElectionOf(this.#safety.leader),
      leadsAgain: (election: Election) => this.#lastElectionOf(election.name) !== election,
      isolateLeader: () => this.#networkFaults.isolateLeader(),
      isolateFor: (name: string, ms: number) => this.#networkFaults.isolateFor(name, ms),
    };
    const leaderFaults = (): Faults =>
      (this.#machines.find(({ name }) => name === this.#safety.leader) ?? machineOf("n1")).faults;
    return new WorkloadContext(this.#sim, site, this.#options, leaderFaults);
  }

  #lastElectionOf(leader: string | null): Election | null {
    return this.#safety.elections.findLast(({ name }) => name === leader) ?? null;
  }

  /**
   * Returns whether a read had to be the newest. A leader answers weak reads on its own, and may do so until the end of
   * its lease after another one was elected. Delayed messages and pauses of its clock prolong that.
   */
  #isNewestAt(name: string, calledMs: number, returnedMs: number): boolean {
    if (!this.#safety.isLeader(name)) return false;
    const others = this.#safety.elections.filter((election) => election.timeMs <= returnedMs && election.name !== name);
    const own = this.#safety.elections.filter((election) => election.timeMs <= returnedMs && election.name === name);
    const lastOwn = own.at(-1);
    const lastOther = others.at(-1);
    const term = lastOwn?.term ?? 0;
    const newer = others.find((election) => election.term > term);
    if (newer === undefined) return lastOther === undefined || lastOther.timeMs < calledMs;
    const pauseMs = Math.max(...this.#machines.map(({ faults }) => faults.pauseMostMs));
    const boundMs = this.#options.leaseMs * 1.5 + 200 + pauseMs + this.#network.delayMostMs;
    this.#context.check(
      !this.#machines.some((machine) => machine.name === name) ||
        calledMs - newer.timeMs <= boundMs ||
        lastOwn === undefined,
      "a deposed leader answers no weak reads once its lease is over",
      `${name}, last elected in term ${term}, answered; ${newer.name} has led term ${newer.term} for ${Math.round(calledMs - newer.timeMs)} ms, the lease allows ${Math.round(boundMs)} ms`,
    );
    return false;
  }

  /** Waits until all nodes run, agree and show all data. Returns the commit index on which they agreed. */
  async #settle(): Promise<number> {
    const client = new Client(this.#context, 0);
    await this.#do("the cluster takes requests again", answerMsMax, client, (asking) => this.#setRight(asking));
    for (const { name } of this.#machines)
      await this.#do(`what ${name} has queued is written`, answerMsMax, client, (asking) =>
        this.#tenants.outwaitQueues(asking, name),
      );
    await this.#until("all nodes have everything that is committed", convergeMsMax, () => this.#hasConverged());
    const { commitIndex } = this.#safety;
    const followers = [...this.#followers.values()];
    await this.#until("followers have everything that is committed", convergeMsMax, () =>
      followers.every((follower) => follower.hasReceived(commitIndex)),
    );
    for (const follower of followers) follower.finish();
    await this.#until("followers have copied the database", convergeMsMax, () =>
      followers.every((follower) => follower.hasCopied),
    );
    for (const follower of followers) follower.isFinishing = false;
    await this.#until("all row changes can be read", convergeMsMax, () => this.#rowsReader.hasRead(commitIndex));
    const checksum = followers[0]?.checksum ?? 0n;
    await this.#until(
      "the replica has everything that is committed",
      convergeMsMax,
      () => this.#replica?.isAt(checksum, commitIndex) ?? true,
    );
    if (this.#options.hasWebhook)
      await this.#do("the webhook has everything", convergeMsMax, client, (asking) => this.#hasWebhookAll(asking));
    this.#context.isQuiet = true;
    for (const { name } of this.#machines) {
      await this.#do(`${name} takes requests again`, answerMsMax, client, (asking) => {
        asking.tempDir = name;
        return this.#look(asking);
      });
    }
    this.#context.isQuiet = false;
    return commitIndex;
  }

  /** Writes in a row, first alone, so that the leader's main thread does it, then beside entries without changes. */
  async #writeInARow(client: Client): Promise<boolean> {
    if (!(await this.#setRight(client))) return false;
    for (const workload of this.#workloads) await workload.afterFaults?.(client);
    await this.#marks.inARow(client);
    if (this.#machines.length > 1) await Promise.all([this.#marks.inARow(client), this.#readInARow()]);
    return true;
  }

  async #fillDisks(): Promise<void> {
    const voters = this.#machines.filter((machine) => this.#operator.isVoter(machine));
    if (voters.length < 3 || !this.#sim.rng("full leader").chance(fullLeaderChance)) return;
    // A leader that is still stopping would hand over, whatever the disks do.
    const isCalm = (): boolean => this.#hasConverged() && !this.#machines.some(({ node }) => node.isStopping);
    await this.#until("all nodes have everything that is committed", convergeMsMax, isCalm);
    await this.#do("full disks are dealt with", watchMsMax, null, async () => {
      await fillLeader(this.#context, this.#safety, this.#machines);
      return true;
    });
  }

  async #restartOffline(): Promise<void> {
    if (this.#machines.length === 1 || !this.#sim.rng("whether to restart offline").chance(offlineRestartChance))
      return;
    await this.#do("a node has restarted offline", watchMsMax, null, async () => {
      if (!this.#hasConverged() || this.#machines.some(({ node }) => node.isStopping)) return false;
      await restartOffline(this.#context, this.#safety, this.#network, this.#machines);
      return true;
    });
  }

  async #suspendSoleVoter(): Promise<void> {
    const { isShipping, steadySkewMs, faults } = this.#options;
    const [voter, another] = this.#machines.filter((machine) => this.#operator.isVoter(machine));
    // Nothing is promised about dates if the suspended clock is not the only wrong one.
    const mayHaveTwoWrong = this.#machines.length > 1 && (faults.clockMs !== null || steadySkewMs !== 0);
    if (!isShipping || voter === undefined || another !== undefined || mayHaveTwoWrong) return;
    if (!this.#overrides.uses?.includes("suspension") && this.#sim.rng("whether to suspend").chance(0.5)) return;
    await this.#do("the suspended voter has resumed", watchMsMax, null, async (client) => {
      if (!this.#hasConverged() || voter.node.isStopping) return false;
      await suspendSoleVoter(this.#context, voter, this.#store, () => this.#marks.single(client));
      return true;
    });
  }

  async #readInARow(): Promise<void> {
    const client = new Client(this.#context, 0);
    for (let left = strongReads; left > 0; left--) await client.statements("query", [["SELECT 1"]], "level=strong");
  }

  /** Writes once, so that there is a leader and the end of the log is committed. */
  async #setRight(client: Client): Promise<boolean> {
    client.tempDir = null;
    const reply = await client.statements("execute", [["DELETE FROM limbo"]]);
    return reply.outcome === "done";
  }

  async #hasWebhookAll(client: Client): Promise<boolean> {
    const leader = this.#safety.leader ?? this.#machines[0]?.name;
    const reply = await client.send({ method: "GET", target: "/status?key=cdc" }, leader);
    const text = reply.type === "answer" ? new TextDecoder().decode(reply.body) : "";
    return text.includes('"is_leader":true') && text.includes('"length":0');
  }

  #standings(): string {
    return this.#machines
      .map(({ name, node }) => `${name} ${node.isUp ? this.#safety.describe(name) : "is down"}`)
      .join(", ");
  }

  #hasConverged(): boolean {
    const { leader } = this.#safety;
    if (leader === null && this.#machines.length > 1) return false;
    return this.#machines.every(
      ({ name, node }) =>
        node.isUp &&
        node.hasOpened &&
        this.#safety.commitIndexOf(name) === this.#safety.commitIndex &&
        this.#safety.lastIndexOf(name) === this.#safety.commitIndex,
    );
  }

  #judgeBounds(): void {
    const waiting = Math.max(...this.#machines.map(({ node }) => node.waitingMost));
    this.#context.check(waiting <= messagesMax, "queues are bounded", `${waiting} messages waited`);
    const { unsentMost } = this.#network;
    this.#context.check(unsentMost <= unsentBytesMax, "queues are bounded", `${unsentMost} bytes waited to be sent`);
  }

  #endFaults(): void {
    this.#networkFaults.end();
    this.#operator.end();
    this.#store.endFaults();
    for (const { faults, node } of this.#machines) {
      faults.end();
      if (!node.isUp) faults.restartLater();
    }
  }

  /** Runs clients during the faults. */
  async #sufferFaults(): Promise<void> {
    const { clients, durationMs } = this.#options;
    this.#loadPhases.start();
    for (const { faults } of this.#machines) faults.start();
    this.#networkFaults.start();
    this.#operator.start();
    this.#disturbStore();
    const endMs = this.#sim.nowMs + this.#loadPhases.delay(durationMs);
    this.#clientsLeft = clients;
    for (let number = 1; number <= clients; number++) this.#work(new Client(this.#context, number), endMs);
    for (const [at, round] of this.#workloads.flatMap(({ loops = [] }) => loops).entries())
      void this.#loop(new Client(this.#context, loopingFrom + at), round, endMs);
    const isOver = (): boolean => this.#clientsLeft === 0;
    this.#streamClients.start(this.#streamers, () => this.#isAllWritten);
    this.#watchClients.start(this.#watchers, isOver);
    if (await this.#sim.run(() => isOver() || this.#sim.nowMs >= endMs, endMs + drainMsMax)) {
      this.#endFaults();
      if (await this.#sim.run(isOver, endMs + drainMsMax)) return;
    }
    throw new Violation("every request is answered", `after ${drainMsMax} ms some of ${clients} clients still wait`);
  }

  /** Lets the store be away from time to time, until the faults end. */
  async #disturbStore(): Promise<void> {
    const { storeAwayMs, isShipping } = this.#options;
    const rng = this.#sim.rng("absences of the store");
    while (isShipping && storeAwayMs !== null) {
      await this.#sim.sleep(this.#loadPhases.delay(2 * rng.random() * storeAwayMs));
      if (this.#store.areFaultsOver) return;
      this.#store.leave(rng.random() * storeAwayMs);
    }
  }

  async #work(client: Client, endMs: number): Promise<void> {
    const { thinkMs, operationsMax, restChance, restMs } = this.#options;
    while (this.#sim.nowMs < endMs && this.operations < operationsMax) {
      // Usually a client waits while every node is down. Sometimes it tries and must get an error.
      if (!this.#machines.some(({ node }) => node.isUp && node.hasOpened) && !client.rng.chance(0.05)) {
        await this.#sim.sleep(10 + client.rng.random() * 50);
        continue;
      }
      this.operations++;
      const action = drawAction(client.rng, this.#actions, this.#weights);
      this.#sim.detail(client.name, action.name);
      await action.run(client);
      const restsMs = client.rng.chance(restChance) ? client.rng.random() * restMs : 0;
      const leftMs = Math.max(0, endMs - this.#sim.nowMs);
      await this.#sim.sleep(Math.min(leftMs, this.#loadPhases.delay(client.rng.random() * thinkMs + restsMs)));
    }
    this.#clientsLeft--;
  }

  async #loop(client: Client, round: (client: Client) => Promise<void>, endMs: number): Promise<void> {
    this.#clientsLeft++;
    while (this.#sim.nowMs < endMs) {
      await round(client);
      await this.#sim.sleep(Math.min(Math.max(0, endMs - this.#sim.nowMs), this.#loadPhases.delay(1)));
    }
    this.#clientsLeft--;
  }

  /** Sends requests to a leader that is cut off and has not noticed. The others decide about its entries. */
  #rush(name: string): void {
    for (let nth = 0; nth < rushClients; nth++) {
      const client = new Client(this.#context, rushedFrom + this.#clientsRushed++);
      client.tempDir = name;
      this.#clientsLeft++;
      const act = async (): Promise<void> => {
        await this.#sim.sleep(client.rng.random() * this.#options.leaseMs);
        this.operations++;
        await drawAction(client.rng, this.#actions, this.#weights).run(client);
        this.#clientsLeft--;
      };
      void act();
    }
  }

  async #setUp(client: Client): Promise<boolean> {
    if (this.#options.sendsForeignKeysPragma) {
      const { outcome } = await client.statements("execute", [["PRAGMA foreign_keys=ON"]]);
      if (outcome !== "done") return false;
    }
    const calledAt = this.#context.tick();
    const sql = this.#workloads.flatMap((workload) => workload.setup(0));
    const reply = await client.statements(
      "execute",
      sql.map((text) => [text]),
      "transaction",
    );
    if (reply.outcome !== "done") return false;
    const wrong = reply.results.find(({ error }) => error !== undefined)?.error ?? null;
    // An earlier attempt with an unknown outcome has succeeded.
    const isDone = wrong === null || wrong.includes("already exists");
    this.#context.check(isDone, "statements that can work do", wrong ?? "");
    this.#epochs.loaded(0, { calledAt, returnedAt: this.#context.tick() });
    return true;
  }

  /** Checks that all data is there and in order. */
  async #look(client: Client): Promise<boolean> {
    for (const look of [
      () => this.#marks.scan(client),
      () => this.#images.audit(client),
      () => this.#images.integrity(client),
      ...this.#workloads.flatMap((workload) => workload.look?.bind(workload, client) ?? []),
    ])
      if (!(await look())) return false;
    return true;
  }

  /** Repeats a client's action until it succeeds. That must not take long. */
  async #do(
    what: string,
    msMax: number,
    by: Client | null,
    attempt: (client: Client) => Promise<boolean>,
  ): Promise<void> {
    const client = by ?? new Client(this.#context, 0);
    let isDone = false;
    const work = async (): Promise<void> => {
      while (!isDone) {
        isDone = await attempt(client);
        if (!isDone) await this.#sim.sleep(50);
      }
    };
    void work();
    await this.#until(what, msMax, () => isDone);
  }

  /** Waits for a condition that must soon become true by itself. */
  async #until(what: string, msMax: number, isSo: () => boolean): Promise<void> {
    if (!(await this.#sim.run(isSo, this.#sim.nowMs + msMax)))
      throw new Violation(
        "once faults stop there is progress",
        `${what} within ${msMax} ms: it was not. ${this.#standings()}`,
      );
    this.#sim.line("sim", what);
  }

  /**
   * Stops all nodes, compares their databases, and restarts them. A background write after `settledIndex` may reach only some nodes before
   * they stop, so the comparison is retried if they stopped at different entries.
   */
  async #compareAcrossRestart(settledIndex: number, attemptsLeft = 3): Promise<void> {
    await this.#stop();
    // A node whose disk had failed may have less data.
    const sound = this.#machines.filter(({ stored, faults }) => stored !== null || !faults.hasExcuse);
    const difference = compareDatabases(sound, settledIndex);
    if (difference !== null && !(difference.mayBeLag && attemptsLeft > 1))
      throw new Violation("databases are the same, byte by byte", difference.message);
    this.#start();
    const laterIndex = await this.#settle();
    if (difference !== null) await this.#compareAcrossRestart(laterIndex, attemptsLeft - 1);
  }

  #start(): void {
    for (const { node, faults } of this.#machines) {
      faults.isHeld = false;
      node.start();
    }
  }

  async #stop(): Promise<void> {
    for (const machine of this.#machines) {
      machine.faults.isHeld = true;
      machine.stored = null;
      machine.node.terminate();
      if (this.#sim.rng(`stop ${machine.name}`).chance(0.3))
        await this.#sim.run(() => !machine.node.isUp, this.#sim.nowMs + stopMsMax);
    }
    const areDown = (): boolean => this.#machines.every(({ node }) => !node.isUp);
    if (!(await this.#sim.run(areDown, this.#sim.nowMs + stopMsMax)))
      throw new Violation("a stop comes to an end", `SIGTERM, and after ${stopMsMax} ms it still runs`);
    const difference = this.#copies.compare();
    if (difference !== null) throw new Violation(sameRows, difference);
  }
}
