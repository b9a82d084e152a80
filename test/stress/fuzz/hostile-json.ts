import { type Dice, generateStatement } from "../../support/generated-sql.ts";

const encoder = new TextEncoder();

const numbers = [
  ...["0", "-0", "7", "9007199254740991", "9007199254740992", "9007199254740993", "-9007199254740993", "1.0", "1e3"],
  ...["9223372036854775807", "9223372036854775808", "-9223372036854775809", "1e308", "1e400", "-1e400", "1e-400"],
  ...["0.1", "01", "+1", ".5", "1.", "1e", "NaN", "Infinity", "-", "0x10", "123456789012345678901234567890"],
];
const strings = [
  ...[
    '""',
    '"x"',
    '"x\'414"',
    "\"x'41'\"",
    String.raw`"\u0000"`,
    String.raw`"\ud800"`,
    String.raw`"\u12`,
    '"\\x"',
    '"',
  ],
  ...['"\n"', '"\u2028<&>"', '"😀"', `"${"a".repeat(5000)}"`],
];

/** Generates a value as JSON, or nearly. */
function value(dice: Dice, depth = 0): string {
  switch (dice.below(depth > 3 ? 6 : 9)) {
    case 0:
    case 1:
      return dice.pick(numbers);
    case 2:
    case 3:
      return dice.pick(strings);
    case 4:
      return dice.pick(["null", "true", "false", "nul", "undefined", "'x'"]);
    case 5:
      return `[${Array.from({ length: dice.below(5) }, () => dice.below(300)).join(",")}]`;
    case 6:
      return `[${Array.from({ length: dice.below(4) }, () => value(dice, depth + 1)).join(",")}]`;
    case 7:
      // A repeated key.
      return `{"a":${value(dice, depth + 1)},"b":1,"a":${value(dice, depth + 1)}}`;
    default: {
      const levels = dice.below(50) === 0 ? 200_000 : dice.pick([3, 50, 1200]);
      const [open, close] = dice.pick([
        ["[", "]"],
        ['{"a":', "}"],
      ] as const);
      return `${open.repeat(levels)}1${dice.below(3) === 0 ? "" : close.repeat(levels)}`;
    }
  }
}

const plainSql = (dice: Dice): string =>
  dice.pick(["SELECT 1", "SELECT ?", "SELECT :a, $a", "INSERT INTO log VALUES(?, ?)", "", ";", "SELECT ?;SELECT ?"]);

/** Generates a body of statements with parameters. Most follow the API's grammar. */
export function hostileJson(dice: Dice): Uint8Array {
  const statement = (): string => {
    const sql = JSON.stringify(dice.below(2) === 0 ? plainSql(dice) : generateStatement(dice));
    if (dice.below(2) === 0) return sql;
    const parameters = Array.from({ length: dice.below(4) }, () => value(dice));
    return dice.below(15) === 0 ? value(dice) : `[${[sql, ...parameters].join(dice.below(20) === 0 ? ",," : ",")}]`;
  };
  const count = dice.pick([0, 1, 1, 1, 2, 5, 5, 200]);
  const list = Array.from({ length: count }, statement).join(",");
  return encoder.encode(dice.below(12) === 0 ? value(dice) : `[${list}]${dice.pick(["", "", "", " ", "x", "]"])}`);
}
