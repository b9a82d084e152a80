import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { extensionFunctions } from "../../../../src/core/sql/extensions/mod.ts";
import { database, refusal, rows, startSqlite, type Value } from "../sqlite/sqlite-fixture.ts";

const functions = await extensionFunctions(["crypto", "regexp", "stats", "text", "uuid", "vector"]);
const { writer } = database(await startSqlite({ functions }));
const answer = (expression: string, ...values: readonly Value[]): Value | undefined =>
  rows(writer, `SELECT ${expression}`, ...values)[0]?.[0];

test("no function in the extension packs overrides a built-in SQLite function", async () => {
  const own = rows(database(await startSqlite()).writer, "SELECT name FROM pragma_function_list").flat();
  expect(functions.filter(({ name }) => own.includes(name)).map(({ name }) => name)).toEqual([]);
});

describe("encodings", () => {
  test.each(["base32", "base64", "base85", "hex", "url"])(
    "any bytes survive a round trip through encode() and decode() with %s",
    async (encoding) => {
      await fc.assert(
        fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
          expect(answer("decode(encode(?1, ?2), ?2)", bytes, encoding)).toEqual(bytes);
        }),
      );
    },
  );
  test("encode() produces standard base64, hex, base32 and base85", async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 40 }), (bytes) => {
        expect(answer("encode(?, 'base64')", bytes)).toBe(Buffer.from(bytes).toString("base64"));
        expect(answer("encode(?, 'hex')", bytes)).toBe(Buffer.from(bytes).toString("hex"));
      }),
    );
    expect(answer("encode('foob', 'base32')")).toBe("MZXW6YQ=");
    expect(answer("encode(zeroblob(4), 'base85')")).toBe("z");
  });
  test.each([
    ["base32", "mzxw6==="],
    ["base32", "MZXW6YQ"],
    ["base64", "YQ=A"],
    ["base64", "===="],
    ["base64", "YQ==YQ=="],
    ["base64", "Y==="],
    ["base85", "v"],
    ["base85", "!"],
    ["base85", "uuuuu"],
    ["hex", "abc"],
    ["hex", "xy"],
    ["url", "%2"],
  ])("decode() returns NULL for the invalid %s input %s", (encoding, text) => {
    expect(answer("decode(?, ?)", text, encoding)).toBeNull();
  });
  test("encode() rejects an unknown encoding name", () => {
    expect(refusal(writer, "SELECT encode('a', 'base16')").message).toBe("encode: unknown encoding: base16");
  });
});

describe("text functions", () => {
  test.each<readonly [string, Value]>([
    ["text_substring('hello', -1, 3)", "h"],
    ["text_substring('😀é😀', 2)", "é😀"],
    ["text_slice('hello', -9)", "hello"],
    ["left('😀é', 1)", "😀"],
    ["right('hello', -2)", "llo"],
    ["right('hello', 9)", "hello"],
    ["strpos('😀é', 'é')", 2],
    ["text_last_index('abab', 'ab')", 3],
    ["text_count('aaa', '')", 0],
    ["split_part('a,b', '', 1)", "a,b"],
    ["split_part('a,b', ',', 3)", ""],
    ["text_join(NULL, 'a')", null],
    ["text_concat()", ""],
    ["btrim('😀é😀', '😀')", "é"],
    ["btrim('   ')", ""],
    ["lpad('hello', 2)", "he"],
    ["rpad('a', 4, '😀é')", "a😀é😀"],
    ["reverse('a😀')", "😀a"],
    ["text_replace('aaa', 'a', 'b', 2)", "bba"],
    ["translate('hello', 'ol', '0')", "he0"],
    ["char_length('a' || char(0) || '😀')", 3],
    ["text_size(12.5)", 4],
    ["text_upper(NULL)", null],
    ["typeof(text_contains('ab', 'b'))", "integer"],
  ])("the text function call %s returns %j", (expression, expected) => expect(answer(expression)).toEqual(expected));

  test.each([
    ["repeat('ab', 5000000)", "repeat: texts have a limit of 8 MiB"],
    ["lpad('', 99999999)", "lpad: texts have a limit of 8 MiB"],
    ["reverse(zeroblob(9000000))", "reverse: texts have a limit of 8 MiB"],
    ["text_replace(repeat('a', 9000), 'a', repeat('b', 9000))", "text_replace: texts have a limit of 8 MiB"],
    ["left('a', 'b')", "left: the length must be an integer"],
    ["split_part('a', 'b', 0)", "split_part: parts begin with 1, or with -1 from the end"],
    ["left('a')", "wrong number of arguments to function left()"],
  ])("the text function call %s fails with: %s", (expression, message) => {
    expect(refusal(writer, `SELECT ${expression}`).message).toBe(message);
  });
});

describe("regular expressions", () => {
  test.each<readonly [string, Value]>([
    ["regexp_replace('aé', '', '-')", "-a-é-"],
    ["regexp_replace('ab', '(a)|(b)', '[$1$2$3$0]')", "[aa][bb]"],
    ["regexp_capture('ab', 'a(x)?', 1)", null],
    ["regexp_capture('ab', 'a', 1)", null],
    ["regexp_like(repeat('a', 100000) || 'b', '(a+)+$')", 0],
    ["NULL REGEXP 'a'", null],
  ])("the regular expression call %s returns %j", (expression, expected) =>
    expect(answer(expression)).toEqual(expected),
  );

  test.each([
    ["'a' REGEXP '('", "regexp: error parsing regexp: missing closing ): `(`"],
    ["'a' REGEXP repeat('a', 9000)", "regexp: patterns have a limit of 8192 characters"],
    ["repeat('a', 1000000) REGEXP repeat('a', 1000)", "regexp: the text is too long for this pattern"],
  ])("the regular expression match %s fails with: %s", (expression, message) => {
    expect(refusal(writer, `SELECT ${expression}`).message).toBe(message);
  });
});

describe("statistics", () => {
  const numbers = "(SELECT value AS x, key AS i FROM json_each('[2,4,4,4,5,5,7,9,null,\"a\"]'))";
  test("the statistical aggregates skip NULLs and non-numeric values", () => {
    expect(answer(`stddev_pop(x) FROM ${numbers}`)).toBe(2);
    expect(answer(`var_samp(x) FROM ${numbers}`)).toBeCloseTo(32 / 7);
    for (const few of ["x IS NULL", "x = 2"]) expect(answer(`stddev(x) FROM ${numbers} WHERE ${few}`)).toBeNull();
  });
  test("stddev_pop works as a window function over a sliding frame", () => {
    const frame = "OVER (ORDER BY i ROWS 1 PRECEDING)";
    const found = rows(writer, `SELECT stddev_pop(x) ${frame} FROM ${numbers}`).flat();
    expect(found.map((value) => (value === null ? null : Number(Number(value).toFixed(9))))).toEqual([
      ...[0, 1, 0, 0, 0.5, 0, 1, 1],
      ...[0, null],
    ]);
  });
});

describe("UUIDs", () => {
  test("uuid4() and uuid7() return UUIDs with the correct version and variant bits", () => {
    expect(answer("uuid4()")).toMatch(/^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    expect(answer("uuid7(1700000000)")).toMatch(/^018bcfe5-6800-7[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$/);
    expect(answer("uuid7_timestamp_ms(uuid7()) = CAST(unixepoch('subsec') * 1000 AS INT)")).toBe(1);
    expect(answer("count(DISTINCT uuid4()) FROM json_each('[1,2,3]')")).toBe(3);
  });
  test.each(["uuid7(-1)", "uuid7(1.5)", "uuid7_timestamp_ms(uuid4())", "uuid_str('hello')", "uuid_blob(zeroblob(15))"])(
    "the UUID function call %s returns NULL",
    (expression) => expect(answer(expression)).toBeNull(),
  );
  test("uuid_blob() accepts UUIDs as URNs, in upper case, without hyphens and in braces", () => {
    const uuid = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11";
    for (const text of [`urn:uuid:${uuid}`, uuid.toUpperCase(), uuid.replaceAll("-", ""), `{${uuid}}`])
      expect(answer("uuid_str(uuid_blob(?))", text)).toBe(uuid);
  });
});

describe("long arguments", () => {
  const letters = (count: number, letter = "a"): string => `printf('%.*c', ${count}, '${letter}')`;

  test("the text search functions agree with JavaScript's string methods for long, repetitive needles", async () => {
    const piece = fc.constantFrom("a".repeat(9), "aaaaaaaab", "ab");
    const joined = (minLength: number, maxLength: number) =>
      fc.array(piece, { minLength, maxLength }).map((pieces) => pieces.join(""));
    await fc.assert(
      fc.property(joined(0, 30), joined(1, 4), fc.constantFrom(-9, -2, -1, 1, 2, 9), (text, other, part) => {
        const sql =
          "text_index(?1, ?2), text_last_index(?1, ?2), text_count(?1, ?2), text_replace(?1, ?2, '-'), text_split(?1, ?2, ?3)";
        const parts = text.split(other);
        const places = [text.indexOf(other) + 1, text.lastIndexOf(other) + 1];
        const expected = [...places, parts.length - 1, parts.join("-"), parts.at(part > 0 ? part - 1 : part) ?? ""];
        expect(rows(writer, `SELECT ${sql}`, text, other, part)).toEqual([expected]);
      }),
    );
  });

  test("the text search functions avoid quadratic time when the needle mismatches only in its middle", () => {
    const other = `${letters(500_000)} || 'b' || ${letters(500_000)}`;
    for (const name of ["text_index", "text_last_index", "text_count"])
      expect(answer(`${name}(${letters(2_000_000)}, ${other})`)).toBe(0);
  });

  test("a regular expression can nest 250 groups, and no more", () => {
    const nested = (depth: number) => answer(`regexp_like('a', '${"(".repeat(depth)}a${")".repeat(depth)}')`);
    expect(nested(250)).toBe(1);
    expect(() => nested(251)).toThrow("expression nests too deeply");
  });

  test.each([
    ["sha512(zeroblob(60000000))", "length(sha512(zeroblob(3000000)))", 64],
    [
      `regexp_substr(${letters(100_000)}, '(a?){500}a$')`,
      `regexp_substr(${letters(9000)} || 'b', '(x?){500}ab')`,
      "ab",
    ],
    [`regexp_like(${letters(100_000)}, '(a?){500}a[bc]')`, `regexp_like(${letters(9000)} || 'b', '(a?){500}a[bc]')`, 1],
    [
      `regexp_replace(${letters(100_000)}, '(a?){500}a$', '')`,
      `length(regexp_replace(${letters(9000)} || 'b', '(x?){500}ab', ''))`,
      8999,
    ],
  ])("the slow function call %s can be interrupted while it runs", (slow, shorter, result) => {
    let checks = 0;
    writer.setInterrupt(() => checks++ > 30);
    expect(refusal(writer, `SELECT ${slow}`).code).toBe(9);
    writer.setInterrupt(null);
    expect(answer(shorter)).toBe(result);
  });
});
