import { type SftpEntry, SftpError, type SftpFile, type SftpSession } from "../../ports/mod.ts";
import { download, type Opened } from "./download.ts";
import {
  type ByteRange,
  incompleteUpload,
  type ObjectBody,
  type ObjectHead,
  type ObjectInfo,
  type ObjectStore,
  type PutOptions,
  removeEach,
  type StorePorts,
} from "./object-store.ts";
import { type Part, PartReader } from "./part-reader.ts";
import { isScratch, ScratchFiles } from "./scratch-files.ts";
import type { SftpConnection } from "./sftp-connection.ts";

const readBytes = 512 * 1024;

/** A directory on an SSH server, with one file per object. The only metadata that it keeps is the time, in whole seconds. */
export class SftpStore implements ObjectStore {
  readonly #ports: StorePorts;
  readonly #connection: SftpConnection;
  readonly #root: string;
  readonly #scratch: ScratchFiles;

  constructor(ports: StorePorts, connection: SftpConnection, root: string) {
    this.#ports = ports;
    this.#connection = connection;
    this.#root = root;
    this.#scratch = new ScratchFiles(ports);
  }

  async put(key: string, body: ObjectBody, options: PutOptions, signal: AbortSignal): Promise<"stored" | "exists"> {
    const path = this.#pathOf(key);
    const dir = path.slice(0, path.lastIndexOf("/"));
    const scratch = `${dir}/${this.#scratch.newName()}`;
    const parts = new PartReader(body);
    try {
      if (this.#scratch.isSearchDue(dir))
        await this.#connection.run(signal, (session) => this.#removeAbandoned(session, dir));
      for (let position = 0; ;) {
        const part = await parts.next();
        const upload = { scratch, path, position, options };
        const result = await this.#connection.run(signal, (session) => putPart(session, part, upload));
        if (result !== null) return result;
        position += part.bytes.length;
      }
    } catch (error) {
      parts.cancel();
      throw error;
    } finally {
      await this.#connection.run(signal, (session) => removeFile(session, scratch)).catch(() => undefined);
    }
  }

  get(key: string, range: ByteRange | null, signal: AbortSignal): Promise<ReadableStream<Uint8Array> | null> {
    const path = this.#pathOf(key);
    const open = (part: ByteRange | null, version: string | null): Promise<Opened | null> =>
      this.#connection.run(signal, async (session) => {
        const entry = await session.describe(path);
        if (entry === null || entry.isDir) return null;
        const current = `${entry.modifiedMs} ${entry.sizeBytes}`;
        if (version !== null && version !== current) return null;
        return { body: bodyOf(await session.open(path, "read"), part), version: current };
      });
    return download(this.#ports, range, signal, open);
  }

  async head(key: string, signal: AbortSignal): Promise<ObjectHead | null> {
    const entry = await this.#connection.run(signal, (session) => session.describe(this.#pathOf(key)));
    return entry === null || entry.isDir ? null : { ...infoOf(key, entry), metadata: new Map() };
  }

  async *list(prefix: string, after: string | null, signal: AbortSignal): AsyncIterable<ObjectInfo> {
    const dir = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    const path = this.#pathOf(dir).replace(/\/$/, "");
    const entries = await this.#connection.run(signal, (session) => session.list(path));
    const files = entries.filter(({ name, isDir }) => !isDir && !isScratch(name));
    for (const entry of files.toSorted((left, right) => (left.name < right.name ? -1 : 1))) {
      const key = `${dir}${entry.name}`;
      if (key.startsWith(prefix) && (after === null || key > after)) yield infoOf(key, entry);
    }
  }

  async hasDir(dir: string, signal: AbortSignal): Promise<boolean> {
    const entry = await this.#connection.run(signal, (session) => session.describe(this.#pathOf(dir)));
    return entry?.isDir === true;
  }

  remove(keys: readonly string[], signal: AbortSignal): Promise<void> {
    return removeEach(keys, (key) => this.#connection.run(signal, (session) => removeFile(session, this.#pathOf(key))));
  }

  #pathOf(key: string): string {
    return `${this.#root}/${key}`;
  }

  async #removeAbandoned(session: SftpSession, dir: string): Promise<void> {
    for (const { name, modifiedMs } of await session.list(dir))
      if (this.#scratch.isAbandoned(name, modifiedMs)) await removeFile(session, `${dir}/${name}`);
  }
}

const infoOf = (key: string, { sizeBytes, modifiedMs }: SftpEntry): ObjectInfo => ({ key, sizeBytes, modifiedMs });

interface Upload {
  readonly scratch: string;
  readonly path: string;
  /** Position of the part in the file. */
  readonly position: number;
  readonly options: PutOptions;
}

/**
 * Writes a part to the temporary file, and renames the file after the last part. It is safe to retry after any interruption. Returns null
 * if earlier parts are missing.
 */
async function putPart(session: SftpSession, part: Part, upload: Upload): Promise<"stored" | "exists" | null> {
  const { scratch, path, position, options } = upload;
  const sentBytes = position + part.bytes.length;
  const file = await openScratch(session, scratch, position === 0);
  if (file === null) {
    // The previous attempt renamed the file, but its response was lost.
    const stored = await session.describe(path);
    if (part.isLast && stored?.sizeBytes === sentBytes) return "stored";
    throw new Error(`the upload of ${path} was removed before its end`);
  }
  try {
    await file.writeAt(part.bytes, position);
    if (part.isLast && options.timeMs !== undefined) await file.setModified(options.timeMs);
    await file.sync();
    // Each part is checked, because the next one would fill what is missing with zeros.
    const storedBytes = (await session.describe(scratch))?.sizeBytes ?? null;
    if (storedBytes !== sentBytes) throw incompleteUpload(path, sentBytes, storedBytes);
    if (!part.isLast) return null;
    const result = await nameFile(session, scratch, path, options.ifAbsent === true);
    // Sync the file to persist its new name, because SFTP can't sync a directory.
    if (result === "stored") await file.sync();
    return result;
  } finally {
    file.close().catch(() => undefined);
  }
}

/** For the first part, creates the file and its directories. For a later part, returns null if the file is missing. */
async function openScratch(session: SftpSession, scratch: string, isFirst: boolean): Promise<SftpFile | null> {
  const open = (): Promise<SftpFile | null> =>
    unless("missing", null, session.open(scratch, isFirst ? "create" : "write"));
  const file = await open();
  if (file !== null || !isFirst) return file;
  const dirs = scratch.split("/").slice(0, -1);
  // Servers report an existing directory as a generic failure.
  for (const at of dirs.keys()) await unless("failed", undefined, session.makeDir(dirs.slice(0, at + 1).join("/")));
  return session.open(scratch, "create");
}

async function nameFile(
  session: SftpSession,
  scratch: string,
  path: string,
  ifAbsent: boolean,
): Promise<"stored" | "exists"> {
  if (ifAbsent) {
    const isLinked = await succeeds(session.link(scratch, path));
    if (!isLinked && (await session.describe(path)) !== null) return "exists";
    // This server has no hard links.
    if (!isLinked) await session.rename(scratch, path);
  } else if (!(await succeeds(session.replace(scratch, path)))) {
    await removeFile(session, path);
    await session.rename(scratch, path);
  }
  return "stored";
}

/** Resolves to false if the server refuses a request. */
const succeeds = (request: Promise<void>): Promise<boolean> =>
  request.then(
    () => true,
    (error: unknown) => {
      if (error instanceof SftpError && error.code !== "disconnected") return false;
      throw error;
    },
  );

const removeFile = (session: SftpSession, path: string): Promise<void> =>
  unless("missing", undefined, session.remove(path));

/** Resolves to `instead` if a request fails for this reason. */
const unless = <T>(reason: SftpError["code"], instead: T, request: Promise<T>): Promise<T> =>
  request.catch((error: unknown) => {
    if (error instanceof SftpError && error.code === reason) return instead;
    throw error;
  });

function bodyOf(file: SftpFile, range: ByteRange | null): ReadableStream<Uint8Array> {
  let position = range?.from ?? 0;
  const end = range?.to ?? Number.POSITIVE_INFINITY;
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const chunk = new Uint8Array(Math.max(0, Math.min(readBytes, end - position)));
        const length = await file.readAt(chunk, position);
        position += length;
        if (length > 0) controller.enqueue(chunk.subarray(0, length));
        if (length === chunk.length && length > 0) return;
        file.close().catch(() => undefined);
        controller.close();
      },
      cancel: () => file.close().catch(() => undefined),
    },
    { highWaterMark: 0 },
  );
}
