/**
 * The port `Outputs`. A download may break off, so it goes to a draft, and the user's file is touched only once the draft is complete and
 * synced. A rename then replaces the file atomically. Only where the system refuses that, as for a mount point or in a read-only directory,
 * is the draft copied into the file. That copy blocks, so Ctrl-C takes effect only after it, and if it fails, the draft is kept.
 */
import fs from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, isAbsolute } from "node:path";
import process from "node:process";
import { codeOf, messageOf } from "../../core/base/mod.ts";
import {
  type DatabaseOutput,
  databaseCompanions,
  FileError,
  type FileHandle,
  type Files,
  nodeFileKind,
  type Output,
  type Outputs,
} from "../../core/ports/mod.ts";
import { sleep } from "./clock.ts";
import { attempt, privateFileMode } from "./files.ts";

const isWindows = process.platform === "win32";
const copyBytes = 256 * 1024;
const linksMax = 40;
/** Both copies of the header of `-shm` (sqlite.org/walformat.html §2.1). */
const walIndexHeaderBytes = 96;
/** A draft's name begins with this many characters of the file's, so that it fits into 255 bytes. */
const nameCharsMax = 50;
/** How a system refuses an operation, as opposed to failing at it. */
const refusals = ["EACCES", "EPERM", "EROFS", "EBUSY", "EXDEV", "EINVAL", "ENOTSUP", "ENOSYS"];
const absences = ["ENOENT", "ENAMETOOLONG"];
/** Such a path stands for a file that is already open, and may have no directory. */
const descriptorPath = /^\/(?:dev|proc\/[^/]+)\/fd\/\d+$/;

/** Returns null if the call fails with one of these codes. */
function unless<T>(codes: readonly string[], call: () => T): T | null {
  try {
    return attempt(call);
  } catch (error) {
    if (codes.includes(codeOf(error))) return null;
    throw error;
  }
}

const entryAt = (path: string): fs.Stats | null => unless(absences, () => fs.lstatSync(path));

function targetOf(path: string): string {
  let target = path;
  for (let links = 0; !descriptorPath.test(target) && entryAt(target)?.isSymbolicLink(); links++) {
    if (links === linksMax) throw new FileError("ELOOP", `${path} has too many levels of symbolic links`);
    const next = attempt(() => fs.readlinkSync(target));
    // Normalizing `..` would be wrong in a directory that is itself a link.
    target = isAbsolute(next) ? next : `${dirname(target)}/${next}`;
  }
  return target;
}

interface Destination {
  readonly path: string;
  /** Null for a new file. */
  readonly stats: fs.Stats | null;
  /** The descriptor of the standard output or error if the path names it. Reopening would lose its position, and fails for a socket. */
  readonly inherited: number | null;
  /** Whether it has no contents to protect. */
  readonly isStream: boolean;
}

function destinationOf(name: string): Destination {
  const path = targetOf(name);
  const stats = unless(["ENOENT"], () => fs.statSync(path));
  const inherited = descriptorPath.test(path) && /\/[12]$/.test(path) ? Number(basename(path)) : null;
  return {
    path,
    stats,
    inherited,
    isStream: inherited !== null || (stats !== null && !stats.isFile() && !stats.isDirectory()),
  };
}

/** A database takes the place of a symbolic link, whose target may be another backup. Only links like `/dev/stdout` are followed. */
function databaseDestinationOf(path: string): Destination {
  if (!entryAt(path)?.isSymbolicLink()) return destinationOf(path);
  const target = unless(["ELOOP", "ENOTDIR", "EACCES"], () => destinationOf(path));
  if (target !== null && (target.isStream || descriptorPath.test(target.path))) return target;
  return { path, stats: null, inherited: null, isStream: false };
}

function protectDescriptor(descriptor: number): void {
  const stats = unless(["EBADF"], () => fs.fstatSync(descriptor));
  const isNewAndPublic = stats?.isFile() && stats.size === 0 && (stats.mode & fs.constants.S_IROTH) !== 0;
  if (isNewAndPublic && !isWindows) unless(refusals, () => fs.fchmodSync(descriptor, privateFileMode));
}

class DirectOutput implements Output {
  readonly isStdout: boolean;
  readonly #descriptor: number;
  readonly #isInherited: boolean;

  constructor({ path, inherited }: Destination) {
    this.isStdout = inherited === 1;
    this.#isInherited = inherited !== null;
    this.#descriptor = inherited ?? attempt(() => fs.openSync(path, "w", privateFileMode));
  }

  append(bytes: Uint8Array): void {
    for (let count = 0; count < bytes.length;) {
      const more = unless(["EAGAIN"], () => fs.writeSync(this.#descriptor, bytes.subarray(count)));
      if (more === null) sleep(1);
      else count += more;
    }
  }

  finish(): void {
    const stats = attempt(() => fs.fstatSync(this.#descriptor));
    if (stats.isFile() || stats.isBlockDevice()) unless(refusals, () => fs.fdatasyncSync(this.#descriptor));
  }

  close(): void {
    if (!this.#isInherited) attempt(() => fs.closeSync(this.#descriptor));
  }
}

/** Runs `cleanUp` before a signal ends the process. Returns a function that cancels this. */
function beforeFatalSignal(cleanUp: () => void): () => void {
  const signals = ["SIGINT", "SIGTERM"] as const;
  const cancel = (): void => {
    for (const { signal, listener } of listeners) process.off(signal, listener);
  };
  const listeners = signals.map((signal) => ({
    signal,
    listener(): void {
      cancel();
      cleanUp();
      if (process.listenerCount(signal) === 0) process.kill(process.pid, signal);
    },
  }));
  for (const { signal, listener } of listeners) process.on(signal, listener);
  // A signal that arrived during a blocking call is delivered only in the event loop's next turn.
  return () => void setImmediate(() => setImmediate(cancel));
}

type DraftKind = "file" | "database";

const draftName = (path: string): string =>
  `${[...basename(path)].slice(0, nameCharsMax).join("")}.${crypto.randomUUID().slice(0, 8)}.tmp`;

/** Creates an empty draft beside its file. Only the draft of an existing file may be in the temporary directory instead. */
function createDraft({ path, stats, isStream }: Destination): { readonly path: string; readonly isBeside: boolean } {
  const name = draftName(path);
  const create = (dir: string, isBeside: boolean): ReturnType<typeof createDraft> => {
    attempt(() => fs.closeSync(fs.openSync(`${dir}/${name}`, "wx", privateFileMode)));
    return { path: `${dir}/${name}`, isBeside };
  };
  try {
    if (!isStream && !descriptorPath.test(path)) return create(dirname(path), true);
  } catch (error) {
    if (stats === null || !refusals.includes(codeOf(error)))
      throw new FileError(
        codeOf(error),
        messageOf(error).replace(`${dirname(path)}/${name}`, () => path),
      );
  }
  return create(tmpdir(), false);
}

/** Gives a draft an old file's owner and mode, as far as that is allowed. */
function takeIdentity(path: string, { uid, gid, mode }: fs.Stats): void {
  // Descriptors keep another user of the directory from redirecting these calls with a link.
  const draft = attempt(() => fs.openSync(path, fs.constants.O_RDWR | fs.constants.O_NOFOLLOW));
  try {
    unless(refusals, () => fs.fchownSync(draft, uid, gid));
    unless(refusals, () => fs.fchmodSync(draft, mode & 0o777));
  } finally {
    fs.closeSync(draft);
  }
}

/**
 * SQLite would apply an old WAL or journal to the new contents, and an open connection would mix them with its cached pages. With a blank
 * header in `-shm`, it drops those pages and reads the WAL anew. It must go on sharing both files with later connections, so they stay if they can.
 */
function discardCompanions(files: Files, path: string): void {
  for (const ending of databaseCompanions) {
    const stats = entryAt(path + ending);
    if (!stats?.isFile()) continue;
    const isBlank = unless([...refusals, "ENOENT"], () => blank(path + ending)) !== null;
    if (isBlank && ending !== "-journal" && files.exists(path)) continue;
    unless(isBlank || ending === "-shm" || stats.size === 0 ? refusals : [], () => files.remove(path + ending));
  }
}

/** The index `-shm` keeps its size, because it may be mapped into memory. */
function blank(companion: string): void {
  const file = fs.openSync(companion, fs.constants.O_WRONLY | fs.constants.O_NOFOLLOW);
  try {
    if (companion.endsWith("-shm")) fs.writeSync(file, new Uint8Array(walIndexHeaderBytes));
    else fs.ftruncateSync(file);
  } finally {
    fs.closeSync(file);
  }
}

class Draft implements DatabaseOutput {
  readonly isStdout: boolean;
  readonly handle: FileHandle;
  readonly #files: Files;
  readonly #destination: Destination;
  readonly #kind: DraftKind;
  readonly #path: string;
  readonly #isBeside: boolean;
  readonly #cancelCleanUp: (() => void) | null;
  /** How far the copy into the destination has come. The draft outlives one that has failed. */
  #copying: "no" | "appending" | "overwriting" = "no";

  constructor(files: Files, destination: Destination, kind: DraftKind) {
    const { path, isBeside } = createDraft(destination);
    this.isStdout = destination.inherited === 1;
    this.#files = files;
    this.#destination = destination;
    this.#kind = kind;
    this.#path = path;
    this.#isBeside = isBeside;
    this.handle = files.open(path, "write");
    // A restore handles signals itself.
    this.#cancelCleanUp = kind === "file" ? beforeFatalSignal(() => this.#discard()) : null;
  }

  append(bytes: Uint8Array): void {
    this.handle.writeAt(bytes, this.handle.sizeBytes());
  }

  finish(isDatabase = false): void {
    if (this.#destination.isStream) this.#copyToStream();
    else this.#replaceFile(isDatabase || this.#kind === "database");
  }

  close(): void {
    this.#cancelCleanUp?.();
    this.handle.close();
    this.#discard();
  }

  #discard(): void {
    if (this.#copying === "no") this.#files.remove(this.#path);
  }

  #replaceFile(isDatabase: boolean): void {
    const { path } = this.#destination;
    // The file may have appeared or vanished during the download.
    const stats = entryAt(path);
    if (this.#isBeside && stats?.isFile() && !isWindows) takeIdentity(this.#path, stats);
    this.handle.dataSync();
    // On Windows, a refusal means that a program has the file open, which a database would not survive.
    const tolerated = stats === null || (isWindows && isDatabase) ? [] : refusals;
    if (this.#isBeside && unless(tolerated, () => this.#rename(isDatabase ? databaseCompanions : [])) !== null) return;
    const discard = (): void => (isDatabase ? discardCompanions(this.#files, path) : undefined);
    this.#copyInPlace(discard);
    // A connection may have cached pages during the copy.
    discard();
    this.#syncDir();
  }

  /**
   * Moves an old database's WAL and journal aside first, because SQLite would apply them to the new file. After a failure they are moved
   * back, because the old database is incomplete without them.
   */
  #rename(companions: readonly string[]): void {
    const files = this.#files;
    const { path } = this.#destination;
    const moved: string[] = [];
    try {
      for (const ending of companions.filter((one) => entryAt(path + one))) {
        files.rename(path + ending, this.#path + ending);
        moved.push(ending);
      }
      files.rename(this.#path, path);
    } catch (error) {
      for (const ending of moved) files.rename(this.#path + ending, path + ending);
      throw error;
    }
    this.#syncDir();
    for (const ending of moved) unless(refusals, () => files.remove(this.#path + ending));
  }

  /** A directory that the user may not list can't be synced. */
  #syncDir(): void {
    unless(refusals, () => this.#files.syncDir(dirname(this.#path)));
  }

  #copyInPlace(beforeOverwriting: () => void): void {
    const { path } = this.#destination;
    let file: FileHandle | undefined;
    this.#copying = "appending";
    try {
      // After a power loss, the draft may be the only whole copy.
      this.#syncDir();
      file = this.#files.open(path, "write");
      this.#overwrite(file, beforeOverwriting);
      this.#copying = "no";
    } catch (error) {
      const state = this.#copying === "appending" ? "unchanged" : "incomplete";
      throw new FileError(
        codeOf(error),
        `${messageOf(error)}; ${path} is ${state}, but ${this.#path} has the whole download`,
      );
    } finally {
      file?.close();
    }
  }

  #overwrite(file: FileHandle, beforeOverwriting: () => void): void {
    const write = (bytes: Uint8Array, position: number): void => file.writeAt(bytes, position);
    const oldBytes = file.sizeBytes();
    const newBytes = this.handle.sizeBytes();
    try {
      // The file grows first, so that a full disk shows while the old contents are still whole.
      this.#copy(oldBytes, newBytes, write);
      beforeOverwriting();
    } catch (error) {
      file.truncate(oldBytes);
      throw error;
    }
    this.#copying = "overwriting";
    this.#copy(0, Math.min(oldBytes, newBytes), write);
    file.truncate(newBytes);
    file.dataSync();
  }

  #copyToStream(): void {
    const stream = new DirectOutput(this.#destination);
    try {
      this.#copy(0, this.handle.sizeBytes(), (bytes) => stream.append(bytes));
      stream.finish();
    } finally {
      stream.close();
    }
  }

  #copy(from: number, to: number, write: (bytes: Uint8Array, position: number) => void): void {
    const buffer = new Uint8Array(copyBytes);
    for (let position = from; position < to; position += copyBytes)
      write(buffer.subarray(0, this.handle.readAt(buffer.subarray(0, to - position), position)), position);
  }
}

/** Throws if the destination, or the link `path` to it, is one of a node's files, which must match each other. */
function outsideNodes(files: Files, path: string, destination: Destination): Destination {
  if ([path, destination.path].every((one) => nodeFileKind(files, one) === null)) return destination;
  const cure = "write to another file, and send that to /db/load if it is to replace the node's data";
  throw new FileError("EBUSY", `${path} belongs to a node's data directory: ${cure}`);
}

/** Like `outsideNodes`, for a copy of the data, which is private also if it goes through the standard output. */
function forCopy(files: Files, path: string, destination: Destination): Destination {
  if (destination.inherited !== null) protectDescriptor(destination.inherited);
  return outsideNodes(files, path, destination);
}

export const outputsOf = (files: Files): Outputs => ({
  overwrite: (path) => new DirectOutput(outsideNodes(files, path, destinationOf(path))),
  replace(path) {
    const destination = forCopy(files, path, destinationOf(path));
    if (destination.isStream) return new DirectOutput(destination);
    if (destination.stats === null) return new Draft(files, destination, "file");
    // A read-only file is refused before the download.
    files.open(path, "write").close();
    const draft = unless([...refusals, "ENOENT"], () => new Draft(files, destination, "file"));
    if (draft !== null) return draft;
    // In a container, the file may be the only writable place.
    if (destination.stats.size === 0) return new DirectOutput(destination);
    const cause = "a broken download would damage it, because there is no place for a temporary file";
    throw new FileError("EROFS", `${path} was not replaced: ${cause}. Set TMPDIR to a writable directory`);
  },
  replaceDatabase: (path) => new Draft(files, forCopy(files, path, databaseDestinationOf(path)), "database"),
  scratch: (path) => new Draft(files, databaseDestinationOf(path), "database"),
  protectStdout: () => protectDescriptor(1),
  targetOf,
});
