import { assert } from "../../base/mod.ts";
import type { SqlitePorts } from "./api.ts";
import { OpenFlag, ResultCode } from "./codes.ts";
import type { Heap, WasmInstance } from "./heap.ts";
import { ReaderFile } from "./page-file.ts";
import { ScratchBudget, ScratchFile } from "./scratch-file.ts";
import type { VfsFile } from "./vfs-file.ts";

/** Field counts of the C structures `sqlite3_vfs` and `sqlite3_io_methods`. Each field has 32 bits. */
const vfsFields = 22;
const methodFields = 13;
/** Layout of `sqlite3_file`: pointer to the methods, then the index in `#files`. */
const fileBytes = 8;
const fileNumberAt = 4;
/** Room for a database's name and the ending of its journal. */
const pathBytesMax = 128;
const scratchBytesMaxDefault = 1024 * 1024 * 1024;
/** Most transactions and sorts need less. */
const scratchMemoryBytesMaxDefault = 8 * 1024 * 1024;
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
 * The instance's default VFS, so that SQLite also takes time and random bytes from `SqlitePorts`. It opens temporary
 * files, the page stores that were added, and those of an ATTACH. Any other file fails to open.
 */
export class Vfs {
  readonly #heap: Heap;
  readonly #ports: SqlitePorts;
  readonly #unopened = new Map<string, VfsFile>();
  readonly #files: (VfsFile | undefined)[] = [];
  readonly #free: number[] = [];
  readonly #methods: number;
  readonly #scratch: ScratchBudget;
  #names = 0;

  constructor(heap: Heap, instance: WasmInstance, ports: SqlitePorts) {
    this.#heap = heap;
    this.#ports = ports;
    this.#scratch = new ScratchBudget({
      bytesMax: ports.scratchBytesMax ?? scratchBytesMaxDefault,
      memoryBytesMax: ports.scratchMemoryBytesMax ?? scratchMemoryBytesMaxDefault,
      openDisk: ports.openScratchDisk ?? null,
    });
    this.#methods = this.#makeMethods(instance);
    this.#register(instance);
  }

  /** Returns the Unix time that SQL sees. */
  nowMs(): number {
    return Math.floor(this.#ports.clock.nowMs());
  }

  /** Closes temporary files that SQLite will never close itself, because the instance is no longer used. */
  closeScratchFiles(): void {
    for (const file of this.#files) if (file instanceof ScratchFile) file.close();
  }

  /** Returns a name that opens the file once. */
  add(file: VfsFile): string {
    this.#names += 1;
    const name = `database-${this.#names}`;
    this.#unopened.set(name, file);
    return name;
  }

  #open(namePointer: number, flags: number): VfsFile | null {
    if ((flags & scratchFlags) !== 0) return new ScratchFile(this.#heap, this.#scratch);
    if ((flags & OpenFlag.mainDatabase) === 0 || namePointer === 0) return null;
    const name = this.#heap.string(namePointer);
    const file = this.#unopened.get(name);
    this.#unopened.delete(name);
    if (file !== undefined) return file;
    const attached = this.#heap.running?.attach(name) ?? null;
    return attached === null ? null : new ReaderFile(this.#heap, attached, attached);
  }

  #file(pointer: number): VfsFile {
    const file = this.#files[this.#heap.word(pointer + fileNumberAt)];
    assert(file !== undefined, "SQLite uses only files that it has opened");
    return file;
  }

  #close(pointer: number): void {
    const number = this.#heap.word(pointer + fileNumberAt);
    const file = this.#file(pointer);
    this.#files[number] = undefined;
    this.#free.push(number);
    this.#heap.setWord(pointer, 0);
    file.close();
  }

  #makeMethods(instance: WasmInstance): number {
    const heap = this.#heap;
    /** Makes a C function for a method of files. After an exception it returns `errorCode`. */
    const method = <A, B, C>(
      signature: string,
      errorCode: number,
      run: (pointer: number, a: A, b: B, c: C) => unknown,
    ) =>
      instance.installFunction(signature, (pointer: number, a: A, b: B, c: C) => {
        try {
          return run(pointer, a, b, c) ?? ResultCode.ok;
        } catch (error) {
          return heap.keepError(error, errorCode);
        }
      });
    const methods = [
      method("i(p)", ResultCode.ioErrorClose, (pointer) => this.#close(pointer)),
      method("i(ppij)", ResultCode.ioErrorRead, (pointer, into: number, length: number, offset: bigint) =>
        this.#file(pointer).read(into, length, Number(offset)),
      ),
      method("i(ppij)", ResultCode.ioErrorWrite, (pointer, from: number, length: number, offset: bigint) =>
        heap.broken ? ResultCode.ioErrorWrite : this.#file(pointer).write(from, length, Number(offset)),
      ),
      method("i(pj)", ResultCode.ioErrorTruncate, (pointer, size: bigint) =>
        heap.broken ? ResultCode.ioErrorTruncate : this.#file(pointer).truncate(Number(size)),
      ),
      instance.installFunction("i(pi)", () => ResultCode.ok), // sync
      method("i(pp)", ResultCode.ioErrorFileSize, (pointer, size: number) =>
        heap.setInt64(size, this.#file(pointer).sizeBytes()),
      ),
      method("i(pi)", ResultCode.ioErrorLock, (pointer, level: number) => this.#file(pointer).lock(level)),
      method("i(pi)", ResultCode.ioErrorUnlock, (pointer, level: number) => this.#file(pointer).unlock(level)),
      method("i(pp)", ResultCode.ioErrorLock, (_, held: number) => heap.setWord(held, 0)), // check reserved lock
      instance.installFunction("i(pip)", () => ResultCode.notFound), // file control
      instance.installFunction("i(p)", () => sectorBytes),
      instance.installFunction("i(p)", () => characteristics),
    ];
    const version = 1; // no shared memory, so no WAL
    return heap.permanentWords(methodFields, [version, ...methods]);
  }

  #register(instance: WasmInstance): void {
    const heap = this.#heap;
    const open = (_vfs: number, name: number, pointer: number, flags: number, flagsOut: number): number => {
      heap.setWord(pointer, 0);
      let file: VfsFile | null;
      try {
        file = this.#open(name, flags);
      } catch (error) {
        return heap.keepError(error, ResultCode.cantOpen);
      }
      if (file === null) return ResultCode.cantOpen;
      const number = this.#free.pop() ?? this.#files.length;
      this.#files[number] = file;
      heap.setWord(pointer, this.#methods);
      heap.setWord(pointer + fileNumberAt, number);
      if (flagsOut !== 0) heap.setWord(flagsOut, flags);
      return ResultCode.ok;
    };
    const access = (_vfs: number, _name: number, _flags: number, found: number): number => {
      heap.setWord(found, 0);
      return ResultCode.ok;
    };
    const fullPathname = (_vfs: number, name: number, length: number, into: number): number => {
      const text = heap.text(name);
      if (text.length >= length) return ResultCode.cantOpen;
      heap.bytes.set(text, into);
      heap.bytes[into + text.length] = 0;
      return ResultCode.ok;
    };
    const randomness = (_vfs: number, length: number, into: number): number => {
      const bytes = heap.view(into, length);
      this.#ports.entropy.fill(bytes);
      return length;
    };
    const currentTime = (_vfs: number, days: number): number => {
      heap.setDouble(days, (this.nowMs() + julianEpochMs) / dayMs);
      return ResultCode.ok;
    };
    const currentTimeInt64 = (_vfs: number, ms: number): number => {
      heap.setInt64(ms, this.nowMs() + julianEpochMs);
      return ResultCode.ok;
    };
    const version = 2; // has xCurrentTimeInt64
    const vfs = heap.permanentWords(vfsFields, [
      version,
      fileBytes,
      pathBytesMax,
      0, // next
      heap.permanentString("quolite"),
      0, // application data
      instance.installFunction("i(pppip)", open),
      instance.installFunction("i(ppi)", () => ResultCode.ok), // delete: closing already deletes temporary files
      instance.installFunction("i(ppip)", access),
      instance.installFunction("i(ppip)", fullPathname),
      0, // no dynamic libraries
      0,
      0,
      0,
      instance.installFunction("i(pip)", randomness),
      instance.installFunction("i(pi)", () => ResultCode.ok), // sleep
      instance.installFunction("i(pp)", currentTime),
      instance.installFunction("i(pip)", () => ResultCode.ok), // last error
      instance.installFunction("i(pp)", currentTimeInt64),
    ]);
    const code = heap.exports.sqlite3_vfs_register(vfs, 1);
    assert(code === ResultCode.ok, `a VFS can be registered: ${code}`);
  }
}
