import { equalBytes, type Hasher, type LogIndex } from "../../base/mod.ts";
import type { HranaError } from "../../sql/results/mod.ts";
import { NoMemoryError, type SqlConnection } from "../../sql/sqlite/mod.ts";
import { attachedPages, type DatabasePages, pagesOf } from "../databases/mod.ts";
import type { PendingPages, PendingRows } from "../files/mod.ts";
import { encodeNamedCommit } from "../work/mod.ts";
import { NamedSessionPages } from "./named-session-pages.ts";
import type { SnapshotConnection, SnapshotConnections } from "./snapshot-connections.ts";

/** The parts of the thread and of the session that its named databases use. */
export interface NamedSessionParts {
  /** Connections to the first database. */
  readonly connections: SnapshotConnections;
  readonly hasher: Hasher;
  readonly rows: PendingRows;
  readonly isConfined: boolean;
  /** `attached` counts the session's attached databases from 1. It is 0 for its own. */
  openPending(attached: number, pageSize: number): PendingPages;
}

/** The page size and the bytes that each page reserves. An open connection can't change them. */
const layoutOf = ({ firstPage }: Pick<DatabasePages, "firstPage">): Uint8Array => firstPage.subarray(16, 21);

export const noMemory: HranaError = { code: "SQLITE_NOMEM", message: "SQLite error: out of memory (-sql-memory-max)" };
const gone = (name: string): HranaError => ({
  code: "SQLITE_BUSY",
  message: `transaction rolled back: database ${name} was dropped or replaced`,
});

/** A session's named database and those that it has attached, all in one snapshot of the first database. */
export class NamedSession {
  readonly main: NamedSessionPages;
  readonly #parts: NamedSessionParts;
  #attached: NamedSessionPages[] = [];
  #attachments = 0;
  #connection: Pick<SqlConnection, "attached"> = { attached: new Map() };
  #forgetSchema = (): void => undefined;
  #snapshot: SnapshotConnection;
  /** Index of the snapshot. Null: it must not be read any more. */
  #at: LogIndex | null;
  /** The attached databases whose locks the session got last. */
  #locked: readonly string[] = [];

  /** Returns null if there is no such database. Throws NoMemoryError. */
  static open(name: string, at: LogIndex, parts: NamedSessionParts): NamedSession | null {
    const snapshot = begin(parts.connections, at);
    if (snapshot === null) throw new NoMemoryError("opening the first database");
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

  /** Takes the connection that was opened on `main`. `forgetSchema` makes the session read all schemas again. */
  connected(connection: Pick<SqlConnection, "attached" | "settings">, forgetSchema: () => void): void {
    connection.settings.identity = this.main.identity;
    this.#connection = connection;
    this.#forgetSchema = forgetSchema;
  }

  /** See `ConnectionOptions.attach`. */
  attach(name: string): NamedSessionPages | string {
    const { isConfined, openPending, hasher } = this.#parts;
    const below = attachedPages(this.#snapshot.named.rows, name, this.main.name, isConfined);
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

  /** False if a database was attached after the session has got its locks. */
  get hasAllLocks(): boolean {
    return this.attached.every((name) => this.#locked.includes(name));
  }

  /** Begins anew on this snapshot, unless a transaction has read already. Returns the error if the session can't go on. */
  target(at: LogIndex): HranaError | null {
    const all = this.#all();
    if (all.some(({ isPinned }) => isPinned)) return null;
    if (at === this.#at && !all.some(({ isTouched }) => isTouched)) return null;
    return this.#move(at, () => false);
  }

  /**
   * Moves the transaction to the snapshot in which it has got its locks. Returns false if a page that it has read has changed
   * there.
   */
  advance(at: LogIndex): boolean {
    if (at !== this.#at && this.#move(at, (pages, below) => pages.isSameIn(below)) !== null) return false;
    this.#locked = this.attached;
    return true;
  }

  /** Called when the session has no snapshot any more. */
  forgetReads(): void {
    this.#at = null;
  }

  /** Returns what SQLite has committed (`encodeNamedCommit`), or null if nothing has changed. `target` must follow. */
  takeChanges(): Uint8Array<ArrayBuffer> | null {
    const all = this.#all();
    if (!all.some(({ isTouched }) => isTouched)) return null;
    const databases = all.map((pages) => pages.changes());
    if (databases.every(({ pgnos }) => pgnos.every((pgno) => pgno === 0))) return null;
    return encodeNamedCommit({ type: "transaction", databases, rows: this.#parts.rows.handOver() });
  }

  close(): void {
    for (const pages of [this.main, ...this.#attached]) pages.close();
    this.#parts.rows.close();
    this.#parts.connections.give(this.#snapshot);
  }

  /** Goes to another snapshot, or changes nothing and returns the error. Databases that are not kept begin anew. */
  #move(at: LogIndex, isKept: (pages: NamedSessionPages, below: DatabasePages) => boolean): HranaError | null {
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
    connections.give(this.#snapshot);
    this.#snapshot = snapshot;
    this.#at = at;
    for (const { pages, below, keeps } of moves) {
      if (keeps) pages.moveTo(below);
      else pages.restart(below);
    }
    if (moves.every(({ keeps }) => !keeps)) rows.clear();
    // SQLite compares only the version number of the schema, and a loaded database may have the same.
    if (moves.some(({ keeps }) => !keeps)) this.#forgetSchema();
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

/** Returns a connection that keeps the snapshot until it is given back. Null: there is no memory. */
function begin(connections: SnapshotConnections, at: LogIndex): SnapshotConnection | null {
  const snapshot = connections.take(at);
  snapshot?.connection.run("BEGIN");
  return snapshot;
}

/** Returns null if there is no such database. Gives the connection back if it throws. */
function pagesIn(snapshot: SnapshotConnection, name: string, connections: SnapshotConnections): DatabasePages | null {
  try {
    return pagesOf(snapshot.named.rows, name);
  } catch (error) {
    connections.give(snapshot);
    throw error;
  }
}
