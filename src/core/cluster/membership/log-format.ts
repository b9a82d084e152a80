import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Member } from "../../consensus/raft/mod.ts";
import type { PeerNetwork } from "../../peers/transport/mod.ts";
import type { Ability } from "../../peers/wire/mod.ts";
import { delay, type Logger, type Timers } from "../../ports/mod.ts";
import { hasAbility } from "./has-ability.ts";

/** Interval at which members are asked again, until all have the ability. */
const askIntervalMs = 5_000;
const askMsMax = 2_000;
const needed: Ability = "log-differences";

/** The parts of the node that the choice of the format needs. */
interface LoggingNode {
  readonly cluster: ClusterState;
  readonly network: Pick<PeerNetwork, "call">;
  keepDifferences(isOn: boolean): void;
}

interface LogFormatPorts {
  readonly timers: Timers;
  readonly log: Logger;
  /** Aborted when the node begins to stop. */
  readonly signal: AbortSignal;
}

const keyOf = ({ id, address }: Member): string => `${id} ${address}`;

/**
 * Lets this node store page deltas in its log only while all members support that format. Deltas are never sent to peers, but during a
 * rolling upgrade a node must be able to roll back to the release that the others still run, even after a crash.
 */
export class LogFormat {
  readonly #node: LoggingNode;
  readonly #ports: LogFormatPorts;
  /** Other members that have the ability. */
  #able = new Set<string>();
  #isOn = false;
  #isAsking = false;

  constructor(node: LoggingNode, ports: LogFormatPorts) {
    this.#node = node;
    this.#ports = ports;
    node.cluster.watch(() => void this.#run());
  }

  async #run(): Promise<void> {
    const { timers, signal } = this.#ports;
    let unknown = this.#decide();
    if (this.#isAsking) return;
    this.#isAsking = true;
    while (unknown.length > 0) {
      await Promise.all(unknown.map((member) => this.#ask(member)));
      if (this.#decide().length > 0) await delay(timers, askIntervalMs, signal);
      unknown = this.#decide();
    }
    this.#isAsking = false;
  }

  /** Switches the format if needed. Returns the members whose support is still unknown. */
  #decide(): readonly Member[] {
    const { cluster } = this.#node;
    // Without a leader the membership may be outdated, and nothing is written anyway.
    if (cluster.leader === null || this.#ports.signal.aborted) return [];
    const { others } = cluster;
    this.#able = new Set(others.map(keyOf).filter((key) => this.#able.has(key)));
    const unknown = others.filter((member) => !this.#able.has(keyOf(member)));
    const isOn = unknown.length === 0 && cluster.own !== null;
    if (isOn === this.#isOn) return unknown;
    this.#isOn = isOn;
    this.#node.keepDifferences(isOn);
    if (isOn && others.length > 0)
      this.#ports.log.log("store", "the log keeps differences of pages: all members know that format");
    return unknown;
  }

  async #ask(member: Member): Promise<void> {
    const options = { timeoutMs: askMsMax, signal: this.#ports.signal };
    if (await hasAbility(this.#node.network, member.address, needed, options)) this.#able.add(keyOf(member));
  }
}
