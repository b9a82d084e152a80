import { type LeaseId, leaseId, protocolTexts } from "../../base/mod.ts";
import type { CallArguments, CallValues } from "../../peers/wire/mod.ts";
import type { Forwarder } from "../../requests/forwarding/mod.ts";
import {
  type Caller,
  internalOptions,
  type LeaseCall,
  type LeaseReply,
  OwnSql,
  type Refusal,
  type Service,
} from "../../service/mod.ts";
import type { LeaseTerms } from "../../sql/request/mod.ts";
import { optionsOf, refusal, targetOf, unavailable, withKey } from "../../sql/results/mod.ts";
import { type KeeperContext, type KeeperReply, LeaseKeeper, notLeader } from "./lease-keeper.ts";
import { grantStatements, refusalOfLease } from "./lease-sql.ts";
import type { TimePorts } from "./lease-timers.ts";

interface LeasesContext extends KeeperContext {
  readonly forwarder: Pick<Forwarder, "lease">;
  readonly closing: AbortSignal;
}

type Step = CallArguments["lease"]["step"];

/** Serves clients' requests for leases on any node, and has a `LeaseKeeper` while the node leads. */
export class Leases {
  readonly #context: LeasesContext;
  readonly #service: Pick<Service, "submit">;
  readonly #ports: TimePorts;
  readonly #stopping: AbortSignal;
  keeper: LeaseKeeper | null = null;

  constructor(context: LeasesContext, service: Pick<Service, "submit">, ports: TimePorts, stopping: AbortSignal) {
    this.#context = context;
    this.#service = service;
    this.#ports = ports;
    this.#stopping = stopping;
    const { cluster } = context.host;
    const changed = (): void => {
      const leads = cluster.role === "leader" && !context.closing.aborted;
      if (leads && this.keeper?.term === cluster.term) return;
      this.keeper?.end();
      this.keeper = leads ? new LeaseKeeper(context, ports) : null;
    };
    cluster.watch(changed);
    context.closing.addEventListener("abort", changed);
  }

  async serve(call: LeaseCall, caller: Caller): Promise<LeaseReply> {
    const { request } = call;
    if (request.type !== "grant") return this.#change(request.type, request.id, call, caller);
    const { clock } = this.#ports;
    const deadlineMs = clock.monotonicMs() + request.waitMs;
    let reply = await this.#grant(request.terms, call, caller);
    for (let tries = 1; reply.type === "taken";) {
      const leftMs = Math.ceil(deadlineMs - clock.monotonicMs());
      if (leftMs <= 0 || caller.isClosed(true)) break;
      if (this.#stopping.aborted) return unavailable("this node is stopping");
      const other = await this.#ask("await", reply.id, call, caller, leftMs);
      if ("type" in other) return other;
      if (other.ttlMs > 0 || caller.isClosed(true)) continue;
      // A refused try is remembered too, so each has its own key. A repeated request replays them in order, up to its lease.
      const idempotencyKey = call.idempotencyKey && {
        ...call.idempotencyKey,
        key: `${call.idempotencyKey.key}\n${tries++}`,
      };
      reply = await this.#grant(request.terms, { ...call, idempotencyKey }, caller);
    }
    return reply;
  }

  /** Does the leader's part of a request. */
  async answer(args: CallArguments["lease"]): Promise<KeeperReply> {
    return this.keeper?.answer(args) ?? notLeader;
  }

  /** Inserts the row by an ordinary write. A first renewal then starts its timer, and proves that a replayed grant still holds. */
  async #grant(terms: LeaseTerms, call: LeaseCall, caller: Caller): Promise<LeaseReply> {
    const prepared = await this.#ask("prepare", leaseId(0), call, caller);
    if ("type" in prepared) return prepared;
    if (caller.isClosed()) return unavailable("context canceled");
    const options = optionsOf(targetOf(call));
    const requestOptions = withKey(internalOptions("weak", options, call.timeoutMs), call.idempotencyKey);
    const results = await new OwnSql(this.#service, caller).batch("execute", grantStatements(terms), requestOptions);
    if (!results.ok) return refusalOfLease(results.error);
    const [inserted, other] = results.value.map((rows) => rows[0]);
    const id = Number((inserted ?? other)?.[0]);
    if (!Number.isSafeInteger(id) || id < 1)
      return refusal("CONFLICT", "the IDs in quolite_leases must stay between 1 and 2^53 - 1");
    if (inserted === undefined) return { type: "taken", id: leaseId(id), holder: other?.[1] ?? null };
    const renewed = await this.#change("renew", leaseId(id), call, caller);
    const reply = renewed.type === "no-leader" ? unavailable(protocolTexts.noLeader) : renewed;
    // The row is committed, so the lease may hold its name until it expires.
    return reply.type === "text" && reply.status >= 500 ? { ...reply, code: "OUTCOME_UNKNOWN" } : reply;
  }

  async #change(step: "renew" | "release", id: LeaseId, call: LeaseCall, caller: Caller): Promise<LeaseReply> {
    const reply = await this.#ask(step, id, call, caller);
    if ("type" in reply) return reply;
    if (reply.ttlMs > 0) return { type: "done", id, ttlMs: reply.ttlMs };
    return refusal("NO_SUCH_LEASE", `${protocolTexts.noSuchLease}: ${id} has expired, was released, or never existed`);
  }

  #ask(
    step: Step,
    id: LeaseId,
    { database, timeoutMs }: LeaseCall,
    caller: Caller,
    waitMs = 0,
  ): Promise<CallValues["lease"] | Refusal> {
    const args = { step, id, waitMs, ...(database !== undefined && { database }) };
    return this.#context.forwarder.lease(args, timeoutMs + waitMs, caller, () => this.answer(args));
  }
}
