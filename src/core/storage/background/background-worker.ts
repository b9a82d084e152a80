import { failed, freeBytes, joinBytes, type Outcome, present, type RequestId } from "../../base/mod.ts";
import { FileError, type FileHandle, unlessDiskFull } from "../../ports/mod.ts";
import { type Sqlite, SqliteCrash } from "../../sql/sqlite/mod.ts";
import { RowArchiver } from "../archive/mod.ts";
import {
  changesDir,
  databaseFile,
  FilePages,
  logDir,
  makeReserve,
  makeSpare,
  openUnlessGone,
  runCheckpoint,
  saveReceipts,
  stageReplacement,
  Upload,
  writeSums,
} from "../files/mod.ts";
import { LtxWriter } from "../ltx/mod.ts";
import { encodePageChunk } from "../pages/mod.ts";
import type { BackgroundData, FromBackground, MessageHandlers, ThreadPorts, ToBackground } from "../work/mod.ts";
import { beginCancelToken, declaredBytes, ImageNames, listSavedCopies, RequestLimit, uploadName } from "../work/mod.ts";
import { BackgroundFetches } from "./background-fetches.ts";
import { CopyEraser } from "./copy-eraser.ts";
import { type CheckedPages, checkImage } from "./image-check.ts";

type BackgroundParts = BackgroundData & ThreadPorts<FromBackground>;
/** Handlers of the messages whose types begin with this word. */
type Handlers<Word extends string> = MessageHandlers<Extract<ToBackground, { type: `${Word}-${string}` }>>;

/** Returns the background thread's message handlers. They run slow jobs that need no connection to the live database. */
export function backgroundWorker(parts: BackgroundParts): MessageHandlers<ToBackground> {
  const { files, dir, hasher, post } = parts;
  const imageNames = new ImageNames();
  const fetches = new BackgroundFetches(parts, imageNames);
  const copies = new CopyEraser(parts);
  const rows = new RowArchiver({ files, dir, hasher, log: (reason) => post({ type: "rows-lost", reason }) });
  /** The file that checkpoints update: `db.sqlite`, until a checkpoint replaces it with an image. */
  let base = databaseFile;
  /** A file that is gone or belongs to another user counts as empty, because a report must not stop the node. */
  const sizeOfFile = (path: string): number => {
    let file: FileHandle | null = null;
    try {
      file = files.open(path, "read");
      return file.sizeBytes();
    } catch (error) {
      if (error instanceof FileError) return 0;
      throw error;
    } finally {
      file?.close();
    }
  };
  const sizeOf = (path: string): number =>
    files.list(path).reduce((sum, name) => sum + sizeOfFile(`${path}/${name}`), 0);
  return {
    ...uploads(parts, imageNames),
    ...packs(parts),
    "make-spare"({ path, sizeBytes }) {
      const make = (): FromBackground => {
        makeSpare(files, path, sizeBytes);
        return { type: "spare-made", path };
      };
      post(unlessDiskFull(make, (reason) => ({ type: "spare-failed", path, reason })));
    },
    "make-reserve": ({ sizeBytes }) => makeReserve(files, dir, sizeBytes),
    checkpoint({ command, receipts }) {
      const { index } = command;
      if (!fetches.admitsCheckpoint(index))
        return post({ type: "checkpoint-failed", index, reason: "a newer database is about to be installed" });
      base = command.base;
      saveReceipts(files, dir, hasher, receipts);
      const copy = (): FromBackground => ({
        type: "checkpoint-done",
        index,
        baseBytes: runCheckpoint(files, dir, hasher, command),
      });
      post(unlessDiskFull(copy, (reason) => ({ type: "checkpoint-failed", index, reason })));
    },
    "image-drop": ({ file }) => fetches.remove(file),
    "image-ask"({ id, file, pageSize, ask }) {
      // An image that checkpoints update no longer matches its entry.
      const handle = file === base ? null : openUnlessGone(files, `${dir}/${file}`);
      const bytes = handle && encodePageChunk(new FilePages(handle, pageSize), ask, hasher);
      handle?.close();
      post({ type: "image-chunk", id, bytes }, bytes === null ? [] : [bytes.buffer]);
    },
    "image-reuse": ({ file }) => fetches.reuse(file),
    "stage-replacement"({ snapshot, file }) {
      const stage = (): string | null => {
        stageReplacement(parts, snapshot, file);
        return null;
      };
      post({ type: "replacement-staged", error: unlessDiskFull(stage, (reason) => reason) });
    },
    "fetch-begin": (message) => fetches.begin(message, base),
    "fetch-chunk": (message) => fetches.take(message),
    "fetch-drop": ({ isNeeded }) => fetches.drop(isNeeded),
    "archive-rows"({ command }) {
      rows.catchUp(command);
      rows.sync();
    },
    "read-rows"({ id, command, after, bytesMax }) {
      rows.catchUp(command);
      const found = rows.read(command, after, bytesMax);
      post({ type: "rows-read", id, found }, found.type === "pieces" ? [found.bytes.buffer] : []);
    },
    "drop-rows": () => rows.remove(),
    "erase-rows"({ command }) {
      fetches.dropInterrupted();
      post({ type: "rows-erased", isDone: command === null || rows.erase(command) });
    },
    "copy-task": async ({ task }) => post({ type: "copy-reply", reply: await copies.run(task) }),
    measure() {
      const logBytes = sizeOf(logDir(dir));
      const changeBytes = sizeOf(changesDir(dir));
      const dirBytes = logBytes + changeBytes + sizeOf(dir) + sizeOf(`${dir}/raft`);
      const databaseBytes = sizeOfFile(`${dir}/${base}`);
      const databaseModifiedMs = files.modifiedMs(`${dir}/${base}`);
      const savedCopies = listSavedCopies(files, dir).map(({ name, cause, paths }) => ({
        name,
        cause,
        sizeBytes: paths.reduce((sum, path) => sum + sizeOfFile(`${dir}/${path}`), 0),
      }));
      const sizes = { dirBytes, databaseBytes, databaseModifiedMs, logBytes, changeBytes, savedCopies };
      post({ type: "measured", sizes });
    },
  };
}

const checkTimedOut = (timeoutMs: number): string =>
  `its check did not finish within ${Math.round(timeoutMs / 1000)} s. Simplify its schema and generated columns, or load it as SQL text`;

/** Returns the handlers that store and check uploaded database files. */
function uploads(parts: BackgroundParts, imageNames: ImageNames): Handlers<"upload"> {
  const { files, dir, post } = parts;
  /** The uploads in progress. A rejected upload is removed. */
  const open = new Map<RequestId, Upload>();
  const drop = (id: RequestId): void => {
    open.get(id)?.drop();
    open.delete(id);
  };
  const refuse = (id: RequestId, kind: "unsound" | "no-room" | "stopped", reason: string): void => {
    drop(id);
    post({ type: "upload-refused", id, kind, reason });
  };
  /** A full disk ends only this upload. */
  const withDiskSpace = (id: RequestId, act: () => void): void =>
    unlessDiskFull(act, (reason) => refuse(id, "no-room", reason));
  const keep = (id: RequestId, upload: Upload, { shape, hashes, warning, hasDatabases }: CheckedPages): void => {
    const file = imageNames.next(files.list(dir));
    writeSums(files, dir, file, hashes);
    upload.keep(`${dir}/${file}`, dir);
    open.delete(id);
    post({ type: "upload-checked", id, image: { file, ...shape }, hasDatabases, warning });
  };
  return {
    "upload-begin": ({ id }) =>
      withDiskSpace(id, () => open.set(id, new Upload(files, `${dir}/${uploadName(id)}`, declaredBytes))),
    "upload-chunk": ({ id, bytes }) =>
      withDiskSpace(id, () => {
        open.get(id)?.append(bytes);
        freeBytes(bytes);
        post({ type: "upload-credit", id });
      }),
    async "upload-end"({ id, cancelToken, timeoutMs = 0 }) {
      // Use a new instance for each file, so that an idle node holds none, and a large check's memory is freed afterwards.
      const sqlite = await parts.loadSqlite();
      const upload = open.get(id);
      if (upload === undefined) return;
      const limit = new RequestLimit(parts, cancelToken, timeoutMs);
      withDiskSpace(id, () => {
        const checked = beginCancelToken(parts.cells, cancelToken) ? check(parts, sqlite, upload, limit) : null;
        const stopReason = limit.stopReason();
        if (checked === null || stopReason === "stopped") refuse(id, "stopped", "stopped");
        else if (stopReason === "timeout") refuse(id, "unsound", checkTimedOut(timeoutMs));
        else if (!checked.ok) refuse(id, "unsound", checked.error);
        else keep(id, upload, checked.value);
      });
    },
    "upload-drop": ({ id }) => drop(id),
  };
}

/** Verifies a file and retires the instance. An extension may run on the file's values, but its crash only rejects the file. */
function check(parts: BackgroundParts, sqlite: Sqlite, upload: Upload, limit: RequestLimit): Outcome<CheckedPages> {
  try {
    const checked = checkImage(sqlite, parts.hasher, upload, limit, parts.sqlBytesMax);
    sqlite.retire();
    return checked;
  } catch (error) {
    sqlite.abandon();
    if (!(error instanceof SqliteCrash)) throw error;
    return failed(error.message);
  }
}

/** Returns the handlers that encode LTX files (Litestream's format). */
function packs({ hasher, post }: BackgroundParts): Handlers<"pack"> {
  const writers = new Map<number, LtxWriter>();
  const writerOf = (id: number): LtxWriter => present(writers.get(id), "the file has begun");
  const send = (id: number, bytes: Uint8Array<ArrayBuffer>): void =>
    post({ type: "packed", id, bytes }, [bytes.buffer]);
  return {
    "pack-begin"({ id, header }) {
      writers.set(id, new LtxWriter(header, hasher));
      send(id, writerOf(id).begin());
    },
    "pack-pages"({ id, pgnos, pages }) {
      const size = pages.length / pgnos.length;
      const frames = Array.from(pgnos, (pgno, at) =>
        writerOf(id).page(pgno, pages.subarray(at * size, (at + 1) * size)),
      );
      freeBytes(pages);
      send(id, joinBytes(frames));
    },
    "pack-end"({ id }) {
      send(id, writerOf(id).end());
      writers.delete(id);
    },
    "pack-drop": ({ id }) => writers.delete(id),
  };
}
