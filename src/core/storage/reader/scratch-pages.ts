import type { Files } from "../../ports/mod.ts";
import type { SnapshotStore } from "../../sql/sqlite/mod.ts";
import { OverlaidPages, PendingPages } from "../files/mod.ts";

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
