/**
 * Keeps a map of each named database that has guests, and finds out what each commit has changed in them.
 *
 * The log names only pages of the default database. But writing a named database's page changes the leaf of `sqlite_pages` that holds
 * its row, or one of the row's overflow pages, so the keys in the changed leaves say which pages to compare. That is done once for all
 * maps. A leaf can't come back with its old bytes unnoticed, because freed leaves are zeroed. Deleted rows need no attention: they are
 * rewritten, free, truncated, or moved to another layer. A database whose layers change, as by a load or a copy, is mapped anew.
 *
 * The work comes in rounds. An ordinary change is done within its round, and all longer jobs take turns with what little time a round
 * has for them, so that the first scan of a large database delays no other.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import { orUnusable } from "../databases/mod.ts";
import type { RecordedPages } from "../files/mod.ts";
import type { LooseEntry, MapNews, MapReport, MapRound, MapTarget } from "../work/mod.ts";
import { DatabaseMap, type MapPorts } from "./database-map.ts";
import { type OuterChanges, OuterSnapshot } from "./outer-snapshot.ts";
import { orDamage, type ReaderView, type SnapshotConnections } from "./snapshot-connections.ts";

/** Pages that an update reads at once, and that the longer jobs read together in one round. */
const pagesMax = { atOnce: 64, perRound: 512 } as const;

type EndCause = Extract<MapNews, { type: "ended" }>["cause"];

interface Job {
  readonly target: OuterSnapshot;
  readonly steps: Generator<void, LooseEntry | null>;
}

/** One database. Without a map, it waits for its turn to be scanned. */
interface Mapped extends MapTarget {
  /** As of the newest snapshot. The array is replaced only if they change. */
  layers: readonly number[];
  map: DatabaseMap | null;
  /** The snapshot that the map shows, or that its job started from. Null during a scan. */
  shown: OuterSnapshot | null;
  /** The last reported state is right for this index. */
  index: LogIndex;
  job: Job | null;
  /** The changes after the snapshot that the map shows, or that its job will reach. */
  readonly backlog: OuterChanges[];
  memoryBytes: number;
}

export class DatabaseMapper {
  readonly #view: ReaderView;
  readonly #connections: SnapshotConnections<RecordedPages>;
  readonly #ports: MapPorts;
  readonly #databases = new Map<number, Mapped>();
  /** The databases with long jobs, in the order of their turns. */
  readonly #queue = new Set<Mapped>();
  readonly #viewed = new Set<Mapped>();
  /** The pages of the default database on which the layers of all databases depend. */
  readonly #catalogPages = new Set<number>();
  #newest: OuterSnapshot | null = null;
  #news: MapNews[] = [];
  #memoryBytes = 0;
  #bytesMax = 0;

  constructor(view: ReaderView, connections: SnapshotConnections<RecordedPages>, ports: MapPorts) {
    this.#view = view;
    this.#connections = connections;
    this.#ports = ports;
  }

  /** `at` must be the newest snapshot that the thread knows. */
  round(at: LogIndex, { added, removed, viewed, bytesMax }: MapRound): MapReport {
    this.#bytesMax = bytesMax;
    const newcomers = added.map((target) => this.#add(target));
    for (const database of this.#withIds(removed)) this.#remove(database);
    for (const database of this.#withIds(viewed)) this.#viewed.add(database);
    const snapshot = this.#moveTo(at, newcomers);
    for (const database of this.#databases.values())
      if (database.job === null && database.map !== null) this.#update(database, database.map, snapshot);
    this.#runLongJobs(snapshot);
    return this.#report(snapshot);
  }

  #withIds(ids: readonly number[]): readonly Mapped[] {
    return ids.flatMap((id) => this.#databases.get(id) ?? []);
  }

  #add(target: MapTarget): Mapped {
    const unmapped = { layers: [], map: null, shown: null, index: logIndex(0), job: null, backlog: [], memoryBytes: 0 };
    const database = { ...target, ...unmapped };
    this.#databases.set(target.id, database);
    this.#queue.add(database);
    return database;
  }

  #remove(database: Mapped): void {
    this.#discardMap(database);
    this.#databases.delete(database.id);
    this.#queue.delete(database);
    this.#viewed.delete(database);
  }

  #end(database: Mapped, cause: EndCause): void {
    this.#remove(database);
    this.#news.push({ type: "ended", id: database.id, cause });
  }

  #discardMap(database: Mapped): void {
    this.#charge(database, 0);
    database.map = null;
    database.shown = null;
    database.job = null;
    database.backlog.length = 0;
    this.#queue.add(database);
  }

  /** Returns false if the database has grown beyond what the others leave. */
  #charge(database: Mapped, memoryBytes: number): boolean {
    const addedBytes = memoryBytes - database.memoryBytes;
    this.#memoryBytes += addedBytes;
    database.memoryBytes = memoryBytes;
    return addedBytes <= 0 || this.#memoryBytes <= this.#bytesMax;
  }

  /** Hands the changes since the last round to the maps, and looks up the layers that may have changed. */
  #moveTo(at: LogIndex, newcomers: readonly Mapped[]): OuterSnapshot {
    const before = this.#newest;
    if (before?.index === at) {
      if (newcomers.length > 0) this.#lookUp(newcomers, before);
      return before;
    }
    const snapshot = new OuterSnapshot(this.#view.versions, at);
    const changes = before === null ? null : snapshot.changesSince(before);
    this.#newest = snapshot;
    snapshot.root = before?.root ?? 0;
    for (const database of this.#databases.values()) {
      if (changes === null) this.#discardMap(database);
      else if (database.map !== null) database.backlog.push(changes);
    }
    if (changes === null || this.#touchesCatalog(changes)) {
      this.#catalogPages.clear();
      this.#lookUp([...this.#databases.values()], snapshot);
    } else if (newcomers.length > 0) this.#lookUp(newcomers, snapshot);
    return snapshot;
  }

  #touchesCatalog({ pgnos, hasNewSchema }: OuterChanges): boolean {
    return hasNewSchema || [...pgnos].some((pgno) => this.#catalogPages.has(pgno));
  }

  #lookUp(databases: readonly Mapped[], snapshot: OuterSnapshot): void {
    const connection = this.#connections.take(snapshot.index);
    if (connection === null) {
      for (const database of databases) this.#end(database, "no-memory");
      return;
    }
    const { rows } = connection.named;
    const find = (): void => {
      rows.run("BEGIN");
      snapshot.root = rows.rootPage();
      for (const database of databases) {
        const layers = rows.find(database.name, database.identity)?.layers;
        if (layers === undefined) this.#end(database, "gone");
        else if (layers.join() !== database.layers.join()) database.layers = layers;
      }
    };
    connection.pages.begin();
    orDamage(connection, find, (damage) => {
      for (const database of databases) this.#end(database, { damage });
    });
    for (const pgno of connection.pages.recordedSet) this.#catalogPages.add(pgno);
    this.#connections.give(connection);
  }

  /** Starts the job that an idle map needs, if any. */
  #update(database: Mapped, map: DatabaseMap, snapshot: OuterSnapshot): void {
    if (map.layers !== database.layers) {
      this.#discardMap(database);
      return;
    }
    const written: number[] = [];
    for (const changes of database.backlog) map.collectWritten(changes, written);
    database.backlog.length = 0;
    if (written.length === 0) {
      database.shown = snapshot;
      database.index = snapshot.index;
      return;
    }
    this.#attempt(database, () => {
      this.#begin(database, map, snapshot, written);
      return this.#run(database, pagesMax.atOnce);
    });
  }

  #runLongJobs(snapshot: OuterSnapshot): void {
    let pagesLeft: number = pagesMax.perRound;
    for (const database of this.#queue) {
      if (pagesLeft <= 0) return;
      this.#queue.delete(database);
      pagesLeft -= this.#attempt(database, () => {
        if (database.map === null)
          this.#begin(database, new DatabaseMap(this.#ports, snapshot, database.layers), snapshot, []);
        return this.#run(database, pagesLeft);
      });
    }
  }

  /** Returns the pages that `work` has read. A scan finds out whether a database that an update can't read is really damaged. */
  #attempt(database: Mapped, work: () => number): number {
    return orUnusable(work, (damage) => {
      if (database.shown === null) this.#end(database, { damage });
      else this.#discardMap(database);
      return pagesMax.atOnce;
    });
  }

  #begin(database: Mapped, map: DatabaseMap, target: OuterSnapshot, written: readonly number[]): void {
    const pages = map.pagesIn(target);
    if (!map.fits(pages)) this.#discardMap(database);
    else if (!this.#charge(database, map.memoryBytesFor(pages.pageCount))) this.#end(database, "no-memory");
    else {
      database.map = map;
      database.job = { target, steps: map.update(pages, database.shown, written) };
    }
  }

  /** Continues a job for up to so many pages, and queues what remains. Returns the number of pages. */
  #run(database: Mapped, countMax: number): number {
    const { job, map } = database;
    if (job === null || map === null) return 1;
    for (let count = 1; count <= countMax; count++) {
      const step = job.steps.next();
      if (step.done !== true) continue;
      database.job = null;
      database.shown = job.target;
      database.index = job.target.index;
      this.#news.push({ type: "state", id: database.id, shape: map.shape, entry: step.value });
      if (!this.#charge(database, map.memoryBytes)) this.#end(database, "no-memory");
      return count;
    }
    this.#queue.add(database);
    return countMax;
  }

  #report(snapshot: OuterSnapshot): MapReport {
    const news = this.#news;
    this.#news = [];
    for (const database of this.#viewed) {
      const { id, map, shown, job } = database;
      if (map === null || shown === null || job !== null) continue;
      this.#viewed.delete(database);
      news.push({ type: "view", id, at: shown.index, view: map.viewIn(shown) });
    }
    const behind = new Map<number, LogIndex>();
    let oldest = snapshot.index;
    for (const { id, index, shown, job } of this.#databases.values()) {
      if (shown === snapshot) continue;
      behind.set(id, index);
      oldest = logIndex(Math.min(oldest, (shown ?? job?.target ?? snapshot).index));
    }
    return { news, behind, oldest, memoryBytes: this.#memoryBytes };
  }
}
