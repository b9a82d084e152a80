/** Reads JSON objects, one on each line or in an array. */
import { textOf } from "../writing/mod.ts";
import { textLines } from "./decoding.ts";
import { MemberScanner } from "./json-members.ts";
import { columnsMax, type Field, InvalidFileError, type Sheet, type TypedField } from "./lines.ts";
import { typeOfNumber } from "./numbers.ts";
import { Occurrences } from "./warnings.ts";

/** Stands for a name that an object lacks. It is compared by identity, so an explicit null is another object. */
const absent: TypedField = { type: null, text: "" };

/** Returns whether an object lacks the key of a field. A row has no field for the keys that only later rows have. */
export const isAbsent = (field: Field | undefined): boolean => (field ?? absent) === absent;

/** Returns the JSON text of a value as a field. Objects and arrays stay JSON. */
function fieldOf(text: string, isLossless: boolean): TypedField {
  if (text === "null") return { type: null, text: "" };
  if (text.startsWith('"')) return { type: "TEXT", text: JSON.parse(text) };
  if (text === "true" || text === "false") return { type: "INTEGER", text: text === "true" ? "1" : "0" };
  const blob = isLossless ? /^\{"blob":"([^"]*)"\}$/.exec(text)?.[1] : undefined;
  if (blob !== undefined) return { type: "BLOB", text: textOf({ blob }) };
  return { type: /^[[{]/.test(text) ? "TEXT" : typeOfNumber(text), text };
}

/** Returns a line's next member, "pause" within a long line, or null after the last. */
function nextField(
  members: MemberScanner,
  number: number,
  isLossless: boolean,
): readonly [name: string, field: TypedField] | "pause" | null {
  try {
    const member = members.next();
    return member === null || member === "pause" ? member : [member[0], fieldOf(member[1], isLossless)];
  } catch {
    const { nonFinite } = members;
    throw new InvalidFileError(
      nonFinite === undefined
        ? `Line ${number} is not a JSON object. Expected a whole object on each line, or an array of objects.`
        : `Line ${number} has ${nonFinite}, which JSON doesn't allow. Write null or a string instead.`,
    );
  }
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
  let skipped = new Occurrences();
  return {
    heads,
    hasHead: true,
    hasKeys: true,
    remarks: () => skipped.warning("Left out: {}", "line"),
    *rows() {
      skipped = new Occurrences();
      for (const [number, text] of objectsOf(pieces(), lengthMax)) {
        if (text.trim() === "" || isAside.test(text)) {
          if (text.trim() !== "") skipped.add(number, text);
          yield null;
          continue;
        }
        const fields = heads.map(() => absent);
        const members = new MemberScanner(text);
        for (;;) {
          const member = nextField(members, number, isLossless);
          if (member === null) break;
          if (member === "pause") {
            yield null;
            continue;
          }
          const [name, field] = member;
          const place = places.get(name) ?? heads.push(name.replaceAll("\0", "")) - 1;
          if (place >= columnsMax) throw new InvalidFileError(`Line ${number} makes more than ${columnsMax} columns.`);
          places.set(name, place);
          if (!isAbsent(fields[place]))
            throw new InvalidFileError(
              `Line ${number} has the key “${name.slice(0, 80)}” twice. Remove or rename one.`,
            );
          if (!name.isWellFormed() || !field.text.isWellFormed())
            throw new InvalidFileError(
              `Line ${number} has half of a Unicode surrogate pair, such as \\ud83d, which is no character. Remove it.`,
            );
          fields[place] = field;
        }
        yield { number, fields };
      }
    },
  };
}
