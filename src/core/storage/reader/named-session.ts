import { equalBytes, type Hasher, type LogIndex, present, protocolTexts } from "../../base/mod.ts";
import type { Failure } from "../../sql/results/mod.ts";
import { type ConnectionOptions, NoMemoryError, type SqlConnection, type Sqlite } from "../../sql/sqlite/mod.ts";
import { quotedName } from "../../sql/words/mod.ts";
import { attachedPages, type DatabasePages, pagesOf, SchemaPages, StoredSchema } from "../databases/mod.ts";
import { changesFirstPage, hasOnlyNewSizes, type PendingPages, type PendingRows } from "../files/mod.ts";
import type { PageChanges } from "../work/mod.ts";
import type { RowCapture } from "../writer/mod.ts";
import { NamedSessionPages } from "./named-session-pages.ts";
import type { SnapshotConnection, SnapshotConnections } from "./snapshot-connections.ts";

interface NamedSessionParts {
  /** Connections to the default database. */
  readonly connections: SnapshotConnections;
  readonly hasher: Hasher;
  readonly rows: PendingRows;
  readonly isConfined: boolean;
  /** Whether the connection may serve later sessions, so that a copy of its schema is worth the memory. */
  readonly isKept: boolean;
  /** `attached` numbers the session's attached databases from 1, and is 0 for its main database. */
  openPending(attached: number, pageSize: number): PendingPages;
}

/** The header bytes for page size and reserved bytes per page, which can't change under an open connection. */
const layoutOf = ({ firstPage }: Pick<DatabasePages, "firstPage">): Uint8Array => firstPage.subarray(16, 21);

export const noMemory: Failure = { code: "SQLITE_NOMEM", message: "SQLite error: out of memory (-sql-memory-max)" };
const gone = (name: string): Failure => ({
  code: "SQLITE_BUSY",
  message: `${protocolTexts.rolledBack}database ${name} was dropped or replaced`,
});

/** A session's named database and the ones it has attached, all read from the same snapshot of the default database. */
export class NamedSession {
  readonly main: NamedSessionPages;
  readonly #parts: NamedSessionParts;
  #attached: NamedSessionPages[] = [];
  #attachments = 0;
  #connection: Pick<SqlConnection, "attached" | "mayHoldContent"> = { attached: new Map(), mayHoldContent: false };
  #forgetSchema = (): void => undefined;
  /** Null after `close`. */
  #snapshot: SnapshotConnection | null;
  /** The schema of `main` as of the last time that SQLite had to forget it. Null before that. */
  #schema: SchemaPages | null = null;
  /** Log index of the snapshot. Null once the snapshot must no longer be read. */
  #at: LogIndex | null;
  /** The attached databases that were covered when the session last acquired its locks. */
  #locked: readonly string[] = [];

  /** Returns null if there is no such database. Throws NoMemoryError. */
  static open(name: string, at: LogIndex, parts: NamedSessionParts): NamedSession | null {
    const snapshot = begin(parts.connections, at);
    if (snapshot === null) throw new NoMemoryError();
    const below = pagesIn(snapshot, name, parts.connections);
    if (below === null) {
      parts.connections.give(snapshot);
      return null;
    }
    const main = new NamedSessionPages(name, below, parts.openPending(0, below.pageSize), parts.hasher);
    return new NamedSession(main, snapshot, at, parts);
  }

  private constructor(main: NamedSessionPages, snapshot: SnapshotConnection, at: LogIndex, parts: NamedSessionParts) {
    this.main = main;
    this.#parts = parts;
    this.#snapshot = snapshot;
    this.#at = at;
  }

  connect(sqlite: Sqlite, options: ConnectionOptions, observer: RowCapture): SqlConnection {
    const { main } = this;
    const tenant = () => ({ name: main.name, tableBytesMax: main.limits.bytesMax });
    const connection = sqlite.openSession(main, { ...options, tenant, attach: (name) => this.#attach(name) });
    observer.enter(main.name);
    connection.settings.identity = main.identity;
    this.#connection = connection;
    this.#forgetSchema = () => {
      connection.forgetSchema();
      observer.restart();
    };
    return connection;
  }

  #attach(name: string): NamedSessionPages | string {
    const { isConfined, openPending, hasher } = this.#parts;
    const { rows } = present(this.#snapshot, "the session is open").named;
    const below = attachedPages(rows, name, this.main.name, isConfined);
    if (typeof below === "string") return below;
    this.#closeDetached();
    const pages = new NamedSessionPages(name, below, openPending(++this.#attachments, below.pageSize), hasher);
    this.#attached.push(pages);
    return pages;
  }

  get listBytes(): number {
    return this.#attached.reduce((sum, { listBytes }) => sum + listBytes, this.main.listBytes);
  }

  /** Names of the attached databases. */
  get attached(): readonly string[] {
    return [...this.#connection.attached.values()];
  }

  /** False if a database was attached after the session acquired its locks. */
  get hasAllLocks(): boolean {
    return this.attached.every((name) => this.#locked.includes(name));
  }

  get hasCommit(): boolean {
    return this.main.hasCommit || this.#attached.some(({ hasCommit }) => hasCommit);
  }

  /** Restarts on the snapshot `at`, unless a transaction has already read. Returns an error if the session can't continue. */
  target(at: LogIndex): Failure | null {
    const all = this.#all();
    if (all.some(({ isPinned }) => isPinned)) return null;
    if (at === this.#at && !all.some(({ isTouched }) => isTouched)) return null;
    return this.#move(at, () => false);
  }

  /** Moves the transaction to the snapshot at which it got its locks. Returns false if a page that it has read has changed. */
  advance(at: LogIndex): boolean {
    if (at !== this.#at && this.#move(at, (pages, below) => pages.isSameIn(below)) !== null) return false;
    this.#locked = this.attached;
    return true;
  }

  /** Predicts whether the engine would accept the open transaction after the entry `at`. */
  mayCommitAt(at: LogIndex, connection: SqlConnection): boolean {
    const { connections } = this.#parts;
    const snapshot = begin(connections, at);
    if (snapshot === null) return false;
    const aliases = new Map(Array.from(connection.attached, ([alias, name]) => [name, quotedName(alias)]));
    const isCurrent = this.#all().every((pages) => {
      const below = pagesIn(snapshot, pages.name, connections);
      const isChanged = changesFirstPage(connection, aliases.get(pages.name) ?? "main", pages.firstPage);
      return below?.identity === pages.identity && pages.isSameIn(below, isChanged ? equalBytes : hasOnlyNewSizes);
    });
    connections.give(snapshot);
    return isCurrent;
  }

  /** Called when the session's snapshot has been unpinned. */
  forgetReads(): void {
    this.#at = null;
  }

  /** Returns what SQLite has committed, or null if nothing changed. Call `target` next. */
  takeChanges(): PageChanges | null {
    const all = this.#all();
    if (!this.hasCommit) return null;
    for (const pages of all) pages.takeCommit();
    const databases = all.map((pages) => pages.changes());
    if (databases.every(({ pgnos }) => pgnos.every((pgno) => pgno === 0))) return null;
    return { type: "transaction", databases, rows: this.#parts.rows.handOver() };
  }

  close(): void {
    for (const pages of [this.main, ...this.#attached]) pages.close();
    this.#parts.rows.close();
    if (this.#snapshot !== null) this.#parts.connections.give(this.#snapshot);
    this.#snapshot = null;
  }

  /** Continues after `close`, on the snapshot `at`. Returns false if the database or its quota is no longer the same. */
  reopen(at: LogIndex): boolean {
    const { bytesMax } = this.main.limits;
    return this.#move(at, () => false) === null && this.main.limits.bytesMax === bytesMax;
  }

  /** Switches to another snapshot, or returns an error and changes nothing. Databases for which `isKept` is false restart. */
  #move(at: LogIndex, isKept: (pages: NamedSessionPages, below: DatabasePages) => boolean): Failure | null {
    const { connections, rows } = this.#parts;
    const snapshot = begin(connections, at);
    if (snapshot === null) return noMemory;
    const moves: { readonly pages: NamedSessionPages; readonly below: DatabasePages; readonly keeps: boolean }[] = [];
    for (const pages of this.#all()) {
      const below = pagesIn(snapshot, pages.name, connections);
      const keeps = below?.identity === pages.identity && isKept(pages, below);
      if (
        below?.identity !== pages.identity ||
        (!keeps && (pages.isPinned || !equalBytes(layoutOf(below), layoutOf(pages))))
      ) {
        connections.give(snapshot);
        return gone(pages.name);
      }
      moves.push({ pages, below, keeps });
    }
    if (this.#snapshot !== null) connections.give(this.#snapshot);
    this.#snapshot = snapshot;
    this.#at = at;
    for (const { pages, below, keeps } of moves) {
      if (keeps) pages.moveTo(below);
      else pages.restart(below);
    }
    if (moves.every(({ keeps }) => !keeps)) rows.clear();
    if (moves.every(({ keeps }) => keeps)) return null;
    // SQLite only compares schema version numbers, and a newly loaded database may have the same number. Comparing the schema through
    // `main` puts its pages into the read set, as parsing it would.
    const mayHaveAnalyzed = this.#schema?.schema.definitions.hasStatistics === true && this.#connection.mayHoldContent;
    if (moves.length === 1 && !mayHaveAnalyzed && this.#schema?.areIn(this.main) === true) return null;
    this.#forgetSchema();
    this.#schema = moves[0] === undefined || !this.#parts.isKept ? null : comparablePages(moves[0].below);
    return null;
  }

  #all(): readonly NamedSessionPages[] {
    this.#closeDetached();
    return [this.main, ...this.#attached];
  }

  #closeDetached(): void {
    const { attached } = this;
    for (const pages of this.#attached) if (!attached.includes(pages.name)) pages.close();
    this.#attached = this.#attached.filter(({ name }) => attached.includes(name));
  }
}

/** Checks out a connection that pins the snapshot until it is returned to the pool. Null if out of memory. */
function begin(connections: SnapshotConnections, at: LogIndex): SnapshotConnection | null {
  const snapshot = connections.take(at);
  if (snapshot === null || snapshot.connection.run("BEGIN").ok) return snapshot;
  connections.give(snapshot);
  return null;
}

/** Returns null if the database does not exist. On an exception, returns the connection to the pool first. */
function pagesIn(snapshot: SnapshotConnection, name: string, connections: SnapshotConnections): DatabasePages | null {
  try {
    return pagesOf(snapshot.named.rows, name);
  } catch (error) {
    connections.give(snapshot);
    throw error;
  }
}

/** Returns null for a schema with virtual tables, which keep some of their content with the parsed schema. */
function comparablePages(pages: DatabasePages): SchemaPages | null {
  const schema = StoredSchema.read(pages, false);
  return schema === null || schema.definitions.hasVirtualTables ? null : new SchemaPages(pages, schema);
}
