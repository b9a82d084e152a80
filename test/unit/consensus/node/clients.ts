import { type LogIndex, logIndex, type Prng, type RequestId, requestId, term } from "../../../../src/core/base/mod.ts";
import type { ReadLevel } from "../../../../src/core/consensus/node/mod.ts";
import { type Configuration, type Member, noConfiguration } from "../../../../src/core/consensus/raft/mod.ts";
import type { Fleet } from "./fleet.ts";
import type { ModelHost } from "./model-host.ts";
import type { AskKind, Promises } from "./promises.ts";

const levels: readonly ReadLevel[] = ["none", "auto", "weak", "linearizable", "strong"];

/** Sources of requests: clients, the operator, and other nodes. */
export class Clients {
  readonly #rng: Prng;
  readonly #fleet: Fleet;
  readonly #promises: Promises;
  readonly #nowMs: () => number;
  #requests = 0;

  constructor(rng: Prng, fleet: Fleet, promises: Promises, nowMs: () => number) {
    this.#rng = rng;
    this.#fleet = fleet;
    this.#promises = promises;
    this.#nowMs = nowMs;
  }

  write(): void {
    const host = this.#fleet.believer();
    if (!host.isRunning) return;
    const choice = this.#rng.below(20);
    if (choice === 0) host.give({ type: "install", request: this.#ask(host, "install") });
    else if (choice === 1) this.#changeSettings(host);
    else this.writeTo(host);
  }

  /** Some changes are bound to an earlier term, as those of a leader that was deposed meanwhile. */
  #changeSettings(host: ModelHost): void {
    const current = host.node?.raftStatus.hardState.term ?? 0;
    const bound = term(Math.max(0, current - (this.#rng.chance(1, 4) ? 1 : 0)));
    const request = this.#ask(host, "settings");
    this.#promises.bound(request, bound);
    host.give({ type: "change-settings", request, term: bound });
  }

  writeTo(host: ModelHost): void {
    const request = this.#ask(host, "write");
    host.give({ type: "write", request, bodyBytes: this.#rng.below(300), nowMs: this.#nowMs() });
  }

  read(): void {
    const host = this.#rng.chance(1, 4) ? this.#fleet.any() : this.#fleet.believer();
    if (!host.isRunning) return;
    if (this.#rng.chance(1, 4)) {
      const { id, node } = this.#fleet.any();
      const requester = node === null ? null : { id, term: node.raftStatus.hardState.term };
      host.give({ type: "read-index", request: this.#ask(host, "read-index"), requester });
    } else {
      const level = levels[this.#rng.below(levels.length)] ?? "none";
      this.#readFrom(host, level, this.#rng.chance(1, 3) ? this.#rng.below(1000) : 0, this.#rng.chance(1, 2));
    }
  }

  /** Returns the request's ID. */
  readStrongly(host: ModelHost): RequestId {
    return this.#readFrom(host, "strong", 0, false);
  }

  #readFrom(host: ModelHost, level: ReadLevel, freshnessMs: number, freshnessStrict: boolean): RequestId {
    const request = this.#ask(host, level);
    host.give({ type: "read", request, level, freshnessMs, freshnessStrict, nowMs: this.#nowMs() });
    return request;
  }

  /** Runs a read at an index that another node has received. */
  readAt(index: LogIndex): void {
    const host = this.#fleet.any();
    if (host.isRunning) host.give({ type: "read-at", request: this.#ask(host, "read-at", index), index });
  }

  transfer(): void {
    const host = this.#fleet.leader();
    if (host?.isRunning !== true) return;
    const target = this.#rng.chance(1, 2) ? null : this.#fleet.any().id;
    host.give({ type: "transfer", request: this.#ask(host, "operation"), target });
  }

  change(): void {
    const host = this.#fleet.leader();
    if (host?.isRunning !== true) return;
    const { id } = this.#fleet.any();
    const member: Member = { id, address: "", voter: this.#rng.chance(2, 3) };
    const request = this.#ask(host, "operation");
    const isRemoval = this.#rng.chance(1, 3);
    host.give({ type: "change", request, change: isRemoval ? { type: "remove", id } : { type: "put", member } });
  }

  /** Founds the cluster on each first member, until it exists. With `all`, no member is left out. */
  found(founders: Configuration | null, all: boolean): void {
    for (const { id } of founders?.members ?? []) {
      const host = this.#fleet.get(id);
      if (host?.isRunning !== true || (host.node?.raftStatus.last.index ?? 0) > 0) continue;
      if (!all && this.#rng.chance(1, 2)) continue;
      const request = this.#ask(host, "operation");
      host.give({ type: "bootstrap", request, configuration: founders ?? noConfiguration });
    }
  }

  /** Sends a request of a rare kind. */
  doSomethingElse(): void {
    const host = this.#fleet.any();
    if (!host.isRunning) return;
    switch (this.#rng.below(8)) {
      case 0: {
        const [oldest] = [...this.#promises.open].find(([, open]) => open.host === host) ?? [];
        if (oldest !== undefined) this.leave(oldest);
        break;
      }
      case 1:
        host.give({ type: "checkpoint-due" });
        break;
      case 2:
        host.give({ type: "checkpoint", request: null });
        break;
      case 3:
        host.give({ type: "checkpoint", request: this.#ask(host, "checkpoint") });
        break;
      case 4:
        host.pin(host.readableIndex);
        break;
      case 5:
        host.give({ type: "snapshot-unsent", to: this.#fleet.any().id });
        break;
      default: {
        const [pin] = host.pins.keys();
        if (pin !== undefined) host.unpin(pin);
      }
    }
  }

  /** Disconnects the request's client. */
  leave(request: RequestId): void {
    const open = this.#promises.open.get(request);
    if (open !== undefined && open.kind !== "operation") open.host.give({ type: "gone", request });
  }

  leaveAll(): void {
    for (const request of [...this.#promises.open.keys()]) this.leave(request);
  }

  /** Disconnects most clients that wait at this node. */
  leaveMost(host: ModelHost): void {
    for (const [request, open] of [...this.#promises.open])
      if (open.host === host && this.#rng.chance(3, 4)) this.leave(request);
  }

  #ask(host: ModelHost, kind: AskKind, index = logIndex(0)): RequestId {
    const request = requestId(++this.#requests);
    this.#promises.asked(request, host, kind, index);
    return request;
  }
}
