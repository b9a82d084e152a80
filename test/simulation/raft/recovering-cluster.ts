import { assert, logIndex, Prng, present, term } from "../../../src/core/base/mod.ts";
import { configuration, type Epoch, type JobId } from "../../../src/core/consensus/raft/mod.ts";
import { nameOf } from "./model-engine.ts";
import { chainAt } from "./model-log.ts";
import { drawOptions } from "./network-faults.ts";
import { PostOffice } from "./post-office.ts";
import { SimulatedNode } from "./simulated-node.ts";

export const electionTimeoutTicks = 10;

/** What a node has left of the lost cluster: the index and term of its last entry. */
export interface Remains {
  readonly index: number;
  readonly term: number;
  readonly isReplica?: boolean;
}

/** Rafts that were all given the same `peers.json`. They are down until the test starts them. */
export class RecoveringCluster {
  readonly nodes: readonly SimulatedNode[];
  /** Positions of the nodes that have ever led. */
  readonly leaders = new Set<number>();
  /** Positions of the nodes whose entries the leader lacks. They stop here, whereas a real node saves and discards its data. */
  readonly leftOut = new Set<number>();
  readonly #remains: readonly Remains[];
  readonly #rng: Prng;
  readonly #post: PostOffice;

  constructor(seed: number, remains: readonly Remains[]) {
    this.#remains = remains;
    this.#rng = new Prng(seed);
    this.#post = new PostOffice(this.#rng, 400);
    this.#post.faults = { lost: 5, doubled: 5, overtaking: 5 };
    const forced = configuration(
      remains.map(({ isReplica }, at) => ({ id: nameOf(at), address: "", voter: !isReplica })),
    );
    assert(forced.ok, "a configuration");
    this.nodes = remains.map((left, at) => {
      const node = new SimulatedNode(drawOptions(this.#rng, nameOf(at), electionTimeoutTicks), forced.value, {
        chainOf: (index) => this.#chainOf(index),
        post: (letter) => this.#post.post(letter),
        output: (_node, output) => {
          if (output.type === "became" && output.role === "leader") this.leaders.add(at);
        },
        entry: () => undefined,
        committed: () => undefined,
      });
      const { engine } = node;
      const end = { index: logIndex(left.index), term: term(left.term) };
      const snapshot = { ...end, configuration: { index: end.index, configuration: forced.value } };
      engine.push({ type: "save-hard-state", jobId: 1 as JobId, term: end.term, votedFor: null, thenSend: [] });
      engine.push({ type: "restore", epoch: 0 as Epoch, snapshot, thenSend: [] });
      while (engine.work()) engine.sync();
      engine.crash(() => 0);
      return node;
    });
  }

  /** Starts a node, after a crash if it is running. */
  start(at: number): void {
    const node = present(this.nodes[at], "a node");
    node.crash((count) => this.#rng.below(count));
    node.start(this.#rng.word(), this.#remains[at]?.index);
  }

  /** Lets some election timeouts pass. */
  pass(timeouts: number): void {
    for (let tick = 0; tick < timeouts * electionTimeoutTicks; tick++) {
      for (const node of this.nodes) {
        node.step({ type: "tick" });
        node.finishFetch(true);
        while (node.engine.work());
        if (node.engine.dirty) node.engine.sync();
        while (node.report());
      }
      for (let letters = this.#post.waiting; letters > 0; letters--) this.#deliver();
    }
  }

  #deliver(): void {
    const letter = this.#post.take();
    const at = this.nodes.findIndex(({ id }) => id === letter?.message.to);
    const node = this.nodes[at];
    if (letter === null || node === undefined) return;
    if (node.raft?.isContradictedBy(letter.message)) {
      this.leftOut.add(at);
      node.crash(() => 0);
    } else node.receive(letter);
  }

  /** Before the first election, the chain names the survivor's last entry. Afterwards, snapshots come from a leader's log. */
  #chainOf(index: number): string {
    const chains = [...this.leaders].map((at) =>
      chainAt(present(this.nodes[at], "a node").engine.log, logIndex(index)),
    );
    return chains.findLast((chain) => chain !== null) ?? `through ${index}`;
  }
}
