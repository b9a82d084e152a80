/** Number of groups for which a count of clients is remembered. */
const groupsRemembered = 3;

/**
 * Divides the clients of a node without followers into two groups that take turns. The main thread answers one half
 * and reads its next requests, while the engine runs and syncs the other half.
 *
 * Otherwise all clients would form one group, and the main thread would have nothing to do during its sync. On a slow
 * disk the late ones would form a third group, so that each client waited for three syncs.
 */
export class GroupHalves {
  /** Most requests that waited or ran at once: since the last group, and before each of the latest groups. */
  #clients = 0;
  readonly #earlierClients: number[] = [];

  /** Records the number of requests that wait or run now. */
  counted(requests: number): void {
    if (requests > this.#clients) this.#clients = requests;
  }

  groupSent(): void {
    if (this.#earlierClients.push(this.#clients) > groupsRemembered) this.#earlierClients.shift();
    this.#clients = 0;
  }

  /** Returns whether a group of this size has half of the clients. */
  isHalf(requests: number): boolean {
    let clients = this.#clients;
    for (const earlier of this.#earlierClients) if (earlier > clients) clients = earlier;
    return requests >= clients >> 1;
  }
}
