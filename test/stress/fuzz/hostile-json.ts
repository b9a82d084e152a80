import { generateStatement, type Rng } from "../../support/generated-sql.ts";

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
function value(rng: Rng, depth = 0): string {
  switch (rng.below(depth > 3 ? 6 : 9)) {
    case 0:
    case 1:
      return rng.pick(numbers);
    case 2:
    case 3:
      return rng.pick(strings);
    case 4:
      return rng.pick(["null", "true", "false", "nul", "undefined", "'x'"]);
    case 5:
      return `[${Array.from({ length: rng.below(5) }, () => rng.below(300)).join(",")}]`;
    case 6:
      return `[${Array.from({ length: rng.below(4) }, () => value(rng, depth + 1)).join(",")}]`;
    case 7:
      // A repeated key.
      return `{"a":${value(rng, depth + 1)},"b":1,"a":${value(rng, depth + 1)}}`;
    default: {
      const levels = rng.below(50) === 0 ? 200_000 : rng.pick([3, 50, 1200]);
      const [open, close] = rng.pick([
        ["[", "]"],
        ['{"a":', "}"],
      ] as const);
      return `${open.repeat(levels)}1${rng.below(3) === 0 ? "" : close.repeat(levels)}`;
    }
  }
}

const plainSql = (rng: Rng): string =>
  rng.pick(["SELECT 1", "SELECT ?", "SELECT :a, $a", "INSERT INTO log VALUES(?, ?)", "", ";", "SELECT ?;SELECT ?"]);

/** Generates a body of statements with parameters. Most follow the API's grammar. */
export function hostileJson(rng: Rng): Uint8Array {
  const statement = (): string => {
    const sql = JSON.stringify(rng.below(2) === 0 ? plainSql(rng) : generateStatement(rng));
    if (rng.below(2) === 0) return sql;
    const parameters = Array.from({ length: rng.below(4) }, () => value(rng));
    return rng.below(15) === 0 ? value(rng) : `[${[sql, ...parameters].join(rng.below(20) === 0 ? ",," : ",")}]`;
  };
  const count = rng.pick([0, 1, 1, 1, 2, 5, 5, 200]);
  const list = Array.from({ length: count }, statement).join(",");
  return encoder.encode(rng.below(12) === 0 ? value(rng) : `[${list}]${rng.pick(["", "", "", " ", "x", "]"])}`);
}
