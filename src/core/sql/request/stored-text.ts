import type { HranaError } from "../results/mod.ts";
import { upToNul } from "./parsed-body.ts";

const encoder = new TextEncoder();
const textsMax = 150;
/** Limit for all stored texts together. For streams over HTTP they travel in the baton. */
export const textsLengthMax = 256 * 1024;

/** Stores an SQL text under a number of the client's choice, and replaces an earlier text with that number. Returns the error, or null. */
export function storeText<Id>(texts: Map<Id, string>, id: Id, sql: string): HranaError | null {
  texts.delete(id);
  if (texts.size >= textsMax)
    return { code: "SQL_STORE_TOO_MANY", message: `more than ${textsMax} SQL texts are stored` };
  let { length } = sql;
  for (const text of texts.values()) length += text.length;
  if (length > textsLengthMax) return { code: "SQL_STORE_TOO_LARGE", message: "the stored SQL texts are too long" };
  texts.set(id, sql);
  return null;
}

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
