import { assert } from "./errors.ts";

/**
 * A map for short-lived entries with increasing IDs. A busy `Map` keeps replacing its hash table, and each old table points to the next.
 * Until a full collection, that chain keeps most deleted values alive, so they get promoted to the old generation.
 */
export class IdMap<Id extends number, Value extends object> {
  readonly #ids: (Id | undefined)[];
  readonly #values: (Value | undefined)[];
  readonly #mask: number;
  /** Entries whose slot a later ID has taken. */
  readonly #older = new Map<Id, Value>();
  #size = 0;

  /** `slots` must be a power of two. An entry stays cheap until that many later IDs have been added. */
  constructor(slots = 1024) {
    this.#ids = new Array(slots).fill(undefined);
    this.#values = new Array(slots).fill(undefined);
    this.#mask = slots - 1;
  }

  get size(): number {
    return this.#size;
  }

  get(id: Id): Value | undefined {
    const slot = id & this.#mask;
    return this.#ids[slot] === id ? this.#values[slot] : this.#older.get(id);
  }

  /** Adds an entry. Its ID must not be in the map yet. */
  add(id: Id, value: Value): void {
    assert(this.get(id) === undefined, "an ID is added once");
    const slot = id & this.#mask;
    const olderId = this.#ids[slot];
    if (olderId !== undefined) this.#older.set(olderId, this.#values[slot] as Value);
    this.#ids[slot] = id;
    this.#values[slot] = value;
    this.#size++;
  }

  /** Returns false if there was no such entry. */
  delete(id: Id): boolean {
    const slot = id & this.#mask;
    if (this.#ids[slot] === id) {
      this.#ids[slot] = undefined;
      this.#values[slot] = undefined;
    } else if (!this.#older.delete(id)) return false;
    this.#size--;
    return true;
  }

  /** Yields the current entries in order of ID, skipping those deleted during the iteration. */
  *entries(): Generator<readonly [Id, Value]> {
    if (this.#size === 0) return;
    const ids = [...this.#older.keys(), ...this.#ids.filter((id) => id !== undefined)];
    for (const id of ids.sort((one, other) => one - other)) {
      const value = this.get(id);
      if (value !== undefined) yield [id, value];
    }
  }
}
