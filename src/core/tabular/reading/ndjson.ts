/** Reads JSON objects, one on each line or in an array. */
import { bytesOf, hexOf } from "../writing/mod.ts";
import { textLines } from "./decoding.ts";
import { columnsMax, InvalidFileError, type Sheet, type TypedField } from "./lines.ts";
import { typeOfNumber } from "./numbers.ts";

const absent: TypedField = { type: null, text: "" };

/** ES2024's types lack the source text of numbers. */
const exactJson = JSON as JSON & {
  rawJSON(text: string): object;
};

/** Numbers that `JSON.parse` would change: long ones, `2.0`, and those with an exponent. */
const inexact = /\d{16}|\.0+\b|\d[eE]/;

const keepNumber = (_key: string, value: unknown, context?: { readonly source?: string }): unknown =>
  typeof value === "number" && context?.source !== undefined ? exactJson.rawJSON(context.source) : value;

/** Returns a member as a field. Objects and arrays stay JSON. */
function fieldOf(value: unknown, isLossless: boolean): TypedField {
  if (value === null) return absent;
  if (typeof value === "string") return { type: "TEXT", text: value };
  if (typeof value === "boolean") return { type: "INTEGER", text: value ? "1" : "0" };
  const text = JSON.stringify(value);
  const blob = isLossless ? /^\{"blob":"([^"]*)"\}$/.exec(text)?.[1] : undefined;
  if (blob !== undefined) return { type: "BLOB", text: `x'${hexOf(bytesOf({ blob }))}'` };
  return { type: /^[[{]/.test(text) ? "TEXT" : typeOfNumber(text), text };
}

function membersOf(text: string, number: number, isLossless: boolean): readonly (readonly [string, TypedField])[] {
  try {
    if (text.trimStart().startsWith("{"))
      return Object.entries(inexact.test(text) ? JSON.parse(text, keepNumber) : JSON.parse(text)).map(
        ([name, value]) => [name, fieldOf(value, isLossless)],
      );
  } catch {
    // The runtimes' own messages differ.
  }
  throw new InvalidFileError(
    `Line ${number} is no JSON object. Expected a whole object on each line, or an array of objects.`,
  );
}

/** A comment, or the fence of a block of Markdown. */
const aside = "(?:#|//|```)";
const isAside = new RegExp(`^\\s*${aside}`);
const start = new RegExp(`^(?:\\s*${aside}[^\\r\\n]*[\\r\\n])*\\s*\\{\\s*["}]`);

const arrayStart = /^\s*\[\s*(?:\{|\]\s*$)/;

/** Returns whether the start of a file is NDJSON or an array of objects. */
export const isJson = (text: string): boolean => start.test(text) || arrayStart.test(text);

/** Yields the objects of a JSON array with their lines, and an empty text for each piece so that the caller can pause. */
function* arrayItems(pieces: Iterable<string>, lengthMax: number): Generator<readonly [number, string]> {
  let [item, line, itemLine, depth, expected] = ["", 1, 0, 0, "["];
  let [isInString, isEscaped] = [false, false];
  for (const piece of pieces) {
    let from = 0;
    for (let at = 0; at < piece.length; at++) {
      const sign = piece[at] ?? "";
      if (sign === "\n") line++;
      if (isInString) {
        isInString = isEscaped || sign !== '"';
        isEscaped = !isEscaped && sign === "\\";
      } else if (depth > 0) {
        isInString = sign === '"';
        depth += sign === "{" ? 1 : sign === "}" ? -1 : 0;
        if (depth === 0) yield [itemLine, item + piece.slice(from, at + 1)];
      } else if (sign.trim() !== "") {
        if (!expected.includes(sign))
          throw new InvalidFileError(
            `Line ${line} has “${sign}” instead of ${[...expected].map((own) => `“${own}”`).join(" or ") || "the end of the file"}. Expected one JSON array of objects.`,
          );
        expected = { "[": "{]", "{": ",]", ",": "{" }[sign] ?? "";
        // Rows need distinct numbers, so objects that share a line count as a line each.
        if (sign === "{") [item, itemLine, from, depth] = ["", Math.max(line, itemLine + 1), at, 1];
      }
    }
    if (depth > 0) item += piece.slice(from);
    if (item.length > lengthMax)
      throw new InvalidFileError(`The object in line ${itemLine} has more than ${lengthMax} characters.`);
    yield [line, ""];
  }
  if (expected !== "") throw new InvalidFileError(`The JSON array is cut off in line ${line}.`);
}

/** Returns the table with a column for each name that any line has. */
export function jsonSheet(pieces: () => Iterable<string>, start: string, lengthMax: number, isLossless = false): Sheet {
  const objectsOf = arrayStart.test(start) ? arrayItems : textLines;
  const heads: string[] = [];
  const places = new Map<string, number>();
  return {
    heads,
    hasHead: true,
    remarks: () => [],
    *rows() {
      for (const [number, text] of objectsOf(pieces(), lengthMax)) {
        if (text.trim() === "" || isAside.test(text)) {
          yield null;
          continue;
        }
        const fields = heads.map(() => absent);
        for (const [name, field] of membersOf(text, number, isLossless)) {
          const place = places.get(name) ?? heads.push(name.replaceAll("\0", "")) - 1;
          if (place >= columnsMax) throw new InvalidFileError(`Line ${number} makes more than ${columnsMax} columns.`);
          places.set(name, place);
          fields[place] = field;
        }
        yield { number, fields };
      }
    },
  };
}
