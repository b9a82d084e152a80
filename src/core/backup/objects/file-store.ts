import { codeOf, isBytes, parentOf } from "../../base/mod.ts";
import { type AsyncFile, AsyncFiles, FileError, unlessAborted } from "../../ports/mod.ts";
import {
  type ByteRange,
  incompleteUpload,
  type ObjectBody,
  type ObjectHead,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  type StorePorts,
} from "./object-store.ts";
import { isScratch, ScratchFiles } from "./scratch-files.ts";

/** Bytes written between syncs. Syncing a large file all at once would stall other users of the disk for seconds. */
const syncBytes = 2 * 1024 * 1024;
const readBytes = 256 * 1024;
/** How FAT, exFAT and some shares refuse a hard link. libuv reports Windows' "invalid function" as `EISDIR`. */
const noLinkCodes = ["EPERM", "ENOTSUP", "EOPNOTSUPP", "ENOSYS", "EISDIR"];

/** A directory with one file per object. The only metadata that it keeps is the time. */
export class FileStore implements ObjectStore {
  readonly mayShareClock = true;
  readonly mayLoseWrites = true;
  readonly #files: AsyncFiles;
  readonly #root: string;
  readonly #scratch: ScratchFiles;

  /** `root` is an absolute path. */
  constructor(files: AsyncFiles, ports: Pick<StorePorts, "clock" | "entropy">, root: string) {
    this.#files = files;
    this.#scratch = new ScratchFiles(ports);
    this.#root = root.replace(/\/+$/, "");
  }

  async put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists"> {
    const files = this.#until(signal);
    const { dir, path } = this.#place(key);
    await files.call("makeDir", dir);
    await this.#removeScratch(files, dir);
    const scratch = `${dir}/${this.#scratch.newName()}`;
    try {
      const file = await files.open(scratch, "create");
      try {
        const sentBytes = await writeBody(file, body, signal);
        if (options.isDisposable !== true) await file.call("dataSync");
        const storedBytes = await file.call("sizeBytes");
        if (storedBytes !== sentBytes) throw incompleteUpload(path, sentBytes, storedBytes);
      } finally {
        await file.call("close");
      }
      if (options.timeMs !== undefined) await files.call("setModified", scratch, options.timeMs);
      if (options.ifAbsent !== true) await files.call("rename", scratch, path);
      else if (!(await nameIfAbsent(files, scratch, path))) return "exists";
      if (options.isDisposable !== true) await files.call("syncDir", dir);
      return "stored";
    } finally {
      await files.call("remove", scratch);
    }
  }

  async get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null> {
    const file = await openUnlessMissing(this.#until(signal), this.#place(key).path);
    return file && streamOf(file, range ?? { from: 0, to: null }, signal);
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectHead | null> {
    const info = await this.#describe(this.#until(signal), key);
    return info && { ...info, metadata: new Map() };
  }

  async *list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const files = this.#until(signal);
    const dir = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    for (const name of await files.call("list", parentOf(`${this.#root}/${dir}`))) {
      const key = `${dir}${name}`;
      const isWanted = key.startsWith(prefix) && !isScratch(name) && (after === null || key > after);
      const info = isWanted ? await this.#describe(files, key) : null;
      if (info !== null) yield info;
    }
  }

  async hasDir(dir: string, signal: AbortSignal): Promise<boolean> {
    return this.#until(signal).call("exists", `${this.#root}/${dir}`);
  }

  async remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    const files = this.#until(signal);
    for (const key of keys) await files.call("remove", this.#place(key).path);
  }

  /** Returns the files for one task. Once it is aborted, pending calls reject, although the disk still carries them out. */
  #until(signal: AbortSignal): AsyncFiles {
    return new AsyncFiles((call) => unlessAborted(signal, this.#files.run(call)));
  }

  #place(key: string): { readonly dir: string; readonly path: string } {
    const path = `${this.#root}/${key}`;
    return { dir: parentOf(path), path };
  }

  async #describe(files: AsyncFiles, key: string): Promise<ObjectInfo | null> {
    const { path } = this.#place(key);
    const file = await openUnlessMissing(files, path);
    if (file === null) return null;
    const sizeBytes = await file.call("sizeBytes");
    await file.call("close");
    const modifiedMs = Math.floor(await files.call("modifiedMs", path));
    // A file that has just been removed has the time 0.
    return modifiedMs === 0 && !(await files.call("exists", path)) ? null : { key, sizeBytes, modifiedMs };
  }

  async #removeScratch(files: AsyncFiles, dir: string): Promise<void> {
    if (!this.#scratch.isSearchDue(dir)) return;
    for (const name of (await files.call("list", dir)).filter(isScratch)) {
      const path = `${dir}/${name}`;
      const modifiedMs = await files.call("modifiedMs", path);
      if (this.#scratch.isAbandoned(name, modifiedMs)) await files.call("remove", path);
    }
  }
}

/** The leader may remove an object at any moment, while another node or a restore reads the directory. */
const openUnlessMissing = (files: AsyncFiles, path: string): Promise<AsyncFile | null> =>
  files.open(path, "read").catch((error: unknown) => {
    if (codeOf(error) === "ENOENT") return null;
    throw error;
  });

/** Returns false if `path` exists. Without hard links, a writer in another process can come between the check and the rename. */
async function nameIfAbsent(files: AsyncFiles, scratch: string, path: string): Promise<boolean> {
  try {
    return await files.call("link", scratch, path);
  } catch (error) {
    if (!(error instanceof FileError && noLinkCodes.includes(error.code))) throw error;
  }
  if (await files.call("exists", path)) return false;
  await files.call("rename", scratch, path);
  return true;
}

/** Returns the number of bytes written. */
async function writeBody(file: AsyncFile, body: ObjectBody, signal: AbortSignal): Promise<number> {
  let position = 0;
  let unsyncedBytes = 0;
  const write = async (bytes: Uint8Array): Promise<void> => {
    await file.call("writeAt", bytes, position);
    position += bytes.length;
    unsyncedBytes += bytes.length;
    if (unsyncedBytes < syncBytes) return;
    await file.call("dataSync");
    unsyncedBytes = 0;
  };
  if (isBytes(body)) await write(body);
  else
    for (const reader = body.getReader(); ;) {
      try {
        signal.throwIfAborted();
        const { done, value } = await reader.read();
        if (done) break;
        await write(value);
      } catch (error) {
        reader.cancel(error).catch(() => undefined);
        throw error;
      }
    }
  return position;
}

/** Reads a part of a file, and closes it. Errors with the reason of `signal` once that is aborted. */
function streamOf(file: AsyncFile, { from, to }: ByteRange, signal: AbortSignal): ReadableStream<Uint8Array> {
  const end = to ?? Number.POSITIVE_INFINITY;
  let position = from;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const lengthMax = Math.max(0, Math.min(readBytes, end - position));
        const chunk = signal.aborted || lengthMax === 0 ? null : await file.readAt(lengthMax, position);
        position += chunk?.length ?? 0;
        if (chunk !== null && chunk.length > 0) return controller.enqueue(chunk);
        await file.call("close");
        signal.throwIfAborted();
        controller.close();
      },
      cancel: () => file.call("close"),
    },
    { highWaterMark: 0 },
  );
}
