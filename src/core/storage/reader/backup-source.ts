import { done, failed, type Outcome } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";
import { SqlDump } from "../../sql/dump/mod.ts";
import type { RunLimit } from "../../sql/results/mod.ts";
import type { SnapshotStore, SqlConnection, Sqlite } from "../../sql/sqlite/mod.ts";
import { pagesOf, UnusableDatabase } from "../databases/mod.ts";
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

/** One database in a snapshot. */
interface BackedUp {
  readonly connection: SqlConnection;
  readonly pages: SnapshotStore & PageSource;
}

/** Returns the database of a backup, or null if there is none. */
export function backedUp(snapshot: SnapshotConnection, { database }: BackupOrder): BackedUp | null {
  if (database === undefined) return snapshot;
  const shown = showDatabase(snapshot, { database, isConfined: true });
  const pages = pagesOf(snapshot.named.rows, database);
  return shown === null || pages === null ? null : { connection: shown.connection, pages };
}

/** Starts a backup. It uses the connection until its `close`. */
export function openBackup({ connection, pages }: BackedUp, order: BackupOrder, limit: RunLimit): ChunkSource {
  if (order.format !== "sql") {
    pages.pin();
    return pageStream(pages, order.format === "binary" ? 2 : 1, () => pages.release());
  }
  connection.setInterrupt(() => limit.stopReason() !== null);
  const dump = new SqlDump(connection, order.tables);
  return {
    next: (bytesMax) => dump.next(bytesMax),
    close: () => {
      dump.close();
      connection.setInterrupt(null);
    },
  };
}

/**
 * Creates a vacuumed copy of the snapshot and starts to send it. The error is SQLite's, also if the disk has no room
 * for the copy. Throws FileError.
 */
export function openVacuumedBackup(tools: VacuumTools, pages: SnapshotStore, limit: RunLimit): Outcome<ChunkSource> {
  pages.pin();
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
    if (error instanceof UnusableDatabase) return failed(error.message);
    throw error;
  }
}
