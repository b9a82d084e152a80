import type { Hasher } from "../../../src/core/base/mod.ts";
import { FrameWriter, type HeadValue, packCalls, packReplies } from "../../../src/core/peers/wire/mod.ts";
import type { Dice } from "../../support/generated-sql.ts";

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
function value(dice: Dice, depth = 0): HeadValue {
  switch (dice.below(depth > 4 ? 5 : 7)) {
    case 0:
      return dice.pick(texts);
    case 1:
      return null;
    case 2:
      return dice.below(2) === 0;
    case 3:
    case 4:
      return dice.pick(numbers);
    default:
      return Array.from({ length: dice.below(9) }, () => value(dice, depth + 1));
  }
}

const grouped = (dice: Dice) =>
  Array.from({ length: dice.below(4) }, () => ({
    id: dice.pick([0, 1, 2, 2 ** 40, Number.NaN]),
    forwardId: dice.pick([0n, 1n, 2n ** 63n]),
    bodyBytes: dice.pick([0, 1, 50, 100, 2 ** 32 - 1]),
    statements: dice.below(3),
    served: dice.below(2) === 0,
  }));

/** Generates the arguments of a forwarded request, or nearly. */
const statements = (dice: Dice): HeadValue => [
  dice.pick(["execute", "query", "request", "load", "x"]),
  dice.pick(["json", "text", "batch"]),
  ...[1000, 0, "weak", 0, false, 1000, false, false, false, false, false, false, false, 0],
  dice.pick<HeadValue>([null, [1, 0, 1, false], [0, 0, 1, true]]),
];

/** Generates frames with valid checksums. Their heads resemble handshakes, calls and messages, or nothing. */
export function peerBytes(dice: Dice, hasher: Hasher): Uint8Array {
  const writer = new FrameWriter(hasher);
  for (let frame = 0; frame < 1 + dice.below(5); frame++) {
    const code = dice.below(14);
    const id = dice.below(4);
    const head = dice.pick<() => HeadValue>([
      () => [1, dice.pick(["raft", "call"]), null, dice.pick(["n1", "n2", ""]), "localhost:1", dice.pick([null, "n1"])],
      () => [0, id, dice.pick(texts), dice.pick(numbers), null, dice.pick([null, "whole", "stream", 5]), value(dice)],
      () => [11, dice.pick(numbers), null, statements(dice), packCalls(grouped(dice))],
      () => [12, packReplies(grouped(dice))],
      () => [code, id, value(dice)],
      () => [code, "n2", "n1", ...Array.from({ length: dice.below(9) }, () => value(dice))],
      () => value(dice),
    ])();
    writer.write(head, new Uint8Array(dice.pick([0, 0, 1, 100, 70_000])));
  }
  return new Uint8Array(Buffer.concat(writer.take()));
}
