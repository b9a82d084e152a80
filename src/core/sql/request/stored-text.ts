import type { Failure } from "../results/mod.ts";
import { storeText } from "./hrana-stream.ts";
import { upToNul } from "./parsed-body.ts";

const encoder = new TextEncoder();

/** A stream's stored SQL (`store_sql`) at one point in a body. */
export class StoredTexts {
  readonly byId: Map<number, string>;
  /** UTF-8 cache shared by all copies, because a small body can refer to long stored SQL many times. */
  readonly #encoded: Map<string, Uint8Array>;

  constructor(texts: ReadonlyMap<number, string>, encoded = new Map<string, Uint8Array>()) {
    this.byId = new Map(texts);
    this.#encoded = encoded;
  }

  copy(): StoredTexts {
    return new StoredTexts(this.byId, this.#encoded);
  }

  store(id: number, sql: string): Failure | null {
    this.close(id);
    return storeText(this.byId, id, sql);
  }

  close(id: number): void {
    this.#encoded.delete(this.byId.get(id) ?? "");
    this.byId.delete(id);
  }

  /** Returns null if no SQL is stored under this ID. */
  sql(id: number): Uint8Array | null {
    const text = this.byId.get(id);
    if (text === undefined) return null;
    const sql = this.#encoded.getOrInsertComputed(text, () => upToNul(encoder.encode(text)));
    return sql;
  }
}
