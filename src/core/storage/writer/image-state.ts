import { done, failed, type Outcome, present } from "../../base/mod.ts";
import { FileError, type FileHandle } from "../../ports/mod.ts";
import { keepLeases, leasesIn } from "../../sql/dump/mod.ts";
import { markedQuery } from "../../sql/request/mod.ts";
import { type SqlConnection, UnusableConnection, type WritablePageStore } from "../../sql/sqlite/mod.ts";
import {
  carryOut,
  copyTokens,
  DatabaseRows,
  DefaultDatabasePages,
  hasNamedDatabases,
  UnusableDatabase,
} from "../databases/mod.ts";
import { type CheckedImage, SumsWriter, sumsChecksum } from "../files/mod.ts";
import { type DirPorts, losesDatabases, type ToEngine } from "../work/mod.ts";
import { leaseCarrier } from "./named-leases.ts";
import type { Writer } from "./writer.ts";

type Install = Extract<ToEngine, { type: "install" }>;

/** Limits the triggers and cascades of the default database's leases, as in an expiry. */
const limitMs = 60_000;

/** Returns the image as it is to be logged, or why it can't replace the database. The writer must be closed afterwards. */
export function prepareImage(writer: Writer, ports: DirPorts, install: Install): Outcome<CheckedImage> {
  const { image, hasDatabases = false, isContinuation = false } = install;
  try {
    // A shortage must not pass for damage, after which the load would go on without the named databases, tokens or leases.
    writer.connection.transientErrors.watch();
    if (!hasDatabases && hasNamedDatabases(writer.connection)) return failed(losesDatabases);
    return withPresentState(writer, ports, image, isContinuation);
  } catch (error) {
    if (!(error instanceof UnusableDatabase || error instanceof UnusableConnection || error instanceof FileError))
      throw error;
    return failed(`the cluster's tokens and leases can't be added to the file: ${error.message}`);
  }
}

/**
 * Writes the cluster's present tokens and leases into a file that is about to replace the database, so that an old backup revives none. A
 * second log entry would not do, because a new leader might have only the first. After an error the file is unusable.
 */
function withPresentState(
  writer: Writer,
  ports: DirPorts,
  image: CheckedImage,
  keepsOwnLeases: boolean,
): Outcome<CheckedImage> {
  const current = new DatabaseRows(writer.connection);
  const file = ports.files.open(`${ports.dir}/${image.file}`, "create");
  const pages = new ImageStore(file, image);
  const store = new DefaultDatabasePages(pages);
  let connection: SqlConnection | null = null;
  try {
    connection = writer.openOther(Number.POSITIVE_INFINITY, store);
    const loaded = new DatabaseRows(connection);
    const marked = new Set([writer.connection, connection].flatMap((all) => all.firstColumn(markedQuery)));
    // The erasure of a named database relies on its earlier pages having been overwritten.
    store.isClearing = marked.size > 0;
    connection.settings.setSecureDelete(store.isClearing);
    loaded.run("BEGIN");
    // A load must remain the cure for a database whose schema can't be read.
    if (writer.connection.run("SELECT 1 FROM sqlite_schema LIMIT 0").ok && current.hasTable("sqlite_tokens"))
      copyTokens(current, loaded);
    // An error is ignored, because one tenant's schema must not prevent the restore of all others.
    for (const database of keepsOwnLeases ? [] : marked)
      if (leaseCarrier(writer, current, database)(loaded) === null)
        carryOut(loaded, { type: "mark", database, hasLeases: true }, store);
    loaded.run("COMMIT");
    for (const used of [writer.connection, connection]) used.transientErrors.requireReported();
    if (keepsOwnLeases) return done(pages.finish(ports));
    connection.close();
    connection = writer.openOther(limitMs);
    const leases = leasesIn(connection);
    connection.transientErrors.requireReported();
    // An aborted statement leaves its connection unusable.
    const attempt = (hasActions: boolean): string | null => {
      connection?.close();
      connection = writer.openOther(limitMs, store);
      return keepLeases(connection, leases, hasActions);
    };
    const fault = attempt(true) && attempt(false);
    return fault === null ? done(pages.finish(ports)) : failed(fault);
  } finally {
    connection?.close();
    file.close();
  }
}

/** The pages of an image that is not in the log yet, changed in place. */
class ImageStore implements WritablePageStore {
  readonly pageSize: number;
  pageCount: number;
  readonly #file: FileHandle;
  readonly #image: CheckedImage;
  readonly #written = new Set<number>();

  constructor(file: FileHandle, image: CheckedImage) {
    this.#file = file;
    this.#image = image;
    this.pageSize = image.pageSize;
    this.pageCount = image.pageCount;
  }

  readPage(pgno: number, into: Uint8Array): void {
    into.fill(0, this.#file.readAt(into, (pgno - 1) * this.pageSize));
  }

  writePage(pgno: number, bytes: Uint8Array): boolean {
    try {
      this.#file.writeAt(bytes, (pgno - 1) * this.pageSize);
    } catch (error) {
      if (error instanceof FileError) return false;
      throw error;
    }
    this.#written.add(pgno);
    this.pageCount = Math.max(this.pageCount, pgno);
    return true;
  }

  truncate(pageCount: number): void {
    this.pageCount = pageCount;
  }

  /** Syncs the file, and updates the hashes of its pages. */
  finish({ files, dir, hasher }: DirPorts): CheckedImage {
    if (this.#written.size === 0) return this.#image;
    const { pageSize, pageCount } = this;
    const { file } = this.#image;
    this.#file.truncate(pageCount * pageSize);
    this.#file.dataSync();
    // SQLite can add a page without writing it.
    for (let pgno = this.#image.pageCount + 1; pgno <= pageCount; pgno++) this.#written.add(pgno);
    const sums = new SumsWriter(files, dir, hasher, file, pageSize);
    try {
      const page = new Uint8Array(pageSize);
      for (const pgno of this.#written) {
        this.readPage(pgno, page);
        sums.put(pgno, page);
      }
      sums.finish(pageCount);
    } finally {
      sums.close();
    }
    const checksum = present(sumsChecksum(files, dir, file, pageCount), "each page has a hash");
    return { file, pageSize, pageCount, checksum };
  }
}
