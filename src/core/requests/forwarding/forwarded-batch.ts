/**
 * Sends a batch of queued writes to the leader, which checks the credentials of each write in the call `queued`.
 *
 * A leader of 0.6.0 or earlier checks only one client's credentials for a call. It gets the batch's first writes, as far as it has confirmed
 * that their senders may write to all tables, and the others count as `notBegun`. After a failover, the reply to one attempt may be the stored
 * reply to another, which has covered more or fewer writes. So a shortened batch ends with an invalid write, whose position among the
 * errors tells where the batch was cut.
 */
import { logIndex, type Term } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { NodeAddress } from "../../peers/wire/mod.ts";
import { type Caller, ownCaller, type Reply, type StatementCall } from "../../service/mod.ts";
import {
  type BatchErrors,
  decodeErrors,
  encodeErrors,
  joinBatch,
  notBegun,
  splitBatch,
} from "../../sql/request/mod.ts";
import { type BatchSender, encodeQueued, isSameSender, withRules, withSenders } from "./batch-senders.ts";
import { ForwardedStatements, queuedUnsupported, type StatementRunners } from "./forwarded-statements.ts";
import type { ForwardedWrite } from "./forwarded-write.ts";
import type { Attempt, LeaderOperation } from "./leader-retry.ts";

const noBody = new Uint8Array(0);
const invalidBody = new TextEncoder().encode("[]");
const anonymous: BatchSender = { authorization: null };
/** A single write of this size is not worth copying into a `queued` call. */
const largeBytesMin = 1024 * 1024;
/** With a timeout, a long write would restart after each one. A lost connection or a leader change ends the call. */
const noTimeoutMs = Number.POSITIVE_INFINITY;

/** What a node's batches share. */
export interface BatchRunners extends StatementRunners {
  /** The last term whose leader has not known the call `queued`. */
  olderLeaderTerm: Term | 0 | null;
}

export class ForwardedBatch implements LeaderOperation<Reply> {
  readonly #runners: BatchRunners;
  readonly #call: StatementCall;
  readonly #write: ForwardedWrite;
  readonly #bodies: readonly Uint8Array[];
  readonly #senders: readonly BatchSender[];
  readonly #signal: StopSignal;
  /** The sender of the first write that is not empty. */
  readonly #first: BatchSender;
  readonly #sent = { count: 0 };

  /** `senders` has an element for each write. */
  constructor(
    runners: BatchRunners,
    call: StatementCall,
    write: ForwardedWrite,
    senders: readonly BatchSender[],
    signal: StopSignal,
  ) {
    this.#runners = runners;
    this.#call = call;
    this.#write = write;
    this.#bodies = splitBatch(call.body) ?? [];
    this.#senders = senders;
    this.#signal = signal;
    const firstAt = this.#bodies.findIndex(({ length }) => length > 0);
    this.#first = senders[Math.max(0, firstAt)] ?? anonymous;
  }

  async here(): Promise<Attempt<Reply>> {
    const call = await withSenders(this.#call, this.#senders, this.#runners.local);
    return this.#uncut(await this.#statements(call).here());
  }

  async there(leader: NodeAddress): Promise<Attempt<Reply>> {
    const senders = this.#senders;
    const { term } = this.#runners.client.host.cluster;
    // Only `queued` finds the outcome of an earlier attempt if the token has been withdrawn since.
    const isLarge =
      !this.#write.forwardId(term).isRetry && senders.length === 1 && this.#call.body.length >= largeBytesMin;
    const hasCredentials = senders.some(({ authorization }) => authorization !== null);
    if (hasCredentials && !isLarge && this.#runners.olderLeaderTerm !== term) {
      const call = { ...this.#call, body: encodeQueued(this.#bodies, senders) };
      const attempt = await this.#statements(call, "queued").there(leader, noTimeoutMs, this.#signal);
      if (attempt !== queuedUnsupported) return this.#uncut(attempt);
      this.#runners.olderLeaderTerm = term;
    }
    return this.#uncut(await this.#asFirstSender(leader));
  }

  #statements(call: StatementCall, name?: "queued"): ForwardedStatements {
    const { authorization } = this.#first;
    const caller: Caller = { ...ownCaller, isClosed: () => this.#signal.aborted, authorization };
    return new ForwardedStatements(this.#runners, call, caller, this.#write, { name, sent: this.#sent });
  }

  /** Sends as many writes as can run with the first one's credentials. */
  async #asFirstSender(leader: NodeAddress): Promise<Attempt<Reply>> {
    const { length } = this.#bodies;
    const ownCount = this.#countWhile((sender) => isSameSender(sender, this.#first));
    const count = ownCount === length ? length : Math.max(ownCount, await this.#confirmedCount(leader));
    const body =
      count === length
        ? this.#call.body
        : joinBatch([...this.#bodies.slice(0, count), ...this.#bodies.map(() => noBody), invalidBody]);
    const call = withRules({ ...this.#call, body }, this.#first.tableRules);
    const attempt = await this.#statements(call).there(leader, noTimeoutMs, this.#signal);
    if (ownCount === length || attempt.type !== "done") return attempt;
    const { value } = attempt;
    if (value.type !== "text" || value.code !== "UNAUTHORIZED") return attempt;
    const written = [...this.#bodies.keys()].filter((at) => this.#bodies[at]?.length !== 0);
    return this.#endingAt(ownCount, new Map([[value.message, written]]));
  }

  /** Counts the first writes that are empty or whose senders pass the test. */
  #countWhile(test: (sender: BatchSender) => boolean): number {
    const end = this.#senders.findIndex((sender, at) => this.#bodies[at]?.length !== 0 && !test(sender));
    return end === -1 ? this.#senders.length : end;
  }

  /** Counts the first writes whose senders may write to all tables on the leader. Tokens with table rules must not share their counters. */
  async #confirmedCount(leader: NodeAddress): Promise<number> {
    // `PRAGMA foreign_keys=OFF` holds only for its sender.
    const { client, local } = this.#runners;
    if ((local.standalonePragmas.settings().foreignKeysOff?.untilMs ?? 0) > client.watch.clock.nowMs()) return 0;
    const count = this.#countWhile(({ tableRules }) => tableRules === undefined);
    const candidates = this.#senders.filter((_, at) => at < count && this.#bodies[at]?.length !== 0);
    const unchecked = [...new Set(candidates.map(({ authorization }) => authorization))];
    if (unchecked.length === 1) return count;
    const confirmed = new Set<string | null>();
    const confirm = async (authorization: string | null): Promise<void> => {
      if (await this.#isUnrestricted(leader, authorization)) confirmed.add(authorization);
    };
    // The steps double, so that few calls are wasted on the senders behind a refused one.
    for (let asked = 0; asked < unchecked.length && confirmed.size === asked; asked = 2 * asked + 2)
      await Promise.all(unchecked.slice(asked, 2 * asked + 2).map(confirm));
    return Math.min(
      count,
      this.#countWhile(({ authorization }) => confirmed.has(authorization)),
    );
  }

  async #isUnrestricted(leader: NodeAddress, authorization: string | null): Promise<boolean> {
    const restricted = await this.#probe(leader, "restricted", authorization);
    return restricted === "denied" && (await this.#probe(leader, "statements", authorization)) === "allowed";
  }

  /** Makes a call for the term 0, which a node refuses without any effect after it has checked the credentials. */
  #probe(
    leader: NodeAddress,
    name: "restricted" | "statements",
    authorization: string | null,
  ): Promise<"allowed" | "denied" | "unknown"> {
    const { endpoint, format, requestOptions } = this.#call;
    const write = { id: this.#write.id, sinceIndex: logIndex(0), term: 0, isRetry: false };
    const args = { endpoint, format, requestOptions, write };
    const call = { name, args, authorization, body: joinBatch([noBody]), isRetryable: true };
    return new Promise((resolve) =>
      this.#runners.client.send(leader, call, requestOptions.timeoutMs, this.#signal, (result) => {
        const refusal = result.type === "failed" ? result.error.type : null;
        if (refusal === "not-leader") resolve("allowed");
        else resolve(refusal === "unauthorized" ? "denied" : "unknown");
      }),
    );
  }

  /** Turns the reply to a shortened batch into one for the whole batch. */
  #uncut(attempt: Attempt<Reply>): Attempt<Reply> {
    if (attempt.type !== "done" || attempt.value.type !== "json" || attempt.value.failure !== null) return attempt;
    const faults = decodeErrors(attempt.value.body);
    if (faults === null) return attempt;
    const last = [...faults.values()].flat().reduce((highest, at) => Math.max(highest, at), 0);
    return last < this.#bodies.length ? attempt : this.#endingAt(last - this.#bodies.length, faults);
  }

  /** Returns a reply with the errors of the first `count` writes, in which all others have not begun. */
  #endingAt(count: number, faults: BatchErrors): Attempt<Reply> {
    const kept = new Map<string, readonly number[]>();
    for (const [message, positions] of faults) {
      const earlier = positions.filter((at) => at < count);
      if (earlier.length > 0) kept.set(message, earlier);
    }
    kept.set(notBegun, [...(kept.get(notBegun) ?? []), ...[...this.#bodies.keys()].slice(count)]);
    return { type: "done", value: { type: "json", body: encodeErrors(kept), failure: null } };
  }
}
