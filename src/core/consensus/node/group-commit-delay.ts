/** Number of requests at which a group is large enough to be sent without delay. */
const fullGroupRequests = 64;
/** Commits that take longer (distant nodes, slow disks) are better sent in parallel than one after another. */
const fastCommitMs = 10;
/** Number of groups that go without delay after a delay has brought no request. Doubles each time. */
const undelayedMin = 16;
const undelayedMax = 1024;

/**
 * Decides whether the open group waits for more requests.
 *
 * Replicating a group costs about as much for one request as for fifty. Clients that write sequentially send their next
 * request as soon as they are answered. A small group therefore waits while the previous one is in flight, and then for
 * the answered clients, as long as each delay brings more requests. If a delay brings none, the next groups go at once.
 */
export class GroupCommitDelay {
  /** Number of answered clients that have not sent another request yet. */
  #expected = 0;
  /** Number of requests that arrived during the current delay. */
  #arrivals = 0;
  /** Groups in flight, oldest first. */
  readonly #sent: { readonly requests: number; readonly atMs: number }[] = [];
  #isFast = true;
  /** Number of groups that still go without delay. */
  #undelayedGroups = 0;
  #undelayedNext = undelayedMin;

  requestAdded(): void {
    this.#arrivals++;
    if (this.#expected > 0) this.#expected--;
  }

  /** Records that a group was sent. */
  groupSent(requests: number, nowMs: number): void {
    this.#sent.push({ requests, atMs: nowMs });
    this.#arrivals = 0;
    if (this.#undelayedGroups > 0) this.#undelayedGroups--;
  }

  /** Records answered requests. They belong to the oldest groups. */
  requestsAnswered(requests: number, nowMs: number): void {
    this.#expected += requests;
    for (let left = requests; left > 0; ) {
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

  /** Ends a delay. */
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
