import { joinBytes } from "../base/mod.ts";
import { Instruction, skipInstruction } from "./instructions.ts";
import { WasmReader } from "./wasm-reader.ts";
import { functionType, header, number, Section, text } from "./wasm-writer.ts";

/** Rounds of loops and calls between two checks: some 20 µs. */
const stepsPerCheck = 20_000;

/** A global that the module exports: the place of the check's function in the table. */
export const checkExport = "quolite_check";

/** Parts of a section. */
type Parts = readonly Uint8Array[];

const encoded = (...values: readonly number[]): Uint8Array => Uint8Array.from(values);

const withLength = (parts: Parts): Parts => [
  encoded(...number(parts.reduce((sum, { length }) => sum + length, 0))),
  ...parts,
];

/** Returns a signed constant below 2^27, whose encoding needs a bit for the sign. */
const constant = (value: number): readonly number[] => {
  const bytes = [...number(value)];
  const last = bytes.pop() ?? 0;
  return [0x41, ...bytes, ...(last < 64 ? [last] : [last | 128, 0])];
};

/** A variable 32-bit integer with this value at first. */
const global = (value: number): readonly number[] => [0x7f, 1, ...constant(value), 0x0b];

/** Returns the code of a check: counts down `steps`, and at 0 calls the function whose place is in `check`. */
function checkCode(type: number, steps: number, check: number): readonly number[] {
  const get = (index: number): readonly number[] => [0x23, ...number(index)];
  const set = (index: number): readonly number[] => [0x24, ...number(index)];
  const countDown = [...get(steps), ...constant(1), 0x6b, ...set(steps), ...get(steps), 0x45];
  return [
    ...countDown,
    0x04,
    0x40,
    ...constant(stepsPerCheck),
    ...set(steps),
    ...get(check),
    0x11,
    ...number(type),
    0,
    0x0b,
  ];
}

/** Copies the functions, each with the check at the start of its loops, and at its own start if it calls others. */
function checkFunctions(body: Uint8Array, check: Uint8Array): Parts {
  const reader = new WasmReader(body);
  const count = reader.number();
  const functions: Uint8Array[] = [encoded(...number(count))];
  for (let left = count; left > 0; left -= 1) {
    const end = reader.number() + reader.at;
    const parts: Uint8Array[] = [];
    let copied = reader.at;
    const copyTo = (at: number): void => {
      parts.push(body.subarray(copied, at));
      copied = at;
    };
    for (let locals = reader.number(); locals > 0; locals -= 1) reader.skip(2);
    copyTo(reader.at);
    let calls = false;
    while (reader.at < end) {
      const code = skipInstruction(reader);
      if (code === Instruction.growMemory)
        throw new TypeError("it brings a malloc of its own. Link it with allocator.c (docs/extensions.md)");
      calls ||= code >= Instruction.call && code <= Instruction.callLast;
      if (code !== Instruction.loop) continue;
      copyTo(reader.at);
      parts.push(check);
    }
    if (reader.at !== end) throw new TypeError("a function's code can't be read");
    copyTo(end);
    if (calls) parts.splice(1, 0, check);
    functions.push(...withLength(parts));
  }
  return functions;
}

/**
 * Returns the module with checks in its code, so that a loop or a recursion without end can be stopped. The host has to set
 * `checkExport`. Throws if the module grows memory itself, because it brings an allocator: SQLite's takes all memory behind
 * its own, so both would give away the same bytes.
 */
export function addChecks(bytes: Uint8Array, module: WebAssembly.Module): Uint8Array<ArrayBuffer> {
  const sections = new Map<number, Uint8Array>();
  const order: (readonly [id: number, body: Uint8Array])[] = [];
  const reader = new WasmReader(bytes);
  reader.at = header.length;
  while (!reader.isAtEnd) {
    const id = reader.byte();
    const end = reader.number() + reader.at;
    const body = bytes.subarray(reader.at, end);
    sections.set(id, body);
    // The globals' section may be missing. It belongs before this one, which names the function to call first.
    if (id === Section.exports && !sections.has(Section.globals)) order.push([Section.globals, Uint8Array.of(0)]);
    order.push([id, body]);
    reader.at = end;
  }
  const countOf = (id: number): number => new WasmReader(sections.get(id) ?? Uint8Array.of(0)).number();
  const imported = WebAssembly.Module.imports(module).filter(({ kind }) => kind === "global").length;
  const steps = imported + countOf(Section.globals);
  const check = encoded(...checkCode(countOf(Section.types), steps, steps + 1));
  const append = (body: Uint8Array, ...items: readonly (readonly number[])[]): Parts => {
    const old = new WasmReader(body);
    const count = old.number();
    return [encoded(...number(count + items.length)), body.subarray(old.at), encoded(...items.flat())];
  };
  const changed = (id: number, body: Uint8Array): Parts => {
    if (id === Section.types) return append(body, [functionType, 0, 0]);
    if (id === Section.globals) return append(body, global(stepsPerCheck), global(0));
    if (id === Section.exports) return append(body, [...text(checkExport), 3, ...number(steps + 1)]);
    return id === Section.code ? checkFunctions(body, check) : [body];
  };
  const parts = order.flatMap(([id, body]) => [encoded(id), ...withLength(changed(id, body))]);
  return joinBytes([encoded(...header), ...parts]);
}
