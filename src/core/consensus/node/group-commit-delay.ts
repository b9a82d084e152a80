/** A group with this many requests is large enough to send without delay. */
const fullGroupRequests = 64;
/** Above this commit latency (distant peers, slow disks), pipelining groups beats delaying them. */
const fastCommitMs = 10;
/** Backoff: the number of groups sent without delay after a delay that gained no request. Doubles each time. */
const undelayedMin = 16;
const undelayedMax = 1024;

/**
 * Adaptive group commit delay: decides whether the open group waits for more requests.
 *
 * Replicating fifty requests costs about as much as replicating one, and sequential clients send their next request as soon as they get a
 * response. So a small group waits while the previous group is in flight, and then for that group's clients to come back, as long as each
 * delay gains requests. After a delay that gains none, the next groups are sent immediately.
 */
export class GroupCommitDelay {
  /** Number of clients that got a response and have not sent their next request yet. */
  #expected = 0;
  /** Number of requests that arrived during the current delay. */
  #arrivals = 0;
  /** Groups in flight, oldest first. */
  readonly #sent: { readonly requests: number; readonly atMs: number }[] = [];
  #isFast = true;
  /** Remaining groups of the current backoff. */
  #undelayedGroups = 0;
  #undelayedNext = undelayedMin;

  requestAdded(): void {
    this.#arrivals++;
    if (this.#expected > 0) this.#expected--;
  }

  groupSent(requests: number, nowMs: number): void {
    this.#sent.push({ requests, atMs: nowMs });
    this.#arrivals = 0;
    if (this.#undelayedGroups > 0) this.#undelayedGroups--;
  }

  /** Records completed requests, which belong to the oldest groups in flight. */
  requestsAnswered(requests: number, nowMs: number): void {
    this.#expected += requests;
    for (let left = requests; left > 0;) {
      const group = this.#sent.shift();
      if (group === undefined) break;
      left -= group.requests;
      this.#isFast = nowMs - group.atMs < fastCommitMs;
    }
  }

  /** Returns whether a group of this size should wait. `isInProgress` is true if another group is in flight. */
  shouldDelay(requests: number, isInProgress: boolean): boolean {
    if (!this.#isFast || this.#undelayedGroups > 0) return false;
    return requests < fullGroupRequests ? isInProgress || this.#expected > 0 : this.#expected > requests;
  }

  delayPassed(): void {
    const arrivals = this.#arrivals;
    this.#arrivals = 0;
    if (arrivals > 0) {
      this.#undelayedNext = undelayedMin;
      return;
    }
    this.#expected = 0;
    this.#undelayedGroups = this.#undelayedNext;
    this.#undelayedNext = Math.min(this.#undelayedNext * 2, undelayedMax);
  }
}
