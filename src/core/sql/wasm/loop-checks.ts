// Neither Bun nor Deno can terminate a thread that is inside a WASM loop, and no runtime can terminate its main thread.
// So a module is instrumented with a fuel counter before it is compiled. Each loop iteration uses fuel, and when none
// is left, the module calls a host function, which may throw.

import { assert, present } from "../../base/mod.ts";
import { withFastLength } from "./fast-length.ts";
import { withFastLibc } from "./fast-libc.ts";
import { Instruction, skipInstruction } from "./instructions.ts";
import {
  codeSection,
  type FunctionBody,
  Kind,
  type Loop,
  type Parts,
  readFunction,
  WasmModule,
} from "./wasm-module.ts";
import { WasmReader } from "./wasm-reader.ts";
import { functionType, number, Section, text } from "./wasm-writer.ts";

/** Loop iterations between two calls of the host. That is a call every 0.02 to 2 ms. */
const fuelPerCheck = 20_000;
/** Copying or filling 2^4 bytes uses as much fuel as one iteration. */
const bytesPerFuelLog = 4;
/** A function that returns after at most this many tallied iterations uses no fuel for them. */
const freeRounds = 63;

/** The exported global with the host function's index in the table. The fuel is not exported, which would make each access indirect. */
const checkExport = "quolite_check";
/** The exported function that fills up the fuel, so that a reused instance checks at the same points as a new one. */
const resetExport = "quolite_reset";

/**
 * How a loop iteration is charged. `check`: it uses fuel. `tally`: it only counts in a local variable, which is charged
 * at the function's next check or return. That is cheaper, but the loop must end by itself.
 */
type LoopCost = "check" | "tally";

/** Where a function gets checks. Null if it gets none. */
type Plan = { readonly checksEntry: boolean; costOf(loop: Loop): LoopCost } | null;

type Code = readonly number[];

const int32 = 0x7f;
const noResult = 0x40;

/** Returns the instruction for a 32-bit constant, which is encoded in signed LEB128. */
function constant(value: number): Code {
  const code: number[] = [Instruction.constant];
  for (let rest = value; ; rest >>= 7) {
    if (rest >= -64 && rest < 64) return [...code, rest & 127];
    code.push((rest & 127) | 128);
  }
}

const indexed = (instruction: number, index: number): Code => [instruction, ...number(index)];
const when = (condition: Code, then: Code): Code => [...condition, Instruction.if, noResult, ...then, Instruction.end];
const newGlobal = (value: number): Code => [int32, 1, ...constant(value), Instruction.end];

/** Returns a list, such as a section, with more items. */
function append(list: Uint8Array, ...items: readonly Code[]): Parts {
  const old = new WasmReader(list);
  const count = old.number();
  return [Uint8Array.from(number(count + items.length)), list.subarray(old.at), Uint8Array.from(items.flat())];
}

/** Returns a function's code with checks. `spend` is the code that takes an amount of fuel from the stack. */
function checkFunction(body: FunctionBody, plan: Plan, spend: Code): Parts {
  const { bytes, code, landmarks, locals, type } = body;
  if (plan === null || (!plan.checksEntry && landmarks.every((one) => one.type === "return"))) return [bytes];
  // The function gets two more variables: the tally, and the length of a copy.
  const [getTally, setTally] = [indexed(Instruction.getLocal, locals), indexed(Instruction.setLocal, locals)];
  const getLength = indexed(Instruction.getLocal, locals + 1);
  const hasTally = landmarks.some((one) => one.type === "loop" && plan.costOf(one) === "tally");
  const nextRound = [...getTally, ...constant(1), Instruction.add];
  const inserts: Readonly<Record<LoopCost | "bulk" | "return", Code>> = {
    check: hasTally ? [...nextRound, ...constant(0), ...setTally, ...spend] : [...constant(1), ...spend],
    tally: [...nextRound, ...setTally],
    bulk: [
      ...[...indexed(Instruction.teeLocal, locals + 1), ...getLength],
      ...[...constant(bytesPerFuelLog), Instruction.shiftRight, ...spend],
    ],
    return: hasTally ? when([...getTally, ...constant(freeRounds), Instruction.isAbove], [...getTally, ...spend]) : [],
  };
  const parts = [...append(bytes.subarray(0, code), [2, int32])];
  const insert = (added: Code): void => void parts.push(Uint8Array.from(added));
  if (plan.checksEntry) insert(inserts.check);
  // A branch out of the function's outermost block is a return, too.
  if (hasTally) insert([Instruction.block, type.results[0] ?? noResult]);
  let copied = code;
  for (const landmark of landmarks) {
    parts.push(bytes.subarray(copied, landmark.at));
    insert(inserts[landmark.type === "loop" ? plan.costOf(landmark) : landmark.type]);
    copied = landmark.at;
  }
  parts.push(bytes.subarray(copied));
  if (hasTally) insert([...inserts.return, Instruction.end]);
  return parts;
}

function addChecks(module: WasmModule, functions: readonly FunctionBody[], planOf: (body: FunctionBody) => Plan) {
  const fuel = module.imported(Kind.global) + module.count(Section.globals);
  const check = fuel + 1;
  const [getFuel, setFuel] = [indexed(Instruction.getGlobal, fuel), indexed(Instruction.setGlobal, fuel)];
  const checkType = number(module.count(Section.types));
  const callHost = [...indexed(Instruction.getGlobal, check), Instruction.callIndirect, ...checkType, 0];
  // Refueling is a function of its own, because an indirect call in every loop makes the compiled code larger and slower.
  const refuel = Uint8Array.of(0, ...constant(-fuelPerCheck), ...setFuel, ...callHost, Instruction.end);
  const reset = Uint8Array.of(0, ...constant(-fuelPerCheck), ...setFuel, Instruction.end);
  const refuelIndex = module.imported(Kind.function) + functions.length;
  const callRefuel = indexed(Instruction.call, refuelIndex);
  // The counter runs up to 0, so that an amount can be added without another variable.
  const spend = [
    ...[...getFuel, Instruction.add, ...setFuel],
    ...when([...getFuel, ...constant(0), Instruction.isGreater], callRefuel),
  ];
  return module.rewrite((id, section) => {
    if (id === Section.types) return append(section, [functionType, 0, 0]);
    if (id === Section.functions) return append(section, checkType, checkType);
    if (id === Section.globals) return append(section, newGlobal(-fuelPerCheck), newGlobal(0));
    if (id === Section.exports)
      return append(
        section,
        [...text(checkExport), ...indexed(Kind.global, check)],
        [...text(resetExport), ...indexed(Kind.function, refuelIndex + 1)],
      );
    if (id !== Section.code) return [section];
    return codeSection([...functions.map((body) => checkFunction(body, planOf(body), spend)), [refuel], [reset]]);
  });
}

/**
 * Returns an extension's module with checks in every loop and recursion, any of which may be endless. Throws if the code
 * can't be read, or if it grows memory itself.
 */
export function withExtensionChecks(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const module = new WasmModule(bytes);
  return addChecks(module, module.functions().map(readFunction), ({ callees }) => ({
    checksEntry: callees.length > 0,
    costOf: () => "check",
  }));
}

/**
 * Turns the recursion of the matcher for LIKE and GLOB into a loop, because a level for each of 25,000 wildcards would overflow the
 * runtime's stack. A call that gets past a wildcard decides the whole match, since its callers never backtrack. So where the second
 * level would recurse, it returns 3, which is none of SQLite's results, and the match starts again with that level's arguments.
 */
function withoutMatchRecursion(module: WasmModule): WasmModule {
  const { branchIf, call, end, getGlobal, getLocal, isGreater, loop, setGlobal, setLocal, teeLocal } = Instruction;
  const [functions, first] = [module.functions(), module.imported(Kind.function)];
  const glob = functions[(module.exports().get("sqlite3_strglob") ?? -1) - first];
  const [index = -1] = readFunction(present(glob, "SQLite exports sqlite3_strglob")).callees;
  const { bytes, code } = readFunction(present(functions[index - first], "sqlite3_strglob calls the matcher"));
  const callAdded = (place: number): Code => indexed(call, first + functions.length + place);
  const level = (prologue: Code, recursion: Code): Code => {
    const [copy, reader] = [[...bytes.subarray(0, code), ...prologue], new WasmReader(bytes)];
    for (reader.at = code; !reader.isAtEnd;) {
      const [at, instruction] = [reader.at, skipInstruction(reader)];
      const isRecursion = instruction === call && reader.numberAt(at + 1) === index;
      copy.push(...(isRecursion ? recursion : bytes.subarray(at, reader.at)));
    }
    return copy;
  };
  // Two new globals hold the first two arguments: the rest of the pattern and of the string.
  const kept = [0, 1].map((at) => module.imported(Kind.global) + module.count(Section.globals) + at);
  const save = kept.flatMap((global, at) => [getLocal, at, ...indexed(setGlobal, global)]);
  const restore = kept.flatMap((global, at) => [...indexed(getGlobal, global), setLocal, at]);
  const round = [...[0, 1, 2, 3].flatMap((at) => [getLocal, at]), ...callAdded(0), teeLocal, 4, ...restore];
  const driver = [1, 1, int32, loop, int32, ...round, getLocal, 4, ...constant(2), isGreater, branchIf, 0, end, end];
  const added = [level([], callAdded(1)), level(save, callAdded(2)), [0, ...constant(3), end]];
  const bodies = [...functions.map((body, at) => (at === index - first ? driver : body.bytes)), ...added];
  const rewritten = module.rewrite((id, section) => {
    if (id === Section.types) return append(section, [functionType, 4, int32, int32, int32, int32, 1, int32]);
    if (id === Section.functions) return append(section, ...added.map(() => number(module.count(Section.types))));
    if (id === Section.globals) return append(section, newGlobal(0), newGlobal(0));
    return id === Section.code ? codeSection(bodies.map((body) => [Uint8Array.from(body)])) : [section];
  });
  return new WasmModule(rewritten);
}

/**
 * Returns SQLite's build with checks and faster routines, or the same bytes if it has them. Checks cost most in `LIKE` and in searches
 * of a B-tree. A leaf loop passes over one value at most, so it only tallies.
 *
 * The allocator gets no checks at all. Its state is the only one that connections share, so that leaving any other function
 * halfway harms no connection but the running one.
 */
export function withSqliteChecks(bytes: Uint8Array<ArrayBuffer>): Uint8Array<ArrayBuffer> {
  const exports = new WasmModule(bytes).exports();
  if (exports.has(checkExport)) return bytes;
  const module = withoutMatchRecursion(new WasmModule(bytes));
  const functions = withFastLength(withFastLibc(module.functions())).map(readFunction);
  const first = module.imported(Kind.function);
  const bodyOf = (index = -1): FunctionBody | undefined => functions[index - first];
  const allocator = new Set(
    ["malloc", "free", "realloc"].map((name) => present(bodyOf(exports.get(name)), `SQLite exports ${name}`)),
  );
  for (const { callees } of allocator)
    for (const callee of callees.flatMap((at) => bodyOf(at) ?? [])) allocator.add(callee);
  const plan: Plan = { checksEntry: false, costOf: ({ isLeaf }) => (isLeaf ? "tally" : "check") };
  return addChecks(module, functions, (body) => (allocator.has(body) ? null : plan));
}

/** Gives an instance its fuel, and the table index of the function that its checks call. */
export function connectChecks(exports: object, pointer: number): void {
  const check: unknown = Reflect.get(exports, checkExport);
  assert(check instanceof WebAssembly.Global, "the module has checks");
  check.value = pointer;
  Reflect.get(exports, resetExport)();
}
