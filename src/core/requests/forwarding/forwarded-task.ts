import { StopSwitch } from "../../base/streams/mod.ts";
import type { Caller, EndOutcome, EndRemotely, Reply } from "../../service/mod.ts";
import { type Activity, endedReply, endOutcomeOf, rerunOf, Task } from "../local/mod.ts";
import type { ForwardedStatements } from "./forwarded-statements.ts";
import { type LeaderOperation, notLeader } from "./leader-retry.ts";

/** A statement request on the node that forwards it. To end it, this node stops retrying, and has the leader end the current attempt. */
export class ForwardedTask extends Task {
  /** Aborted when nobody waits for the leader's reply any more. */
  readonly signal = new StopSwitch();
  readonly #statements: ForwardedStatements;
  /** Set once an administrator has asked to end the request. */
  #ending: PromiseWithResolvers<EndOutcome> | null = null;

  constructor(statements: ForwardedStatements, caller: Caller, database: string | undefined) {
    super(caller, database);
    this.#statements = statements;
  }

  /** The attempts after the first. */
  get retries(): LeaderOperation<Reply> {
    const giveUp = async (): Promise<typeof notLeader> => {
      this.cancel();
      return notLeader;
    };
    return {
      here: () => (this.#ending === null ? this.#statements.here() : giveUp()),
      there: (...attempt) => (this.#ending === null ? this.#statements.there(...attempt) : giveUp()),
    };
  }

  /** Returns the client's reply, given the outcome of the last attempt. */
  finish(last: Reply): Reply {
    this.#statements.count(last);
    if (this.#ending === null) return last;
    const invitesRetry =
      last.type === "no-leader" || ("code" in last && last.code === "UNAVAILABLE") || rerunOf(last) !== null;
    const reply = invitesRetry ? endedReply : last;
    this.#ending.resolve(endOutcomeOf(reply));
    return reply;
  }

  override describe(): Activity | null {
    const request = this.#statements.describe();
    return request && { ...request, end: (remotely) => this.#end(remotely, request.correlationId()) };
  }

  async #end(remotely: EndRemotely, correlationId: string): Promise<EndOutcome> {
    if (this.#ending !== null) return this.#ending.promise;
    const ending = Promise.withResolvers<EndOutcome>();
    this.#ending = ending;
    const leader = this.#statements.writingAt;
    const verdict = leader === null ? null : await Promise.race([remotely(leader, correlationId), ending.promise]);
    if (verdict?.type === "conflict" && !this.signal.aborted) {
      this.#ending = null;
      ending.resolve(verdict);
    } else if (verdict?.type !== "ended") this.cancel();
    return ending.promise;
  }

  override cancel(): void {
    this.signal.stop();
  }

  override refused(): void {
    this.cancel();
  }

  override nodeFailed(): void {
    this.cancel();
  }
}
