import type { LogIndex, RequestId } from "../../base/mod.ts";
import type { ArchiveOrder, FoundPieces, LaterPieces } from "../archive/mod.ts";
import type { CheckedImage, CheckpointOrder, ImageShape } from "../files/mod.ts";
import type { LtxHeader } from "../ltx/mod.ts";
import type { PageRequest } from "../pages/mod.ts";
import type { RowPosition } from "../rows/mod.ts";
import type { CancelToken } from "./cancel-tokens.ts";
import type { SqliteData } from "./thread-data.ts";

/** Start data of the background thread. */
export interface BackgroundData extends SqliteData {
  readonly cells: Int32Array<SharedArrayBuffer>;
  /** See `StatementLimits`. The statements of a loaded schema must keep to it. */
  readonly sqlBytesMax: number;
}

/** Sizes of the files in the data folder. */
export interface FolderSizes {
  readonly folderBytes: number;
  /** Size of `db.sqlite`. */
  readonly databaseBytes: number;
  readonly databaseModifiedMs: number;
  readonly logBytes: number;
  /** Size of the archive of row changes. */
  readonly changeBytes: number;
}

/** Tasks of the background thread: long ones that need no connection to the database itself. */
export type ToBackground =
  | { readonly type: "make-spare"; readonly path: string; readonly sizeBytes: number }
  /** Makes the reserve for a full disk if it is missing and there is room for it. No answer. */
  | { readonly type: "make-reserve"; readonly sizeBytes: number }
  | { readonly type: "checkpoint"; readonly order: CheckpointOrder }
  /** Begins the upload of a database file. Chunks follow as credit allows, the first few at once. */
  | { readonly type: "upload-begin"; readonly id: RequestId }
  | { readonly type: "upload-chunk"; readonly id: RequestId; readonly bytes: Uint8Array }
  /** The file is complete. Check all of it, within `timeoutMs` if that is given. */
  | {
      readonly type: "upload-end";
      readonly id: RequestId;
      readonly cancelToken: CancelToken;
      readonly timeoutMs?: number;
    }
  /** Cancel the upload and delete its file. */
  | { readonly type: "upload-drop"; readonly id: RequestId }
  /** This checked image will not be installed. */
  | { readonly type: "image-drop"; readonly file: string }
  /**
   * Begins to copy another node's database page by page, and replaces any other copy in progress. Requests for pages
   * are sent as `fetch-ask`. Pages of an earlier transfer are reused.
   */
  | { readonly type: "fetch-begin"; readonly id: number; readonly shape: ImageShape }
  /** The answer to a page request (`encodePageChunk`). */
  | {
      readonly type: "fetch-chunk";
      readonly id: number;
      readonly ask: PageRequest;
      readonly bytes: Uint8Array<ArrayBuffer>;
    }
  /** Ends the copy. `isNeeded`: keep its pages for the next one. */
  | { readonly type: "fetch-drop"; readonly isNeeded: boolean }
  /**
   * Reads pages of one of this node's image files for another node. The image's entry is in the log. Answered by
   * `image-chunk`.
   */
  | {
      readonly type: "image-ask";
      readonly id: number;
      readonly file: string;
      readonly pageSize: number;
      readonly ask: PageRequest;
    }
  /** Packs pages into a file in Litestream's format. Each message but the last is answered by `packed`. */
  | { readonly type: "pack-begin"; readonly id: number; readonly header: LtxHeader }
  | {
      readonly type: "pack-pages";
      readonly id: number;
      readonly pgnos: Uint32Array;
      /** The pages' bytes, one after another. */
      readonly pages: Uint8Array<ArrayBuffer>;
    }
  | { readonly type: "pack-end"; readonly id: number }
  | { readonly type: "pack-drop"; readonly id: number }
  /**
   * Copies row changes from the log to the archive and syncs them. Precedes each checkpoint, which drops them from the log.
   * No answer.
   */
  | { readonly type: "archive-rows"; readonly order: ArchiveOrder }
  /** Reads row changes from the archive, after copying what it lacks. Answered by `rows-read`. */
  | {
      readonly type: "read-rows";
      readonly id: number;
      readonly order: ArchiveOrder;
      readonly after: RowPosition;
      readonly bytesMax: number;
    }
  /** Removes the archive, because row changes are not recorded any more. No answer. */
  | { readonly type: "drop-rows" }
  /** Does the next step of erasing dropped databases from the archive. `order` is null without one. Answered by `rows-erased`. */
  | { readonly type: "erase-rows"; readonly order: ArchiveOrder | null }
  /** Measures the file sizes for `/status`. */
  | { readonly type: "measure" };

export type FromBackground =
  | { readonly type: "spare-made"; readonly path: string }
  /** The disk is full. Nothing is left of the file. */
  | { readonly type: "spare-failed"; readonly path: string; readonly reason: string }
  | { readonly type: "checkpoint-done"; readonly index: LogIndex; readonly baseBytes: number }
  /** The disk is full. The log still has everything, so the checkpoint can be repeated later. */
  | { readonly type: "checkpoint-failed"; readonly index: LogIndex; readonly reason: string }
  /** A chunk is being written. The next one may come. */
  | { readonly type: "upload-credit"; readonly id: RequestId }
  | {
      readonly type: "upload-checked";
      readonly id: RequestId;
      readonly image: CheckedImage;
      /** Whether the file has the tables of named databases. */
      readonly hasDatabases: boolean;
      /** Text for the owner of the file, or null. */
      readonly warning: string | null;
    }
  /** The file is damaged (`unsound`) or could not be stored. It has been deleted. May come after any chunk. */
  | {
      readonly type: "upload-refused";
      readonly id: RequestId;
      readonly kind: "unsound" | "no-room" | "stopped";
      readonly reason: string;
    }
  /**
   * The other node must answer this with a chunk of its snapshot or image. Several are sent at once. `busyMs` is the
   * time that the disk needed for the previous chunk.
   */
  | { readonly type: "fetch-ask"; readonly id: number; readonly ask: PageRequest; readonly busyMs: number }
  /** The database is complete, matches its checksum, and is synced. */
  | { readonly type: "fetch-done"; readonly id: number; readonly image: CheckedImage }
  /** The chunk for this request was unusable. The request remains open. */
  | { readonly type: "fetch-damaged"; readonly id: number; readonly ask: PageRequest }
  | { readonly type: "fetch-failed"; readonly id: number; readonly reason: string }
  /** Null if the file no longer exists. */
  | { readonly type: "image-chunk"; readonly id: number; readonly bytes: Uint8Array<ArrayBuffer> | null }
  /** The next bytes of a file. */
  | { readonly type: "packed"; readonly id: number; readonly bytes: Uint8Array<ArrayBuffer> }
  | { readonly type: "rows-read"; readonly id: number; readonly found: FoundPieces | LaterPieces }
  /** This node has lost some row changes. */
  | { readonly type: "rows-lost"; readonly reason: string }
  | { readonly type: "rows-erased"; readonly isDone: boolean }
  | { readonly type: "measured"; readonly sizes: FolderSizes }
  | { readonly type: "failed"; readonly reason: string };
