import type { Reservation } from "../../base/mod.ts";
import { storeText } from "../../sql/request/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";

export const noTexts: ReadonlyMap<unknown, string> = new Map();
const noMemory: Failure = { code: "SQL_STORE_TOO_LARGE", message: "not enough memory to store more SQL texts" };
/** Characters that a WebSocket may always store. The limit on connections bounds their memory. */
const unreservedLength = 8 * 1024;

/** The SQL texts that a WebSocket's client has stored. A closed text keeps its memory until no waiting request needs it. */
export class SocketTexts {
  readonly #byId = new Map<unknown, string>();
  /** For each text, the number of IDs and requests that refer to it. */
  readonly #references = new Map<string, number>();
  readonly #memory: () => Reservation;
  #length = 0;

  constructor(memory: () => Reservation) {
    this.#memory = memory;
  }

  store(id: unknown, sql: string): Failure | null {
    this.close(id);
    const error = storeText(this.#byId, id, sql);
    if (error !== null) return error;
    if (this.#references.has(sql) || this.#memory().covers(bytesOf(this.#length + sql.length))) {
      this.#refer(sql, 1);
      return null;
    }
    this.#byId.delete(id);
    return noMemory;
  }

  close(id: unknown): void {
    const sql = this.#byId.get(id);
    if (sql !== undefined) this.#refer(sql, -1);
    this.#byId.delete(id);
  }

  /** Returns the texts that have these IDs now. Pass them to `release` after the request. */
  retain(ids: ReadonlySet<unknown>): ReadonlyMap<unknown, string> {
    if (ids.size === 0) return noTexts;
    const texts = new Map<unknown, string>();
    for (const id of ids) {
      const sql = this.#byId.get(id);
      if (sql === undefined) continue;
      texts.set(id, sql);
      this.#refer(sql, 1);
    }
    return texts;
  }

  release(texts: ReadonlyMap<unknown, string>): void {
    for (const sql of texts.values()) this.#refer(sql, -1);
  }

  closeAll(): void {
    for (const id of this.#byId.keys()) this.close(id);
  }

  #refer(sql: string, change: 1 | -1): void {
    const before = this.#references.get(sql) ?? 0;
    if (before + change === 0) this.#references.delete(sql);
    else this.#references.set(sql, before + change);
    if (before > 0 && before + change > 0) return;
    this.#length += change * sql.length;
    this.#memory().resize(bytesOf(this.#length));
  }
}

const bytesOf = (length: number): number => 2 * Math.max(0, length - unreservedLength);
