import type { LogIndex, RequestId } from "../../base/mod.ts";
import type { ArchiveCommand, FoundPieces, LaterPieces } from "../archive/mod.ts";
import type { CheckedImage, CheckpointCommand, ImageShape, SnapshotShape } from "../files/mod.ts";
import type { SavedReceipts } from "../log/mod.ts";
import type { LtxHeader } from "../ltx/mod.ts";
import type { PageRequest } from "../pages/mod.ts";
import type { RowPosition } from "../rows/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";
import type { CopyReply, CopyTask, SavedCopy } from "./saved-files.ts";
import type { DataDirectory, SqliteData } from "./thread-data.ts";

export interface BackgroundData extends SqliteData, DataDirectory {
  readonly cells: Int32Array<SharedArrayBuffer>;
  /** See `StatementLimits`. Also applies to the statements in an uploaded database's schema. */
  readonly sqlBytesMax: number;
}

/** Sizes of the files in the data directory. */
export interface DirSizes {
  readonly dirBytes: number;
  /** Size of `db.sqlite`. */
  readonly databaseBytes: number;
  readonly databaseModifiedMs: number;
  readonly logBytes: number;
  /** Size of the archive of row changes. */
  readonly changeBytes: number;
  readonly savedCopies: readonly (Pick<SavedCopy, "name" | "cause"> & { readonly sizeBytes: number })[];
}

/** Messages to the background thread: slow jobs that need no connection to the live database. */
export type ToBackground =
  | { readonly type: "make-spare"; readonly path: string; readonly sizeBytes: number }
  /** Creates the disk-full reserve file if it is missing and there is enough free space. No reply. */
  | { readonly type: "make-reserve"; readonly sizeBytes: number }
  | { readonly type: "checkpoint"; readonly command: CheckpointCommand; readonly receipts: SavedReceipts }
  /** Starts the upload of a database file. The first few chunks follow immediately, later ones as credit arrives. */
  | { readonly type: "upload-begin"; readonly id: RequestId }
  | { readonly type: "upload-chunk"; readonly id: RequestId; readonly bytes: Uint8Array }
  /** The file is complete. Verifies all of it, within `timeoutMs` if given. */
  | {
      readonly type: "upload-end";
      readonly id: RequestId;
      readonly cancelToken: CancelToken;
      readonly timeoutMs?: number;
    }
  /** Cancels the upload and deletes its file. */
  | { readonly type: "upload-drop"; readonly id: RequestId }
  /** Discards a verified image that will not be installed. */
  | { readonly type: "image-drop"; readonly file: string }
  /** Makes the next start replace all data with a fetched image. The reply is `replacement-staged`. */
  | { readonly type: "stage-replacement"; readonly snapshot: SnapshotShape; readonly file: string }
  /** Like `image-drop`, but the next fetch reuses its pages. */
  | { readonly type: "image-reuse"; readonly file: string }
  /**
   * Starts fetching another node's database page by page, replacing any fetch in progress. The thread requests pages
   * with `fetch-ask`, and reuses those from an earlier transfer. With `patchUntil`, the result may be a patch, and checkpoints to lower
   * indexes then fail until it is dropped.
   */
  | { readonly type: "fetch-begin"; readonly id: number; readonly shape: ImageShape; readonly patchUntil?: number }
  /** The reply to a page request (`encodePageChunk`). */
  | {
      readonly type: "fetch-chunk";
      readonly id: number;
      readonly ask: PageRequest;
      readonly bytes: Uint8Array<ArrayBuffer>;
    }
  /** Ends the fetch. With `isNeeded`, its pages are kept for the next one. */
  | { readonly type: "fetch-drop"; readonly isNeeded: boolean }
  /** Reads pages for another node from a local image file whose entry is in the log. Reply: `image-chunk`. */
  | {
      readonly type: "image-ask";
      readonly id: number;
      readonly file: string;
      readonly pageSize: number;
      readonly ask: PageRequest;
    }
  /** Encodes pages as an LTX file (Litestream's format). Each `pack-` message except `pack-drop` gets a `packed` reply. */
  | { readonly type: "pack-begin"; readonly id: number; readonly header: LtxHeader }
  | {
      readonly type: "pack-pages";
      readonly id: number;
      readonly pgnos: Uint32Array;
      /** The pages' bytes, concatenated. */
      readonly pages: Uint8Array<ArrayBuffer>;
    }
  | { readonly type: "pack-end"; readonly id: number }
  | { readonly type: "pack-drop"; readonly id: number }
  /** Copies row changes from the log to the archive and syncs them, before a checkpoint drops them from the log. No reply. */
  | { readonly type: "archive-rows"; readonly command: ArchiveCommand }
  /** Brings the archive up to date, then reads row changes from it. Reply: `rows-read`. */
  | {
      readonly type: "read-rows";
      readonly id: number;
      readonly command: ArchiveCommand;
      readonly after: RowPosition;
      readonly bytesMax: number;
    }
  /** Deletes the archive, because change capture was turned off. No reply. */
  | { readonly type: "drop-rows" }
  /** Erases more of the dropped databases from the archive. `command` is null if there is no archive. Reply: `rows-erased`. */
  | { readonly type: "erase-rows"; readonly command: ArchiveCommand | null }
  /** Reply: `copy-reply`. */
  | { readonly type: "copy-task"; readonly task: CopyTask }
  /** Measures the file sizes for `/status`. */
  | { readonly type: "measure" };

export type FromBackground =
  | { readonly type: "replacement-staged"; readonly error: string | null }
  | { readonly type: "spare-made"; readonly path: string }
  /** The disk is full. The partial file has been deleted. */
  | { readonly type: "spare-failed"; readonly path: string; readonly reason: string }
  | { readonly type: "checkpoint-done"; readonly index: LogIndex; readonly baseBytes: number }
  /** The disk is full, or a patch is waiting. The log still has everything, so the checkpoint can be retried later. */
  | { readonly type: "checkpoint-failed"; readonly index: LogIndex; readonly reason: string }
  /** Flow control: a chunk is being written, and the next one may be sent. */
  | { readonly type: "upload-credit"; readonly id: RequestId }
  | {
      readonly type: "upload-checked";
      readonly id: RequestId;
      readonly image: CheckedImage;
      /** Whether the file has the tables of named databases. */
      readonly hasDatabases: boolean;
      /** A warning for the user who uploaded the file, or null. */
      readonly warning: string | null;
    }
  /** The file is corrupt (`unsound`) or could not be stored, and has been deleted. May follow any chunk. */
  | {
      readonly type: "upload-refused";
      readonly id: RequestId;
      readonly kind: "unsound" | "no-room" | "stopped";
      readonly reason: string;
    }
  /**
   * Requests a chunk of the other node's snapshot or image. Several requests are in flight at once. `busyMs` is the
   * disk time spent on the previous chunk.
   */
  | { readonly type: "fetch-ask"; readonly id: number; readonly ask: PageRequest; readonly busyMs: number }
  /** The database is complete, matches its checksum, and is synced. */
  | { readonly type: "fetch-done"; readonly id: number; readonly image: CheckedImage }
  /** The chunk for this request was unusable. The request remains open. */
  | { readonly type: "fetch-damaged"; readonly id: number; readonly ask: PageRequest }
  /** If it `lacks` the room of the `spares`, the next attempt can go on once the engine has deleted them. */
  | { readonly type: "fetch-failed"; readonly id: number; readonly reason: string; readonly lacks?: "room" | "spares" }
  /** Null if the file no longer exists. */
  | { readonly type: "image-chunk"; readonly id: number; readonly bytes: Uint8Array<ArrayBuffer> | null }
  /** The next bytes of a file. */
  | { readonly type: "packed"; readonly id: number; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly type: "rows-read"; readonly id: number; readonly found: FoundPieces | LaterPieces }
  /** This node has lost some row changes. */
  | { readonly type: "rows-lost"; readonly reason: string }
  | { readonly type: "rows-erased"; readonly isDone: boolean }
  | { readonly type: "copy-reply"; readonly reply: CopyReply }
  | { readonly type: "measured"; readonly sizes: DirSizes }
  | { readonly type: "failed"; readonly reason: string; readonly isDamage?: true };
