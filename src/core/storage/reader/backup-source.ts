import { done, failed, type Outcome } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { SqlDump } from "../../sql/dump/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";
import { type SnapshotStore, type SqlConnection, type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { pageCleaner, pagesOf } from "../databases/mod.ts";
import type { PageSource } from "../pages/mod.ts";
import type { BackupOrder } from "../work/mod.ts";
import { pageStream } from "./page-stream.ts";
import type { ChunkSource } from "./read-streams.ts";
import { ScratchPages } from "./scratch-pages.ts";
import { type SnapshotConnection, showDatabase } from "./snapshot-connections.ts";

/** The tools for a vacuumed copy. */
export interface VacuumTools {
  /** An instance for this copy alone. VACUUM's WASM memory is freed only with its instance. */
  readonly sqlite: Sqlite;
  readonly files: Files;
  /** Path of the copy while it is sent. */
  readonly scratchPath: string;
}

/**
 * Starts a backup, with `tools` a vacuumed one. It uses the connection until its `close`. Returns null if there is no such
 * database. The error is SQLite's, also if the disk has no room for a vacuumed copy. Throws FileError.
 */
export function openBackup(
  snapshot: SnapshotConnection,
  { database, format, tables }: BackupOrder,
  tools: VacuumTools | null,
  limit: RunLimit,
): Outcome<ChunkSource> | null {
  const shown = database === undefined ? snapshot : showDatabase(snapshot, { database, isConfined: true });
  const pages = database === undefined ? snapshot.pages : pagesOf(snapshot.named.rows, database);
  if (shown === null || pages === null) return null;
  if (tools === null && format === "sql") return done(openDump(shown.connection, tables, limit));
  pages.pin();
  if (tools !== null) return openVacuumed(tools, pages, limit);
  const source = database === undefined ? pages : cleaned(pages);
  return done(pageStream(source, format === "binary" ? 2 : 1, () => pages.release()));
}

/** Leaves out what a named database, or the one that it was copied from, has deleted without overwriting it. */
function cleaned(pages: PageSource): PageSource {
  const { pageSize, pageCount } = pages;
  const clean = pageCleaner(pages);
  const readPages = (first: number, into: Uint8Array): void => {
    pages.readPages(first, into);
    for (let at = 0; at < into.length; at += pageSize) clean(first + at / pageSize, into.subarray(at, at + pageSize));
  };
  return { pageSize, pageCount, readPages };
}

function openDump(connection: SqlConnection, tables: readonly string[], limit: RunLimit): ChunkSource {
  connection.setInterrupt(() => limit.stopReason() !== null);
  const dump = new SqlDump(connection, tables);
  return {
    next: (bytesMax) => dump.next(bytesMax),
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
