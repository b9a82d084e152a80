import type { Hasher } from "../../../src/core/base/mod.ts";
import { FrameWriter, type HeadValue, packCalls, packReplies } from "../../../src/core/peers/wire/mod.ts";
import type { Rng } from "../../support/generated-sql.ts";

const texts = [
  "",
  "n1",
  "raft",
  "call",
  "statements",
  "backup",
  "read-index",
  "node-meta",
  "join",
  "\u0000",
  "x".repeat(3000),
];
const numbers = [0, 1, 2, 7, 255, 65_536, 2 ** 31, 2 ** 32, Number.MAX_SAFE_INTEGER, -1, 0.5, Number.NaN];

/** Generates a MessagePack value of the kinds that heads contain. */
function value(rng: Rng, depth = 0): HeadValue {
  switch (rng.below(depth > 4 ? 5 : 7)) {
    case 0:
      return rng.pick(texts);
    case 1:
      return null;
    case 2:
      return rng.below(2) === 0;
    case 3:
    case 4:
      return rng.pick(numbers);
    default:
      return Array.from({ length: rng.below(9) }, () => value(rng, depth + 1));
  }
}

const grouped = (rng: Rng) =>
  Array.from({ length: rng.below(4) }, () => ({
    id: rng.pick([0, 1, 2, 2 ** 40, Number.NaN]),
    forwardId: rng.pick([0n, 1n, 2n ** 63n]),
    bodyBytes: rng.pick([0, 1, 50, 100, 2 ** 32 - 1]),
    statements: rng.below(3),
    served: rng.below(2) === 0,
  }));

/** Generates the arguments of a forwarded request, or nearly. */
const statements = (rng: Rng): HeadValue => [
  rng.pick(["execute", "query", "request", "load", "x"]),
  rng.pick(["json", "text", "batch"]),
  ...[1000, 0, "weak", 0, false, 1000, false, false, false, false, false, false, false, 0],
  rng.pick<HeadValue>([null, [1, 0, 1, false], [0, 0, 1, true]]),
];

/** Generates frames with valid checksums. Their heads resemble handshakes, calls and messages, or nothing. */
export function peerBytes(rng: Rng, hasher: Hasher): Uint8Array {
  const writer = new FrameWriter(hasher);
  for (let frame = 0; frame < 1 + rng.below(5); frame++) {
    const code = rng.below(14);
    const id = rng.below(4);
    const head = rng.pick<() => HeadValue>([
      () => [1, rng.pick(["raft", "call"]), null, rng.pick(["n1", "n2", ""]), "localhost:1", rng.pick([null, "n1"])],
      () => [0, id, rng.pick(texts), rng.pick(numbers), null, rng.pick([null, "whole", "stream", 5]), value(rng)],
      () => [11, rng.pick(numbers), null, statements(rng), packCalls(grouped(rng))],
      () => [12, packReplies(grouped(rng))],
      () => [code, id, value(rng)],
      () => [code, "n2", "n1", ...Array.from({ length: rng.below(9) }, () => value(rng))],
      () => value(rng),
    ])();
    writer.write(head, new Uint8Array(rng.pick([0, 0, 1, 100, 70_000])));
  }
  return new Uint8Array(Buffer.concat(writer.take()));
}
