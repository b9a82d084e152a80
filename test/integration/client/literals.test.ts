import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { withLiterals } from "../../../src/core/client/literals.ts";
import { encodeStatement } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const text = fc.string({ unit: fc.constantFrom(..."'\"`[]?:@$-/*\n\0\\)é😀a1") });
const value = fc.oneof(
  text,
  fc.constant(null),
  fc.boolean(),
  fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n),
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.uint8Array(),
);
/** Parts of a column that look like parameters, or like their quotes. */
const noise = fc.constantFrom(
  "",
  "/* ?' */",
  '-- :a "\n',
  "'it''s ?' IS",
  `(SELECT 1 AS "?""", 2 AS [@a'], 3 AS \`$a\`) IS (1, 2, 3) AND`,
);

test("a statement with its parameters inlined as literals returns the same rows as with bound parameters", async () => {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const nuls = "\\0\0".repeat(600);
  expect(await db.query(withLiterals(encodeStatement("SELECT ? AS v", [nuls], true)))).toEqual([{ v: nuls }]);
  const columns = fc.array(fc.tuple(noise, value), { minLength: 1, maxLength: 5 });
  await fc.assert(
    fc.property(columns, fc.constantFrom("?", ":", "@", "$"), async (given, sign) => {
      const parts = given.map(([before], n) => {
        const [first, again] = sign === "?" ? ["?", `?${n + 1}`] : [`${sign}p${n}`, `${sign}p${n}`];
        return `${before} ${first} AS v$${n}, typeof(${again}) AS t${n}, ${again} = '1' AS a${n}`;
      });
      const sql = `SELECT ${parts.join()}`;
      const values = given.map(([, one]) => one);
      const parameters =
        sign === "?" ? values : ([Object.fromEntries(values.map((one, n) => [`p${n}`, one]))] as const);
      expect(await db.query(withLiterals(encodeStatement(sql, parameters, true)))).toEqual(
        await db.query(sql, ...parameters),
      );
    }),
  );
});
