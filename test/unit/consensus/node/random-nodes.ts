import { assert, type NodeId, nodeId, Prng } from "../../../../src/core/base/mod.ts";
import type { NodeEffect, NodeOptions } from "../../../../src/core/consensus/node/mod.ts";
import {
  type Configuration,
  configuration,
  type Member,
  noConfiguration,
} from "../../../../src/core/consensus/raft/mod.ts";
import { describeMessage } from "../../../simulation/raft/describe.ts";
import { drawNetworkFaults, drawOptions, type NetworkFaults } from "../../../simulation/raft/network-faults.ts";
import { PostOffice } from "../../../simulation/raft/post-office.ts";
import { Clients } from "./clients.ts";
import { Fleet } from "./fleet.ts";
import { ModelHost } from "./model-host.ts";
import { Promises } from "./promises.ts";

/** Summary of a run. Two runs with the same seed have equal ones. */
export interface RunReport {
  readonly digest: string;
  readonly counts: Promises["counts"];
}

const tickMs = 50;
const progressTicks = 600;

/**
 * A cluster of nodes over modelled storage, with random events and faults from a seed. `run` throws at the first
 * violation.
 */
export class RandomNodes {
  readonly #rng: Prng;
  readonly #networkFaults: NetworkFaults;
  readonly #fleet: Fleet;
  readonly #post: PostOffice;
  readonly #promises = new Promises();
  readonly #clients: Clients;
  readonly #trace: ((line: string) => void) | null;
  /** Configuration with which every first member is founded. Null if the nodes start with it. */
  readonly #founders: Configuration | null;
  /** Percentage of ticks that a node's clock misses. */
  readonly #slowness = new Map<NodeId, number>();
  readonly #outcomeTimeoutMs: number;
  /** A new leader that will fail at this event. */
  #doomed: { readonly host: ModelHost; readonly event: number } | null = null;
  #nowMs = 0;
  #events = 0;
  #digest = 0;
  #calm = false;

  /** `trace` receives one line per event. */
  constructor(seed: number, trace: ((line: string) => void) | null = null) {
    this.#trace = trace;
    this.#rng = new Prng(seed);
    this.#networkFaults = drawNetworkFaults(this.#rng);
    this.#fleet = new Fleet(this.#rng);
    this.#clients = new Clients(this.#rng, this.#fleet, this.#promises, () => this.#nowMs);
    this.#post = new PostOffice(this.#rng, 400);
    const { lost, doubled, overtaking, servers } = this.#networkFaults;
    this.#post.faults = { lost, doubled, overtaking };
    // A short time, so that some writes get an unknown result.
    this.#outcomeTimeoutMs = this.#rng.chance(1, 2) ? 60_000 : 500 + this.#rng.below(3000);
    const first = this.#firstConfiguration();
    this.#founders = this.#rng.chance(1, 3) ? first : null;
    for (let number = 1; number <= servers; number++) {
      const id = nodeId(`n${number}`);
      const isKnown = this.#founders === null && first.members.some((member) => member.id === id);
      this.#fleet.add(
        new ModelHost(this.#drawNode(id), isKnown ? first : noConfiguration, {
          rng: this.#rng,
          nowMs: () => this.#nowMs,
          chainOf: (index) => this.#promises.chainOf(index),
          entry: (entry) => this.#promises.entry(entry),
          post: (letter) => this.#post.post(letter),
          effect: (of, effect) => this.#effect(of, effect),
          holds: (from, { index }) => this.#fleet.get(from)?.node?.canPin(index) === true,
        }),
      );
      this.#slowness.set(id, this.#networkFaults.skewed ? this.#rng.below(90) : 10);
    }
    for (const host of this.#fleet.all) host.start();
  }

  /** Runs for `ticks` ticks with faults, then without any until the cluster has recovered. */
  run(ticks: number): RunReport {
    for (let tick = 0; tick < ticks; tick++) {
      this.#tick();
      this.#fate();
      for (let event = 0; event < this.#networkFaults.eventsPerTick; event++) this.#happen();
    }
    this.#comeRight();
    return { digest: this.#digest.toString(16), counts: this.#promises.counts };
  }

  /** Causes the faults of one tick. */
  #fate(): void {
    const { crash, restart, cut, heal, change, transfer } = this.#networkFaults;
    const strokes: readonly (readonly [number, () => void])[] = [
      [crash, () => this.#crash(this.#fleet.victim(), this.#rng.chance(1, 2))],
      [restart, () => this.#start(this.#fleet.any())],
      [Math.ceil(crash / 4), () => this.#stop(this.#fleet.victim())],
      [cut, () => this.#cut(this.#fleet.victim())],
      [cut, () => this.#pause(this.#fleet.victim())],
      [heal, () => this.#heal()],
      [change, () => this.#clients.change()],
      [transfer, () => this.#clients.transfer()],
      [100, () => this.#clients.found(this.#founders, false)],
    ];
    for (const [chance, happen] of strokes) if (this.#rng.chance(chance, 1000)) happen();
  }

  #happen(): void {
    this.#events++;
    if (this.#doomed?.event === this.#events) this.#strike(this.#doomed.host);
    const draw = this.#rng.below(100);
    if (draw < 4) this.#clients.read();
    else if (draw < 12) this.#clients.write();
    else if (draw < 13) this.#fleet.any().finishFetch(this.#rng.chance(3, 4));
    else if (draw < 15) this.#clients.doSomethingElse();
    else this.#work();
  }

  /** Does one step of ordinary work on a node or in the network. */
  #work(): void {
    const what = this.#rng.below(10);
    const host = this.#fleet.any();
    if (what < 4) this.#deliver();
    else if (host.isPaused) return;
    else if (what < 6) {
      if (!this.#rng.chance(this.#networkFaults.workDelay, 100)) host.storage.work();
    } else if (what < 8) this.#report(host);
    else if (what < 9) {
      if (host.isTurnDue) host.endTurn();
    } else if (!this.#rng.chance(this.#networkFaults.syncDelay, 100)) host.storage.keep(this.#rng.chance(4, 5));
  }

  #report(host: ModelHost): void {
    if (!host.report() && host.isClosed && !host.storage.isBusy) this.#end(host);
  }

  #deliver(): void {
    const letter = this.#post.take();
    if (letter === null) return;
    const { message } = letter;
    this.#mix(`${message.type}${message.from}${message.to}${message.term}`);
    if (this.#trace !== null) this.#trace(`${this.#events} ${describeMessage(message)}`);
    const host = this.#fleet.get(message.to);
    if (host?.isRunning !== true) return;
    host.receive(letter);
    const chances = message.type === "request-vote" ? 100 : 2000;
    if (!this.#calm && this.#rng.chance(this.#networkFaults.amnesia, chances)) this.#crash(host, true);
  }

  #tick(): void {
    this.#nowMs += tickMs;
    for (const host of this.#fleet.all) {
      if (host.isPaused) continue;
      // Clocks run at different rates.
      const misses = !this.#calm && this.#rng.chance(this.#slowness.get(host.id) ?? 0, 100);
      if (!misses && host.isTicking) host.give({ type: "tick" });
      if (this.#rng.chance(1, 4)) host.lookAfter();
    }
  }

  #start(host: ModelHost): void {
    if (host.node !== null) return;
    this.#say(`${host.id} starts`);
    host.start();
  }

  #crash(host: ModelHost, restart: boolean): void {
    if (host.node === null) return;
    this.#say(`${host.id} crashes`);
    host.crash();
    this.#promises.ended(host, false);
    if (this.#rng.chance(1, 2)) this.#post.dropFor(host.id);
    if (restart) this.#start(host);
    // The node's address refuses connections, or did so for a moment.
    for (const other of this.#fleet.all)
      if (this.#rng.chance(1, 2) && other.isRunning) other.give({ type: "peer-gone", id: host.id });
  }

  #stop(host: ModelHost): void {
    if (!host.isRunning || host.isStopping) return;
    this.#say(`${host.id} is to stop`);
    host.isStopping = true;
    this.#clients.leaveMost(host);
    host.give({ type: "stop" });
  }

  /** Ends the process of a node that has closed its log. */
  #end(host: ModelHost): void {
    this.#say(`${host.id} ends`);
    host.crash();
    this.#promises.ended(host, true);
  }

  #strike(host: ModelHost): void {
    const kind = this.#rng.below(4);
    if (kind < 2) this.#crash(host, kind === 0);
    else if (kind === 2) this.#cut(host);
    else this.#pause(host);
  }

  /** Suspends the process. Messages to it are lost. */
  #pause(host: ModelHost): void {
    if (host.node === null) return;
    this.#say(`${host.id} pauses`);
    host.isPaused = true;
  }

  #heal(): void {
    this.#post.heal();
    for (const host of this.#fleet.all) host.isPaused = false;
  }

  /** Partitions the network, with `host` on the first side. Messages are lost in one or both directions. */
  #cut(host: ModelHost): void {
    // Mostly one partition at a time, because with several the cluster makes no progress.
    if (this.#rng.chance(3, 4)) this.#heal();
    const kind = this.#rng.below(4);
    const friends = this.#rng.below(3);
    const inside = this.#fleet.all.filter((one) => one === host || this.#rng.chance(friends, 4));
    this.#say(`cut ${inside.map(({ id }) => id).join(" ")} (${["from", "to", "off", "off"][kind]})`);
    for (const from of inside) {
      for (const to of this.#fleet.all) {
        if (inside.includes(to)) continue;
        if (kind !== 1) this.#post.cut(from.id, to.id);
        if (kind !== 0) this.#post.cut(to.id, from.id);
      }
    }
  }

  /**
   * Checks the recovery after all faults. Within a limited time there is one leader, and all members follow it. A new
   * write is acknowledged and on all disks, and no request is waiting.
   */
  #comeRight(): void {
    this.#calm = true;
    this.#say("calm");
    this.#heal();
    this.#post.faults = { lost: 0, doubled: 0, overtaking: 0 };
    for (let ticks = 0; ticks < progressTicks; ticks++) {
      for (const host of this.#fleet.all) this.#start(host);
      this.#tick();
      this.#clients.found(this.#founders, true);
      this.#settle();
      if (!this.#goesOn()) continue;
      this.#finish();
      return;
    }
    const states = this.#fleet.all.map(({ node }) => `${node?.describe()} ${JSON.stringify(node?.raftStatus)}`);
    assert(false, `no progress in ${progressTicks} ticks of calm:\n${states.join("\n")}`);
  }

  #goesOn(): boolean {
    const leader = this.#fleet.leader();
    if (leader === null || leader.isStopping) return false;
    const { released } = this.#promises.counts;
    this.#clients.writeTo(leader);
    const read = this.#clients.readStrongly(leader);
    this.#settle();
    if (!leader.leads || this.#promises.counts.released === released || this.#promises.open.has(read)) return false;
    // The last commit index arrives with the next tick.
    this.#tick();
    this.#settle();
    const members = leader.node?.raftStatus.latest.configuration.members ?? [];
    return this.#promises.equal(members.flatMap(({ id }) => this.#fleet.get(id) ?? []));
  }

  /** Waits until every request has a result. Then stops all nodes. */
  #finish(): void {
    for (let ticks = 0; ticks < 100 && this.#promises.open.size > 0; ticks++) {
      this.#tick();
      this.#settle();
    }
    for (let looks = 0; looks < 2; looks++) {
      this.#nowMs += 2 * this.#outcomeTimeoutMs;
      for (const host of this.#fleet.all) host.lookAfter();
      this.#settle();
    }
    this.#clients.leaveAll();
    for (const host of this.#fleet.all) {
      this.#stop(host);
      for (let looks = 0; looks < 10 && host.node !== null; looks++) {
        this.#nowMs += 2000;
        host.lookAfter();
        this.#settle();
      }
      assert(host.node === null, `${host.id} does not stop`);
    }
  }

  #settle(): void {
    for (let rounds = 0; rounds < 300; rounds++) {
      let isBusy = false;
      for (const host of this.#fleet.all) {
        for (const pin of [...host.pins.keys()]) host.unpin(pin);
        if (host.isTurnDue) host.endTurn();
        while (host.storage.work()) isBusy = true;
        while (host.report()) isBusy = true;
        while (host.storage.keep(true)) isBusy = true;
        if (host.finishFetch(true)) isBusy = true;
        if (host.isClosed && !host.storage.isBusy) this.#end(host);
      }
      for (let letters = this.#post.waiting; letters > 0; letters--) {
        isBusy = true;
        this.#deliver();
      }
      if (!isBusy) return;
    }
  }

  #effect(host: ModelHost, effect: NodeEffect): void {
    if (this.#trace !== null && effect.type !== "send") this.#trace(`  ${host.id} ${JSON.stringify(effect)}`);
    this.#mix(effect.type);
    this.#promises.effect(host, effect);
    if (effect.type === "tell-role" && effect.role === "leader" && this.#rng.chance(this.#networkFaults.unrest, 100))
      this.#doomed = { host, event: this.#events + 1 + this.#rng.below(80) };
    if (effect.type === "tell-index") this.#clients.readAt(effect.index);
    if (effect.type === "run-read" && this.#rng.chance(1, 4)) host.pin(host.readableIndex);
  }

  #say(line: string): void {
    this.#mix(line);
    if (this.#trace !== null) this.#trace(`${this.#events} ${line}`);
  }

  #mix(text: string): void {
    for (let at = 0; at < text.length; at++)
      this.#digest = Math.imul(this.#digest ^ text.charCodeAt(at), 0x01000193) >>> 0;
  }

  #firstConfiguration(): Configuration {
    const members: Member[] = [];
    for (let number = 1; number <= this.#networkFaults.servers; number++) {
      const voter = number <= this.#networkFaults.voters;
      // Some servers are in no configuration at first.
      if (voter || this.#rng.chance(1, 2)) members.push({ id: nodeId(`n${number}`), address: "", voter });
    }
    const built = configuration(members);
    assert(built.ok, "members differ");
    return built.value;
  }

  /** Returns options with low limits, so that runs reach them. */
  #drawNode(id: NodeId): NodeOptions {
    const rng = this.#rng;
    return {
      raft: drawOptions(rng, id, this.#networkFaults.electionTimeoutTicks),
      writes: {
        groupsInFlightMax: 1 + rng.below(3),
        earlyGroupRequestsMin: 2,
        groupRequestsMax: 1 + rng.below(4),
        groupBytesMax: 500,
        queueRequestsMax: 6,
        queueBytesMax: 1000,
        enqueueTimeoutMs: 200 + rng.below(2000),
        outcomeWaitMsMax: this.#outcomeTimeoutMs,
      },
      checkpoints: { entries: 1 + rng.below(20), logBytes: rng.below(2) * 50, logBytesMax: 50 + rng.below(500) },
    };
  }
}
