// SQLite's build has a libc that is compiled for size, and comparisons and LIKE spend much of their time in it. The build has no
// function names, so a routine is recognized by its exact code and type. Unless all routines are found, none is replaced.
//
// The replacements take 8 bytes at a time. If an upgrade of SQLite changes the originals, `fast-libc.test.ts` fails: find them with
// `wasm2wat`, and record their new code. The same goes for the loop of SQL's `length()` in `fast-length.ts`.

import { present } from "../../base/mod.ts";
import { libcWasm } from "./libc-wasm.ts";
import { isSameFunction, type RawFunction, WasmModule } from "./wasm-module.ts";

/** The code of musl's routines in SQLite's build, as base64, in the order of their replacements in `libc.wat`. */
const originals = {
  memcmp: "AwF/AX8BfwJAIAJFDQADQCAALQAAIgQgAS0AACIFRgRAIAFBAWohASAAQQFqIQAgAkEBayICDQEMAgsLIAQgBWshAwsgAws=",
  strlen:
    "AwF/AX8BfwJAIAAiAUEDcQRAA0AgAS0AAEUNAiABQQFqIgFBA3ENAAsLA0AgASICQQRqIQFBgIKECCACKAIAIgNrIANyQYCBgoR4cUGAgYKEeEYNAAsDQCACIgFBAWohAiABLQAADQALCyABIABrCw==",
  strcspn:
    "AwF/AX8BfyMAQSBrIgQkAAJAAkAgASwAACICBEAgAS0AAQ0BCyAAIAIQmRUhAwwBCyAEQQBBIBDbFBogAS0AACICBEADQCAEIAJBA3ZBHHFqIgMgAygCAEEBIAJ0cjYCACABLQABIQIgAUEBaiEBIAINAAsLIAAhAyAALQAAIgJFDQAgACEBA0AgBCACQQN2QRxxaigCACACdkEBcQRAIAEhAwwCCyABLQABIQIgAUEBaiIDIQEgAg0ACwsgBEEgaiQAIAMgAGsL",
} as const;

/** Returns SQLite's functions with the routines of `libc.wat`, or unchanged if the build has another libc. */
export function withFastLibc(functions: readonly RawFunction[]): readonly RawFunction[] {
  const codes = Object.values(originals).map((code) => Uint8Array.fromBase64(code));
  const patched = [...functions];
  for (const [at, routine] of new WasmModule(Uint8Array.fromBase64(libcWasm)).functions().entries()) {
    const original = { type: routine.type, bytes: present(codes[at], "each routine has an original") };
    const index = functions.findIndex((one) => isSameFunction(one, original));
    if (index === -1) return functions;
    patched[index] = routine;
  }
  return patched;
}
