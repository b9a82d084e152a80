import { present } from "../../base/mod.ts";
import type { StopSignal } from "../../base/streams/mod.ts";
import type { NodeHost } from "../../cluster/host/mod.ts";
import type { LentPages } from "../../cluster/replication/mod.ts";
import { type PageRequest, pagesPerChunk } from "../../storage/pages/mod.ts";
import type { DatabaseView, MappedShape } from "../../storage/work/mod.ts";
import type { ViewNews } from "./database-watch.ts";
import type { Guest } from "./guest.ts";
import type { GuestMemory } from "./guest-memory.ts";
import type { WatchedDatabase } from "./watched-database.ts";

/** No copy begins while the others take this share of the guests' memory. */
const memoryShare = 1 / 8;

/** One state of a named database, which stays readable while guests copy it. */
export interface DatabaseCopy {
  readonly version: number;
  readonly shape: MappedShape;
}

interface SharedCopy extends DatabaseCopy {
  readonly database: WatchedDatabase;
  readonly view: DatabaseView;
  readonly lent: LentPages;
  guests: number;
}

interface CopiesContext {
  readonly host: Pick<NodeHost, "snapshots">;
  readonly memory: Pick<GuestMemory, "bytesMax" | "charge">;
  /** The answer arrives at `viewed`. */
  askForView(database: WatchedDatabase): void;
  /** Called when `hasRoom` may have become true. */
  freed(): void;
}

/** The states of named databases that guests are copying. A guest can read only the one that it was offered. */
export class DatabaseCopies {
  readonly #context: CopiesContext;
  readonly #copies = new Map<Guest, SharedCopy>();
  readonly #waiting = new Map<Guest, WatchedDatabase>();
  #viewBytes = 0;

  constructor(context: CopiesContext) {
    this.#context = context;
  }

  get hasRoom(): boolean {
    return this.#viewBytes < this.#context.memory.bytesMax * memoryShare;
  }

  /** Begins a copy of the present state or a later one. Resolves to null if that is impossible before the signal aborts. */
  async begin(guest: Guest, database: WatchedDatabase, signal: StopSignal): Promise<DatabaseCopy | null> {
    if (!this.hasRoom || signal.aborted) return null;
    const isCurrent = (copy: SharedCopy): boolean =>
      copy.database === database && copy.version === database.version && !copy.lent.isReleased();
    const shared = this.#copies.values().find(isCurrent);
    if (shared !== undefined) return this.#join(guest, shared);
    this.#waiting.set(guest, database);
    this.#context.askForView(database);
    await database.until(() => !this.#waiting.has(guest), signal);
    return this.#copies.get(guest) ?? null;
  }

  /** Gives the guests that wait for a database their copy. */
  viewed(database: WatchedDatabase, { at, view }: ViewNews): void {
    const guests = [...this.#waiting].filter(([, wanted]) => wanted === database).map(([guest]) => guest);
    for (const guest of guests) this.#waiting.delete(guest);
    const lent = guests.length === 0 ? null : this.#context.host.snapshots.lendPages(at);
    if (lent === null) return;
    const shape = present(database.shape, "a view follows its state");
    const copy = { database, version: database.version, shape, view, lent, guests: 0 };
    this.#charge(view.roles.byteLength);
    for (const guest of guests) this.#join(guest, copy);
  }

  #join(guest: Guest, copy: SharedCopy): SharedCopy {
    copy.guests++;
    this.#copies.set(guest, copy);
    return copy;
  }

  /** Resolves to a chunk of the guest's copy, or to null if it has none or the node has taken it back. */
  async pages(guest: Guest, { first, hashes }: PageRequest): Promise<Uint8Array<ArrayBuffer> | null> {
    const copy = this.#copies.get(guest);
    if (copy === undefined || first < 1) return null;
    const roles = copy.view.roles.slice(first - 1, first - 1 + pagesPerChunk(copy.shape.pageSize));
    return copy.lent.pages({ first, hashes, view: { ...copy.view, roles } });
  }

  keep(guest: Guest): void {
    this.#copies.get(guest)?.lent.keep();
  }

  end(guest: Guest): void {
    const copy = this.#copies.get(guest);
    this.#copies.delete(guest);
    this.#waiting.delete(guest);
    if (copy === undefined || --copy.guests > 0) return;
    copy.lent.release();
    this.#charge(-copy.view.roles.byteLength);
    this.#context.freed();
  }

  #charge(bytes: number): void {
    this.#viewBytes += bytes;
    this.#context.memory.charge(bytes);
  }
}
