import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { compileWat } from "../../../../scripts/build/wat-modules.ts";
import { extensionFunctions } from "../../../../src/core/sql/extensions/mod.ts";
import { database, refusal, rows, startSqlite, type Value } from "../sqlite/sqlite-fixture.ts";

const { writer } = database(await startSqlite({ functions: await extensionFunctions(["vector"]) }));
const answer = (expression: string, ...values: readonly Value[]): Value | undefined =>
  rows(writer, `SELECT ${expression}`, ...values)[0]?.[0];

const bytesOf = (numbers: readonly number[]): Uint8Array => new Uint8Array(Float32Array.from(numbers).buffer);

test("the committed vector WASM module matches the compiled distances.wat", async () => {
  const { path, content } = await compileWat("distances");
  expect(readFileSync(path, "utf8")).toBe(content);
});

describe("vectors", () => {
  test.each<readonly [string, Value]>([
    ["vec_distance_L2('[0, 0]', vec_f32('[3, 4]'))", 5],
    ["vec_distance_L2('[1e30]', '[-1e30]') > 1e30", 1],
    ["vec_distance_L2(NULL, '[1]')", null],
    ["vec_distance_L2(x'00', NULL)", null],
    ["vec_distance_cosine('[1, 0]', '[0, 2]')", 1],
    ["vec_distance_cosine('[1, 0]', '[0, 0]')", null],
    ["vec_length(vec_f32(vec_f32('[1, 2, 3]')))", 3],
    ["vec_to_json(x'0000803f')", "[1.000000]"],
  ])("the vector function call %s returns %j", (expression, expected) => expect(answer(expression)).toEqual(expected));
  test.each([
    ["vec_f32('[1,')", "vec_f32: a vector is a BLOB or a JSON array of numbers"],
    ["vec_f32(x'00')", "vec_f32: a vector has 4 bytes for each number, and this BLOB has 1"],
    ["vec_distance_L2('[1]', '[1, 2]')", "vec_distance_L2: the vectors have 1 and 2 numbers"],
    ["vec_distance_L2(x'', x'')", "vec_distance_L2: a vector has 4 bytes for each number, and this BLOB has 0"],
    ["vec_distance_cosine(x'00000000', 7)", "vec_distance_cosine: a vector is a BLOB or a JSON array of numbers"],
    [
      "vec_distance_cosine(zeroblob(262148), zeroblob(262148))",
      "vec_distance_cosine: vectors have a limit of 65536 numbers",
    ],
  ])("the vector function call %s fails with: %s", (expression, message) => {
    expect(refusal(writer, `SELECT ${expression}`).message).toBe(message);
  });

  test("vec_distance_L2 and vec_distance_cosine match their mathematical definitions", async () => {
    const number = fc.float({ min: -1000, max: 1000, noNaN: true });
    const pair = fc.integer({ min: 1, max: 40 }).chain((length) => {
      const vector = fc.array(number, { minLength: length, maxLength: length });
      return fc.tuple(vector, vector);
    });
    await fc.assert(
      fc.property(pair, fc.boolean(), ([a, b], isJson) => {
        const [x, y] = [bytesOf(a), isJson ? JSON.stringify(b) : bytesOf(b)];
        const length = Math.hypot(...a.map((one, at) => one - (b[at] ?? 0)));
        expect(answer("vec_distance_L2(?, ?)", x, y)).toBeCloseTo(length, 6);
        const [lengthA, lengthB] = [Math.hypot(...a), Math.hypot(...b)];
        if (lengthA < 1e-9 || lengthB < 1e-9) return;
        const product = a.reduce((sum, one, at) => sum + one * (b[at] ?? 0), 0);
        expect(answer("vec_distance_cosine(?, ?)", x, y)).toBeCloseTo(1 - product / lengthA / lengthB, 9);
      }),
    );
  });

  test("a vector distance rereads its column argument for each row while the other argument is constant", () => {
    const table = 'FROM json_each(\'["[1]", "[2]", null, "[4]"]\')';
    expect(rows(writer, `SELECT vec_distance_L2(value, ?) ${table}`, "[1]").flat()).toEqual([0, 1, null, 3]);
    expect(rows(writer, `SELECT vec_distance_L2(?, value) ${table}`, "[3]").flat()).toEqual([2, 1, null, 1]);
  });
});
