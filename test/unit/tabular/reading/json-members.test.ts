import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemberScanner } from "../../../../src/core/tabular/reading/json-members.ts";

/** Returns everything that the scanner finds, or null if it rejects the text. */
function scanned(text: string): readonly unknown[] | null {
  const scanner = new MemberScanner(text);
  const found: unknown[] = [];
  try {
    for (let next = scanner.next(); next !== null; next = scanner.next()) found.push(next);
    return found;
  } catch (error) {
    if (error instanceof SyntaxError) return null;
    throw error;
  }
}

function isObject(text: string): boolean {
  try {
    return JSON.stringify(JSON.parse(text)).startsWith("{");
  } catch {
    return false;
  }
}

const object = fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 3 }));

test("an object's members are returned as compact JSON, however it is indented", async () => {
  await fc.assert(
    fc.property(object, fc.constantFrom("", " ", "\t\r"), (value, indent) => {
      const members = Object.entries(value).map(([name, member]) => [name, JSON.stringify(member)]);
      expect(scanned(` ${JSON.stringify(value, null, indent)} `)).toEqual(members);
    }),
  );
});

test("an object's numbers and repeated names are kept, and its escapes are normalized", () => {
  expect(scanned('{"a":1.10,"\\u0061":["\\u0041\\/", 12345678901234567890]}')).toEqual([
    ["a", "1.10"],
    ["a", '["A/",12345678901234567890]'],
  ]);
});

test("a damaged object is accepted exactly if JSON.parse accepts it", async () => {
  const inserted = fc.constantFrom("", ...'{}[]:,"\\0-.e x\n\0\u00a0', "{}", "null", '"a":');
  const edit = fc.tuple(fc.nat(), fc.nat(2), inserted);
  await fc.assert(
    fc.property(object, fc.array(edit, { minLength: 1, maxLength: 2 }), (value, edits) => {
      let text = JSON.stringify(value);
      for (const [place, removed, added] of edits) {
        const at = place % (text.length + 1);
        text = text.slice(0, at) + added + text.slice(at + removed);
      }
      expect(scanned(text) !== null, text).toBe(isObject(text));
    }),
    { numRuns: 2_000 },
  );
});

test.each([
  ["members", `{${'"a":0,'.repeat(110_000)}"a":0}`],
  ["items", `{"a":[${"{}, ".repeat(165_000)}0]}`],
  ["nested arrays", `{"a":${"[".repeat(330_000)}${"]".repeat(330_000)}}`],
])("a long line of %s is read with a pause after every 64 KiB", (_, text) => {
  expect(scanned(text)?.filter((found) => found === "pause")).toHaveLength(10);
});
