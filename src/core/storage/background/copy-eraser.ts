/**
 * The background thread's part in erasing dropped databases from saved copies. `cluster/copy` decides what happens to each copy.
 *
 * A copy is rewritten as a draft, in which the databases are dropped and swept as in the live database, and all unused bytes are zeroed.
 * The draft then replaces the copy, so a power loss leaves the old copy or the new one. The work is divided into steps of a few MB, so that
 * checkpoints get their turn in between.
 */
import { dataPaths } from "../../base/mod.ts";
import { FileError, type FileHandle, isDiskFull } from "../../ports/mod.ts";
import { type DatabaseCommand, type DatabaseCommandReply, nameHash } from "../../sql/request/mod.ts";
import { type Sqlite, SqliteCrash, textRows } from "../../sql/sqlite/mod.ts";
import { carryOut, DatabaseRows, DefaultDatabasePages, erasureState, pageCleaner } from "../databases/mod.ts";
import { FilePages, RecordFile, WritableFilePages } from "../files/mod.ts";
import {
  type CopyFindings,
  type CopyReply,
  type CopyTask,
  type DirPorts,
  databaseHeaderBytes,
  readDatabaseHeader,
  setRollbackJournal,
} from "../work/mod.ts";

interface EraserPorts extends DirPorts {
  loadSqlite(): Promise<Sqlite>;
}

type Rewrite = Extract<CopyTask, { type: "rewrite" }>;

interface CatalogEntry {
  readonly name: string;
  /** See `DatabaseIdentity`. */
  readonly identity: number;
}

interface Catalog {
  readonly entries: readonly CatalogEntry[];
  /** The rows of `sqlite_drops`. */
  readonly drops: readonly { readonly hash: number; readonly identity: number }[];
  /** Whether the file still has pages of databases that were dropped in it. */
  readonly isErasing: boolean;
  readonly sizeBytes: number;
}

const stepBytes = 2 * 1024 * 1024;
const entriesSql = `SELECT name, iif(json_valid(settings), settings ->> 'identity', 0) FROM sqlite_databases WHERE name NOT NULL`;
const decoder = new TextDecoder();

/** Runs one task at a time. A saved copy is the operator's file, so nothing that is wrong with it stops the node. */
export class CopyEraser {
  readonly #ports: EraserPorts;
  /** The remaining steps of a rewrite. */
  #steps: Generator<void, void> | null = null;

  constructor(ports: EraserPorts) {
    this.#ports = ports;
  }

  async run(task: CopyTask): Promise<CopyReply> {
    try {
      switch (task.type) {
        case "compare":
          return await this.#compare(task.names);
        case "rewrite":
          this.#steps = this.#rewrite(await this.#ports.loadSqlite(), task);
          return { type: "unfinished" };
        case "continue":
          return { type: this.#steps?.next().done === false ? "unfinished" : "done" };
      }
    } catch (error) {
      if (!(error instanceof FileError || error instanceof SqliteCrash)) throw error;
      if (isCorruption(error)) return { type: "corrupt", reason: error.message };
      return { type: isDiskFull(error) ? "disk-full" : "failed", reason: error.message };
    }
  }

  /** Only this thread runs checkpoints, so the database file doesn't change while it is read. */
  async #compare(names: readonly string[]): Promise<CopyReply> {
    const { files, dir, hasher } = this.#ports;
    const read: { readonly name: string; readonly stamp: string; readonly catalog: Catalog | string }[] = [];
    for (const name of names) {
      const sqlite = await this.#ports.loadSqlite();
      read.push({ name, stamp: this.#stampOf(name), catalog: this.#readCatalog(sqlite, name) });
    }
    const sqlite = await this.#ports.loadSqlite();
    const file = RecordFile.open(files, dir, hasher);
    if (file.ok) file.value.close();
    if (!file.ok || file.value.record.target !== file.value.record.index) {
      sqlite.retire();
      return { type: "failed", reason: "the last checkpoint is incomplete" };
    }
    const { base, index } = file.value.record;
    const live = this.#readCatalog(sqlite, base);
    if (typeof live === "string") return { type: "failed", reason: live };
    const copies = read.map(({ name, stamp, catalog }): CopyFindings => {
      if (typeof catalog === "string") return { type: "unreadable", name, reason: catalog };
      const { isErasing, sizeBytes } = catalog;
      return { type: "read", name, stamp, sizeBytes, isErasing, ...missingFrom(live, catalog) };
    });
    return { type: "compared", comparison: { index, copies } };
  }

  /** Returns the reason if the file is corrupt. Retires the instance. */
  #readCatalog(sqlite: Sqlite, name: string): Catalog | string {
    try {
      using file = this.#ports.files.open(`${this.#ports.dir}/${name}`, "read");
      const catalog = file.sizeBytes() === 0 ? noCatalog : catalogOf(sqlite, new DatabaseFile(file));
      sqlite.retire();
      return catalog;
    } catch (error) {
      sqlite.abandon();
      if (isCorruption(error)) return error.message;
      throw error;
    }
  }

  /** Changes if the file is renamed, deleted or written to. */
  #stampOf(name: string): string {
    const { files, dir } = this.#ports;
    return `${files.inode(`${dir}/${name}`)} ${files.modifiedMs(`${dir}/${name}`)}`;
  }

  /** Leaves a copy alone that has changed since it was compared, because the next comparison covers it. */
  *#rewrite(sqlite: Sqlite, { name, stamp, databases }: Rewrite): Generator<void, void> {
    const { files, dir } = this.#ports;
    const path = `${dir}/${name}`;
    const draftPath = `${dir}/${dataPaths.erasureDraftFile}`;
    if (this.#stampOf(name) !== stamp) return sqlite.retire();
    let draft: FileHandle | null = null;
    try {
      files.remove(draftPath);
      draft = files.open(draftPath, "create");
      yield* duplicate(files.open(path, "read"), draft);
      yield* dropDatabases(sqlite, draft, databases);
      yield* zeroUnusedBytes(draft);
      if (this.#stampOf(name) === stamp) files.rename(draftPath, path);
      files.syncDir(dir);
      sqlite.retire();
    } catch (error) {
      sqlite.abandon();
      throw error;
    } finally {
      draft?.close();
      files.remove(draftPath);
    }
  }
}

const noCatalog: Catalog = { entries: [], drops: [], isErasing: false, sizeBytes: 0 };

/** A lack of memory says nothing about the file. */
const isCorruption = (error: unknown): error is SqliteCrash =>
  error instanceof SqliteCrash && !error.message.includes("memory");

/** The pages of a SQLite file, which the operator may have switched to WAL mode. Throws SqliteCrash if it is no database. */
class DatabaseFile extends WritableFilePages {
  constructor(file: FileHandle) {
    const header = new Uint8Array(databaseHeaderBytes);
    const read = readDatabaseHeader(header.subarray(0, file.readAt(header, 0)));
    if (!read.ok) throw new SqliteCrash(`the file ${read.error}`);
    super(file, read.value.pageSize, Math.floor(file.sizeBytes() / read.value.pageSize));
  }

  override readPage(pgno: number, into: Uint8Array): void {
    super.readPage(pgno, into);
    if (pgno === 1) setRollbackJournal(into);
  }
}

function catalogOf(sqlite: Sqlite, pages: DatabaseFile): Catalog {
  const { pageSize, pageCount } = pages;
  const readPage = pages.readPage.bind(pages);
  const snapshot = { view: 0, stamp: 1, pageSize, pageCount, readPage, pin() {}, release() {} };
  const connection = sqlite.openReader(snapshot, { foreignKeys: false });
  const rows = new DatabaseRows(connection);
  const read = (sql: string): readonly (readonly string[])[] => {
    const found = textRows(connection, sql);
    if (!found.ok) throw new SqliteCrash(found.error.message);
    return found.value;
  };
  let catalog = noCatalog;
  if (rows.hasTable("sqlite_pages")) {
    const entries = read(entriesSql).map(([name = "", identity]) => ({ name, identity: Number(identity) || 0 }));
    const dropRows = rows.hasTable("sqlite_drops") ? read("SELECT name_hash, identity FROM sqlite_drops") : [];
    const drops = dropRows.map(([hash, identity]) => ({ hash: Number(hash), identity: Number(identity) }));
    catalog = { entries, drops, isErasing: erasureState(rows) !== null, sizeBytes: pageSize * pageCount };
  }
  connection.close();
  return catalog;
}

/**
 * Identities survive a rename, and differ between databases that have had the same name. Those of early releases have only a name, so they
 * count as dropped once that name is freed.
 */
function missingFrom(live: Catalog, copy: Catalog): Record<"dropped" | "unknown", readonly string[]> {
  const identities = new Set(live.entries.map(({ identity }) => identity));
  const earlyNames = new Set(live.entries.filter(({ identity }) => identity <= 0).map(({ name }) => name));
  const droppedIdentities = new Set(live.drops.map(({ identity }) => identity));
  const freedEarlyNames = new Set(live.drops.filter(({ identity }) => identity <= 0).map(({ hash }) => hash));
  const dropped: string[] = [];
  const unknown: string[] = [];
  for (const { name, identity } of copy.entries) {
    if (identity === 0 ? earlyNames.has(name) : identities.has(identity)) continue;
    const isDropped = identity === 0 ? freedEarlyNames.has(nameHash(name)) : droppedIdentities.has(identity);
    (isDropped ? dropped : unknown).push(name);
  }
  return { dropped, unknown };
}

/** Closes `from`. */
function* duplicate(from: FileHandle, to: FileHandle): Generator<void, void> {
  try {
    const chunk = new Uint8Array(stepBytes);
    for (let position = 0; position < from.sizeBytes(); position += stepBytes) {
      to.writeAt(chunk.subarray(0, from.readAt(chunk, position)), position);
      to.dataSync();
      yield;
    }
  } finally {
    from.close();
  }
}

function* dropDatabases(sqlite: Sqlite, file: FileHandle, names: readonly string[]): Generator<void, void> {
  const pages = new DefaultDatabasePages(new DatabaseFile(file));
  pages.isClearing = true;
  const connection = sqlite.openWriter(pages, { foreignKeys: false });
  const rows = new DatabaseRows(connection);
  // After an error the draft is discarded, so it needs no journal.
  void connection.run("PRAGMA journal_mode=OFF");
  connection.settings.setSecureDelete(true);
  const commit = (command: DatabaseCommand): DatabaseCommandReply => {
    rows.run("BEGIN");
    const result = carryOut(rows, command, pages);
    if (result.type !== "json") throw new SqliteCrash("its catalog of databases is corrupt");
    rows.run("COMMIT");
    file.dataSync();
    return JSON.parse(decoder.decode(result.body));
  };
  for (const name of names) {
    commit({ type: "drop", name });
    yield;
  }
  for (let hasWork = true; hasWork;) {
    const { needsSweep, needsErasure = false } = commit({ type: "sweep", isAnnounced: true });
    hasWork = needsSweep || needsErasure;
    yield;
  }
  connection.close();
}

/** Sweeps clear only the pages that they write, and the copy may have rows of the dropped databases in any unused part. */
function* zeroUnusedBytes(file: FileHandle): Generator<void, void> {
  const pages = new FilePages(file, new DatabaseFile(file).pageSize);
  const { pageSize, pageCount } = pages;
  const clean = pageCleaner(pages);
  const buffer = new Uint8Array(stepBytes);
  for (let first = 1; first <= pageCount; first += stepBytes / pageSize) {
    const chunk = buffer.subarray(0, Math.min(stepBytes, (pageCount + 1 - first) * pageSize));
    pages.readPages(first, chunk);
    for (let at = 0; at < chunk.length; at += pageSize) clean(first + at / pageSize, chunk.subarray(at, at + pageSize));
    file.writeAt(chunk, (first - 1) * pageSize);
    file.dataSync();
    yield;
  }
}
