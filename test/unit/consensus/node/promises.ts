import {
  assert,
  type LogIndex,
  logIndex,
  type NodeId,
  type RequestId,
  type Term,
} from "../../../../src/core/base/mod.ts";
import type { NodeEffect } from "../../../../src/core/consensus/node/mod.ts";
import { chainAt, entryAt, type ModelEntry } from "../../../simulation/raft/model-log.ts";
import type { ModelHost } from "./model-host.ts";
import { requestsOf } from "./model-storage.ts";

export type AskKind =
  | "write"
  | "install"
  | "settings"
  | "none"
  | "auto"
  | "weak"
  | "linearizable"
  | "strong"
  | "read-index"
  | "read-at"
  | "checkpoint"
  | "operation";

/** A request without a result. */
interface Open {
  readonly host: ModelHost;
  readonly kind: AskKind;
  /** Highest index that any client had seen when this request was sent. */
  readonly after: LogIndex;
  /** Index of a read at an index. */
  readonly index: LogIndex;
}

interface Committed {
  readonly chain: string;
  readonly requests: readonly RequestId[];
}

/** Guarantees of the cluster, checked for every effect with a view of all disks. A violation throws. */
export class Promises {
  readonly #committed: Committed[] = [{ chain: "", requests: [] }];
  readonly #places = new Map<RequestId, number>();
  /** Terms of changes that only their leader may make. */
  readonly #bounds = new Map<RequestId, Term>();
  /** Log Matching: an (index, term) identifies one entry and one log before it. */
  readonly #chains = new Map<string, string>();
  readonly #open = new Map<RequestId, Open>();
  /** Requests that were refused and so must never have an effect. */
  readonly #refused = new Set<RequestId>();
  readonly #groups = new Map<ModelHost, Map<number, readonly RequestId[]>>();
  readonly #leaders = new Map<Term, NodeId>();
  #lastTerm = 0;
  #released = logIndex(0);
  readonly counts = {
    elections: 0,
    commits: 0,
    released: 0,
    drops: 0,
    losses: 0,
    reads: 0,
    restores: 0,
    checkpoints: 0,
    cuts: 0,
    completed: 0,
    closed: 0,
  };

  get commitIndex(): LogIndex {
    return logIndex(this.#committed.length - 1);
  }

  get open(): ReadonlyMap<RequestId, Open> {
    return this.#open;
  }

  chainOf(index: LogIndex): string {
    const committed = this.#committed[index];
    assert(committed !== undefined, `nobody has committed ${index}, but there is an image of it`);
    return committed.chain;
  }

  entry(entry: ModelEntry): void {
    const key = `${entry.index}/${entry.term}`;
    const known = this.#chains.get(key);
    assert(known === undefined || known === entry.chain, `Log Matching: two logs end in entry ${key}`);
    this.#chains.set(key, entry.chain);
  }

  asked(request: RequestId, host: ModelHost, kind: AskKind, index = logIndex(0)): void {
    this.#open.set(request, { host, kind, after: this.#released, index });
  }

  bound(request: RequestId, term: Term): void {
    this.#bounds.set(request, term);
  }

  /** Ends the requests of a node whose process has ended. `isOrderly` is true after a complete shutdown. */
  ended(host: ModelHost, isOrderly: boolean): void {
    if (isOrderly) this.counts.closed++;
    this.#groups.delete(host);
    for (const [request, { host: at, kind }] of this.#open) {
      if (at !== host) continue;
      assert(!isOrderly, `${host.id} closes, but ${kind} ${request} has no end`);
      this.#open.delete(request);
    }
  }

  effect(host: ModelHost, effect: NodeEffect): void {
    switch (effect.type) {
      case "run-group":
        this.#groupsOf(host).set(effect.jobId, effect.requests);
        break;
      case "install":
      case "append-settings":
        this.#groupsOf(host).set(effect.jobId, [effect.request]);
        break;
      case "commit":
        this.#commit(host, effect.through);
        break;
      case "release":
        this.#release(host, effect.jobId);
        break;
      case "lose":
        this.counts.losses++;
        for (const request of this.#takeGroup(host, effect.jobId)) this.#end(host, request, writeKinds);
        break;
      case "drop":
        this.counts.drops++;
        // The group's requests are refused one by one.
        this.#takeGroup(host, effect.jobId);
        break;
      case "refuse":
        this.#refuse(host, effect.request, effect.reason);
        break;
      case "refuse-install":
        for (const [jobId, requests] of this.#groupsOf(host))
          if (requests.includes(effect.request)) this.#takeGroup(host, jobId);
        this.#refuse(host, effect.request, effect.reason);
        break;
      case "run-read":
        this.#read(host, effect.request, effect.strongIndex);
        break;
      case "tell-index": {
        const { after } = this.#end(host, effect.request, ["read-index"]);
        assert(effect.index >= after, `read index ${effect.index}, but ${after} was told before`);
        break;
      }
      case "completed":
        this.counts.completed++;
        this.#end(host, effect.request, ["operation"]);
        break;
      case "decline":
        this.#end(host, effect.request, ["operation"]);
        break;
      case "answer-checkpoint":
        this.#end(host, effect.request, ["checkpoint"]);
        break;
      case "tell-role":
        if (effect.role === "leader") this.#elected(host, effect.term);
        break;
      case "store":
        if (effect.truncateFrom !== null) this.counts.cuts++;
        break;
      case "restore":
        this.counts.restores++;
        break;
      case "plan-checkpoint":
        assert(effect.upTo <= host.readableIndex, `${host.id} plans a checkpoint at ${effect.upTo}`);
        break;
      case "note-checkpoint":
        this.counts.checkpoints++;
        for (const at of host.pins.values())
          assert(effect.through <= at, `${host.id} checkpoints ${effect.through}, ${at} is read`);
        break;
    }
  }

  /** Checks that all committed entries, and no others, are on these disks and known there as committed. */
  equal(hosts: readonly ModelHost[]): boolean {
    return hosts.every(({ storage, readableIndex }) => {
      const { base, entries } = storage.durable;
      const last = entries.at(-1)?.index ?? base.index;
      return last === this.commitIndex && readableIndex === this.commitIndex;
    });
  }

  #groupsOf(host: ModelHost): Map<number, readonly RequestId[]> {
    const groups = this.#groups.get(host) ?? new Map<number, readonly RequestId[]>();
    this.#groups.set(host, groups);
    return groups;
  }

  #takeGroup(host: ModelHost, jobId: number): readonly RequestId[] {
    const requests = this.#groupsOf(host).get(jobId);
    assert(requests !== undefined, `${host.id} ends group ${jobId} twice, or never began it`);
    this.#groupsOf(host).delete(jobId);
    return requests;
  }

  #end(host: ModelHost, request: RequestId, kinds: readonly AskKind[]): Open {
    const open = this.#open.get(request);
    assert(open !== undefined && open.host === host, `request ${request} ends twice, or elsewhere`);
    assert(kinds.includes(open.kind), `request ${request}, a ${open.kind}, ends as one of ${kinds.join(" ")}`);
    this.#open.delete(request);
    return open;
  }

  /** Checks that a readable index is on the node's disk and equal to what other nodes have committed. */
  #commit(host: ModelHost, through: LogIndex): void {
    const { durable } = host.storage;
    assert(through > host.readableIndex, `${host.id} commits ${through} twice`);
    const known = this.#committed[through];
    const chain = chainAt(durable, through);
    if (known === undefined) {
      for (let index = this.commitIndex + 1; index <= through; index++) {
        const entry = entryAt(durable, logIndex(index));
        assert(entry !== null, `${host.id} commits ${index}, which is not on its disk`);
        this.#place(index, entry);
      }
    } else
      assert(chain === known.chain || durable.base.index > through, `State Machine Safety: ${host.id} at ${through}`);
    for (const { index, chain: here } of durable.entries)
      if (index <= through) assert(here === this.#committed[index]?.chain, `${host.id} differs at ${index}`);
  }

  #place(index: number, entry: ModelEntry): void {
    const requests = requestsOf(entry);
    for (const request of requests) {
      assert(!this.#refused.has(request), `request ${request} was refused, but is committed at ${index}`);
      assert(
        !this.#places.has(request),
        `request ${request} is committed at ${this.#places.get(request)} and ${index}`,
      );
      this.#places.set(request, index);
      const bound = this.#bounds.get(request);
      assert(bound === undefined || bound === entry.term, `settings for term ${bound} are an entry of ${entry.term}`);
    }
    this.#committed.push({ chain: entry.chain, requests });
    this.counts.commits++;
  }

  #release(host: ModelHost, jobId: number): void {
    const requests = this.#takeGroup(host, jobId);
    const made = host.storage.made.get(jobId);
    assert(made !== undefined, `${host.id} releases group ${jobId}, which has not run`);
    for (const { index, chain } of made.entries)
      assert(this.#committed[index]?.chain === chain, `${host.id} releases entry ${index}, which is not committed`);
    const { lastIndex, lastChain } = made;
    const last = this.#committed[lastIndex];
    assert(last?.chain === lastChain, `${host.id} releases what was judged on ${lastIndex}, which is not committed`);
    if (lastIndex > this.#released) this.#released = lastIndex;
    for (const request of requests) this.#end(host, request, writeKinds);
    this.counts.released += requests.length;
  }

  #refuse(host: ModelHost, request: RequestId, reason: string): void {
    const { kind } = this.#end(host, request, allKinds);
    if (!writeKinds.includes(kind)) return;
    assert(!this.#places.has(request), `request ${request} is committed, but refused: ${reason}`);
    for (const requests of this.#groupsOf(host).values())
      assert(!requests.includes(request), `request ${request} is refused while it runs`);
    this.#refused.add(request);
  }

  #read(host: ModelHost, request: RequestId, strongIndex: LogIndex): void {
    const { kind, after, index } = this.#end(host, request, readKinds);
    const at = host.readableIndex;
    this.counts.reads++;
    assert(at >= index, `a read at ${index} is run at ${at}`);
    assert((kind === "strong") === strongIndex > 0, `a ${kind} read through entry ${strongIndex}`);
    assert(at >= strongIndex, `a strong read through ${strongIndex} is run at ${at}`);
    const isNewestLeader = this.#leaders.get(this.#lastTerm as Term) === host.id && host.leads;
    const mustSee = kind === "strong" || kind === "linearizable" || (kind === "weak" && isNewestLeader);
    assert(!mustSee || at >= after, `a ${kind} read at ${at}, but ${after} was told before`);
  }

  #elected(host: ModelHost, term: Term): void {
    const other = this.#leaders.get(term);
    assert(other === undefined || other === host.id, `Election Safety: ${other} and ${host.id} lead term ${term}`);
    if (other === undefined) this.counts.elections++;
    this.#leaders.set(term, host.id);
    if (term > this.#lastTerm) this.#lastTerm = term;
  }
}

const readKinds: readonly AskKind[] = ["none", "auto", "weak", "linearizable", "strong", "read-at"];
const writeKinds: readonly AskKind[] = ["write", "install", "settings"];
const allKinds: readonly AskKind[] = [...readKinds, ...writeKinds, "read-index", "checkpoint"];
