/** The table within the lines of a file: its heads and its rows. */
import { numberIn, withoutUnit } from "./column-types.ts";
import { commonest } from "./csv.ts";
import { type Field, FileFault, type Line, type Sheet, textIn } from "./lines.ts";

const isFilled = (field: Field): boolean => textIn(field).trim() !== "";
const filledIn = (record: readonly string[]): number => record.filter(isFilled).length;
const isNumeric = (text: string): boolean => numberIn(text, ".") !== null || numberIn(text, ",") !== null;

/** Returns whether a record names the columns. Heads may be years, but no other numbers and no dates. */
const isHead = (record: readonly string[]): boolean =>
  !record.some((text) => (isNumeric(text) && !/^(?:19|20)\d\d$/.test(text.trim())) || /^\d{4}-\d\d-\d\d/.test(text)) &&
  !record.every(isNumeric);

/** Returns whether a last record is a sum, or the end of a block of Markdown. */
const isFooter = ([first = "", ...others]: readonly Field[]): boolean =>
  /^(?:```|(?:grand )?total:?|summe?:?|gesamt(?:summe|ergebnis)?:?)$/i.test(textIn(first).trim()) &&
  others.every((text) => !isFilled(text) || isNumeric(withoutUnit(textIn(text))));

const titleLinesMax = 10;

const sampleLinesMax = 200;
/** Lines that are searched for the sample, empty ones included. */
const searchedLinesMax = 20_000;

function sampleOf(lines: Iterable<Line>, skip: number): readonly Line<string>[] {
  const sample: Line<string>[] = [];
  for (const line of lines) {
    if (line.number <= skip) continue;
    if (line.fields.some(isFilled)) sample.push({ number: line.number, fields: line.fields.map(textIn) });
    if (sample.length === sampleLinesMax || (sample.length === 0 && line.number > skip + searchedLinesMax)) break;
    if (line.number - (sample[0]?.number ?? line.number) > searchedLinesMax) break;
  }
  return sample;
}

/** Returns the place of the first line that is no title. */
function tableStart(sample: readonly Line<string>[]): number {
  const lines = sample.length > 2 && isFooter(sample.at(-1)?.fields ?? []) ? sample.slice(0, -1) : sample;
  const [usual] = commonest(lines.map(({ fields }) => filledIn(fields)));
  const isTitle = ({ fields }: Line<string>): boolean =>
    fields[0]?.startsWith("# ") ||
    (filledIn(fields) === 1 && usual > 1 && (usual > 2 || isFilled(fields[0] ?? ""))) ||
    filledIn(fields) * 2 < usual;
  return Math.max(
    0,
    lines.slice(0, titleLinesMax).findIndex((line) => !isTitle(line)),
  );
}

const shown = ({ fields }: Line): string => fields.filter(isFilled).map(textIn).join(" ");

/** The user's choices about the start of the table. */
interface StartChoices {
  readonly hasHead?: boolean | undefined;
  readonly skip?: number | undefined;
}

/** Finds the table. Throws if there is none. */
export function sheetOf(lines: () => Iterable<Line>, { hasHead: headChoice, skip }: StartChoices): Sheet {
  const sample = sampleOf(lines(), skip ?? 0);
  const start = headChoice === false || skip !== undefined ? 0 : tableStart(sample);
  if (sample[start] === undefined) throw new FileFault("This file is empty.");
  const { number: firstNumber, fields: first } = sample[start];
  const hasHead = headChoice ?? isHead(first);
  // A space after each separator of the head is no part of the values either.
  const isSpaced = first.length > 1 && first.slice(1).every((text) => text.startsWith(" "));
  const skipped = sample.slice(0, start).map(shown);
  const mayHaveFooter = headChoice !== false && sample.length > 2;

  function rowOf({ number, fields }: Line): Line | null {
    if (hasHead && fields.length > first.length && fields.slice(first.length).some(isFilled))
      throw new FileFault(
        `Line ${number} has ${fields.length} values for ${first.length} columns. Choose another separator, or put values that contain it in quotes.`,
      );
    // Joined files repeat their head.
    const mayBeHead = hasHead && (number === firstNumber || (first.length > 1 && textIn(fields[0]) === first[0]));
    if (mayBeHead && fields.map(textIn).join() === first.join()) return null;
    return {
      number,
      fields: isSpaced ? fields.map((field) => (typeof field === "string" ? field.trim() : field)) : fields,
    };
  }

  return {
    heads: hasHead ? first.map((text) => text.replace(/\s+/g, " ").replaceAll("\0", "").trim()) : [],
    hasHead,
    skipped,
    *rows() {
      let footer: Line | null = null;
      for (const line of lines()) {
        if (line.number < firstNumber || !line.fields.some(isFilled)) {
          yield null;
          continue;
        }
        if (footer !== null) yield rowOf(footer);
        footer = mayHaveFooter && isFooter(line.fields) ? line : null;
        if (footer === null) yield rowOf(line);
      }
      if (footer !== null) skipped[start] = shown(footer);
    },
  };
}
