import type { ClusterNode, NodeEffect, NodeEvent } from "../../consensus/node/mod.ts";

/**
 * Feeds events to the node one at a time, performing all effects of one event before the next. Exceptions go to `broken`, because the
 * caller of `dispatch` may have nothing to do with them.
 */
export class EventLoop {
  readonly #node: Pick<ClusterNode, "handle">;
  readonly #perform: (effect: NodeEffect) => void;
  readonly #broken: (error: unknown) => void;
  /** Events dispatched reentrantly, by the effects of another event. */
  readonly #waiting: NodeEvent[] = [];
  #isDispatching = false;

  constructor(
    node: Pick<ClusterNode, "handle">,
    perform: (effect: NodeEffect) => void,
    broken: (error: unknown) => void,
  ) {
    this.#node = node;
    this.#perform = perform;
    this.#broken = broken;
  }

  dispatch(event: NodeEvent): void {
    if (this.#isDispatching) {
      this.#waiting.push(event);
      return;
    }
    this.#isDispatching = true;
    try {
      for (const effect of this.#node.handle(event)) this.#perform(effect);
      for (let next = this.#waiting.shift(); next !== undefined; next = this.#waiting.shift())
        for (const effect of this.#node.handle(next)) this.#perform(effect);
    } catch (error) {
      this.#broken(error);
    } finally {
      this.#isDispatching = false;
    }
  }
}
