import { assert } from "../../base/mod.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Most properties of a value. Each takes one bit of the mask. */
const fieldsMax = 30;

/**
 * The last argument of one method, or the last result, as both ends of a link remember it. Most of its properties are the same in the next
 * one. Sending only the others as a flat list saves the main thread a quarter of its time for a write.
 */
export class RepeatedValue {
  #keys: readonly string[] = [];
  #last: Record<string, unknown> = {};

  /** Appends a value to `sent`: its keys if they are new, a mask of the changed properties, and these. Objects always count as changed. */
  pack(value: Fields, sent: unknown[]): void {
    const keys = Object.keys(value);
    assert(keys.length <= fieldsMax, "a value of a link has few properties");
    const isNew = keys.length !== this.#keys.length || keys.some((key, at) => key !== this.#keys[at]);
    if (isNew) sent.push(this.#begin(keys));
    const maskAt = sent.push(0) - 1;
    let mask = 0;
    for (const [at, key] of keys.entries()) {
      const field = value[key];
      if (field === this.#last[key]) continue;
      mask |= 1 << at;
      sent.push(field);
      this.#last[key] = isObject(field) ? unknown : field;
    }
    sent[maskAt] = mask;
  }

  /** Returns the value that `pack` has appended. `next` takes the next item of the list. */
  unpack(next: () => unknown): Fields {
    let mask = next();
    if (Array.isArray(mask)) {
      this.#begin(mask);
      mask = next();
    }
    const value = { ...this.#last };
    for (const [at, key] of this.#keys.entries()) {
      if (((Number(mask) >> at) & 1) === 0) continue;
      const field = next();
      value[key] = field;
      this.#last[key] = isObject(field) ? unknown : field;
    }
    return value;
  }

  #begin(keys: readonly string[]): readonly string[] {
    this.#keys = keys;
    this.#last = Object.fromEntries(keys.map((key) => [key, unknown]));
    return keys;
  }
}

/** A placeholder that equals no property. Objects are remembered as this, because they may change and would take memory. */
const unknown = {};
const isObject = (field: unknown): boolean => typeof field === "object" && field !== null;
