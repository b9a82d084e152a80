import type { WasmReader } from "./wasm-reader.ts";

/** Number of indexes after each instruction with the prefix 0xfc: 8 saturating conversions, bulk memory, tables. */
const bulkOperands = [0, 0, 0, 0, 0, 0, 0, 0, 2, 1, 2, 1, 2, 1, 2, 1, 1, 1];

const isBetween = (code: number, first: number, last: number): boolean => code >= first && code <= last;

function skipAddress(reader: WasmReader): void {
  // Bit 6 of the alignment announces the number of a memory.
  if ((reader.number() & 64) !== 0) reader.number();
  reader.number();
}

function skipVectorOperands(reader: WasmReader): void {
  const code = reader.number();
  if (code <= 11 || isBetween(code, 84, 93)) skipAddress(reader);
  if (code === 12 || code === 13) reader.at += 16;
  if (isBetween(code, 21, 34) || isBetween(code, 84, 91)) reader.at += 1;
}

/** Codes of instructions that the checks look for or consist of. Those of bulk memory have their prefix in the upper byte. */
export const Instruction = {
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  end: 0x0b,
  branchIf: 0x0d,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  callLast: 0x13,
  getLocal: 0x20,
  setLocal: 0x21,
  teeLocal: 0x22,
  getGlobal: 0x23,
  setGlobal: 0x24,
  growMemory: 0x40,
  constant: 0x41,
  /** Compares signed numbers, `isAbove` unsigned ones. */
  isGreater: 0x4a,
  isAbove: 0x4b,
  add: 0x6a,
  subtract: 0x6b,
  shiftRight: 0x76,
  copyMemory: 0xfc0a,
  fillMemory: 0xfc0b,
} as const;

/** Skips one instruction and returns its code. Throws for an instruction that C's compilers don't write. */
export function skipInstruction(reader: WasmReader): number {
  const code = reader.byte();
  if (code === 0x0e) reader.skip(reader.number() + 1);
  else if (code === 0x1c) reader.skip(reader.number());
  else if (code === 0x11 || code === 0x13) reader.skip(2);
  else if (isBetween(code, 0x28, 0x3e)) skipAddress(reader);
  else if (isBetween(code, 0x02, 0x04) || [0x0c, 0x0d, 0x10, 0x12].includes(code)) reader.number();
  else if (isBetween(code, 0x20, 0x26) || [0x3f, 0x40, 0x41, 0x42, 0xd0, 0xd2].includes(code)) reader.number();
  else if (code === 0x43) reader.at += 4;
  else if (code === 0x44) reader.at += 8;
  else if (code === 0xfc) {
    const bulk = reader.number();
    reader.skip(bulkOperands[bulk] ?? 0);
    return (code << 8) | bulk;
  } else if (code === 0xfd) skipVectorOperands(reader);
  else if (isBetween(code, 0x06, 0x0a) || isBetween(code, 0x14, 0x19) || code === 0x1f || code > 0xd2)
    throw new TypeError(`it has an unknown instruction: 0x${code.toString(16)}`);
  return code;
}
