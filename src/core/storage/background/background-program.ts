import { failed, freeBytes, joinBytes, type Outcome, present, type RequestId, unreachable } from "../../base/mod.ts";
import { unlessDiskFull } from "../../ports/mod.ts";
import { type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { RowArchiver } from "../archive/mod.ts";
import {
  type CheckpointOrder,
  changesFolder,
  databaseFile,
  FilePages,
  logFolder,
  makeReserve,
  makeSpare,
  openUnlessGone,
  removeBase,
  runCheckpoint,
  Upload,
  writeSums,
} from "../files/mod.ts";
import { LtxWriter } from "../ltx/mod.ts";
import { encodePageChunk } from "../pages/mod.ts";
import type { BackgroundData, FolderSizes, FromBackground, ProgramPorts, ToBackground } from "../work/mod.ts";
import {
  beginCancelToken,
  type CancelToken,
  declaredBytes,
  ImageNames,
  RequestLimit,
  uploadName,
} from "../work/mod.ts";
import { BackgroundFetches } from "./background-fetches.ts";
import { type CheckedPages, checkImage } from "./image-check.ts";

/** Program of the background thread. It runs long tasks that need no connection to the database itself. */
export class BackgroundProgram {
  readonly #ports: ProgramPorts<FromBackground>;
  readonly #data: BackgroundData;
  readonly #uploads = new Map<RequestId, Upload>();
  readonly #imageNames = new ImageNames();
  readonly #fetches: BackgroundFetches;
  /** Files in Litestream's format that are being packed. */
  readonly #packs = new Map<number, LtxWriter>();
  readonly #rows: RowArchiver;
  /** The file that checkpoints update: `db.sqlite`, until a checkpoint replaces it by an image. */
  #base = databaseFile;

  constructor(ports: ProgramPorts<FromBackground>, data: BackgroundData) {
    this.#ports = ports;
    this.#data = data;
    this.#fetches = new BackgroundFetches(ports, data.folder, this.#imageNames);
    const { files, hasher } = ports;
    const log = (reason: string): void => ports.post({ type: "rows-lost", reason });
    this.#rows = new RowArchiver({ files, folder: data.folder, hasher, log });
  }

  /** Handles a message. Returns a promise only if the task is not done yet. */
  receive(message: ToBackground): Promise<void> | undefined {
    switch (message.type) {
      case "make-spare":
        this.#makeSpare(message.path, message.sizeBytes);
        break;
      case "make-reserve":
        makeReserve(this.#ports.files, this.#data.folder, message.sizeBytes);
        break;
      case "checkpoint":
        this.#checkpoint(message.order);
        break;
      case "upload-begin":
        this.#beginUpload(message.id);
        break;
      case "upload-chunk":
        this.#withUpload(message.id, (upload) => {
          upload?.append(message.bytes);
          freeBytes(message.bytes);
          this.#ports.post({ type: "upload-credit", id: message.id });
        });
        break;
      case "upload-end":
        return this.#check(message.id, message.cancelToken);
      case "upload-drop":
        this.#drop(message.id);
        break;
      case "image-drop":
        removeBase(this.#ports.files, this.#data.folder, message.file);
        break;
      case "fetch-begin":
        this.#fetches.begin(message.id, message.shape, this.#base);
        break;
      case "fetch-chunk":
        this.#fetches.take(message);
        break;
      case "fetch-drop":
        this.#fetches.drop(message.isNeeded);
        break;
      case "image-ask":
        this.#answerAsk(message);
        break;
      case "pack-begin":
      case "pack-pages":
      case "pack-end": {
        const bytes = this.#pack(message);
        this.#ports.post({ type: "packed", id: message.id, bytes }, [bytes.buffer]);
        break;
      }
      case "pack-drop":
        this.#packs.delete(message.id);
        break;
      case "archive-rows":
        this.#rows.catchUp(message.order);
        this.#rows.sync();
        break;
      case "read-rows": {
        const { id, order, after, bytesMax } = message;
        this.#rows.catchUp(order);
        const found = this.#rows.read(order, after, bytesMax);
        this.#ports.post({ type: "rows-read", id, found }, found.type === "pieces" ? [found.bytes.buffer] : []);
        break;
      }
      case "drop-rows":
        this.#rows.remove();
        break;
      case "measure":
        this.#ports.post({ type: "measured", sizes: this.#measure() });
        break;
      default:
        unreachable(message);
    }
    return undefined;
  }

  #makeSpare(path: string, sizeBytes: number): void {
    const make = (): FromBackground => {
      makeSpare(this.#ports.files, path, sizeBytes);
      return { type: "spare-made", path };
    };
    this.#ports.post(unlessDiskFull(make, (reason) => ({ type: "spare-failed", path, reason })));
  }

  #checkpoint(order: CheckpointOrder): void {
    const { files, hasher } = this.#ports;
    const { index, base } = order;
    this.#base = base;
    const copy = (): FromBackground => ({
      type: "checkpoint-done",
      index,
      baseBytes: runCheckpoint(files, this.#data.folder, hasher, order),
    });
    this.#ports.post(unlessDiskFull(copy, (reason) => ({ type: "checkpoint-failed", index, reason })));
  }

  #beginUpload(id: RequestId): void {
    const path = this.#path(uploadName(id));
    this.#withUpload(id, () => this.#uploads.set(id, new Upload(this.#ports.files, path, declaredBytes)));
  }

  /** Continues an upload. A full disk ends only this upload. `goOn` gets undefined for an upload that was refused. */
  #withUpload(id: RequestId, goOn: (upload: Upload | undefined) => void): void {
    const refuse = (reason: string): void => this.#refuse(id, "no-room", reason);
    unlessDiskFull(() => goOn(this.#uploads.get(id)), refuse);
  }

  async #check(id: RequestId, cancelToken: CancelToken): Promise<void> {
    // A new instance for this file alone. Idle nodes save its memory, and a large check returns its own.
    const sqlite = await this.#ports.loadSqlite();
    this.#withUpload(id, (upload) => {
      if (upload === undefined) return;
      const limit = new RequestLimit(this.#data.cells, cancelToken, this.#ports.clock, 0);
      const checked = beginCancelToken(this.#data.cells, cancelToken) ? this.#checkImage(sqlite, upload, limit) : null;
      if (checked === null || limit.stopReason() !== null) this.#refuse(id, "stopped", "stopped");
      else if (!checked.ok) this.#refuse(id, "unsound", checked.error);
      else this.#keep(id, upload, checked.value);
    });
  }

  /** An extension may run, and crash, on the values of this file alone. */
  #checkImage(sqlite: Sqlite, upload: Upload, limit: RequestLimit): Outcome<CheckedPages> {
    try {
      const checked = checkImage(sqlite, this.#ports.hasher, upload, limit, this.#data.sqlBytesMax);
      sqlite.retire();
      return checked;
    } catch (error) {
      if (!(error instanceof SqliteCrash)) throw error;
      sqlite.abandon();
      return failed(error.message);
    }
  }

  #keep(id: RequestId, upload: Upload, { hashes, warning, hasDatabases, ...shape }: CheckedPages): void {
    const { folder } = this.#data;
    const { files } = this.#ports;
    const file = this.#imageNames.next(files.list(folder));
    writeSums(files, folder, file, hashes);
    upload.keep(this.#path(file), folder);
    this.#uploads.delete(id);
    this.#ports.post({ type: "upload-checked", id, image: { file, ...shape }, hasDatabases, warning });
  }

  #refuse(id: RequestId, kind: "unsound" | "no-room" | "stopped", reason: string): void {
    this.#drop(id);
    this.#ports.post({ type: "upload-refused", id, kind, reason });
  }

  #drop(id: RequestId): void {
    this.#uploads.get(id)?.drop();
    this.#uploads.delete(id);
  }

  /** Reads pages of an image for another node, if the file still matches its entry. */
  #answerAsk({ id, file, pageSize, ask }: Extract<ToBackground, { type: "image-ask" }>): void {
    const { files, hasher } = this.#ports;
    const handle = file === this.#base ? null : openUnlessGone(files, this.#path(file));
    const bytes = handle && encodePageChunk(new FilePages(handle, pageSize), ask, hasher);
    handle?.close();
    this.#ports.post({ type: "image-chunk", id, bytes }, bytes === null ? [] : [bytes.buffer]);
  }

  /** Returns the next bytes of a file. */
  #pack(message: Extract<ToBackground, { type: "pack-begin" | "pack-pages" | "pack-end" }>): Uint8Array<ArrayBuffer> {
    if (message.type === "pack-begin") this.#packs.set(message.id, new LtxWriter(message.header, this.#ports.hasher));
    const writer = present(this.#packs.get(message.id), "the file has begun");
    if (message.type === "pack-end") this.#packs.delete(message.id);
    if (message.type !== "pack-pages") return message.type === "pack-begin" ? writer.begin() : writer.end();
    const { pgnos, pages } = message;
    const size = pages.length / pgnos.length;
    const frames = Array.from(pgnos, (pgno, at) => writer.page(pgno, pages.subarray(at * size, (at + 1) * size)));
    freeBytes(pages);
    return joinBytes(frames);
  }

  #measure(): FolderSizes {
    const { folder } = this.#data;
    const logBytes = this.#sizeOf(logFolder(folder));
    const changeBytes = this.#sizeOf(changesFolder(folder));
    return {
      folderBytes: logBytes + changeBytes + this.#sizeOf(folder) + this.#sizeOf(`${folder}/raft`),
      databaseBytes: this.#sizeOf(folder, this.#base),
      databaseModifiedMs: this.#ports.files.modifiedMs(this.#path(this.#base)),
      logBytes,
      changeBytes,
    };
  }

  /** Returns the size of all files in a folder, or of the one named `only`. Files may disappear meanwhile. */
  #sizeOf(folder: string, only: string | null = null): number {
    const { files } = this.#ports;
    let sizeBytes = 0;
    for (const name of files.list(folder)) {
      if (only !== null && name !== only) continue;
      const file = openUnlessGone(files, `${folder}/${name}`);
      sizeBytes += file?.sizeBytes() ?? 0;
      file?.close();
    }
    return sizeBytes;
  }

  #path(name: string): string {
    return `${this.#data.folder}/${name}`;
  }
}
