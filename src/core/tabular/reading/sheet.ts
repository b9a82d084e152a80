/** The table within the lines of a file: its heads and its rows. */
import { type Field, InvalidFileError, type Line, nothingBelow, type Sheet, textIn, type Work } from "./lines.ts";
import { footerTest, hasGap, isHead, isValue, nearMax, tableStart } from "./table-start.ts";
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
  readonly footer?: "keep" | undefined;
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

/** Finds the table. Throws if there is none. */
export function* sheetOf(
  lines: () => Iterable<Line>,
  { hasHead: headChoice, skip, footer }: StartChoices,
): Work<Sheet> {
  const guessesStart = headChoice !== false && skip === undefined;
  const sample = yield* sampleOf(lines(), skip ?? 0, guessesStart);
  const start = guessesStart ? yield* tableStart(sample) : 0;
  if (sample[start] === undefined) throw nothingBelow(skip);
  const { number: firstNumber, fields: first } = sample[start];
  const below = sample.slice(start + 1, start + 1 + nearMax).map(({ fields }) => fields);
  const hasHead = headChoice ?? isHead(first, below);
  // A space after each separator of the head is not part of the values either.
  const isSpaced = first.length > 1 && first.slice(1).every((text) => text.startsWith(" "));
  const isFooter =
    headChoice !== false && footer !== "keep" && below.length > 1
      ? footerTest(below.slice(0, Math.max(1, below.length >> 1)))
      : () => false;
  // Among texts, only an address or a name that recurs in its column casts doubt on a header.
  const isLikeRow = first.some(
    (text, place) =>
      /\w@\w+\.|^https?:/.test(text) ||
      (/\p{L}{2}/u.test(text) && below.some((row) => row[place] === text && row[0] !== first[0])),
  );
  const isSure = headChoice !== undefined || (hasHead && !isLikeRow && !first.some(isValue));
  const guess = `Line ${firstNumber} ${first.some(isValue) ? "has numbers or dates" : "looks like a row"}, ${hasHead ? "but was read as the names of the columns. If it is a row, choose no header" : "so the file was read without names. If they are names, choose a header"}.`;
  let [skipped, skippedText] = [new Occurrences(), ""];
  let [empty, blank, trimmed] = [new Occurrences(), new Occurrences(), new Occurrences()];

  function leaveOut(line: Line): null {
    skipped.add(line.number, "");
    if (skippedText.length < 200) skippedText += (skippedText && " · ") + shown(line);
    return null;
  }

  function rowOf(line: Line): Line | null {
    const { number, fields } = line;
    if (hasHead && fields.length > first.length && fields.slice(first.length).some(isFilled))
      throw new InvalidFileError(
        `Line ${number} has ${fields.length} values for ${first.length} columns. Choose another separator, put values that contain it in quotes, or skip the lines above the table.`,
      );
    // Concatenated files repeat their header.
    if (
      hasHead &&
      first.length > 1 &&
      fields.length === first.length &&
      textIn(fields[0]) === first[0] &&
      first.every((text, at) => textIn(fields[at]) === text)
    )
      return leaveOut(line);
    if (fields.length < first.length && headChoice !== false && /^#\D/.test(textIn(fields[0]))) return leaveOut(line);
    return isSpaced ? { number, fields: fields.map((field) => withoutSpaces(field, number)) } : line;
  }

  function withoutSpaces(field: Field, number: number): Field {
    if (typeof field !== "string" || field === field.trim()) return field;
    trimmed.add(number, field);
    return field.trim();
  }

  /** Returns the place among the last lines from which all are a footer. */
  function footerStart(last: readonly Line[]): number {
    // A total may be an error, or a formula without a result.
    const valueIn = (field: Field): string => (typeof field === "object" && field.type === null ? "0" : textIn(field));
    const texts = last.map(({ number, fields }) => ({ number, fields: fields.map(valueIn) }));
    const startsFooter = (at: number): boolean =>
      texts.slice(at).every((line, more) => isFooter(line.fields, more > 0 || hasGap(texts[at - 1], line)));
    const from = texts.findIndex((_, at) => at > 0 && startsFooter(at));
    return from < 0 ? last.length : from;
  }

  const heads: string[] = [];
  for (const text of hasHead ? first : []) {
    heads.push(text.split(/\s+/).join(" ").split("\0").join("").trim());
    yield;
  }
  return {
    heads,
    hasHead,
    remarks: () => [
      ...skipped.warning(`Left out: ${skippedText.slice(0, 200)}`, "line"),
      ...empty.warning("Empty lines were left out.", "line"),
      ...blank.warning("Rows with only spaces or empty values were left out.", "line"),
      ...trimmed.warning(
        `Spaces around values were removed, because line ${firstNumber} has one after each separator.`,
      ),
      ...(isSure ? [] : [guess]),
    ],
    *rows() {
      [skipped, skippedText] = [new Occurrences(), ""];
      [empty, blank, trimmed] = [new Occurrences(), new Occurrences(), new Occurrences()];
      const last: Line[] = [];
      for (const line of lines()) {
        const isRow = line.number >= firstNumber + (hasHead ? 1 : 0) && line.fields.some(isFilled);
        if (line.number < firstNumber && guessesStart && line.fields.some(isFilled)) leaveOut(line);
        // Without a header, the rows begin with the file.
        if (!isRow && line.number > (hasHead ? firstNumber : (skip ?? 0)) && !line.fields.some(isFilled)) {
          // In a single column, an empty line may be a NULL.
          if (first.length === 1) empty.add(line.number, "");
          else if (line.fields.length > 1 || /[^ \t]/.test(textIn(line.fields[0]))) blank.add(line.number, "");
        }
        const row = isRow && last.push(line) > footerLinesMax ? last.shift() : undefined;
        yield row === undefined ? null : rowOf(row);
      }
      const end = footerStart(last);
      for (const [at, line] of last.entries()) yield at < end ? rowOf(line) : leaveOut(line);
    },
  };
}
