import { type Authorizer, type Decision, type FindUser, mayBeRevoked, type RequestOrigin } from "../../auth/mod.ts";
import { isUnchecked } from "../../base/mod.ts";
import { Deferred } from "../../base/streams/mod.ts";
import type { Clock } from "../../ports/mod.ts";
import { planOf } from "../../requests/local/mod.ts";
import type { Caller, Reply, RequestOptions, Service, ServiceCall } from "../../service/mod.ts";
import { hasSql } from "../../sql/kinds/mod.ts";
import { ringEnd } from "./commit-ring.ts";
import { type LinkToMain, readsCell, type ServingData, usersCell } from "./messages.ts";
import type { ThreadReads } from "./thread-reads.ts";

/** Number of request option objects that both threads cache. */
const optionsMax = 256;
/** Limits of the authorization cache. The lifetime adds to the time until a withdrawn or expired token is refused. */
const decisionsMax = 1_024;
const decisionMsMax = 250;

const originOf = ({ authorization, remoteAddress }: RequestOrigin): RequestOrigin => ({ authorization, remoteAddress });

/**
 * Returns a serving thread's `Service`. It runs short reads itself and proxies every other method to the main thread, so those methods must
 * take a call and a caller.
 */
export function remoteService(
  link: LinkToMain,
  reads: ThreadReads,
  local: Pick<Service, "memberUrls" | "usesDatabases">,
): Service {
  const slots = new Map<RequestOptions, number>();

  function submitOnMain({ kind, body, requestOptions }: ServiceCall, caller: Caller): Promise<Reply> {
    const known = slots.get(requestOptions);
    if (known === undefined && slots.size === optionsMax) slots.clear();
    const slot = known ?? slots.size;
    if (known === undefined) slots.set(requestOptions, slot);
    const { authorization, remoteAddress } = caller;
    const sent = known === undefined ? requestOptions : null;
    return link.call(
      "submit",
      { kindCode: kind.code, body, slot, requestOptions: sent, authorization, remoteAddress },
      caller,
    );
  }

  const own: Pick<Service, "submit"> & typeof local = {
    ...local,
    submit(call, caller) {
      if (!hasSql(call) || call.kind.isWrite || planOf(call).place !== "inline") return submitOnMain(call, caller);
      const answer = new Deferred<Reply | Promise<Reply>>();
      reads.add(call, (reply) => answer.resolve(reply ?? submitOnMain(call, caller)));
      return answer.result() as Reply | Promise<Reply>;
    },
  };
  const onMain = (method: string) => (call: object, caller: Caller) =>
    link.call("serve", { ...call, method, origin: originOf(caller) }, caller);
  // With the proxy as the prototype, the local methods pay nothing for it.
  return Object.setPrototypeOf(own, new Proxy({}, { get: (_, method: string) => onMain(method) }));
}

type UsersData = Pick<ServingData, "versions" | "ring">;

/** A decision, with the end of the commit ring and the value of `readsCell` from before it was made. */
interface CachedDecision {
  readonly decision: Decision;
  /** True for a token that is bound to a database, because any commit may give that database's name to another tenant. */
  readonly isUntilCommit: boolean;
  readonly ringAt: number;
  readonly version: number;
}

/** Authorization on a serving thread. The main thread decides, and decisions are cached briefly, or until the users change. */
export class RemoteUsers {
  readonly #link: LinkToMain;
  readonly #clock: Clock;
  readonly #data: UsersData;
  #decisions = new Map<string, CachedDecision>();
  #version = 0;
  #untilMs = 0;

  constructor(link: LinkToMain, clock: Clock, data: UsersData) {
    this.#link = link;
    this.#clock = clock;
    this.#data = data;
  }

  readonly authorize: Authorizer = (origin, permissions, database = null) => {
    const decisions = this.#current();
    const key = `${permissions} ${database ?? ""} ${origin.authorization ?? ""}`;
    const cached = decisions.get(key);
    const [ringAt, version] = [ringEnd(this.#data.ring), Atomics.load(this.#data.versions, readsCell)];
    if (cached !== undefined && (!cached.isUntilCommit || (cached.ringAt === ringAt && cached.version === version)))
      return cached.decision;
    return this.#link.call("authorize", { ...originOf(origin), permissions, database }).then(({ decision }) => {
      const isUntilCommit =
        typeof decision === "object" && decision.database !== undefined && mayBeRevoked(origin.authorization);
      if (!isUnchecked(decision) && decisions.size < decisionsMax)
        decisions.set(key, { decision, isUntilCommit, ringAt, version });
      return decision;
    });
  };

  readonly userOf: FindUser = async (origin) => (await this.#link.call("userOf", originOf(origin))).user;

  /** Replaces the map instead of clearing it, so that late decisions based on the old users land in the discarded one. */
  #current(): Map<string, CachedDecision> {
    const version = Atomics.load(this.#data.versions, usersCell);
    const nowMs = this.#clock.monotonicMs();
    if (version !== this.#version || nowMs >= this.#untilMs) {
      this.#decisions = new Map();
      this.#version = version;
      this.#untilMs = nowMs + decisionMsMax;
    }
    return this.#decisions;
  }
}
