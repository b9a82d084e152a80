/** The subset of `AbortSignal` that is needed to stop work. */
export interface StopSignal {
  readonly aborted: boolean;
  addEventListener(type: "abort", stopped: () => void): void;
  removeEventListener(type: "abort", stopped: () => void): void;
}

/** A cheaper `AbortController`. Every forwarded request needs two of them. */
export class StopSwitch implements StopSignal {
  #isStopped = false;
  #listeners: (() => void)[] = [];

  get aborted(): boolean {
    return this.#isStopped;
  }

  addEventListener(_type: "abort", stopped: () => void): void {
    this.#listeners.push(stopped);
  }

  removeEventListener(_type: "abort", stopped: () => void): void {
    // The most recently added listener is usually removed first.
    if (this.#listeners[this.#listeners.length - 1] === stopped) this.#listeners.pop();
    else this.#listeners = this.#listeners.filter((one) => one !== stopped);
  }

  readonly stop = (): void => {
    if (this.#isStopped) return;
    this.#isStopped = true;
    for (const stopped of this.#listeners.splice(0)) stopped();
  };
}
