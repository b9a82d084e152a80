import { present } from "../../src/core/base/mod.ts";
import type { Rng } from "../support/rng.ts";
import type { Inspector } from "./checks/inspector.ts";
import { ResumedStream } from "./checks/resumed-stream.ts";
import type { DisasterName } from "./disaster-names.ts";
import { watchNodes } from "./harness/node-watch.ts";
import type { HttpRequest } from "./harness/simulated-http.ts";
import type { SimulatedNetwork } from "./harness/simulated-network.ts";
import { type Simulation, Violation } from "./harness/simulation.ts";
import { LostDisk } from "./lost-disk.ts";
import type { Machine } from "./machine.ts";
import { SecondNode } from "./second-node.ts";
import type { Payments } from "./workload/payments.ts";
import { Client, type WorkloadContext } from "./workload/workload-context.ts";

/** The parts of a run that go on after its ordinary faults. */
interface DisasterSite {
  readonly context: WorkloadContext;
  readonly network: SimulatedNetwork;
  readonly inspector: Inspector;
  readonly machines: readonly Machine[];
  readonly payments: Payments;
}

/** A recovery waits up to 30 election timeouts for a silent node. */
const graceTimeouts = 30;
const progressMsMax = 60_000;
/** Numbers of the clients that pay, and of the others. */
const payingFrom = 2_000;
const operatorNumber = 2_010;
const touch = '["UPDATE paid SET epoch = epoch"]';
const encoder = new TextEncoder();

/**
 * The last part of a run: disasters that Raft does not cover, and the operator's documented remedies. They replace committed entries, so
 * the checks of Raft's safety are off, and everything is judged by what clients see.
 */
export class Disasters {
  readonly #site: DisasterSite;
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #client: Client;
  readonly #payers: readonly Client[];
  readonly #stream: ResumedStream;
  readonly #electionMs: number;
  /** The members of the present cluster. */
  #members: readonly Machine[];
  /** The machines whose nodes a supervisor keeps running. */
  readonly #supervised = new Set<Machine>();
  #leader: Machine | null = null;
  #elections = 0;
  #isBusy = false;
  #isStreamAway = false;
  #busyClients = 0;

  constructor(site: DisasterSite) {
    const { context, machines } = site;
    this.#site = site;
    this.#sim = context.sim;
    this.#rng = context.sim.rng("disasters");
    this.#client = new Client(context, operatorNumber);
    this.#payers = [0, 1, 2, 3].map((nth) => new Client(context, payingFrom + nth));
    this.#stream = new ResumedStream(new Client(context, operatorNumber + 1));
    this.#electionMs = 2 * context.options.leaseMs;
    this.#members = machines;
  }

  /** Runs the disasters that the caller asks for, or else one to three that the seed draws. */
  async run(overridden?: readonly DisasterName[]): Promise<void> {
    const rng = this.#rng;
    const draw = () => rng.pick(["recovery", "recovery", "recovery", "restore", "load", "lost receipts"]);
    const names = overridden ?? Array.from({ length: rng.pick([1, 1, 2, 3]) }, draw);
    for (const machine of this.#members) {
      // The earlier checks have subscribed to the running processes.
      machine.node.kill();
      machine.isWatched = false;
      machine.faults.isHeld = true;
      this.#supervised.add(machine);
    }
    this.#watchElections();
    this.#supervise();
    for (const name of names) {
      if (name === "second node" || name === "lost disk") continue;
      this.#startClients();
      await this.#pause(1_500);
      this.#site.payments.proxy.hold();
      await this.#pause(1_000);
      this.#sim.line("sim", `disaster: ${name}`);
      const check = await this.#suffer(name);
      await this.#settle();
      const numbers = await this.#compare();
      check?.(numbers);
    }
    this.#supervised.clear();
    if (overridden?.includes("second node") ?? rng.chance(0.3)) await this.#runSingleNodes("second node");
    if (overridden?.includes("lost disk") ?? rng.chance(0.2)) await this.#runSingleNodes("lost disk");
  }

  /** These come last, because the clients' checks expect a single cluster. */
  async #runSingleNodes(name: "second node" | "lost disk"): Promise<void> {
    const { machines, context } = this.#site;
    const [first, second] = machines;
    if (!context.options.isShipping || first === undefined) return;
    if (name === "second node" && second === undefined) return;
    this.#sim.line("sim", `disaster: ${name}`);
    this.#sim.coverage.hit(`disaster: ${name}`);
    this.#stop(machines);
    if (name === "lost disk") await new LostDisk(this.#sim, first.node).run();
    else await new SecondNode(this.#sim).run(first.node, present(second, "it was checked").node);
  }

  /** Returns a further check of the payments that the cluster has afterwards. */
  async #suffer(
    name: Exclude<DisasterName, "second node" | "lost disk">,
  ): Promise<((numbers: readonly number[]) => void) | undefined> {
    this.#sim.coverage.hit(`disaster: ${name}`);
    switch (name) {
      case "recovery":
        return this.#recover();
      case "restore":
        return void (await this.#restore());
      case "load":
        return void (await this.#load());
      case "lost receipts":
        return void (await this.#loseReceipts());
    }
  }

  // Recoveries with raft/peers.json

  async #recover(): Promise<(numbers: readonly number[]) => void> {
    const rng = this.#rng;
    const held = await this.#diverge();
    // A stream that resumes at once is ahead of the recovered log, which alone causes a reset.
    this.#isStreamAway = rng.chance(0.7);
    for (let isAgain = false; !isAgain || rng.chance(0.2); isAgain = true) {
      if (isAgain) this.#sim.coverage.hit("recovery repeated before its end");
      this.#stop(this.#members);
      this.#site.network.heal();
      this.#force(held);
      for (let left = rng.pick([0, 1, 1, 1, 2, 4]); left > 0; left--) await this.#interrupt();
    }
    await this.#startOneLate();
    return (numbers) => {
      for (const [machine, own] of held) {
        const kept = new Set([...numbers, ...this.#savedBy(machine)]);
        const lost = own.find((number) => !kept.has(number));
        const property = "what a survivor held is in the cluster or in a saved copy";
        this.#site.context.check(lost === undefined, property, `${machine.name} had the payment ${lost}`);
      }
    };
  }

  /** Stops the nodes at different times, after a leader may have been cut off with writes. Returns the payments that each has shown. */
  async #diverge(): Promise<Map<Machine, readonly number[]>> {
    const { network, payments } = this.#site;
    const [rng, leader] = [this.#rng, this.#leader];
    if (leader !== null && this.#members.length > 2 && rng.chance(0.4)) {
      this.#sim.line("sim", `network: ${leader.name} is alone`);
      for (const { name } of this.#members) {
        network.block(leader.name, name);
        network.block(name, leader.name);
      }
      for (let left = rng.pick([1, 30]); left > 0; left--) {
        void this.#post(leader, "/db/execute", touch);
        await this.#sim.sleep(this.#electionMs / 100);
      }
      await this.#sim.sleep(3 * this.#electionMs);
    }
    const held = new Map<Machine, readonly number[]>();
    const last = rng.chance(0.6) ? this.#members.filter((machine) => machine === this.#leader) : [];
    for (const machine of [...rng.shuffled(this.#members.filter((one) => !last.includes(one))), ...last]) {
      // A leader that outlives the others has the only copy of its last entries.
      if (last.includes(machine)) void this.#post(machine, "/db/execute", touch);
      await this.#sim.sleep(30);
      held.set(machine, (await payments.read(this.#client, machine.name, "none")) ?? []);
      this.#stop([machine]);
      await this.#pause(rng.pick([0, 0, 2_000]));
    }
    return held;
  }

  /** Chooses the survivors, and writes the same list to them and to any empty replacements. Removes all others from `held`. */
  #force(held: Map<Machine, readonly number[]>): void {
    const rng = this.#rng;
    const keepsList = rng.chance(0.6);
    const survivorChance = rng.pick([0.3, 0.7, 1]);
    // An empty node that was listed by an interrupted recovery is no survivor.
    const survivors = rng.shuffled([...held.keys()]).filter((_, at) => at === 0 || rng.chance(survivorChance));
    this.#members = this.#members.filter((machine) => survivors.includes(machine) || keepsList || rng.chance(0.3));
    const list = this.#members.map(({ name, node }) => ({ id: name, address: node.raftAddress }));
    for (const machine of held.keys()) if (!survivors.includes(machine)) held.delete(machine);
    for (const machine of this.#members) {
      const { node } = machine;
      if (!survivors.includes(machine)) node.wipe();
      node.moreFlags = [];
      node.disk.put(`${node.dir}/raft/peers.json`, encoder.encode(JSON.stringify(list)));
    }
    this.#site.payments.mayLoseAll();
    const names = (machines: readonly Machine[]): string => machines.map(({ name }) => name).join(" ");
    this.#sim.line("operator", `recovers ${names(this.#members)} from ${names(survivors)}`);
  }

  /** Starts some nodes, and stops all of them in the middle of a disk access, at any time, or soon after an election. */
  async #interrupt(): Promise<void> {
    const [rng, elections] = [this.#rng, this.#elections];
    const startChance = rng.pick([0.6, 1, 1]);
    for (const machine of this.#members.filter(() => rng.chance(startChance))) {
      this.#start(machine);
      const faults = present(machine.node.process, "it was started").faults;
      if (rng.chance(0.2)) Object.assign(faults, { callsUntilStop: rng.below(60), stopLosesPower: rng.chance(0.5) });
    }
    await this.#waitFor(() => this.#elections > elections, rng.pick([1, 5, 15, 15]) * this.#electionMs, 1);
    if (this.#elections > elections) this.#sim.coverage.hit("recovery interrupted after an election");
    await this.#pause(rng.pick([2, 2, 10, 50, 500]));
    this.#stop(this.#members);
  }

  /** Starts all nodes. One of them, preferably the last leader, may come only after the others have stopped waiting for it. */
  async #startOneLate(): Promise<void> {
    const [rng, members, elections] = [this.#rng, this.#members, this.#elections];
    const chosen = members.find((machine) => machine === this.#leader && rng.chance(0.85));
    const late = members.length > 2 && rng.chance(0.75) ? (chosen ?? this.#someone()) : null;
    for (const machine of members) if (machine !== late) this.#start(machine);
    if (late === null) return;
    await this.#waitFor(() => this.#elections > elections, (graceTimeouts + 5) * this.#electionMs);
    if (this.#elections > elections) this.#sim.coverage.hit("survivor late for a recovery");
    await this.#pause(rng.pick([0, 4_000]));
    // Without a leader, the late node can stand for election itself.
    if (rng.chance(0.3)) this.#stop(members);
    for (const machine of members) this.#start(machine);
  }

  #savedBy({ node: { disk, dir } }: Machine): readonly number[] {
    const files = disk.list(dir).filter((name) => /^before-recovery-.*\.sqlite$/.test(name));
    if (files.length > 0) this.#sim.coverage.hit("survivor saved a copy");
    const sql = "SELECT json_group_array(number) FROM paid_rows";
    return files.flatMap((name) => JSON.parse(this.#site.inspector.valueIn(disk.bytes(`${dir}/${name}`), sql)));
  }

  // Restores

  /** Loses all nodes, and makes a new cluster from the backup replica, or with `/boot` from a backup. */
  async #restore(): Promise<void> {
    const backup = this.#site.context.options.isShipping ? null : await this.#backup();
    await this.#pause(1_500);
    this.#stop(this.#members);
    this.#site.payments.mayLoseAll();
    for (const { node } of this.#members) node.wipe();
    // Calls that outlast their retries end with an unknown outcome.
    await this.#sim.sleep(this.#rng.pick([0, 12_000]));
    const first = this.#someone();
    const others = this.#members.filter((machine) => machine !== first).slice(0, 2);
    this.#members = [first, ...others];
    first.node.moreFlags = backup === null ? ["-restore-from=gs://replica/db"] : [];
    this.#start(first);
    if (backup !== null) await this.#insist("the backup is booted", () => this.#post(first, "/boot", backup));
    for (const machine of others) {
      machine.node.moreFlags = [`-join=${first.node.raftAddress}`];
      this.#start(machine);
    }
  }

  async #load(): Promise<void> {
    const backup = await this.#backup();
    await this.#pause(1_000);
    const { payments } = this.#site;
    payments.isBeingReplaced = true;
    await this.#insist("the backup is loaded", () => this.#post(this.#someone(), "/db/load", backup));
    payments.mayLoseAll();
    payments.isBeingReplaced = false;
  }

  async #backup(): Promise<Uint8Array<ArrayBuffer>> {
    let file = new Uint8Array(0);
    await this.#insist("a backup is taken", async () => {
      const reply = await this.#someone().node.request({ method: "GET", target: "/db/backup", waitMsMax: 20_000 });
      if (reply.type === "answer") file = reply.body;
      return reply.type === "answer" && reply.status === 200;
    });
    return file;
  }

  /** Restarts all nodes after a checkpoint, without the receipts that it has saved. */
  async #loseReceipts(): Promise<void> {
    await Promise.all(this.#members.map((machine) => this.#post(machine, "/snapshot", "")));
    this.#stop(this.#members);
    for (const machine of this.#members) {
      machine.node.disk.remove(`${machine.node.dir}/receipts`);
      this.#start(machine);
    }
  }

  // Clients, and the checks after each disaster

  #startClients(): void {
    const { context, payments } = this.#site;
    [this.#isBusy, this.#isStreamAway] = [true, false];
    const repeat = async (client: Client, pauseMsMax: number, act: (client: Client) => Promise<unknown>) => {
      this.#busyClients++;
      while (this.#isBusy) {
        await act(client);
        await this.#sim.sleep(client.rng.random() * pauseMsMax);
      }
      this.#busyClients--;
    };
    for (const payer of this.#payers) void repeat(payer, 1_000, (client) => payments.pay(client));
    const reader = new Client(context, operatorNumber + 2);
    void repeat(reader, 1_000, () => payments.read(reader, reader.anyNode(), "linearizable"));
    void repeat(reader, 200, async () => this.#isStreamAway || this.#stream.follow(reader.anyNode(), 1_500));
  }

  /** Waits until every member serves, lets the proxy and the applications repeat their calls, and stops the clients. */
  async #settle(): Promise<void> {
    const { payments } = this.#site;
    await this.#readAll();
    payments.proxy.release();
    await this.#sim.sleep(2_000);
    this.#isBusy = false;
    const isQuiet = (): boolean => this.#busyClients === 0 && payments.proxy.inFlight === 0;
    await this.#insist("all calls end", async () => isQuiet());
  }

  /** Returns the payments, which must be the same on all members and agree with the change stream. */
  async #compare(): Promise<readonly number[]> {
    const { context } = this.#site;
    // A write that its node has given up may still be committed, but not after a later one.
    await this.#insist("a write succeeds", () => this.#post(this.#someone(), "/db/execute", '["DELETE FROM limbo"]'));
    const [numbers = [], ...others] = await this.#readAll();
    const other = others.find((own) => String(own) !== String(numbers));
    context.check(other === undefined, "nodes that serve together have one history", `found ${numbers} and ${other}`);
    await this.#insist("the stream resumes", () => this.#stream.follow(this.#someone().name, 1_000));
    this.#stream.judge(numbers);
    return numbers;
  }

  async #readAll(): Promise<readonly (readonly number[])[]> {
    const all: (readonly number[])[] = [];
    for (const { name } of this.#members)
      await this.#insist(`${name} serves a linearizable read`, async () => {
        const numbers = await this.#site.payments.read(this.#client, name, "linearizable");
        if (numbers !== null) all.push(numbers);
        return numbers !== null;
      });
    return all;
  }

  // Machines and time

  #watchElections(): void {
    const lastTerms = new WeakMap<object, number>();
    watchNodes((node, _event, effects) => {
      for (const effect of effects) {
        if (effect.type !== "tell-role" || effect.role !== "leader" || lastTerms.get(node) === effect.term) continue;
        lastTerms.set(node, effect.term);
        this.#leader = this.#members.find(({ name }) => this.#sim.running?.name === `${name}/main`) ?? null;
        this.#elections++;
      }
    });
  }

  #supervise(): void {
    for (const { node } of this.#supervised) if (!node.isUp) node.start();
    this.#sim.after(200, () => this.#supervise());
  }

  #start(machine: Machine): void {
    this.#supervised.add(machine);
    if (!machine.node.isUp) machine.node.start();
  }

  #stop(machines: readonly Machine[]): void {
    for (const machine of machines) {
      this.#supervised.delete(machine);
      if (machine.node.isUp && this.#rng.chance(0.5)) machine.node.kill();
      else if (machine.node.isUp) machine.node.powerOff();
    }
  }

  /** Returns whether the request has succeeded. */
  async #post({ node }: Machine, target: string, body: string | Uint8Array<ArrayBuffer>): Promise<boolean> {
    const isText = typeof body === "string";
    const headers = { "content-type": isText ? "application/json" : "application/octet-stream" };
    const request: HttpRequest = { method: "POST", target, headers, waitMsMax: 20_000 };
    const reply = await node.request({ ...request, body: isText ? encoder.encode(body) : body });
    return reply.type === "answer" && reply.status === 200 && !new TextDecoder().decode(reply.body).includes('"error"');
  }

  /** Repeats an attempt until it succeeds, which it must while all members run. */
  async #insist(what: string, attempt: () => Promise<boolean>): Promise<void> {
    const limitMs = progressMsMax + graceTimeouts * this.#electionMs;
    for (const endMs = this.#sim.nowMs + limitMs; !(await attempt()); await this.#sim.sleep(100))
      if (this.#sim.nowMs > endMs)
        throw new Violation("a healthy majority makes progress", `${what} within ${limitMs} ms: it was not`);
  }

  async #waitFor(isSo: () => boolean, msMax: number, stepMs = 50): Promise<void> {
    for (const endMs = this.#sim.nowMs + msMax; !isSo() && this.#sim.nowMs < endMs;) await this.#sim.sleep(stepMs);
  }

  #pause(msMax: number): Promise<void> {
    return this.#sim.sleep(this.#rng.random() * msMax);
  }

  #someone(): Machine {
    return present(this.#members[this.#rng.below(this.#members.length)], "a cluster has members");
  }
}
