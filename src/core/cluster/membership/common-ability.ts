import { isOutboundAddress } from "../../base/mod.ts";
import type { ClusterState } from "../../consensus/node/mod.ts";
import type { Member } from "../../consensus/raft/mod.ts";
import type { CallResult, PeerNetwork } from "../../peers/transport/mod.ts";
import { type Ability, abilities, lacksAbility, type NodeAddress, outboundAbilities } from "../../peers/wire/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { AbilitiesByMember, AbilityFile } from "./ability-file.ts";

/** Interval at which a member is asked again, until it has the abilities. */
const askIntervalMs = 5_000;
const guestIntervalMs = 60_000;
const askMsMax = 2_000;
const wanted = [
  "log-differences",
  "split-differences",
  "receipts",
  "ticket-renewal",
  "provisional-tickets",
  "vector-indexes",
  "hashed-keys",
] as const satisfies readonly Ability[];
type Wanted = (typeof wanted)[number];

interface AskingNode {
  readonly cluster: ClusterState;
  readonly network: Pick<PeerNetwork, "call">;
}

interface AskingPorts {
  readonly timers: Timers;
  readonly file: Pick<AbilityFile, "read" | "write">;
  /** Aborted when the node begins to stop. */
  readonly signal: AbortSignal;
}

/** What this node knows about another member. */
interface Answer {
  readonly isReplica: boolean;
  /** Null while they are unknown. */
  names: readonly string[] | null;
  /** Null once the first question is over, or if nobody needs to wait for it. */
  first: Promise<void> | null;
}

const keyOf = ({ id, address, dataDirId = "" }: NodeAddress): string => `${id} ${address} ${dataDirId}`;

/**
 * Returns null if that is unknown. Only a leader looks for hashed keys, and going back to plain ones would reveal them, so a read replica
 * without that ability only delays their first use, as a silent member does.
 */
function hasAbility({ voter }: Member, answer: Answer | undefined, ability: Wanted): boolean | null {
  const has = answer?.names?.includes(ability) ?? null;
  return has === false && !voter && ability === "hashed-keys" ? null : has;
}

/**
 * Finds out which abilities all members have. Every voter asks all members, so that a new leader knows it although its predecessor is
 * gone. In a fleet some read replica is always away, so the replicas' answers are also kept on disk. A read replica never leads, and asks
 * only the voters.
 */
export class CommonAbility {
  /** `unknown`: no member lacks the ability, but some have not answered. */
  readonly states: Record<Wanted, "all" | "not-all" | "unknown"> = {
    "log-differences": "unknown",
    "split-differences": "unknown",
    receipts: "unknown",
    "ticket-renewal": "unknown",
    "provisional-tickets": "unknown",
    "vector-indexes": "unknown",
    "hashed-keys": "unknown",
  };
  readonly #node: AskingNode;
  readonly #ports: AskingPorts;
  readonly #changed: (ability: Wanted, isCommon: boolean) => void;
  readonly #answers = new Map<string, Answer>();
  /** The replicas' last answers, which begin as those from before this process. */
  #saved: AbilitiesByMember;

  constructor(node: AskingNode, ports: AskingPorts, changed: (ability: Wanted, isCommon: boolean) => void) {
    this.#node = node;
    this.#ports = ports;
    this.#changed = changed;
    this.#saved = ports.file.read();
    node.cluster.watch(() => this.#update());
  }

  /** Resolves when a member that was never asked has answered or failed to. Null if there is none. */
  get asking(): Promise<void> | null {
    return [...this.#answers.values()].find(({ first }) => first)?.first ?? null;
  }

  /** The abilities that this node and all voters have, or null while some voter's are unknown. */
  get ofVoters(): readonly string[] | null {
    const voters = [...this.#answers.values()].filter(({ isReplica }) => !isReplica);
    if (voters.some(({ names }) => names === null)) return null;
    return abilities.filter((ability) => voters.every(({ names }) => names?.includes(ability)));
  }

  /** Returns the abilities that a read replica is known to have without asking it now, or null. */
  ofReplica(node: NodeAddress): readonly string[] | null {
    return this.#saved.get(keyOf(node)) ?? (isOutboundAddress(node.address) ? outboundAbilities : null);
  }

  /**
   * Asks the members now, and returns an error message that names one without the ability, or null. A silent voter counts with its
   * last answer, and a silent read replica doesn't count, so this suits only features that an older node refuses safely.
   */
  async obstacleTo(ability: Ability): Promise<string | null> {
    const { others } = this.#node.cluster;
    const asked = others.filter((member) => member.voter || !this.ofReplica(member)?.includes(ability));
    const obstacles = await Promise.all(asked.map((member) => this.#obstacleAt(member, ability)));
    this.#update();
    return obstacles.find((obstacle) => obstacle !== null) ?? null;
  }

  async #obstacleAt(member: Member, ability: Ability): Promise<string | null> {
    const answer = this.#answers.get(keyOf(member));
    const result = await this.#ask(member, answer);
    if (result.type === "answered") return result.value.names.includes(ability) ? null : lacksAbility(member);
    if (result.type === "failed" && result.error.type === "unsupported") return lacksAbility(member);
    if (!member.voter || answer?.names?.includes(ability)) return null;
    return `node ${member.id} at ${member.address} does not answer, so its version is unknown: start it or remove it`;
  }

  /** Asks a member for its abilities, and notes them in `answer`. */
  async #ask({ address }: Member, answer: Answer | undefined): Promise<CallResult<"abilities">> {
    const { signal } = this.#ports;
    const result = await this.#node.network.call(address, "abilities", {}, { timeoutMs: askMsMax, signal });
    if (result.type === "answered" && answer !== undefined) answer.names = result.value.names;
    return result;
  }

  #save(): void {
    const known = [...this.#answers].flatMap(([key, { isReplica, names }]) =>
      isReplica && names !== null ? [[key, names] as const] : [],
    );
    this.#saved = new Map(known);
    this.#ports.file.write(this.#saved);
  }

  #update(): void {
    const { cluster } = this.#node;
    // Without a leader the membership may be outdated, and nothing is written anyway.
    if (cluster.leader === null || this.#ports.signal.aborted) return;
    const asked = cluster.others.filter(({ voter }) => voter || cluster.own?.voter === true);
    const others = new Map(asked.map((member) => [keyOf(member), member]));
    for (const key of this.#answers.keys()) if (!others.has(key)) this.#answers.delete(key);
    for (const [key, member] of others) if (!this.#answers.has(key)) void this.#follow(member);
    this.#save();
    for (const ability of wanted) {
      const answers = Array.from(others, ([key, member]) => hasAbility(member, this.#answers.get(key), ability));
      const wasCommon = this.states[ability] === "all";
      this.states[ability] = answers.includes(false)
        ? "not-all"
        : answers.includes(null) || !cluster.own
          ? "unknown"
          : "all";
      if (wasCommon !== (this.states[ability] === "all")) this.#changed(ability, !wasCommon);
    }
  }

  async #follow(member: Member): Promise<void> {
    const { timers, signal } = this.#ports;
    const answer: Answer = {
      isReplica: !member.voter,
      names: member.voter ? null : this.ofReplica(member),
      first: null,
    };
    const ask = async (): Promise<void> => {
      await this.#ask(member, answer);
      answer.first = null;
      this.#update();
    };
    this.#answers.set(keyOf(member), answer);
    const first = ask();
    if (answer.names === null) answer.first = first;
    await first;
    while (!wanted.every((ability) => answer.names?.includes(ability))) {
      await delay(timers, this.#node.cluster.isGuest ? guestIntervalMs : askIntervalMs, signal);
      if (signal.aborted || this.#answers.get(keyOf(member)) !== answer) return;
      await ask();
    }
  }
}
