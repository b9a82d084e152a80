import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { vectorBuiltIns } from "../../../../src/core/sql/vectors/mod.ts";
import { pinnedCodesHash, pinnedCodesSql } from "../../../support/sample-vectors.ts";
import { database, refusal, rows, run, startSqlite, type Value } from "../sqlite/sqlite-fixture.ts";

const { writer } = database(await startSqlite({ builtIns: vectorBuiltIns }));
const answer = (expression: string, ...values: readonly Value[]) =>
  rows(writer, `SELECT ${expression}`, ...values)[0]?.[0];
const conversions = ["vector", "vector32", "vector64", "vector16", "vectorb16", "vector8", "vector1bit"];

// libSQL 0.5 gives the same results.
test.each<readonly [string, Value]>([
  ["hex(vector(' [1, -2.5e0] '))", "0000803F000020C0"],
  ["hex(vector64('[1]'))", "000000000000F03F02"],
  ["hex(vector16('[1, -65519, 1e5, 6e-8]'))", "003CFFFB007C010005"],
  ["hex(vectorb16('[1, -2.5]'))", "803F20C006"],
  ["hex(vector8('[0, 255, 127.6, 1]'))", "00FF80010000803F00000000000004"],
  ["hex(vector1bit('[1, -1, 0, 5]'))", "090C03"],
  ["hex(vector1bit('[1, 1, 1, 1, 1, 1, 1, 1, 1]'))", "FF01001703"],
  [
    "vector_extract(vector64('[0.1, -1234567, 1e-5, 100000, 0.00012345678]'))",
    "[0.1,-1.23457e+06,1e-05,100000,0.000123457]",
  ],
  ["vector_extract(vector1bit('[3, -3]'))", "[1,-1]"],
  ["vector_distance_l2('[0, 0]', vector('[3, 4]'))", 5],
  ["vector_distance_l2(vector64('[0, 0]'), vector64('[3, 4]'))", 5],
  ["vector_distance_cos(vector16('[1, 0]'), vector16('[-2, 0]'))", 2],
  ["vector_distance_cos('[1, 0]', '[0, 0]')", null],
  ["vector_distance_cos(vector1bit('[1, 1, 1]'), vector1bit('[1, -1, -1]'))", 2],
])("%s returns %j", (expression, expected) => expect(answer(expression)).toEqual(expected));

test.each([
  ["vector('[]')", "vector: expected a vector with at least one number, found an empty one"],
  ["vector(NULL)", "vector: expected a vector as a BLOB or as a text such as '[1, 2]', found NULL"],
  ["vector('1, 2')", "vector: expected a vector in brackets, such as '[1, 2]'"],
  ["vector('[1, NaN]')", "vector: expected a number at position 1 of a vector, found 'NaN'"],
  ["vector('[1 2]')", "vector: expected a number at position 0 of a vector, found '1 2'"],
  ["vector('[1e39]')", "vector: expected finite numbers in a vector, found Infinity at position 0"],
  ["vector(x'0000c07f')", "vector: expected finite numbers in a vector, found NaN at position 0"],
  ["vector(x'0000')", "vector: expected a vector, found a BLOB of 2 bytes that has none of the vector formats"],
  ["vector(zeroblob(262148))", "vector: a vector has at most 65536 numbers"],
  ["vector_distance_cos('[1]')", "vector_distance_cos: wrong number of arguments: expected 2"],
  ["vector_distance_cos('[1]', '[1, 2]')", "vector_distance_cos: the vectors have 1 and 2 numbers"],
  [
    "vector_distance_l2('[1]', x'0000c07f')",
    "vector_distance_l2: expected finite numbers in a vector, found NaN at position 0",
  ],
  ["vector_distance_l2('[1]', vector64('[1]'))", "vector_distance_l2: expected vectors of one type, found F32 and F64"],
  ["vector_distance_l2(vector1bit('[1]'), vector1bit('[1]'))", "vector_distance_l2: 1-bit vectors have no L2 distance"],
])("%s fails with: %s", (expression, message) => expect(refusal(writer, `SELECT ${expression}`).message).toBe(message));

test("converting a vector to its own type leaves it as it is", async () => {
  const numbers = fc.array(fc.float({ min: -1000, max: 1000, noNaN: true }), { minLength: 1, maxLength: 40 });
  await fc.assert(
    fc.property(fc.constantFrom(...conversions), numbers, (name, given) => {
      const once = answer(`${name}(?)`, JSON.stringify(given)) as Uint8Array;
      expect(answer(`${name}(?)`, once)).toEqual(once);
      expect(JSON.parse(answer("vector_extract(?)", once) as string)).toHaveLength(given.length);
    }),
  );
});

test("any BLOB or text gives a result or one of the functions' own errors", async () => {
  const blob = fc
    .tuple(fc.uint8Array({ maxLength: 40 }), fc.nat(12), fc.nat(7))
    .map(([bytes, ...end]) => Uint8Array.of(...bytes, ...end));
  const value = fc.oneof(
    blob,
    fc.string({ unit: fc.constantFrom(..."[],.e-+ 019x") }).map((text) => `[${text}]`),
  );
  const calls = [
    ...conversions.map((name) => `${name}(?2)`),
    "vector_extract(?2)",
    "vector_distance_cos(?1, ?2)",
    "quolite_may_be_near(?1, ?2)",
  ];
  await fc.assert(
    fc.property(fc.constantFrom(...calls), value, value, (call, first, second) => {
      const result = run(writer, `SELECT ${call}`, first, second);
      if (!Array.isArray(result)) expect(result.message).toMatch(/^vector\w*: (?:expected|the vectors have)/);
    }),
    { numRuns: 2_000 },
  );
});

test("the keys of a vector index never change", () => {
  expect(createHash("sha256").update(rows(writer, pinnedCodesSql).join()).digest("hex")).toBe(pinnedCodesHash);
});

test.each([1, null])("a user's function of the same name wins (arguments: %s)", async (parameters) => {
  const functions = [{ name: "VECTOR", parameters, isDeterministic: true, call: () => "mine" }];
  expect(
    rows(database(await startSqlite({ builtIns: vectorBuiltIns, functions })).writer, "SELECT vector('[1]')"),
  ).toEqual([["mine"]]);
});
