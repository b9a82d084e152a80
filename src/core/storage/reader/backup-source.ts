import { done, failed, garbage, type Outcome } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { SqlDump } from "../../sql/dump/mod.ts";
import type { ReadStep, RunLimit } from "../../sql/results/mod.ts";
import { type SnapshotStore, type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { cleanedPages, hasNamedDatabases, pagesOf, type ShownDatabase } from "../databases/mod.ts";
import { OverlaidPages, PendingPages } from "../files/mod.ts";
import type { PageSource } from "../pages/mod.ts";
import { type BackupCommand, emptyFirstPage, markBackup, type RequestLimit, setJournalVersion } from "../work/mod.ts";
import type { ChunkSource } from "./read-streams.ts";
import { type SnapshotConnection, showDatabase } from "./snapshot-connections.ts";

/**
 * Returns a database file as a stream of pages. `pages` must show one snapshot until `release` is called, once at the end.
 * `journalVersion` becomes header bytes 18 and 19; 2 means WAL.
 */
function pageStream(pages: PageSource, journalVersion: 1 | 2, release: () => void): ChunkSource {
  let nextPgno = 1;
  return {
    next(bytesMax) {
      const { pageSize, pageCount } = pages;
      const first = nextPgno;
      nextPgno = Math.min(pageCount + 1, first + Math.max(1, Math.floor(bytesMax / pageSize)));
      // A database that was never written has no pages, and an empty file would look like a failed download.
      const bytes = pageCount === 0 ? emptyFirstPage(pageSize) : new Uint8Array((nextPgno - first) * pageSize);
      if (pageCount > 0) pages.readPages(first, bytes);
      if (first === 1) setJournalVersion(bytes, journalVersion);
      if (first === 1 && journalVersion === 2) markBackup(bytes);
      return { type: "chunk", bytes, state: nextPgno > pageCount ? "done" : "more" };
    },
    close: release,
  };
}

/**
 * A private, writable view of a snapshot. Changed pages go to a temporary file. The snapshot must stay pinned until
 * `close`, which deletes the file.
 */
export class ScratchPages extends OverlaidPages {
  readonly #below: SnapshotStore;

  constructor(files: Files, path: string, below: SnapshotStore) {
    super(new PendingPages(files, path, below.pageSize, 0));
    this.#below = below;
    this.begin(below);
  }

  override readBefore(pgno: number, into: Uint8Array): void {
    this.#below.readPage(pgno, into);
  }

  /** Fills `into` with pages, beginning with `pgno`. */
  readPages(pgno: number, into: Uint8Array): void {
    for (let position = 0; position < into.length; position += this.pageSize) {
      this.readPage(pgno + position / this.pageSize, into.subarray(position, position + this.pageSize));
    }
  }

  close(): void {
    this.pending.close();
  }
}

/** A dump's row is aborted only after this many overdue checks. Time alone is not enough, because the process may have been paused. */
const lateChecksMax = 30;

interface VacuumTools {
  /** A dedicated instance, because the WASM memory that VACUUM uses is only freed with the instance. */
  readonly sqlite: Sqlite;
  readonly files: Files;
  /** Path of the copy while it is sent. */
  readonly scratchPath: string;
}

/**
 * Starts a backup, which is vacuumed if `tools` is given. The connection is in use until the backup is closed. Returns null
 * if the database does not exist, and SQLite's error on failure, including a full disk during VACUUM. Throws FileError.
 */
export function openBackup(
  snapshot: SnapshotConnection,
  { database, format, tables }: BackupCommand,
  tools: VacuumTools | null,
  limit: RequestLimit,
): Outcome<ChunkSource> | null {
  snapshot.pages.isBackup = true;
  const shown = database === undefined ? snapshot : showDatabase(snapshot, { database, isConfined: true });
  const pages = database === undefined ? snapshot.pages : pagesOf(snapshot.named.rows, database);
  if (shown === null || pages === null) return null;
  if (tools === null && format.startsWith("sql")) {
    const dump = new SqlDump(shown.connection, {
      tables,
      keepsRowIds: format === "sql-rowids",
      hasNamedDatabases: database === undefined && hasNamedDatabases(shown.connection),
    });
    return done(openDump(shown, dump, limit));
  }
  pages.pin();
  if (tools !== null) return openVacuumed(tools, pages, limit);
  const release = (): void => pages.release();
  const open = (source: PageSource): ChunkSource => pageStream(source, format === "binary" ? 2 : 1, release);
  if (database === undefined) return done(open(pages));
  const cleaning = cleanedPages(pages, shown.connection);
  let stream: ChunkSource | null = null;
  const next = (bytesMax: number): ReadStep => {
    if (stream === null) {
      const step = cleaning.next();
      // An empty chunk lets the thread serve other requests.
      if (step.done !== true) return { type: "chunk", bytes: new Uint8Array(0), state: "more" };
      stream = open(step.value);
    }
    return stream.next(bytesMax);
  };
  return done({ next, close: release });
}

/** A dump has no timeout, but each row of a virtual table is limited to the database's `timeout_ms`, because the thread is shared. */
function openDump({ connection, limits }: ShownDatabase, dump: SqlDump, limit: RequestLimit): ChunkSource {
  let dueMs = 0;
  let lateChecks = 0;
  connection.setInterrupt(() => {
    if (dump.virtualTable !== null && limit.elapsedMs >= dueMs) {
      dump.endChunk();
      lateChecks++;
    }
    return limit.stopReason() !== null || lateChecks > lateChecksMax;
  });
  return {
    next: (bytesMax) => {
      dueMs = limit.elapsedMs + (limits.timeoutMs ?? Number.POSITIVE_INFINITY);
      lateChecks = 0;
      const step = dump.next(bytesMax);
      if (step.type !== "broken" || lateChecks <= lateChecksMax) return step;
      const table = JSON.stringify(dump.virtualTable);
      const reason = `reading the virtual table ${table} took longer than the database's timeout_ms: simplify its content, or take a backup without fmt=sql`;
      return { type: "broken", reason };
    },
    close: () => {
      dump.close();
      connection.setInterrupt(null);
    },
  };
}

/** Creates a vacuumed copy of pinned pages and starts to send it. */
function openVacuumed(tools: VacuumTools, pages: SnapshotStore, limit: RunLimit): Outcome<ChunkSource> {
  const scratch = new ScratchPages(tools.files, tools.scratchPath, pages);
  const release = (): void => {
    scratch.close();
    pages.release();
    // An idle reader would keep the 60 MB of the instance that ran VACUUM.
    void Promise.resolve().then(() => garbage.collect("all"));
  };
  const outcome = vacuum(tools.sqlite, scratch, limit);
  if (outcome.ok) return done(pageStream(scratch, 1, release));
  release();
  return outcome;
}

function vacuum(sqlite: Sqlite, scratch: ScratchPages, limit: RunLimit): Outcome<null> {
  try {
    const writer = sqlite.openWriter(scratch, { foreignKeys: false });
    writer.setInterrupt(() => limit.stopReason() !== null);
    const outcome = writer.run("VACUUM");
    writer.close();
    sqlite.retire();
    return outcome.ok ? outcome : failed(outcome.error.message);
  } catch (error) {
    sqlite.abandon();
    if (error instanceof SqliteCrash) return failed(error.message);
    throw error;
  }
}
