import { done, failed, type Outcome, present } from "../../base/mod.ts";
import { FileError, type FileHandle } from "../../ports/mod.ts";
import type { WritablePageStore } from "../../sql/sqlite/mod.ts";
import { copyTokens, DatabaseRows, UnusableDatabase } from "../databases/mod.ts";
import { type CheckedImage, SumsWriter, sumsChecksum } from "../files/mod.ts";
import type { FolderPorts } from "../work/mod.ts";
import type { Writer } from "./writer.ts";

/**
 * Writes the cluster's present tokens into a file that is about to replace the database, so that an old backup brings no withdrawn token
 * back. A second log entry would not do, because a new leader might have only the first. After an error the file is unusable.
 */
export function withPresentTokens(writer: Writer, ports: FolderPorts, image: CheckedImage): Outcome<CheckedImage> {
  const current = new DatabaseRows(writer.connection);
  // A load must remain the cure for a database whose schema can't be read.
  if (!writer.connection.run("SELECT 1 FROM sqlite_schema LIMIT 0").ok || !current.hasTable("sqlite_tokens"))
    return done(image);
  const file = ports.files.open(`${ports.folder}/${image.file}`, "create");
  const pages = new ImageStore(file, image);
  const connection = writer.openOther(pages);
  try {
    const loaded = new DatabaseRows(connection);
    loaded.run("BEGIN");
    copyTokens(current, loaded);
    loaded.run("COMMIT");
    return done(pages.finish(ports));
  } catch (error) {
    if (!(error instanceof UnusableDatabase || error instanceof FileError)) throw error;
    return failed(`the cluster's tokens can't be added to the file: ${error.message}`);
  } finally {
    connection.close();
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
  finish({ files, folder, hasher }: FolderPorts): CheckedImage {
    const { pageSize, pageCount } = this;
    const { file } = this.#image;
    this.#file.truncate(pageCount * pageSize);
    this.#file.dataSync();
    // SQLite can add a page without writing it.
    for (let pgno = this.#image.pageCount + 1; pgno <= pageCount; pgno++) this.#written.add(pgno);
    const sums = new SumsWriter(files, folder, hasher, file, pageSize);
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
    const checksum = present(sumsChecksum(files, folder, file, pageCount), "each page has a hash");
    return { file, pageSize, pageCount, checksum };
  }
}
