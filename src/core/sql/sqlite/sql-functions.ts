import { assert, isBytes, messageOf, present } from "../../base/mod.ts";
import {
  FunctionFlag,
  type Heap,
  ResultCode,
  ScratchBuffer,
  type SqlResult,
  StatementAborted,
  transientDestructor,
} from "../bindings/mod.ts";
import type { AddedFunction, CFunction, FunctionContext, SqlArgument, WasmImports } from "./api.ts";
import { type GroupCalls, groupCalls, numberCalls } from "./sql-aggregates.ts";

/** Bytes of arguments between two interrupt checks. SQLite itself counts only the steps of its VM. */
const bytesPerCheck = 64 * 1024;
const randomBytesMax = 16;
const keptResultBytesMax = 4096;
const messageLengthMax = 500;
/** Bytes of the length before a converted argument. */
const lengthBytes = 4;

const encoder = new TextEncoder();

/** A function definition in the form that SQLite's C API takes. */
export interface Definition {
  /** Pointer to the name. */
  readonly name: number;
  /** Number of arguments; -1: any. */
  readonly parameters: number;
  readonly isDeterministic: boolean;
  /** Pointer to the C function, or to those of an aggregate. */
  readonly calls: number | GroupCalls;
}

/** Adds a function to a connection. `data` is for `sqlite3_user_data`. Returns SQLite's result code. */
export function define({ exports }: Heap, database: number, definition: Definition, data: number): number {
  const { name, parameters, isDeterministic, calls } = definition;
  const flags = FunctionFlag.builtIn | (isDeterministic ? FunctionFlag.deterministic : 0);
  const head = [database, name, parameters, flags, data] as const;
  return typeof calls === "number"
    ? exports.sqlite3_create_function_v2(...head, calls, 0, 0, 0)
    : exports.sqlite3_create_window_function(...head, calls.step, calls.final, calls.value, calls.inverse, 0);
}

/** Thrown to end a function whose statement has to stop. */
class Interrupted extends Error {}

/** Reads lazily, because each call into SQLite costs as much as a small function does. */
class Argument implements SqlArgument {
  readonly type: number;
  readonly #heap: Heap;
  readonly #value: number;
  readonly #onRead: (length: number) => void;

  /** `onRead` is told the length of the bytes before the function gets them. */
  constructor(heap: Heap, value: number, onRead: (length: number) => void) {
    this.#heap = heap;
    this.#value = value;
    this.#onRead = onRead;
    this.type = heap.exports.sqlite3_value_type(value);
  }

  get number(): number {
    return this.#heap.exports.sqlite3_value_double(this.#value);
  }

  get bytes(): Uint8Array {
    const { exports } = this.#heap;
    // This order is SQLite's rule: a conversion to text may move the value.
    const start = exports.sqlite3_value_blob(this.#value);
    const length = exports.sqlite3_value_bytes(this.#value);
    this.#onRead(length);
    return this.#heap.view(start, length);
  }
}

/** Makes functions written in TypeScript callable from SQL (`SqlitePorts.functions`). */
export class SqlFunctions {
  readonly definitions: readonly Definition[];
  readonly #heap: Heap;
  readonly #functions: readonly AddedFunction[];
  readonly #services: FunctionContext;
  readonly #result: ScratchBuffer;
  #uncheckedBytes = 0;
  readonly #count = (length: number): void => {
    this.#uncheckedBytes += length;
    if (this.#uncheckedBytes < bytesPerCheck) return;
    this.#uncheckedBytes = 0;
    this.#services.checkInterrupt();
  };
  /** Number of the connection that runs a function. */
  #connection = 0;

  /** `shouldInterrupt` gets the number of the connection that runs the statement. */
  constructor(
    heap: Heap,
    functions: readonly AddedFunction[],
    nowMs: () => number,
    shouldInterrupt: (connection: number) => boolean,
  ) {
    this.#heap = heap;
    this.#functions = functions;
    this.#result = new ScratchBuffer(heap, keptResultBytesMax);
    const random = heap.allocate(randomBytesMax);
    this.#services = {
      nowMs,
      randomBytes(length) {
        heap.exports.sqlite3_randomness(length, random);
        return heap.view(random, length).slice();
      },
      checkInterrupt: () => {
        if (shouldInterrupt(this.#connection)) throw new Interrupted();
      },
    };
    const numbers = numberCalls(heap, (context) => {
      const called = this.#called(context);
      assert("add" in called, "each function has its own calls");
      return called;
    });
    const windows = groupCalls(heap, (context, count, values, use) => {
      const called = this.#called(context);
      assert("begin" in called, "each function has its own calls");
      this.#run(context, called.name, () => use(called, this.#read(count, values), this.#services));
    });
    const call = (context = 0, count = 0, values = 0): void => {
      const called = this.#called(context);
      assert("call" in called, "each function has its own calls");
      const tape = called.isDeterministic ? null : heap.running?.tape;
      // A replay can't reuse a result that depends on arguments, because those may differ then.
      if (count > 0) tape?.spoil();
      this.#run(context, called.name, () => {
        const result = called.call(this.#read(count, values), this.#services);
        return tape ? tape.draw(called.name, isBytes(result) ? new Uint8Array(result) : result) : result;
      });
    };
    const general = heap.install("v(pip)", call);
    const free = heap.install("v(p)", heap.exports.sqlite3_free);
    const imports: WasmImports = {
      sqlite: Object.fromEntries([...Object.entries(heap.exports), ["memory", heap.memory]]),
      call,
      converting: (convert) => this.#converting(convert, free),
    };
    this.definitions = functions.map((added): Definition => {
      const name = heap.permanentString(added.name);
      if ("add" in added) return { name, parameters: 1, isDeterministic: true, calls: numbers };
      const head = { name, parameters: added.parameters ?? -1, isDeterministic: added.isDeterministic };
      if ("begin" in added) return { ...head, calls: added.isWindow ? windows : { ...windows, inverse: 0, value: 0 } };
      const inWasm = added.inWasm?.(imports) ?? null;
      return { ...head, calls: inWasm === null ? general : heap.install("v(pip)", inWasm) };
    });
  }

  /** Encodes a connection and the index `at` in `definitions` as a function's user data. */
  userData(connection: number, at: number): number {
    return connection * this.#functions.length + at;
  }

  #converting(convert: (value: SqlArgument) => Uint8Array | null, free: number): CFunction {
    const { exports } = this.#heap;
    return (context = 0, argument = 0, value = 0) => {
      const bytes = convert(new Argument(this.#heap, value, () => undefined));
      const place = bytes === null ? 0 : this.#heap.allocate(lengthBytes + bytes.length);
      if (bytes === null || place === 0) return 0;
      this.#heap.setWord(place, bytes.length);
      this.#heap.bytes.set(bytes, place + lengthBytes);
      exports.sqlite3_set_auxdata(context, argument, place, free);
      // SQLite may already have freed it.
      return exports.sqlite3_get_auxdata(context, argument);
    };
  }

  /** Returns the function that SQLite calls, and notes its connection. */
  #called(context: number): AddedFunction {
    const userData = this.#heap.exports.sqlite3_user_data(context);
    this.#connection = Math.floor(userData / this.#functions.length);
    return present(this.#functions[userData % this.#functions.length], "SQLite calls what it was given");
  }

  #read(count: number, pointer: number): readonly SqlArgument[] {
    const values: Argument[] = [];
    for (let at = 0; at < count; at += 1)
      values.push(new Argument(this.#heap, this.#heap.word(pointer + at * 4), this.#count));
    return values;
  }

  /** Returns a function's result to SQLite, or the message of its exception. */
  #run(context: number, name: string, call: () => SqlResult): void {
    const { exports } = this.#heap;
    let result: SqlResult = null;
    try {
      result = call();
    } catch (error) {
      if (error instanceof StatementAborted) throw error;
      const message = `${name}: ${messageOf(error).slice(0, messageLengthMax)}`;
      if (error instanceof Interrupted) exports.sqlite3_result_error_code(context, ResultCode.interrupt);
      else this.#returnBytes(context, encoder.encode(message), exports.sqlite3_result_error);
    }
    if (typeof result === "string") this.#returnText(context, result);
    else if (typeof result === "number") exports.sqlite3_result_double(context, result);
    else if (typeof result === "boolean") exports.sqlite3_result_int(context, result ? 1 : 0);
    else if (typeof result === "bigint") exports.sqlite3_result_int64(context, result);
    else if (result !== null) this.#returnBytes(context, result, exports.sqlite3_result_blob);
  }

  /** Encodes short texts straight into WASM memory. V8 takes longer to allocate bytes than to fill them. */
  #returnText(context: number, text: string): void {
    const { exports } = this.#heap;
    const bytesMax = text.length * 3;
    const pointer = bytesMax > keptResultBytesMax ? 0 : this.#result.take(keptResultBytesMax);
    if (pointer === 0) this.#returnBytes(context, encoder.encode(text), exports.sqlite3_result_text);
    else {
      const { written } = encoder.encodeInto(text, this.#heap.view(pointer, bytesMax));
      exports.sqlite3_result_text(context, pointer, written, transientDestructor);
    }
  }

  /** Passes a copy of the bytes to one of SQLite's functions for results. */
  #returnBytes(
    context: number,
    bytes: Uint8Array,
    give: (context: number, pointer: number, length: number, destructor: number) => void,
  ): void {
    const pointer = this.#result.takeText(bytes);
    if (pointer === 0) this.#heap.exports.sqlite3_result_error_code(context, ResultCode.noMemory);
    else give(context, pointer, bytes.length, transientDestructor);
  }
}
