import { assert, logIndex, type NodeId, nodeId, Prng, type RequestId, requestId } from "../../../src/core/base/mod.ts";
import {
  type Configuration,
  type ConfigurationChange,
  configuration,
  isOtherDataDir,
  type Member,
  noConfiguration,
  type RaftOutput,
  type ReadRequester,
  votersOf,
} from "../../../src/core/consensus/raft/mod.ts";
import { configurationAt, lastOfLog } from "./model-log.ts";
import { drawNetworkFaults, drawOptions, type NetworkFaults } from "./network-faults.ts";
import { PostOffice } from "./post-office.ts";
import { Safety } from "./safety.ts";
import { type Letter, SimulatedNode } from "./simulated-node.ts";

/** The summary of a run. Two runs of one seed have the same. */
export interface RunReport {
  readonly seed: number;
  readonly digest: string;
  readonly counts: Safety["counts"];
}

const progressTicks = 600;
/** Most requests for a read index in transit. The oldest are lost first. */
const questionsMax = 8;

/** A server's request for a read index to another one. */
interface Question {
  readonly node: SimulatedNode;
  readonly request: RequestId;
  readonly requester: ReadRequester;
  readonly dataDirId: string;
}

/** A cluster of Rafts with the events of a seed. `run` throws at the first broken property. */
export class RandomCluster {
  readonly #seed: number;
  readonly #rng: Prng;
  readonly #networkFaults: NetworkFaults;
  readonly #nodes = new Map<NodeId, SimulatedNode>();
  readonly #post: PostOffice;
  readonly #safety: Safety;
  readonly #trace: ((line: string) => void) | null;
  readonly #transfers = new Set<RequestId>();
  readonly #questions: Question[] = [];
  /** Probability in a hundred that a node's clock misses a tick. */
  readonly #slowness = new Map<NodeId, number>();
  /** A node that is cut off while its clock stands still, so that it does not notice. */
  #dazed: NodeId | null = null;
  /** A new leader that a fault will hit at this event. */
  #doomed: { readonly node: SimulatedNode; readonly event: number } | null = null;
  #digest = 0;
  #requests = 0;
  #bodies = 0;
  #events = 0;
  #calm = false;

  /** `trace` gets a line for each event. */
  constructor(seed: number, trace: ((line: string) => void) | null = null) {
    this.#seed = seed;
    this.#trace = trace;
    this.#rng = new Prng(seed);
    this.#networkFaults = drawNetworkFaults(this.#rng);
    this.#post = new PostOffice(this.#rng, 400);
    const { lost, doubled, overtaking } = this.#networkFaults;
    this.#post.faults = { lost, doubled, overtaking };
    this.#safety = new Safety(this.#nodes);
    const first = this.#firstConfiguration();
    for (let number = 1; number <= this.#networkFaults.servers; number++) {
      const id = nodeId(`n${number}`);
      const known = first.members.some((member) => member.id === id);
      const node = new SimulatedNode(
        drawOptions(this.#rng, id, this.#networkFaults.electionTimeoutTicks),
        known ? first : noConfiguration,
        {
          chainOf: (index) => this.#safety.chainOf(index),
          post: (letter) => this.#post.post(letter),
          output: (of, output) => this.#output(of, output),
          entry: (_of, entry) => this.#safety.entry(entry),
          committed: (of, index, wasLeader) => this.#safety.committed(of, index, wasLeader),
        },
      );
      this.#nodes.set(id, node);
      this.#slowness.set(id, this.#networkFaults.skewed ? this.#rng.below(90) : 10);
    }
    for (const node of this.#nodes.values()) node.start(this.#rng.word());
  }

  /** Runs for `ticks` ticks, and then without faults until everything has recovered. */
  run(ticks: number): RunReport {
    for (let tick = 0; tick < ticks; tick++) {
      this.#tick();
      this.#fate();
      for (let event = 0; event < this.#networkFaults.eventsPerTick; event++) this.#happen();
    }
    this.#comeRight();
    return { seed: this.#seed, digest: this.#digest.toString(16), counts: this.#safety.counts };
  }

  /** Decides about faults once a tick. */
  #fate(): void {
    const { crash, restart, cut, heal, change, transfer, compact, diskLoss } = this.#networkFaults;
    const strokes: readonly (readonly [number, () => void])[] = [
      [crash, () => this.#crash(this.#victim(), this.#rng.chance(1, 2))],
      [restart, () => this.#start(this.#any())],
      [cut, () => this.#cut(this.#victim())],
      [heal, () => this.#heal()],
      [change, () => this.#change()],
      [transfer, () => this.#transfer()],
      [compact, () => this.#compact()],
      [diskLoss, () => this.#loseDisk()],
    ];
    for (const [chance, happen] of strokes) if (this.#rng.chance(chance, 1000)) happen();
  }

  #happen(): void {
    this.#events++;
    if (this.#doomed?.event === this.#events) this.#strike(this.#doomed.node);
    const draw = this.#rng.below(100);
    if (draw < 3) this.#read();
    else if (draw < 5) this.#bringQuestion();
    else if (draw < 10) this.#write();
    else if (draw < 11) this.#fetch();
    else this.#work();
  }

  /** Runs a normal event of a node or of the network. */
  #work(): void {
    const what = this.#rng.below(10);
    const node = this.#any();
    if (what < 5) this.#deliver();
    else if (what >= 8) node.report();
    else if (what < 7) {
      if (!this.#rng.chance(this.#networkFaults.workDelay, 100)) node.engine.work();
    } else if (node.engine.dirty && !this.#rng.chance(this.#networkFaults.syncDelay, 100)) node.engine.sync();
  }

  #deliver(): void {
    const letter = this.#post.take();
    if (letter === null) return;
    this.#note(letter);
    const node = this.#nodes.get(letter.message.to);
    if (node === undefined || node.raft === null) return;
    node.receive(letter);
    const chances = letter.message.type === "request-vote" ? 100 : 2000;
    if (!this.#calm && this.#rng.chance(this.#networkFaults.amnesia, chances)) this.#crash(node, true);
  }

  #tick(): void {
    for (const node of this.#nodes.values()) {
      // Clocks run at different speeds.
      if (node.id === this.#dazed) continue;
      if (this.#calm || !this.#rng.chance(this.#slowness.get(node.id) ?? 0, 100)) node.step({ type: "tick" });
    }
  }

  #start(node: SimulatedNode): void {
    if (node.raft !== null) return;
    this.#say(`${node.id} starts`);
    node.start(this.#rng.word());
  }

  #crash(node: SimulatedNode, restart: boolean): void {
    if (node.raft === null) return;
    this.#say(`${node.id} crashes`);
    node.crash((count) => this.#rng.below(count));
    if (this.#rng.chance(1, 2)) this.#post.dropFor(node.id);
    if (restart) this.#start(node);
  }

  /** Deletes the data of one server, and only if the others can remove it. */
  #loseDisk(): void {
    const status = this.#leader()?.raft?.status;
    const node = this.#any();
    if (status === undefined || votersOf(status.latest.configuration).length < 3 || this.#lost() !== null) return;
    const { index } = status.latest;
    const isChanging = [...this.#nodes.values()].some(
      ({ engine }) => engine.queued > 0 || configurationAt(engine.log, lastOfLog(engine.log).index).index > index,
    );
    if (index > status.commitIndex || isChanging) return;
    this.#crash(node, false);
    this.#say(`${node.id} loses its disk`);
    node.wipe();
    this.#safety.counts.disks++;
  }

  /** Returns a member that has lost its disk, as the leader knows it. */
  #lost(): Member | null {
    const members = this.#leader()?.raft?.status.latest.configuration.members ?? [];
    return members.find(({ id, dataDirId }) => dataDirId !== this.#nodes.get(id)?.dataDirId) ?? null;
  }

  #strike(node: SimulatedNode): void {
    if (this.#rng.chance(1, 2)) this.#crash(node, this.#rng.chance(1, 2));
    else this.#cut(node);
  }

  #heal(): void {
    this.#post.heal();
    this.#dazed = null;
  }

  /** Cuts the network into two sides, in one or both directions. `node` is on the first side. */
  #cut(node: SimulatedNode): void {
    // Usually one cut at a time. With several, nothing can be done.
    if (this.#rng.chance(3, 4)) this.#heal();
    if (this.#rng.chance(1, 2)) this.#dazed = node.id;
    const kind = this.#rng.below(4);
    const friends = this.#rng.below(3);
    const inside = new Set([node.id]);
    for (const id of this.#nodes.keys()) if (this.#rng.chance(friends, 4)) inside.add(id);
    this.#say(`cut ${[...inside].join(" ")} (${["from", "to", "off", "off"][kind]})`);
    for (const from of inside) {
      for (const to of this.#nodes.keys()) {
        if (inside.has(to)) continue;
        if (kind !== 1) this.#post.cut(from, to);
        if (kind !== 0) this.#post.cut(to, from);
      }
    }
  }

  #write(): void {
    const node = this.#believer() ?? this.#any();
    node.write(`w${++this.#bodies}${"x".repeat(this.#rng.below(30))}`);
  }

  #read(): void {
    const node = this.#rng.chance(1, 4) ? this.#any() : (this.#believer() ?? this.#any());
    const request = this.#request();
    this.#safety.readBegan(request);
    if (this.#rng.chance(1, 2)) node.read(request, null);
    else this.#ask(node, request);
  }

  /** Sends a request for a read index to `node`. It arrives at any later time. */
  #ask(node: SimulatedNode, request: RequestId): void {
    const { id, raft, dataDirId } = this.#any();
    if (raft !== null) this.#questions.push({ node, request, dataDirId, requester: { id, term: raft.currentTerm } });
    if (this.#questions.length > questionsMax) this.#questions.shift();
  }

  #bringQuestion(): void {
    const [question] = this.#questions.splice(this.#rng.below(questionsMax), 1);
    if (question === undefined) return;
    const { node, request, requester, dataDirId } = question;
    const members = node.raft?.status.latest.configuration.members ?? [];
    const isMember = members.some((member) => member.id === requester.id && !isOtherDataDir(member, { dataDirId }));
    node.read(request, isMember ? requester : null);
  }

  #transfer(): void {
    const node = this.#leader();
    const target = this.#rng.chance(1, 2) ? null : this.#any().id;
    const request = this.#request();
    this.#transfers.add(request);
    node?.transfer(request, target);
  }

  #change(): void {
    const node = this.#leader();
    const { id, dataDirId } = this.#any();
    const member: Member = { id, address: "", voter: this.#rng.chance(2, 3), dataDirId };
    const change: ConfigurationChange = this.#rng.chance(1, 3) ? { type: "remove", id } : { type: "put", member };
    // Remove a member that can't return first. Otherwise too few may be left for a majority.
    const lost = this.#lost();
    node?.change(this.#request(), lost === null ? change : { type: "remove", id: lost.id });
  }

  #compact(): void {
    const node = this.#any();
    const status = node.raft?.status;
    if (status !== undefined) node.compact(logIndex(Math.max(0, status.commitIndex - this.#rng.below(20))));
  }

  #fetch(): void {
    const node = this.#any();
    if (this.#rng.chance(1, 2)) node.finishFetch(this.#rng.chance(3, 4));
    else if (this.#rng.chance(1, 10)) node.step({ type: "snapshot-unsent", to: this.#any().id });
  }

  /**
   * Ends all faults. Within a bounded time there must be one leader that all members follow, a new write on all disks,
   * and answers to reads.
   */
  #comeRight(): void {
    this.#calm = true;
    this.#say("calm");
    this.#heal();
    this.#post.faults = { lost: 0, doubled: 0, overtaking: 0 };
    for (const node of this.#nodes.values()) if (node.raft === null) node.start(this.#rng.word());
    let body: string | null = null;
    for (let ticks = 0; ticks < progressTicks; ticks++) {
      this.#tick();
      this.#settle();
      const leader = this.#leader();
      if (leader === null) continue;
      if (this.#lost() !== null) this.#change();
      const before = this.#safety.counts.reads;
      const request = this.#request();
      this.#safety.readBegan(request);
      leader.read(request, null);
      if (body === null && leader.write("last")) body = "last";
      this.#settle();
      const members = leader.raft?.status.latest.configuration.members ?? [];
      const nodes = members.flatMap(({ id }) => this.#nodes.get(id) ?? []);
      const written = leader.engine.durable.entries.some((entry) => entry.body === "last");
      if (leader.raft?.role !== "leader" || !written) {
        if (ticks % 50 === 49) body = null;
        continue;
      }
      if (this.#safety.equal(nodes) && this.#safety.counts.reads > before) return;
    }
    const states = [...this.#nodes.values()].map(({ raft }) => JSON.stringify(raft?.status));
    assert(false, `no progress in ${progressTicks} ticks of calm:\n${states.join("\n")}`);
  }

  #settle(): void {
    for (let rounds = 0; rounds < 200; rounds++) {
      let busy = false;
      for (const node of this.#nodes.values()) {
        while (node.engine.work()) busy = true;
        if (node.engine.dirty) node.engine.sync();
        while (node.report()) busy = true;
        node.finishFetch(true);
      }
      for (let letters = this.#post.waiting; letters > 0; letters--) {
        busy = true;
        this.#deliver();
      }
      if (!busy) return;
    }
  }

  #output(node: SimulatedNode, output: RaftOutput): void {
    if (output.type === "became") {
      this.#say(`${node.id} became ${output.role} of ${output.term}`);
      const struck = output.role === "leader" && this.#rng.chance(this.#networkFaults.unrest, 100);
      if (struck) this.#doomed = { node, event: this.#events + 1 + this.#rng.below(80) };
    }
    if (output.type === "completed")
      this.#safety.counts[this.#transfers.has(output.request) ? "transfers" : "changes"]++;
    if (this.#trace !== null && output.type !== "send") this.#trace(`  ${node.id} ${JSON.stringify(output)}`);
    this.#mix(output.type);
    this.#safety.output(node, output);
  }

  #note(letter: Letter): void {
    const { type, from, to, term } = letter.message;
    this.#mix(`${type}${from}${to}${term}`);
    if (this.#trace !== null) this.#trace(`${this.#events} deliver ${JSON.stringify(letter.message)}`);
  }

  #say(line: string): void {
    this.#mix(line);
    if (this.#trace !== null) this.#trace(`${this.#events} ${line}`);
  }

  #mix(text: string): void {
    for (let at = 0; at < text.length; at++)
      this.#digest = Math.imul(this.#digest ^ text.charCodeAt(at), 0x01000193) >>> 0;
  }

  /** Returns the leader of the newest term, or null. */
  #leader(): SimulatedNode | null {
    let found: SimulatedNode | null = null;
    for (const node of this.#nodes.values()) {
      if (node.raft?.role !== "leader") continue;
      if (found === null || node.raft.currentTerm > (found.raft?.currentTerm ?? 0)) found = node;
    }
    return found;
  }

  /** Returns any node that is leader in its own view. */
  #believer(): SimulatedNode | null {
    const believers = [...this.#nodes.values()].filter((node) => node.raft?.role === "leader");
    return believers[this.#rng.below(Math.max(1, believers.length))] ?? null;
  }

  /** Selects a node for a fault. Leaders are preferred. */
  #victim(): SimulatedNode {
    return (this.#rng.chance(1, 2) ? this.#leader() : null) ?? this.#any();
  }

  #any(): SimulatedNode {
    const all = [...this.#nodes.values()];
    const node = all[this.#rng.below(all.length)];
    assert(node !== undefined, "there are nodes");
    return node;
  }

  #request(): RequestId {
    return requestId(++this.#requests);
  }

  #firstConfiguration(): Configuration {
    const members: Member[] = [];
    for (let number = 1; number <= this.#networkFaults.servers; number++) {
      const voter = number <= this.#networkFaults.voters;
      // Some servers are in no configuration at first.
      if (voter || this.#rng.chance(1, 2))
        members.push({ id: nodeId(`n${number}`), address: "", voter, dataDirId: "0" });
    }
    const built = configuration(members);
    assert(built.ok && votersOf(built.value).length > 0, "a first configuration has voters");
    return built.value;
  }
}
