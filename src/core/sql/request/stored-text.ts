import type { HranaError } from "../results/mod.ts";
import { storeText } from "./hrana-stream.ts";
import { upToNul } from "./parsed-body.ts";

const encoder = new TextEncoder();

/** The stored texts at one place of a body. */
export class StoredTexts {
  readonly byId: Map<number, string>;
  /** UTF-8 of the texts in use, which all copies share. A short body can use long ones very often. */
  readonly #encoded: Map<string, Uint8Array>;

  constructor(texts: ReadonlyMap<number, string>, encoded = new Map<string, Uint8Array>()) {
    this.byId = new Map(texts);
    this.#encoded = encoded;
  }

  copy(): StoredTexts {
    return new StoredTexts(this.byId, this.#encoded);
  }

  store(id: number, sql: string): HranaError | null {
    this.close(id);
    return storeText(this.byId, id, sql);
  }

  close(id: number): void {
    this.#encoded.delete(this.byId.get(id) ?? "");
    this.byId.delete(id);
  }

  /** Returns null if no text has this number. */
  sql(id: number): Uint8Array | null {
    const text = this.byId.get(id);
    if (text === undefined) return null;
    const sql = this.#encoded.get(text) ?? upToNul(encoder.encode(text));
    this.#encoded.set(text, sql);
    return sql;
  }
}
