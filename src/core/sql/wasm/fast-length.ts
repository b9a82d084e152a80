// SQL's length() counts characters a byte at a time, which took more than half of the time of a scan over texts of 200 bytes.

import { joinBytes, present } from "../../base/mod.ts";
import { textLengthWasm } from "./text-length-wasm.ts";
import { isSameFunction, type RawFunction, readFunction, WasmModule } from "./wasm-module.ts";

/** The code of `lengthFunc` in SQLite's build, as base64. */
const original =
  "AwF/AX8BfwJAAkACQAJAIAIoAgAiAi8BEEE/cUHQpgNqLQAAQQFrDgQAAAEAAgsgACACEI8CEK4CDwsgAhBmIgJFDQEgAiEEA0AgAiwAACIDQQBKBEAgAkEBaiECDAELIAMEQCAEIQMDQCACIgVBAWohAiADIQQgA0EBaiEDIAUsAAFBQEgNAAsMAQsLIAAgAiAEaxCuAg8LIAAQsQILCw==";

/** Size of the instruction that starts a loop. */
const loopStartBytes = 2;

/** Returns SQLite's functions with the loop of `text-length.wat`, or unchanged if the build has another `lengthFunc`. */
export function withFastLength(functions: readonly RawFunction[]): readonly RawFunction[] {
  const fast = readFunction(
    present(new WasmModule(Uint8Array.fromBase64(textLengthWasm)).functions()[0], "the module has a function"),
  );
  const slow = readFunction({ type: fast.type, bytes: Uint8Array.fromBase64(original) });
  const loop = present(
    slow.landmarks.find((one) => one.type === "loop"),
    "lengthFunc has a loop",
  );
  const bytes = joinBytes([
    fast.bytes.subarray(0, fast.code),
    slow.bytes.subarray(slow.code, loop.at - loopStartBytes),
    fast.bytes.subarray(fast.code, -1),
    slow.bytes.subarray(loop.end + 1),
  ]);
  return functions.map((one) => (isSameFunction(one, slow) ? { type: one.type, bytes } : one));
}
