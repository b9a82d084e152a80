import { joinBytes } from "../../base/mod.ts";
import { Instruction, skipInstruction } from "./instructions.ts";
import { WasmReader } from "./wasm-reader.ts";
import { header, number, Section } from "./wasm-writer.ts";

/** Kinds of imports and exports. */
export const Kind = { function: 0, table: 1, memory: 2, global: 3 } as const;

/** Consecutive pieces of a module's bytes. */
export type Parts = readonly Uint8Array[];

/** The codes of the value types that a function takes and returns. */
interface FunctionType {
  readonly parameters: readonly number[];
  readonly results: readonly number[];
}

/** An instruction of interest. `at` is the position after a loop's start, and before any other instruction. */
type Landmark =
  | Loop
  /** `bulk`: a copy or fill of memory whose length is not a constant. */
  | { readonly type: "bulk" | "return"; readonly at: number };

export interface Loop {
  readonly type: "loop";
  readonly at: number;
  end: number;
  /** True if it contains neither a call nor another loop, and copies no memory. */
  isLeaf: boolean;
}

/** A function whose instructions have not been decoded. */
export interface RawFunction {
  readonly type: FunctionType;
  readonly bytes: Uint8Array;
}

/** A function's code, as positions in `bytes`. */
export interface FunctionBody extends RawFunction {
  /** Number of parameters and local variables. */
  readonly locals: number;
  /** Position of the first instruction. */
  readonly code: number;
  readonly landmarks: readonly Landmark[];
  /** Indexes of the functions that it calls. -1 stands for an indirect call. */
  readonly callees: readonly number[];
}

const isEqual = (one: Uint8Array | readonly number[], other: ArrayLike<number>): boolean =>
  one.length === other.length && one.every((byte, at) => byte === other[at]);

export const isSameFunction = (one: RawFunction, other: RawFunction): boolean =>
  isEqual(one.bytes, other.bytes) &&
  isEqual(one.type.parameters, other.type.parameters) &&
  isEqual(one.type.results, other.type.results);

/** Returns the parts after their total length. */
const withLength = (parts: Parts): Parts => [
  Uint8Array.from(number(parts.reduce((sum, { length }) => sum + length, 0))),
  ...parts,
];

/** Returns the content of a code section with these functions. */
export const codeSection = (bodies: readonly Parts[]): Parts => [
  Uint8Array.from(number(bodies.length)),
  ...bodies.map((body) => joinBytes(withLength(body))),
];

/** Decodes a function's instructions. */
export function readFunction({ bytes, type }: RawFunction): FunctionBody {
  const reader = new WasmReader(bytes);
  let locals = type.parameters.length;
  for (let groups = reader.number(); groups > 0; groups--) {
    locals += reader.number();
    reader.byte();
  }
  const code = reader.at;
  const landmarks: Landmark[] = [];
  const callees: number[] = [];
  /** The open blocks, with null for those that are not loops. */
  const blocks: (Loop | null)[] = [];
  let leaf: Loop | null = null;
  for (let previous = 0; !reader.isAtEnd;) {
    const { at } = reader;
    const instruction = skipInstruction(reader);
    const isCall = instruction >= Instruction.call && instruction <= Instruction.callLast;
    const isBulk =
      (instruction === Instruction.copyMemory || instruction === Instruction.fillMemory) &&
      previous !== Instruction.constant;
    previous = instruction;
    if (leaf?.end === 0 && (isCall || isBulk || instruction === Instruction.loop)) leaf.isLeaf = false;
    if (isCall) callees.push(instruction === Instruction.call ? reader.numberAt(at + 1) : -1);
    else if (isBulk) landmarks.push({ type: "bulk", at });
    else if (instruction === Instruction.return) landmarks.push({ type: "return", at });
    else if (instruction === Instruction.block || instruction === Instruction.if) blocks.push(null);
    else if (instruction === Instruction.loop) {
      leaf = { type: "loop", at: reader.at, end: 0, isLeaf: true };
      landmarks.push(leaf);
      blocks.push(leaf);
    } else if (instruction === Instruction.end) {
      const loop = blocks.pop();
      if (loop) loop.end = at;
    } else if (instruction === Instruction.growMemory)
      // SQLite's allocator claims all memory after its own, so two allocators would hand out the same bytes.
      throw new TypeError("it brings a malloc of its own. Link it with allocator.c (docs/extensions.md)");
  }
  if (reader.at !== bytes.length) throw new TypeError("a function's code can't be read");
  return { type, bytes, locals, code, landmarks, callees };
}

/** The sections of a module in WASM's binary format. Its methods throw for bytes that they can't read. */
export class WasmModule {
  /** IDs and contents, in order. */
  readonly #sections: (readonly [id: number, body: Uint8Array])[] = [];

  constructor(bytes: Uint8Array) {
    const reader = new WasmReader(bytes);
    for (reader.at = header.length; !reader.isAtEnd;) {
      const id = reader.byte();
      // The section of globals may be missing. It belongs before the exports, which every module here has.
      if (id === Section.exports && !this.#sections.some(([known]) => known === Section.globals))
        this.#sections.push([Section.globals, Uint8Array.of(0)]);
      this.#sections.push([id, reader.bytes()]);
    }
  }

  /** Returns the number of items in a section. */
  count(id: number): number {
    return this.#read(id).number();
  }

  /** Returns the number of imports of a kind. They come first in the indexes of that kind. */
  imported(wanted: number): number {
    const reader = this.#read(Section.imports);
    const kinds = reader.list(() => {
      reader.bytes();
      reader.bytes();
      const kind = reader.byte();
      if (kind === Kind.table) reader.byte();
      // The lowest bit of the flags of a table or memory announces a maximum.
      if (kind === Kind.table || kind === Kind.memory) reader.skip(1 + (reader.number() & 1));
      else reader.skip(kind === Kind.function ? 1 : 2);
      return kind;
    });
    return kinds.filter((kind) => kind === wanted).length;
  }

  /** Returns the index of each export by its name. */
  exports(): ReadonlyMap<string, number> {
    const reader = this.#read(Section.exports);
    return new Map(
      reader.list(() => {
        const name = reader.text();
        reader.byte();
        return [name, reader.number()];
      }),
    );
  }

  functions(): readonly RawFunction[] {
    const typeReader = this.#read(Section.types);
    const types = typeReader.list((): FunctionType => {
      typeReader.byte();
      return { parameters: [...typeReader.bytes()], results: [...typeReader.bytes()] };
    });
    const declarations = this.#read(Section.functions);
    declarations.number();
    const code = this.#read(Section.code);
    return code.list(() => ({
      bytes: code.bytes(),
      type: types[declarations.number()] ?? { parameters: [], results: [] },
    }));
  }

  /** Returns the module's bytes, with the content that `change` returns for each section. */
  rewrite(change: (id: number, body: Uint8Array) => Parts): Uint8Array<ArrayBuffer> {
    const parts = this.#sections.flatMap(([id, body]) => [Uint8Array.of(id), ...withLength(change(id, body))]);
    return joinBytes([Uint8Array.from(header), ...parts]);
  }

  #read(id: number): WasmReader {
    return new WasmReader(this.#sections.find(([known]) => known === id)?.[1] ?? Uint8Array.of(0));
  }
}
