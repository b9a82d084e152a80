import { messageOf } from "../base/mod.ts";
import { type Heap, SqliteCrash, StatementAborted } from "../sql/sqlite/mod.ts";
import { newString } from "./build.ts";
import { type CalledFromC, typedFunction, type WasmFunction } from "./typed-functions.ts";

const errorCode = 1;
const interruptCode = 9;
const moduleWords = 25;
/** Offset of `zErrMsg` in a `sqlite3_vtab`. */
const messageAt = 8;
/** Number of method slots in each version of `sqlite3_module`. */
const methodsOfVersion = [19, 19, 22, 23, 24];

/** Types of the methods in a `sqlite3_module`, which begins with its version. */
const methodTypes = (
  "- ippippp ippippp ipp ip ip ipp ip ipipip ip ip ippi ipp ipipp " + "ip ip ip ip ipippp ipp ipi ipi ipi ip ipppip"
).split(" ");
const method = {
  create: 1,
  connect: 2,
  disconnect: 4,
  destroy: 5,
  open: 6,
  close: 7,
  eof: 10,
  findFunction: 18,
  shadowName: 23,
} as const;
const ofCursor: readonly number[] = [7, 8, 9, 10, 11, 12];

type Call = (...values: readonly (number | bigint)[]) => number;

/**
 * Wraps the functions of extensions so that a crash only fails the statement. Otherwise the exception would unwind SQLite's stack frames,
 * and the thread would have to exit.
 */
export class Guards {
  readonly #heap: Heap;
  readonly #table: WebAssembly.Table;
  readonly #stack: WebAssembly.Global;
  /** Guarded functions and modules by the pointers of the originals. */
  readonly #guarded = new Map<string, number>();
  /** Guarded modules by their names in lower case. */
  readonly #modules = new Map<string, number>();
  /** Cursors whose `xEof` has crashed, with the error that their next method reports. */
  readonly #broken = new Map<number, number>();
  readonly #shouldInterrupt: () => boolean;
  /** Set while an interrupted function is running, because extensions often report an interrupt as a different error. */
  #isInterrupted = false;

  /** `stack` is the pointer of the extensions' own stack. */
  constructor(heap: Heap, table: WebAssembly.Table, stack: WebAssembly.Global, shouldInterrupt: () => boolean) {
    this.#heap = heap;
    this.#table = table;
    this.#stack = stack;
    this.#shouldInterrupt = shouldInterrupt;
  }

  /** Returns whether the extension has to stop. */
  mustStop(): boolean {
    this.#isInterrupted ||= this.#shouldInterrupt();
    return this.#isInterrupted;
  }

  /** Throws out of the extension's function if it has to stop. */
  check(): void {
    if (this.mustStop()) throw new Error("it was interrupted");
  }

  /** Runs code of an extension. `failed` turns the reason of a crash into a result. */
  run<T>(call: () => T, failed: (reason: string) => T): T {
    const { exports } = this.#heap;
    const top = this.#stack.value;
    const sqliteTop = exports.emscripten_stack_get_current();
    try {
      return call();
    } catch (error) {
      // The extension had called into SQLite, which did not return, so SQLite's state is unknown.
      const reason = `an extension crashed: ${messageOf(error)}`;
      if (exports.emscripten_stack_get_current() !== sqliteTop || error instanceof StatementAborted)
        throw this.#heap.markBroken(error instanceof SqliteCrash ? error : new SqliteCrash(reason, { cause: error }));
      this.#stack.value = top;
      return failed(reason);
    }
  }

  /** Guards a function that gets a context: `vpip` or `vp`. */
  ofContext(pointer: number, types: "vpip" | "vp"): number {
    return this.#guard(pointer, types, (call) => (context: number, ...rest: readonly number[]): void => {
      this.#isInterrupted = false;
      this.run(
        () => void call(context, ...rest),
        (reason) => {
          if (this.#isInterrupted) {
            this.#heap.exports.sqlite3_result_error_code(context, interruptCode);
            return;
          }
          const text = newString(this.#heap, reason);
          this.#heap.exports.sqlite3_result_error(context, text, -1);
          this.#heap.exports.sqlite3_free(text);
        },
      );
    });
  }

  /** Guards the destructor of a function, a collation or a module. */
  ofDestructor(pointer: number): number {
    return this.#guard(
      pointer,
      "vp",
      (call) => (data: number) =>
        this.run(
          () => void call(data),
          () => undefined,
        ),
      "destructor",
    );
  }

  /**
   * Guards a collation. A comparison can't report an error, and a wrong result would corrupt an index, so a crash marks the whole instance
   * as broken and it writes nothing more.
   */
  ofCollation(pointer: number): number {
    return this.#guard(
      pointer,
      "ipipip",
      (call) =>
        (...values: readonly number[]) =>
          this.run(
            () => call(...values),
            (reason) => {
              this.#heap.markBroken(new SqliteCrash(reason));
              return 0;
            },
          ),
    );
  }

  /** Returns whether a module has shadow tables with this suffix (`xShadowName`). A null module stands for any module. */
  isShadowName(module: string | null, ending: string): boolean {
    if (module === null) return this.#modules.keys().some((name) => this.isShadowName(name, ending));
    const heap = this.#heap;
    const found = this.#modules.get(module.toLowerCase());
    const place = found === undefined ? 0 : heap.word(found + method.shadowName * 4);
    if (place === 0) return false;
    const text = newString(heap, ending);
    const isShadow = text !== 0 && Number((this.#table.get(place) as WasmFunction)(text)) !== 0;
    heap.exports.sqlite3_free(text);
    return isShadow;
  }

  /** Returns a copy of a `sqlite3_module` with guarded methods, or 0 if out of memory. */
  ofModule(pointer: number, name: string): number {
    const copy = this.#guarded.get(`module ${pointer}`) ?? this.#copyModule(pointer);
    if (copy !== 0) this.#modules.set(name.toLowerCase(), copy);
    return copy;
  }

  #copyModule(pointer: number): number {
    const heap = this.#heap;
    const copy = heap.allocate(moduleWords * 4);
    if (copy === 0) return 0;
    heap.bytes.fill(0, copy, copy + moduleWords * 4);
    const version = heap.word(pointer);
    heap.setWord(copy, Math.min(version, methodsOfVersion.length - 1));
    const last = methodsOfVersion[Math.min(version, methodsOfVersion.length - 1)] ?? 0;
    for (let at = 1; at <= last; at += 1) {
      const original = heap.word(pointer + at * 4);
      const types = methodTypes[at] ?? "";
      heap.setWord(
        copy + at * 4,
        this.#guard(original, types, (call) => this.#method(at, call), `method ${at}`),
      );
    }
    // SQLite compares these two pointers: an eponymous virtual table uses the same function for both.
    if (heap.word(pointer + method.create * 4) === heap.word(pointer + method.connect * 4))
      heap.setWord(copy + method.create * 4, heap.word(copy + method.connect * 4));
    this.#guarded.set(`module ${pointer}`, copy);
    return copy;
  }

  #method(at: number, call: Call): CalledFromC {
    return (...values: readonly number[]): number => {
      const [first = 0] = values;
      const failure = this.#broken.get(first);
      if (failure !== undefined && ofCursor.includes(at) && at !== method.close && at !== method.eof) return failure;
      if (at === method.close) this.#broken.delete(first);
      this.#isInterrupted = false;
      const result = this.run(
        () => call(...values),
        (reason) => this.#failMethod(at, values, reason),
      );
      if (result === errorCode && this.#isInterrupted) return interruptCode;
      if (at === method.findFunction && result !== 0) {
        const into = values[3] ?? 0;
        this.#heap.setWord(into, this.ofContext(this.#heap.word(into), "vpip"));
      }
      return result;
    };
  }

  #failMethod(at: number, values: readonly number[], reason: string): number {
    const heap = this.#heap;
    const [first = 0] = values;
    if (at === method.shadowName || at === method.findFunction) return 0;
    if (at === method.disconnect || at === method.destroy || at === method.close) return errorCode;
    const isNew = at === method.create || at === method.connect;
    const place = isNew ? (values[5] ?? 0) : (ofCursor.includes(at) ? heap.word(first) : first) + messageAt;
    heap.exports.sqlite3_free(heap.word(place));
    heap.setWord(place, newString(heap, reason));
    if (at !== method.eof) return errorCode;
    // This method can't return an error, so the cursor's next method reports it.
    this.#broken.set(first, this.#isInterrupted ? interruptCode : errorCode);
    return 0;
  }

  #guard(pointer: number, types: string, wrap: (call: Call) => CalledFromC, role = ""): number {
    if (pointer === 0) return 0;
    const key = `${types} ${role} ${pointer}`;
    const known = this.#guarded.get(key);
    if (known !== undefined) return known;
    const call: Call = (...values) => Number((this.#table.get(pointer) as WasmFunction)(...values) ?? 0);
    const place = this.#table.grow(1);
    this.#table.set(place, typedFunction({ types, call: wrap(call) }));
    this.#guarded.set(key, place);
    return place;
  }
}
