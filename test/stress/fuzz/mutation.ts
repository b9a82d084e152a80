import type { Rng } from "../../support/generated-sql.ts";

const encoder = new TextEncoder();
const joined = (...parts: readonly Uint8Array[]): Uint8Array => new Uint8Array(Buffer.concat(parts));

/** Inputs that often break programs. */
const nasty: readonly Uint8Array[] = [
  ...[
    "\0",
    "\r\n",
    "\n",
    "\r\n\r\n",
    '"',
    "\\",
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "'",
    ";",
    "--",
    "/*",
    "%",
    "%00",
    "\ufeff",
  ],
  ...["9007199254740993", "-9223372036854775809", "18446744073709551616", "1e400", "-0", "NaN", "0x", "\ud83d\ude00"],
].map((text) => encoder.encode(text));
const nastyBytes = [0, 1, 9, 10, 13, 32, 34, 92, 127, 128, 0xbf, 0xc0, 0xed, 0xf8, 0xfe, 0xff];

/** The same bytes with a few things wrong. */
export function mutated(rng: Rng, input: Uint8Array, times = 1 + rng.below(4)): Uint8Array {
  let bytes = input;
  for (let time = 0; time < times; time++) bytes = mutatedOnce(rng, bytes);
  return bytes;
}

function mutatedOnce(rng: Rng, bytes: Uint8Array): Uint8Array {
  const at = rng.below(bytes.length + 1);
  const end = Math.min(bytes.length, at + 1 + rng.below(rng.pick([2, 8, 64, 1024])));
  const [before, piece, after] = [bytes.subarray(0, at), bytes.subarray(at, end), bytes.subarray(end)];
  switch (rng.below(8)) {
    case 0:
      return joined(before, after);
    case 1:
      return joined(before, piece, piece, after);
    case 2:
      return joined(before, rng.pick(nasty), bytes.subarray(at));
    case 3:
      return before;
    case 4:
      return joined(before, bytes.subarray(rng.below(bytes.length + 1)));
    case 5:
      return joined(
        before,
        piece.map(() => rng.below(256)),
        after,
      );
    default: {
      const changed = bytes.slice();
      if (at < changed.length)
        changed[at] = rng.below(2) === 0 ? rng.pick(nastyBytes) : (changed[at] ?? 0) ^ (1 << rng.below(8));
      return changed;
    }
  }
}
