import type { Clock } from "../../ports/mod.ts";
import { pageBytes, type WasmMemory } from "./wasm-memory.ts";

const firstBytes = 8 * 1024 * 1024;
const heapBytesMax = 2 ** 31;
/** Memory grows by these fractions more than C asks for, because growing detaches all views. Later ones are tried if memory is short. */
const reserves = [0.2, 0.1, 0.05];
const reserveBytesMax = 96 * 1024 * 1024;

const notSupported = 52;
/** libc's system calls for files. They are never needed, because SQLite only has our VFS. */
const fileCalls =
  "chmod faccessat fchmod fchown32 fcntl64 fstat64 ftruncate64 getcwd geteuid32 ioctl lstat64 mkdirat newfstatat openat readlinkat rmdir stat64 unlinkat utimensat";
const streamCalls = "fd_close fd_fdstat_get fd_read fd_seek fd_sync fd_write";

const refusing = (names: string, prefix: string, result: number): Readonly<Record<string, () => number>> =>
  Object.fromEntries(names.split(" ").map((name) => [`${prefix}${name}`, () => result]));

/**
 * The minimal system interface that SQLite's libc needs: memory and time. The npm package's own Emscripten runtime also
 * emulates files, a terminal and an environment, and takes as long to start as SQLite itself.
 */
export class CSystem {
  readonly #clock: Clock;
  readonly #limits: WasmMemory;

  readonly imports = {
    env: {
      memory: new WebAssembly.Memory({ initial: firstBytes / pageBytes, maximum: heapBytesMax / pageBytes }),
      emscripten_date_now: (): number => this.#clock.nowMs(),
      emscripten_get_now: (): number => this.#clock.monotonicMs(),
      emscripten_get_heap_max: (): number => heapBytesMax,
      emscripten_resize_heap: (bytes: number): boolean => this.#resize(bytes >>> 0),
      _localtime_js: (seconds: bigint, into: number): void => this.#writeLocalTime(Number(seconds), into),
      // This would set time zone names, which SQL has no way to show.
      _tzset_js: (): void => {},
      _mmap_js: (): number => -notSupported,
      _munmap_js: (): number => -notSupported,
      ...refusing(fileCalls, "__syscall_", -notSupported),
    },
    wasi_snapshot_preview1: {
      // SQLite asks its VFS for the time.
      clock_time_get: (): number => notSupported,
      environ_get: (): number => 0,
      environ_sizes_get: (count: number, bytes: number): number => this.#writeNoEnvironment(count, bytes),
      ...refusing(streamCalls, "", notSupported),
    },
  };

  constructor(clock: Clock, limits: WasmMemory) {
    this.#clock = clock;
    this.#limits = limits;
  }

  #resize(bytes: number): boolean {
    const { memory } = this.imports.env;
    const { byteLength } = memory.buffer;
    return reserves.some((reserve) => {
      const withReserve = Math.max(bytes, Math.min(byteLength * (1 + reserve), bytes + reserveBytesMax));
      const pages = Math.ceil((Math.min(withReserve, heapBytesMax) - byteLength) / pageBytes);
      return bytes <= heapBytesMax && this.#limits.grow(memory, pages, bytes - byteLength);
    });
  }

  #writeNoEnvironment(count: number, bytes: number): number {
    const words = new Int32Array(this.imports.env.memory.buffer);
    words[count >> 2] = 0;
    words[bytes >> 2] = 0;
    return 0;
  }

  /** Writes a `struct tm`. */
  #writeLocalTime(seconds: number, into: number): void {
    const date = new Date(seconds * 1000);
    const year = date.getFullYear();
    const [month, day] = [date.getMonth(), date.getDate()];
    const dayOfYear = Math.round((Date.UTC(year, month, day) - Date.UTC(year, 0, 1)) / 86_400_000);
    const minutes = date.getTimezoneOffset();
    const isSummer = minutes < Math.max(...[0, 6].map((half) => new Date(year, half, 1).getTimezoneOffset()));
    const clockTime = [date.getSeconds(), date.getMinutes(), date.getHours()];
    const words = [...clockTime, day, month, year - 1900, date.getDay(), dayOfYear, isSummer ? 1 : 0, -minutes * 60];
    new Int32Array(this.imports.env.memory.buffer, into, words.length).set(words);
  }
}
