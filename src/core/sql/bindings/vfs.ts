import { assert, present } from "../../base/mod.ts";
import type { Clock, Entropy } from "../../ports/mod.ts";
import { commitPhaseTwo, OpenFlag, ResultCode } from "./codes.ts";
import type { Caller, Heap } from "./heap.ts";
import { ReaderFile, type VfsFile } from "./page-file.ts";
import { playBack, ScratchBudget, ScratchFile, type ScratchLimits } from "./scratch-file.ts";

export interface VfsPorts extends ScratchLimits {
  readonly clock: Clock;
  readonly entropy: Entropy;
}

/** Field counts of the C structures `sqlite3_vfs` and `sqlite3_io_methods`. Each field has 32 bits. */
const vfsFields = 22;
const methodFields = 13;
/** Size of `sqlite3_file`, which is a pointer to the methods, followed by our pointer to the file's name. */
const fileBytes = 8;
const nameAt = 4;
/** Enough for a database's name plus the suffix of its journal. */
const pathBytesMax = 128;
/**
 * `SQLITE_IOCAP_POWERSAFE_OVERWRITE`: writing a page doesn't endanger its neighbours, so the journal needn't contain
 * them.
 */
const characteristics = 0x1000;
const sectorBytes = 4096;
/** Julian day of the Unix epoch, in ms. */
const julianEpochMs = 210_866_760_000_000;
const dayMs = 86_400_000;
const scratchFlags =
  OpenFlag.temporaryDatabase |
  OpenFlag.transientDatabase |
  OpenFlag.mainJournal |
  OpenFlag.temporaryJournal |
  OpenFlag.subJournal;

/**
 * The instance's default VFS, so that SQLite also takes time and random bytes from `VfsPorts`. It opens temporary
 * files, the page stores that were added, and those of an ATTACH. Any other file fails to open.
 */
export class Vfs {
  readonly #heap: Heap;
  readonly #ports: VfsPorts;
  readonly #unopened = new Map<string, VfsFile>();
  /** The open files, by their pointers. */
  readonly #files = new Map<number, VfsFile>();
  readonly #scratch: ScratchBudget;
  #names = 0;
  /** Pointer to a session's database file whose last write was refused, or 0. */
  #refused = 0;

  constructor(heap: Heap, ports: VfsPorts) {
    this.#heap = heap;
    this.#ports = ports;
    this.#scratch = new ScratchBudget(ports);
    this.#register(this.#makeMethods());
  }

  /** Returns the Unix time that SQL sees. */
  nowMs(): number {
    const nowMs = Math.floor(this.#ports.clock.nowMs());
    return this.#heap.running?.tape?.draw("time", nowMs) ?? nowMs;
  }

  /** Closes temporary files that SQLite will never close itself: those of an aborted connection, or else all. */
  closeScratchFiles(aborted?: Caller): void {
    for (const file of this.#files.values())
      if (file instanceof ScratchFile && (aborted === undefined || file.opener === aborted)) file.close();
  }

  /** Registers a file, and returns a name under which SQLite can open it once. */
  add(file: VfsFile): string {
    this.#names += 1;
    const name = `database-${this.#names}`;
    this.#unopened.set(name, file);
    return name;
  }

  #open(namePointer: number, flags: number): VfsFile | null {
    if ((flags & scratchFlags) !== 0)
      return new ScratchFile(this.#heap, this.#scratch, (flags & OpenFlag.temporaryDatabase) !== 0);
    if ((flags & OpenFlag.mainDatabase) === 0 || namePointer === 0) return null;
    const name = this.#heap.string(namePointer);
    const file = this.#unopened.get(name);
    this.#unopened.delete(name);
    if (file !== undefined) return file;
    const attached = this.#heap.running?.attach(name) ?? null;
    return attached === null ? null : new ReaderFile(this.#heap, attached, attached);
  }

  #noteWrite(pointer: number, code: number): number {
    if (code === ResultCode.full) this.#heap.running?.noteFullFile();
    if (code === ResultCode.full && this.#files.get(pointer) instanceof ReaderFile) this.#refused = pointer;
    else if (pointer === this.#refused) this.#refused = 0;
    return code;
  }

  /** Plays back a journal that SQLite closes without having rolled back. */
  #closing(pointer: number, closed: VfsFile): void {
    const heap = this.#heap;
    const database = this.#files.get(this.#refused);
    const nameOf = (file: number): string | null => heap.stringOrNull(heap.word(file + nameAt));
    const store = database instanceof ReaderFile ? database.written : null;
    if (store !== null && nameOf(pointer) !== `${nameOf(this.#refused)}-journal`) return;
    this.#refused = 0;
    if (store !== null && closed instanceof ScratchFile && !heap.broken) playBack(closed, store);
  }

  /** Returns the pointer to a `sqlite3_io_methods`. */
  #makeMethods(): number {
    const heap = this.#heap;
    const method = heap.installGuarded.bind(heap);
    const file = (pointer: number): VfsFile => present(this.#files.get(pointer), "SQLite uses only open files");
    const methods = [
      method("i(p)", ResultCode.ioErrorClose, (pointer: number) => {
        const closed = file(pointer);
        this.#files.delete(pointer);
        heap.setWord(pointer, 0);
        try {
          if (this.#refused !== 0) this.#closing(pointer, closed);
        } finally {
          closed.close?.();
        }
      }),
      method("i(ppij)", ResultCode.ioErrorRead, (pointer: number, into: number, length: number, offset: bigint) =>
        file(pointer).read(into, length, Number(offset)),
      ),
      method("i(ppij)", ResultCode.ioErrorWrite, (pointer: number, from: number, length: number, offset: bigint) =>
        heap.broken
          ? ResultCode.ioErrorWrite
          : this.#noteWrite(pointer, file(pointer).write(from, length, Number(offset))),
      ),
      method("i(pj)", ResultCode.ioErrorTruncate, (pointer: number, size: bigint) =>
        heap.broken ? ResultCode.ioErrorTruncate : file(pointer).truncate(Number(size)),
      ),
      heap.install("i(pi)", () => ResultCode.ok), // sync
      method("i(pp)", ResultCode.ioErrorFileSize, (pointer: number, size: number) =>
        heap.setInt64(size, file(pointer).sizeBytes()),
      ),
      method("i(pi)", ResultCode.ioErrorLock, (pointer: number, level: number) => file(pointer).lock?.(level)),
      method("i(pi)", ResultCode.ioErrorUnlock, (pointer: number, level: number) => file(pointer).unlock?.(level)),
      method("i(pp)", ResultCode.ioErrorLock, (_: number, held: number) => heap.setWord(held, 0)), // check reserved lock
      method("i(pip)", ResultCode.error, (pointer: number, fileControl: number) => {
        if (fileControl === commitPhaseTwo) file(pointer).onCommit?.();
        return ResultCode.notFound;
      }),
      heap.install("i(p)", () => sectorBytes),
      heap.install("i(p)", () => characteristics),
    ];
    const version = 1; // no shared memory, so no WAL
    return heap.permanentWords(methodFields, [version, ...methods]);
  }

  #register(methods: number): void {
    const heap = this.#heap;
    const open = (_vfs: number, name: number, pointer: number, flags: number, flagsOut: number): number => {
      heap.setWord(pointer, 0);
      const file = this.#open(name, flags);
      if (file === null) return ResultCode.cantOpen;
      this.#files.set(pointer, file);
      heap.setWord(pointer, methods);
      heap.setWord(pointer + nameAt, name);
      if (flagsOut !== 0) heap.setWord(flagsOut, flags);
      return ResultCode.ok;
    };
    const access = (_vfs: number, _name: number, _flags: number, found: number): void => heap.setWord(found, 0);
    const fullPathname = (_vfs: number, name: number, length: number, into: number): number => {
      const text = heap.text(name);
      if (text.length >= length) return ResultCode.cantOpen;
      heap.bytes.set(text, into);
      heap.bytes[into + text.length] = 0;
      return ResultCode.ok;
    };
    const randomness = (_vfs: number, length: number, into: number): number => {
      this.#ports.entropy.fill(heap.view(into, length));
      return length;
    };
    const julianMs = (): number => this.nowMs() + julianEpochMs;
    /** Makes a C function that returns "ok" if the callback has no result. */
    const method = (signature: string, callback: (...values: never[]) => unknown): number =>
      heap.installGuarded(signature, ResultCode.cantOpen, callback);
    const version = 2; // has xCurrentTimeInt64
    const vfs = heap.permanentWords(vfsFields, [
      version,
      fileBytes,
      pathBytesMax,
      0, // next
      heap.permanentString("quolite"),
      0, // application data
      method("i(pppip)", open),
      method("i(ppi)", () => ResultCode.ok), // delete: closing already deletes temporary files
      method("i(ppip)", access),
      method("i(ppip)", fullPathname),
      0, // no dynamic libraries
      0,
      0,
      0,
      method("i(pip)", randomness),
      method("i(pi)", () => ResultCode.ok), // sleep
      method("i(pp)", (_vfs: number, days: number) => heap.setDouble(days, julianMs() / dayMs)),
      method("i(pip)", () => ResultCode.ok), // last error
      method("i(pp)", (_vfs: number, ms: number) => heap.setInt64(ms, julianMs())),
    ]);
    const code = heap.exports.sqlite3_vfs_register(vfs, 1);
    assert(code === ResultCode.ok, `a VFS can be registered: ${code}`);
  }
}
