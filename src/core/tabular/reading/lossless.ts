/** Reads lossless CSV, in which every value states its type, so that nothing is guessed. */
import {
  type Field,
  InvalidFileError,
  type Line,
  nothingBelow,
  type Sheet,
  type TypedField,
  textIn,
  type Work,
} from "./lines.ts";
import { typeOfNumber } from "./numbers.ts";

/** Returns whether a text is a BLOB as exports write it: `x'00ff'`. */
export const isBlobText = (text: string): boolean => text.length % 2 === 1 && /^x'[\da-f]*'$/i.test(text);

function typed(field: Field, line: number): TypedField {
  if (typeof field !== "string") return field;
  if (field === "") return { type: null, text: "" };
  if (isBlobText(field)) return { type: "BLOB", text: field };
  if (/^-?\d+(?:\.\d+)?(?:e[+-]?\d+)?$/i.test(field)) return { type: typeOfNumber(field), text: field };
  throw new InvalidFileError(
    `Line ${line} has “${field.slice(0, 40)}”, but a lossless file has quotes around every text. Export it with lossless, or import it without.`,
  );
}

/** Returns the character after the first value of a text, or a comma if the first line has only one value. */
export const losslessSeparator = (text: string): string =>
  /^(?:(?:"[^"]*")+|[\w.+'-]*)([^\w.+'"\r\n-])/.exec(text.trimStart())?.[1] ?? ",";

function* firstBelow(lines: Iterable<Line>, skip: number): Work<Line> {
  for (const line of lines) {
    if (line.number > skip) return line;
    yield;
  }
  throw nothingBelow(skip);
}

/** Returns the table below the first `skip` lines. Quoted fields must be marked as text. An empty line is a row with one NULL. */
export function* losslessSheet(lines: () => Iterable<Line>, hasHead: boolean, skip: number): Work<Sheet> {
  const first = yield* firstBelow(lines(), skip);
  const width = first.fields.length;
  return {
    heads: first.fields.map((field, at) => (hasHead ? textIn(typed(field, first.number)) : `column_${at + 1}`)),
    hasHead,
    remarks: () => [],
    *rows() {
      for (const { number, fields } of lines()) {
        if (number > skip && fields.length !== width)
          throw new InvalidFileError(`Line ${number} has ${fields.length} values for ${width} columns.`);
        yield number < first.number + (hasHead ? 1 : 0)
          ? null
          : { number, fields: fields.map((field) => typed(field, number)) };
      }
    },
  };
}
