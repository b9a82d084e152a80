import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Parameter, parseBody } from "../../../../src/core/sql/request/mod.ts";
import { StorageClass } from "../../../../src/core/sql/sqlite/mod.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { boundBytes } from "./parameter-bytes.ts";

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

type Shown = string | [sql: string, ...parameters: unknown[]];

/** Returns a parameter as a plain value that still shows its storage class. */
function show(parameter: Parameter): unknown {
  const { name, class: kind, value } = parameter;
  const shown =
    kind === StorageClass.text
      ? decoder.decode(boundBytes(parameter))
      : kind === StorageClass.real
        ? { real: Object.is(value, -0) ? "-0" : String(value) }
        : kind === StorageClass.blob
          ? { blob: [...value] }
          : kind === StorageClass.integer
            ? { int: String(value) }
            : value;
  return name === null ? shown : { name, value: shown };
}

/** Encodes a string as little-endian UTF-16. */
const utf16 = (text: string): Uint8Array =>
  new Uint8Array(Uint16Array.from({ length: text.length }, (_, at) => text.charCodeAt(at)).buffer);

function parse(body: string | Uint8Array): readonly Shown[] | { fault: string } {
  const parsed = parseBody("json", typeof body === "string" ? encoder.encode(body) : body);
  if (!parsed.ok) return { fault: parsed.error };
  return [...parsed.value.statements].map(({ sql, parameters }) =>
    parameters.length === 0 ? decoder.decode(sql) : [decoder.decode(sql), ...parameters.map(show)],
  );
}

const bytes = (...parts: (string | number)[]): Uint8Array =>
  Uint8Array.from(parts.flatMap((part) => (typeof part === "number" ? [part] : [...encoder.encode(part)])));

describe("the request body parser", () => {
  const moreFollows = "invalid JSON body: more follows the array of statements, so put them all into one";

  test.each<[body: string, shown: readonly Shown[]]>([
    ['["A"]', ["A"]],
    ['[""]', [""]],
    [' [ "A" , "B" ] ', ["A", "B"]],
    ['\t\r\n["A"]', ["A"]],
    ['\ufeff["A"]', ["A"]],
    ['["A",["B",1],"C"]', ["A", ["B", { int: "1" }], "C"]],
    ['[["A"]]', ["A"]],
    ['["A"] \r\n\t', ["A"]],
    [String.raw`["\"\\\/\b\f\n\r\t\u0041\u00e9\ud83d\ude00"]`, ['"\\/\b\f\n\r\tAé😀']],
    [String.raw`["a\ud800b\udc00\ud800\ud800c"]`, ["a\ufffdb\ufffd\ufffd\ufffdc"]],
    [String.raw`["\ud800\u0041"]`, ["\ufffdA"]],
    [String.raw`["A\u0000B"]`, ["A"]],
  ])("the request body %s is parsed as the statements %j", (body, shown) => {
    expect(parse(body)).toEqual(shown);
  });

  test.each([
    ["", "invalid JSON body"],
    [" ", "invalid JSON body"],
    ["junk", "invalid JSON body"],
    ["]", "invalid JSON body"],
    [",", "invalid JSON body"],
    ["nul", "invalid JSON body"],
    ['"x', "invalid JSON body"],
    ["-", "invalid JSON body"],
    ["{}", "invalid request"],
    ["{", "invalid request"],
    ["null", "invalid request"],
    ["nullx", "invalid request"],
    ['"x"', "invalid request"],
    ["12", "invalid request"],
    ["[", "invalid JSON body"],
    ["[}", "invalid JSON body"],
    ["[]", "no statements"],
    ["[ ] x", moreFollows],
    ['["A"] junk', moreFollows],
    ['["A"]\n["B"]\n', moreFollows],
    ['["A"]]', moreFollows],
    ['["A"]\0', moreFollows],
    ["[,]", "invalid JSON body"],
    ["[1", "invalid request"],
    ["[1]", "invalid request"],
    ["[1.", "invalid JSON body"],
    ["[null]", "invalid request"],
    ["[tru]", "invalid JSON body"],
    ["[{}]", "invalid request"],
    ['[{"a"', "invalid request"],
    ["[[]]", "invalid request"],
    ["[[1]]", "invalid request"],
    ['[["A"],[1]]', "invalid request"],
    ["[[1", "invalid JSON body"],
    ["[[{}]", "invalid request"],
    ['["A"', "invalid JSON body"],
    ['["A', "invalid JSON body"],
    ['["A",', "invalid JSON body"],
    ['["A",]', "invalid JSON body"],
    ['["A" "B"]', "invalid JSON body"],
    ['["A"}', "invalid JSON body"],
    ['["A\n"]', "invalid JSON body"],
    [String.raw`["\x"]`, "invalid JSON body"],
    [String.raw`["\u12g4"]`, "invalid JSON body"],
    [String.raw`["\u12`, "invalid JSON body"],
    ["['A']", "invalid JSON body"],
    ['[["A",[1.5]],1]', "unsupported type 1.5"],
    ['[["A",[1.5],x]]', "invalid JSON body"],
    ['[["A",[1.5]', "invalid JSON body"],
    ['[["A",1,]]', "invalid JSON body"],
    ['[["A",01]]', "invalid JSON body"],
    ['[["A",+1]]', "invalid JSON body"],
    ['[["A",1e]]', "invalid JSON body"],
    ['[["A",.5]]', "invalid JSON body"],
    ['[["A",nan]]', "invalid JSON body"],
    ['[["A",1e400]]', "invalid number 1e400"],
    ['[["A",-1e400,[1.5]]]', "invalid number -1e400"],
    ['[["A",{"a":1e400}]]', "invalid number 1e400"],
    ['[["A",["a"]]]', "unsupported type string"],
    ['[["A",[true]]]', "unsupported type bool"],
    ['[["A",[false]]]', "unsupported type bool"],
    ['[["A",[null]]]', "unsupported type <nil>"],
    ['[["A",[[1]]]]', "unsupported type []interface {}"],
    ['[["A",[{}]]]', "unsupported type map[string]interface {}"],
    ['[["A",[256]]]', "unsupported type 256"],
    ['[["A",[-4]]]', "unsupported type -4"],
    ['[["A",[1.0]]]', "unsupported type 1.0"],
    ['[["A",[1,2,12345678901234567890]]]', "unsupported type 12345678901234567890"],
    ['[["A",[1,"a",1.5]]]', "unsupported type string"],
    ['[["A",{"a":{}}]]', "unsupported type map[string]interface {}"],
    ['[["A",{"a":[1.5]}]]', "unsupported type 1.5"],
    ['[["A",{"a":1,}]]', "invalid JSON body"],
    ['[["A",{"a"}]]', "invalid JSON body"],
    ['[["A",{1:1}]]', "invalid JSON body"],
    ['[["A",{"a":1]]', "invalid JSON body"],
    ['[["A",[1,]]]', "invalid JSON body"],
    ['[["A",[[1,]]]]', "invalid JSON body"],
    ['[["A",[{"a":1,}]]]', "invalid JSON body"],
  ])("the request body '%s' is rejected with: %s", (body, fault) => {
    expect(parse(body)).toEqual({ fault });
  });

  test.each([
    [bytes('["a', 0xff, '"]'), "the text is not UTF-8: byte 0xff in line 1, at offset 3."],
    [bytes('["a",\n["b",\n"K', 0xf6, 'ln"]]'), "the text is not UTF-8: byte 0xf6 in line 3, at offset 14."],
    [bytes('[["a",{"', 0xc3, 'é":1}]]'), "the text is not UTF-8: byte 0xc3 in line 1, at offset 8."],
    [bytes('["a\\n', 0xed, 0xa0, 0x80, '"]'), "the text is not UTF-8: byte 0xed in line 1, at offset 5."],
    [utf16('["a"]'), "the text is UTF-16, not UTF-8"],
    [utf16('\ufeff["a"]'), "the text is UTF-16, not UTF-8"],
    [utf16('["a"]').reverse(), "the text is UTF-16, not UTF-8"],
  ])(
    "a request body that is not UTF-8 is rejected with an error that locates or names the problem (case %#)",
    (body, fault) => {
      expect(parse(body)).toEqual({ fault: expect.stringContaining(fault) });
    },
  );

  test("an SQL text body may be UTF-8, or UTF-16 with a mark, and invalid bytes are located at any buffer alignment", () => {
    const sqlOf = (text: Uint8Array): string => {
      const parsed = parseBody("text", text);
      return parsed.ok ? new TextDecoder().decode([...parsed.value.statements][0]?.sql) : parsed.error;
    };
    const sql = `SELECT 'Köln 🌲'; ${"-- long enough to be read by words\n".repeat(9)}`;
    const marked = utf16(`\ufeff${sql}`);
    for (const text of [bytes(sql), marked, Buffer.from(marked).swap16()]) expect(sqlOf(text)).toBe(sql);
    expect(sqlOf(utf16(`\ufeff${sql.repeat(20_000)}`))).toBe(sql.repeat(20_000));
    for (let offset = 0; offset < 8; offset++) {
      for (const at of [40, 41, 42, 43, 150, bytes(sql).length - 1]) {
        const text = bytes(" ".repeat(offset), sql).subarray(offset);
        expect(sqlOf(text)).toBe(sql);
        const lines = new TextDecoder().decode(text.subarray(0, at)).split("\n").length;
        text[at] = 0xf6;
        expect(sqlOf(text)).toContain(`byte 0xf6 in line ${lines}, at offset ${at}`);
      }
    }
    expect(sqlOf(utf16("SELECT").reverse())).toBe("the text is UTF-16, not UTF-8. Save it as UTF-8");
    expect(sqlOf(utf16(sql))).toBe("the text is UTF-16, not UTF-8. Save it as UTF-8");
    expect(sqlOf(utf16("\ufeffSELECT \ud800 1"))).toBe("the text is UTF-16, but damaged");
  });

  test("the request body parser rejects deeply nested arrays without overflowing the stack", () => {
    const nested = (depth: number): string => `[["A",${"[".repeat(depth)}${"]".repeat(depth)}]]`;
    expect(parse(nested(5000))).toEqual({ fault: "unsupported type []interface {}" });
    expect(parse(nested(1_000_000))).toEqual({ fault: "invalid JSON body" });
  });

  test("a text body is one SQL string up to its first NUL, even if it looks like JSON", () => {
    const parsed = parseBody("text", bytes('["A"]é', 0, "rest"));
    expect(parsed.ok && [...parsed.value.statements].map(({ sql }) => [...sql])).toEqual([[...bytes('["A"]é')]]);
  });

  test("a text body counts as empty only if it has no bytes, and not if it begins with a NUL", () => {
    const sqlOf = (text: Uint8Array) => {
      const parsed = parseBody("text", text);
      return parsed.ok ? [...parsed.value.statements][0]?.sql.length : null;
    };
    expect(sqlOf(bytes())).toBe(0);
    expect(sqlOf(bytes(0, "x"))).toBe(1);
  });
});

describe("parameters", () => {
  test.each<[json: string, shown: unknown]>([
    ["7", { int: "7" }],
    ["-0", { int: "0" }],
    ["-12", { int: "-12" }],
    ["999999999999999", { int: "999999999999999" }],
    ["9007199254740993", { int: "9007199254740993" }],
    ["9223372036854775807", { int: "9223372036854775807" }],
    ["-9223372036854775808", { int: "-9223372036854775808" }],
    ["9223372036854775808", { real: "9223372036854776000" }],
    ["-9223372036854775809", { real: "-9223372036854776000" }],
    ["123456789012345678901234567890", { real: "1.2345678901234568e+29" }],
    ["1.0", { real: "1" }],
    ["1e3", { real: "1000" }],
    ["-0.0", { real: "-0" }],
    ["1E-400", { real: "0" }],
    ["1.7976931348623157e+308", { real: "1.7976931348623157e+308" }],
    ["true", { int: "1" }],
    ["false", { int: "0" }],
    ["null", null],
    ['"x"', "x"],
    ['""', ""],
    [`"x'0aFF'"`, { blob: [10, 255] }],
    [`"X'41'"`, { blob: [0x41] }],
    [`" \\tx'41'\\n "`, { blob: [0x41] }],
    [String.raw`"\u0078\u00274a\u0027"`, { blob: [0x4a] }],
    [String.raw`"x'41'\nx"`, "x'41'\nx"],
    [`"${"\\u0020".repeat(9)}x'41'"`, { blob: [0x41] }],
    [`"x''"`, { blob: [] }],
    [`"x'0'"`, "x'0'"],
    [`"x'zz'"`, "x'zz'"],
    [`"x'"`, "x'"],
    [`"x'41' x"`, "x'41' x"],
    ["[]", { blob: [] }],
    ["[0, 1,255]", { blob: [0, 1, 255] }],
    ["[-0]", { blob: [0] }],
  ])("the JSON parameter %s is bound as %j", (json, shown) => {
    expect(parse(`[["A",${json}]]`)).toEqual([["A", shown]]);
    expect(parse(`[["A",{"n":${json}}]]`)).toEqual([["A", { name: "n", value: shown }]]);
  });

  test("a statement's parameter list may mix positional values with objects of named values", () => {
    expect(parse('[["A",{},1,{"a":2,"":3,"b":4},5]]')).toEqual([
      [
        "A",
        { int: "1" },
        { name: "a", value: { int: "2" } },
        { int: "3" },
        { name: "b", value: { int: "4" } },
        { int: "5" },
      ],
    ]);
    expect(parse('[["A",{}]]')).toEqual(["A"]);
  });

  test("the last value of a duplicate parameter name wins, whether it is valid or not", () => {
    expect(parse('[["A",{"a":{},"b":1,"a":2}]]')).toEqual([
      ["A", { name: "a", value: { int: "2" } }, { name: "b", value: { int: "1" } }],
    ]);
    expect(parse('[["A",{"a":2,"a":{}}]]')).toEqual({ fault: "unsupported type map[string]interface {}" });
  });

  test.each([
    ["id", null],
    ["éa", null],
    [":id", 'name ":id" does not begin with a letter'],
    ["_id", 'name "_id" does not begin with a letter'],
    ["1", 'name "1" does not begin with a letter'],
    ['"\\\n\u0001', 'name "\\"\\\\\\n\\x01" does not begin with a letter'],
  ])("the parameter name %j is accepted only if it begins with a letter", (name, fault) => {
    const parsed = parseBody("json", encoder.encode(JSON.stringify([["A", { [name]: 1 }]])));
    expect(parsed.ok && [...parsed.value.statements][0]?.nameError).toBe(fault);
  });
});

describe("the request body parser compared with JSON.parse", () => {
  const text = fc.string({ unit: anyCharacter }).map((value) => value.replaceAll("\0", ""));
  const scalar = fc.oneof(
    text,
    fc.integer(),
    fc.double({ noNaN: true, noDefaultInfinity: true }),
    fc.boolean(),
    fc.constant(null),
  );
  const parameter = fc.oneof(
    scalar,
    fc.uint8Array().map((array) => [...array]),
    fc.dictionary(text, scalar),
  );
  const statement = fc.oneof(
    text,
    fc.tuple(text, fc.array(parameter)).map(([sql, list]) => [sql, ...list]),
  );

  const isHexLiteral = (value: string): boolean => /^\s*[xX]'.*'\s*$/s.test(value);
  function expectedParameter(value: unknown): unknown {
    if (typeof value === "number") {
      const literal = JSON.stringify(value);
      return /[.e]/.test(literal) || Math.abs(value) >= 2 ** 63 ? { real: literal } : { int: String(BigInt(literal)) };
    }
    if (typeof value === "boolean") return { int: value ? "1" : "0" };
    if (Array.isArray(value)) return { blob: value };
    return value;
  }

  test("the request body parser returns the statements and parameters of any generated JSON body", async () => {
    await fc.assert(
      fc.property(fc.array(statement, { minLength: 1 }), fc.constantFrom(undefined, 1), (statements, indent) => {
        fc.pre(!isHexLiteral(JSON.stringify(statements)) && !JSON.stringify(statements).includes("'"));
        const expected = statements.map((item) => {
          if (typeof item === "string") return item;
          const [sql, ...list] = item;
          const shown = list.flatMap((value) =>
            typeof value === "object" && value !== null && !Array.isArray(value)
              ? Object.entries(value).map(([name, member]) =>
                  name === "" ? expectedParameter(member) : { name, value: expectedParameter(member) },
                )
              : [expectedParameter(value)],
          );
          return shown.length === 0 ? sql : [sql, ...shown];
        });
        expect(parse(JSON.stringify(statements, null, indent))).toEqual(expected);
      }),
    );
  });

  test("the request body parser agrees with JSON.parse on whether a mutated body is valid JSON", async () => {
    const start = encoder.encode('[["INSERT é",1,-2.5e3,"x\\u00e9\\n",[1,2],{"a":[1],"b":null}],"B",["C",true]]');
    const edit = fc.record({
      at: fc.nat(start.length - 1),
      byte: fc.oneof(fc.nat(255), fc.constantFrom(...encoder.encode('[]{},:"\\ 0'))),
    });
    await fc.assert(
      fc.property(fc.array(edit, { minLength: 1, maxLength: 3 }), (edits) => {
        const body = start.slice();
        for (const { at, byte } of edits) body[at] = byte;
        let isJson = true;
        try {
          JSON.parse(new TextDecoder().decode(body));
        } catch {
          isJson = false;
        }
        const result = parse(body);
        if (isJson) expect(result).not.toEqual({ fault: "invalid JSON body" });
        else if (!("fault" in result)) {
          // Bytes after the end are ignored, so some prefix must be JSON.
          const text = decoder.decode(body);
          const prefixes = [...text.matchAll(/\]/g)].map(({ index }) => text.slice(0, index + 1));
          expect(prefixes.some((prefix) => parses(prefix))).toBe(true);
        }
      }),
      { numRuns: 2000 },
    );
  });

  function parses(json: string): boolean {
    try {
      JSON.parse(json);
      return true;
    } catch {
      return false;
    }
  }
});

describe("disallowed PRAGMAs", () => {
  test.each([
    "PRAGMA wal_checkpoint",
    "PRAGMA wal_checkpoint(TRUNCATE)",
    "PRAGMA main.wal_checkpoint",
    "  pragma\tmain.Query_Only  = x",
    "PRAGMA query_only=0",
    "PRAGMA query_only(1)",
    "/* x */ PRAGMA -- y\n query_only/**/=1",
    ";; PRAGMA query_only=1",
    'PRAGMA "main".query_only=1',
    "PRAGMA [main] . query_only=1",
    'PRAGMA"query_only"=x',
  ])("the request body parser flags %j as a disallowed PRAGMA", (sql) => {
    const parsed = parseBody("json", encoder.encode(JSON.stringify(["SELECT 1", sql])));
    expect(parsed.ok && parsed.value.disallowedPragma).toBe(true);
  });

  test.each([
    "PRAGMA journal_mode=WAL",
    "PRAGMA synchronous=NORMAL",
    "PRAGMA query_only;",
    "PRAGMA foreign_keys=1",
    "PRAGMA user_version=4",
    "PRAGMAquery_only=1",
    "SELECT 'PRAGMA query_only=1'",
    "-- PRAGMA query_only=1",
    "/* PRAGMA query_only=1",
    "",
  ])("the request body parser doesn't flag %j as a disallowed PRAGMA", (sql) => {
    const parsed = parseBody("json", encoder.encode(JSON.stringify([sql])));
    expect(parsed.ok && parsed.value.disallowedPragma).toBe(false);
  });
});
