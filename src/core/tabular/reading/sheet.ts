/** The table within the lines of a file: its heads and its rows. */
import { type Field, InvalidFileError, type Line, nothingBelow, type Sheet, textIn, type Work } from "./lines.ts";
import { type Footer, type TableEnd, tableEnd } from "./table-end.ts";
import { extentOf, isComment, isValue, kindOf, nearMax, roleOf, tableStart } from "./table-start.ts";
import { Occurrences } from "./warnings.ts";

const isFilled = (field: Field): boolean => textIn(field).trim() !== "";
const shown = ({ fields }: Line): string => fields.filter(isFilled).map(textIn).join(" ").slice(0, 200);

/** Size of the sample in which the table must begin, in characters and a share for each field. Leading comments don't count. */
const sampleSizeMax = 1_000_000;
/** Lines at the end of a file that may be a footer. */
const footerLinesMax = 10;

/** The user's choices about the start and the end of the table. */
interface StartChoices {
  readonly hasHead?: boolean | undefined;
  readonly skip?: number | undefined;
  readonly footer?: Footer | undefined;
}

function* sampleOf(lines: Iterable<Line>, skip: number, dropsComments: boolean): Work<readonly Line<string>[]> {
  const sample: Line<string>[] = [];
  let size = 0;
  for (const { number, fields } of lines) {
    yield;
    if (number <= skip || !fields.some(isFilled)) continue;
    const texts = fields.map(textIn);
    if (dropsComments && sample.length === 1 && sample[0]?.fields[0]?.startsWith("# ")) [sample.length, size] = [0, 0];
    sample.push({ number, fields: texts });
    size += texts.reduce((sum, text) => sum + text.length + 8, 50);
    if (size > sampleSizeMax && sample.length > 2) break;
  }
  return sample;
}

/** Finds the table. Throws if there is none, or if its first line may be a header or a row. `trims` asks for values without outer spaces. */
export function* sheetOf(
  lines: (trims: boolean) => Iterable<Line>,
  { hasHead: headChoice, skip, footer }: StartChoices,
): Work<Sheet> {
  const guessesStart = headChoice !== false && skip === undefined;
  const sample = yield* sampleOf(lines(false), skip ?? 0, guessesStart);
  const start = guessesStart ? yield* tableStart(sample) : 0;
  if (sample[start] === undefined) throw nothingBelow(skip);
  const { number: firstNumber, fields: first } = sample[start];
  const below = sample.slice(start + 1, start + 1 + nearMax).map(({ fields }) => fields);
  const role = headChoice === undefined ? roleOf(first, below) : null;
  if (role === "either")
    throw new InvalidFileError(
      `Line ${firstNumber} (“${shown(sample[start]).slice(0, 40)}”) may be the names of the columns, or a row. Set the option header to true or false.`,
    );
  const hasHead = headChoice ?? role === "header";
  const firstRow = hasHead ? (below[0] ?? []) : first;
  // A space after each separator of the head is not part of the values either.
  const isSpaced = first.length > 1 && first.slice(1).every((text) => text.startsWith(" "));
  const names = first.map((text) => text.trim());
  let skipped = new Occurrences();
  let skippedText = "";
  let empty = new Occurrences();
  let end: TableEnd | undefined;

  function leaveOut(line: Line): null {
    skipped.add(line.number, "");
    if (skippedText.length < 200) skippedText += (skippedText && " · ") + shown(line);
    return null;
  }

  // Concatenated files repeat the header, but in a table of words such a line may be a row.
  const dropsRepeats = hasHead && first.length > 1 && below.some((row) => row.some(isValue));

  /** Returns whether a line among the rows is a comment, or the header again. */
  function isAside({ fields }: Line): boolean {
    const text = textIn(fields[0]);
    if (headChoice === false) return false;
    if (fields.length < first.length || text === "```") return isComment([text]);
    const isLikeHead = dropsRepeats && fields.length === first.length && (text === first[0] || text === names[0]);
    return isLikeHead && names.every((name, at) => textIn(fields[at]).trim() === name);
  }

  const isRow = (line: Line): boolean =>
    line.number >= firstNumber + (hasHead ? 1 : 0) && line.fields.some(isFilled) && !isAside(line);

  function* allRows(): Generator<Line | null> {
    for (const line of lines(isSpaced)) yield isRow(line) ? line : null;
  }

  /** The number of fields in the shortest row so far. A writer that omits empty fields at the end of a row does so in every row. */
  let widthMin = extentOf(first);
  function checked(line: Line): Line {
    const { number, fields } = line;
    if (hasHead && fields.length > first.length && fields.slice(first.length).some(isFilled))
      throw new InvalidFileError(
        `Line ${number} has ${fields.length} values for ${first.length} columns. Choose another separator, put values that contain it in quotes, or skip the lines above the table.`,
      );
    const cut = line.lacksEnd === true ? cutOf(fields) : null;
    if (cut !== null)
      throw new InvalidFileError(
        `Line ${number} has ${cut} and no line break, so the file seems to be cut off. If it is complete, add a line break.`,
      );
    widthMin = Math.min(widthMin, fields.length);
    return line;
  }

  /** Returns what shows that a line is incomplete, or null if nothing does. */
  function cutOf(fields: readonly Field[]): string | null {
    if (fields.length < widthMin) return `${fields.length} of ${first.length} values`;
    const text = textIn(fields.at(-1));
    const isPartOfDate =
      kindOf(firstRow[fields.length - 1]) === "date" && /^\d[\d./-]*$/.test(text) && kindOf(text) !== "date";
    return isPartOfDate ? `the incomplete date “${text.slice(0, 40)}”` : null;
  }

  const heads: string[] = [];
  for (const text of hasHead ? first : []) {
    heads.push(text.split(/\s+/).join(" ").split("\0").join("").trim());
    yield;
  }
  const noHead = `Line ${firstNumber} was read as a row, because it is like those below it. If it names the columns, set the option header to true.`;
  return {
    heads,
    hasHead,
    remarks: () => [
      ...skipped.warning(`Left out: ${skippedText.slice(0, 200)}`, "line"),
      ...empty.warning("Empty lines were left out.", "line"),
      ...(hasHead || headChoice === false ? [] : [noHead]),
      ...(end?.remarks ?? []),
    ],
    *rows() {
      skipped = new Occurrences();
      skippedText = "";
      empty = new Occurrences();
      const last: Line[] = [];
      for (const line of lines(isSpaced)) {
        if (isRow(line)) last.push(line);
        else if (line.fields.some(isFilled)) {
          if (line.number !== firstNumber && line.number > (skip ?? 0)) leaveOut(line);
        }
        // In a single column, an empty line may be a NULL.
        else if (first.length === 1 && line.number > firstNumber) empty.add(line.number, "");
        const row = last.length > footerLinesMax ? last.shift() : undefined;
        yield row === undefined ? null : checked(row);
      }
      if (footer === "drop" || (footer === undefined && headChoice !== false))
        end ??= yield* tableEnd(last, firstRow, allRows, footer);
      for (const line of last) yield end !== undefined && line.number >= end.below ? leaveOut(line) : checked(line);
    },
  };
}
