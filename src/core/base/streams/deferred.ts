/** A result that may arrive before it is awaited, in which case no promise is created. */
export class Deferred<T> {
  #result: { readonly value: T } | null = null;
  #resolve: ((value: T) => void) | null = null;

  resolve(value: T): void {
    if (this.#resolve === null) this.#result = { value };
    else this.#resolve(value);
  }

  /** Returns the result, or a promise of it. May be called once. */
  result(): T | Promise<T> {
    if (this.#result !== null) return this.#result.value;
    return new Promise((resolve) => {
      this.#resolve = resolve;
    });
  }
}
