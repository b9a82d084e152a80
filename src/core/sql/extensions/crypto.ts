import { blake3 } from "@noble/hashes/blake3.js";
import { md5, sha1 } from "@noble/hashes/legacy.js";
import { sha256, sha384, sha512 } from "@noble/hashes/sha2.js";
import type { SqlFunction } from "../sqlite/mod.ts";
import { checkLength, define, textAt } from "./define.ts";
import { encodingOf } from "./encodings.ts";

const none = new Uint8Array();
/** Bytes that are hashed between two interrupt checks, which takes about 10 ms. */
const bytesPerCheck = 1024 * 1024;

const hashes = { blake3, md5, sha1, sha256, sha384, sha512 };

export const cryptoFunctions: readonly SqlFunction[] = [
  ...Object.entries(hashes).flatMap(([name, hash]) =>
    define(`crypto_${name} ${name}`, [1], ([data], context) => {
      const bytes = data?.bytes ?? none;
      const state = hash.create();
      for (let from = 0; from < bytes.length; from += bytesPerCheck) {
        if (from > 0) context.checkInterrupt();
        state.update(bytes.subarray(from, from + bytesPerCheck));
      }
      return state.digest();
    }),
  ),
  ...define("crypto_encode encode", [2], (values) => {
    const { encode } = encodingOf(textAt(values, 1));
    const { bytes } = values[0] ?? { bytes: none };
    checkLength(bytes.length);
    return encode(bytes);
  }),
  ...define("crypto_decode decode", [2], (values) => encodingOf(textAt(values, 1)).decode(textAt(values, 0))),
];
