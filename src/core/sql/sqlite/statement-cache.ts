/** A statement that the cache can hold. */
interface CachedStatement {
  /** SQL text from the statement's first byte to the end of the text passed to `prepare`. */
  readonly text: Uint8Array;
  /** The same SQL has a separate statement for each value. */
  readonly hasStrictNames: boolean;
}

const statementsMax = 256;
const bytesMax = 1024 * 1024;
/** Maximum length of cached SQL. Longer statements are seldom sent twice, and hashing one costs as much as preparing it. */
export const cachedTextBytesMax = 8 * 1024;
/**
 * After this many misses in a row, only SQL that is seen a second time is cached. Statements that pass through the
 * cache survive young-generation GC: 20 MB of distinct SQL took 250 MB.
 */
const missesMax = 4 * statementsMax;
/** Size of the table of hashes that detects such a second sighting. */
const refusedMax = 1024;

interface Entry<S> {
  readonly statement: S;
  isIdle: boolean;
  /** The reference bit: true if the statement was used since it was last moved to the end of the queue. */
  wasUsed: boolean;
}

/**
 * Caches prepared statements by their SQL. Concurrent users of the same SQL get separate statements. Eviction is FIFO
 * with a second chance instead of LRU, because reordering the map on every hit would cost a short insert 8 %.
 */
export class StatementCache<S extends CachedStatement> {
  readonly #entries = new Map<number, Entry<S>>();
  #bytes = 0;
  /** Counts the statements that were ever added. */
  addedCount = 0;
  /** Statements that were put since the last hit. */
  #missCount = 0;
  readonly #refused = new Int32Array(refusedMax);
  #soughtKey = 0;
  /** The entry that was taken last. Its statement usually returns next. */
  #taken: Entry<S> | null = null;

  /** Checks out the idle statement for the SQL from `from` on, until `put`. Returns null if there is none. */
  take(sql: Uint8Array, from: number, hasStrictNames: boolean): S | null {
    // The statements of a bulk request usually repeat, which saves the hash.
    const found = fits(this.#taken, sql, from, hasStrictNames) ? this.#taken : this.#find(sql, from, hasStrictNames);
    if (found === null) return null;
    this.#missCount = 0;
    found.isIdle = false;
    found.wasUsed = true;
    this.#taken = found;
    return found.statement;
  }

  #find(sql: Uint8Array, from: number, hasStrictNames: boolean): Entry<S> | null {
    this.#soughtKey = hash(sql, from, hasStrictNames);
    const found = this.#entries.get(this.#soughtKey) ?? null;
    return fits(found, sql, from, hasStrictNames) ? found : null;
  }

  /** Whether `put` would turn away the SQL that the last `take` has missed, as unlikely to be sent again. */
  get wouldRefuse(): boolean {
    return this.#missCount >= missesMax && this.#refused[this.#soughtKey % refusedMax] !== this.#soughtKey;
  }

  /** Adds an idle statement. Returns the statements that the caller must finalize now, which may include this one. */
  put(statement: S): readonly S[] {
    if (this.#taken?.statement === statement) {
      this.#taken.isIdle = true;
      return none;
    }
    this.#taken = null;
    const key = hash(statement.text, 0, statement.hasStrictNames);
    if (++this.#missCount > missesMax && this.#refused[key % refusedMax] !== key) {
      this.#refused[key % refusedMax] = key;
      return [statement];
    }
    const known = this.#entries.get(key);
    if (known?.isIdle === true) return [statement];
    this.#entries.set(key, { statement, isIdle: true, wasUsed: known !== undefined });
    this.addedCount++;
    this.#bytes += statement.text.length - (known?.statement.text.length ?? 0);
    return this.trim(statementsMax);
  }

  /** Evicts statements until at most `countMax` are left. Returns those that the caller must finalize now. */
  trim(countMax: number): readonly S[] {
    const out: S[] = [];
    this.#taken = null;
    for (const [oldest, entry] of this.#entries) {
      if (this.#entries.size <= countMax && this.#bytes <= bytesMax) break;
      this.#entries.delete(oldest);
      if (entry.wasUsed) this.#entries.set(oldest, { ...entry, wasUsed: false });
      else {
        this.#bytes -= entry.statement.text.length;
        if (entry.isIdle) out.push(entry.statement);
      }
    }
    return out;
  }

  get size(): number {
    return this.#entries.size;
  }
}

const none: readonly never[] = [];

/** FNV-1a, reduced to 30 bits because JavaScript engines store those as small integers. */
function hash(bytes: Uint8Array, from: number, hasStrictNames: boolean): number {
  let value = 0x811c9dc5 ^ (hasStrictNames ? 0x100 : 0);
  for (let at = from; at < bytes.length; at += 1) value = Math.imul(value ^ (bytes[at] ?? 0), 0x01000193);
  return (value ^ (value >>> 30)) & 0x3fffffff;
}

const fits = (entry: Entry<CachedStatement> | null, sql: Uint8Array, from: number, hasStrictNames: boolean): boolean =>
  entry?.isIdle === true &&
  entry.statement.hasStrictNames === hasStrictNames &&
  sameText(entry.statement.text, sql, from);

function sameText(text: Uint8Array, sql: Uint8Array, from: number): boolean {
  if (text.length !== sql.length - from) return false;
  for (let at = 0; at < text.length; at += 1) if (text[at] !== sql[from + at]) return false;
  return true;
}
