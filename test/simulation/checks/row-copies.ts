import { joinBytes, messageOf } from "../../../src/core/base/mod.ts";
import type { SqlConnection, Sqlite } from "../../../src/core/sql/sqlite/mod.ts";
import { applyRecord, type DecodedPages, EntryKind, wordsOf } from "../../../src/core/storage/log/mod.ts";
import { decodeStoredPages } from "../../../src/core/storage/log/stored-differences.ts";
import { differenceMark, isDifference } from "../../../src/core/storage/pages/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { MemorySnapshots, MemoryStore } from "../../unit/sql/sqlite/memory-store.ts";
import { ChangedCopy, rowsOf } from "../../unit/storage/writer/changed-copy.ts";
import type { Coverage } from "../harness/coverage.ts";
import type { Simulation } from "../harness/simulation.ts";
import type { LoggedBody } from "./log-mirror.ts";
import type { QueryHistory } from "./query-history.ts";

/** The property that the copies check. */
export const sameRows = "row changes make the same rows as changed pages";
/** Chance that the copies are compared after an entry. */
const comparisonChance = 0.05;
const triggers = "SELECT name FROM sqlite_schema WHERE type = 'trigger'";

/**
 * Two databases that committed entries make: one of their changed pages, the other of their row changes alone. The second
 * begins where row changes are recorded. A load ends both, because its entry does not have the pages.
 */
export class RowCopies {
  readonly #sqlite: Sqlite;
  readonly #coverage: Coverage;
  readonly #rng: Rng;
  readonly #queries: QueryHistory;
  /** Null after a load. */
  #pages: MemoryStore | null = new MemoryStore();
  #rows: { readonly connection: SqlConnection; readonly copy: ChangedCopy } | null = null;
  /** Entries of a transaction whose last one is missing so far. */
  #parts: LoggedBody[] = [];

  /** `queries`: run after each entry. */
  constructor(sqlite: Sqlite, sim: Simulation, queries: QueryHistory) {
    this.#sqlite = sqlite;
    this.#queries = queries;
    this.#coverage = sim.coverage;
    this.#rng = sim.rng("comparisons of rows");
  }

  /** Handles the next committed entry. Returns the difference between the copies, or null. */
  committed(index: number, kind: number, body: LoggedBody): string | null {
    if (kind === EntryKind.part) this.#parts.push(body);
    else if (kind !== EntryKind.pages) this.#parts = [];
    if (kind === EntryKind.image) {
      this.close();
      this.#queries.committed(index, null);
    }
    if (kind !== EntryKind.pages || this.#pages === null) return null;
    const last = decode(body);
    const entries = [...this.#parts.slice(this.#parts.length - last.partCount).map(decode), last];
    this.#parts = [];
    const changes = joinBytes(entries.map(({ rows }) => rows));
    try {
      if (changes.length === 0) this.#endRows();
      else this.#changeRows(this.#pages, changes);
    } catch (error) {
      return messageOf(error);
    }
    this.#pages = changedPages(this.#pages, entries);
    this.#queries.committed(index, this.#pages);
    return this.#rows !== null && this.#rng.chance(comparisonChance) ? this.compare() : null;
  }

  /** Returns the first difference between the copies, or null. */
  compare(): string | null {
    if (this.#pages === null || this.#rows === null) return null;
    this.#pages.publish();
    const reader = this.#sqlite.openReader(new MemorySnapshots(this.#pages), { foreignKeys: false });
    const [expected, found] = [rowsOf(reader), rowsOf(this.#rows.connection)];
    reader.close();
    if (found.length > 0) this.#coverage.hit("rows of two copies compared");
    const at = expected.findIndex((row, nth) => row !== found[nth]);
    if (at === -1 && expected.length === found.length) return null;
    return `${found.length} rows instead of ${expected.length}: ${found[Math.max(at, 0)]} instead of ${expected[at]}`;
  }

  close(): void {
    this.#endRows();
    this.#queries.close();
    this.#pages = null;
  }

  #endRows(): void {
    this.#rows?.connection.close();
    this.#rows = null;
  }

  #changeRows(pages: MemoryStore, changes: Uint8Array): void {
    if (this.#rows === null) {
      const store = new MemoryStore(pages.pageSize, pages.image());
      const connection = this.#sqlite.openWriter(store, { foreignKeys: false });
      const names: string[] = [];
      connection.read(triggers, (row) => names.push(new TextDecoder().decode(row.columnBytes(0))));
      for (const name of names) connection.run(`DROP TRIGGER "${name}"`);
      this.#rows = { connection, copy: new ChangedCopy(connection) };
    }
    this.#rows.copy.apply(changes);
  }
}

type Decoded = DecodedPages & LoggedBody;

function decode({ bytes, checkedBytes }: LoggedBody): Decoded {
  const head = decodeStoredPages(bytes.subarray(0, checkedBytes), bytes.length);
  if (!head.ok) throw new Error(head.error);
  return { ...head.value, bytes, checkedBytes };
}

/** Returns the database after a transaction. An empty one may get another page size. */
function changedPages(before: MemoryStore, entries: readonly Decoded[]): MemoryStore {
  const [{ pageSize, pageCount }] = entries as [Decoded];
  const pages = before.pageSize === pageSize ? before : new MemoryStore(pageSize);
  for (const { pgnos, places, bytes, checkedBytes } of entries) {
    for (const [nth, pgno] of pgnos.entries()) {
      const at = checkedBytes + (places?.[nth] ?? nth * pageSize);
      const page = isDifference(at) ? new Uint8Array(pageSize) : bytes.subarray(at, at + pageSize);
      if (isDifference(at)) {
        pages.readPage(pgno, page);
        applyRecord(wordsOf(bytes.subarray(at - differenceMark)), wordsOf(page));
      }
      pages.writePage(pgno, page);
    }
  }
  pages.truncate(pageCount);
  return pages;
}
