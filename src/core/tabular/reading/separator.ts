/** Guesses the separator of a CSV file. */
import type { Separator } from "./csv.ts";
import { textLines } from "./decoding.ts";
import type { Work } from "./lines.ts";
import { commonest, isValue, type Texts } from "./table-start.ts";

/** Characters from which the separator is guessed. */
const sampleLength = 200_000;

/** Returns the first lines of a text that are not comments. If there are no others, comments are the rows. */
export function* sampleText(pieces: Iterable<string>): Work<string> {
  let [text, comments] = ["", ""];
  try {
    for (const [, line] of textLines(pieces, sampleLength)) {
      if (!line.startsWith("#")) text += line === "" ? "" : `${line}\n`;
      else if (comments.length < sampleLength) comments += `${line}\n`;
      if (text.length > sampleLength) break;
      yield;
    }
  } catch {
    // A very long line ends the sample.
  }
  return text || comments;
}

/** A value in quotes, between any two separators. */
const quotedValue = /(^ *|[,;\t|] *)"([^"]*(?:""[^"]*)*)"(?= *(?:[,;\t|]|$))/gm;

/** Returns the lines that are not empty, without the separators and line ends that stand in quotes. */
const unquotedLines = (text: string): readonly string[] =>
  text
    .replace(quotedValue, (_, before: string, value: string) => before + value.replace(/[,;\t|\n]/g, "'"))
    .split("\n")
    .filter((line) => /[^\s,;|]/.test(line));

/** Returns whether the commas below a head without any belong to the values, as in `1,5` and `Smith, Ann`. */
function isOneColumn([head = [], ...rows]: readonly Texts[]): boolean {
  const [first = []] = rows;
  const isProse = rows.every((row) => row.slice(1).every((text) => text.startsWith(" ")));
  const hasOwnHead = !first.some(isValue) && rows[1]?.some(isValue) === true;
  return head.length === 1 && (/^-?[\d.]+,\d+\s*$/.test(first.join()) || (isProse && !hasOwnHead));
}

/** Returns whether a line that was split at its commas has semicolons, and commas only between digits. */
const hasDecimalCommas = (line: Texts = []): boolean => /^(?!.*(?:\D,|,\D)).*;/.test(line.join());

/** Returns the separator that splits most lines evenly. Commas also stand in numbers and sentences, so they lose a tie. */
export function* guessSeparator(text: string): Work<Separator> {
  const fits = [];
  const unquoted = unquotedLines(text);
  for (const separator of ["\t", ";", ",", "|"]) {
    const lines = unquoted.map((line) => line.split(separator));
    yield;
    // Rows may lack their last values, so those with only one don't count below a header with more.
    const widths = lines.map(({ length }) => length);
    const [width, times] = commonest(widths[0] === 1 ? widths : widths.filter((own) => own > 1));
    const isInValues = separator === "," && (isOneColumn(lines) || hasDecimalCommas(lines[widths.indexOf(width)]));
    const fit = width < 2 || isInValues ? 0 : times;
    // A table at the end may be shorter than its preamble. It has a header, and values below it.
    const [endWidth] = commonest(lines.slice(-5).flatMap(({ length }) => (length > 1 ? length : [])));
    const end = lines.findLastIndex(({ length }) => length === endWidth) + 1;
    const table = lines.slice(lines.slice(0, end).findLastIndex(({ length }) => length !== endWidth) + 1, end);
    const [head = [], ...rows] = table;
    const isTable =
      rows.length > 1 && !head.some(isValue) && (endWidth > 2 || rows.slice(0, 2).every((row) => row.some(isValue)));
    // Counted from the end, because the separators agree least about the lines of a preamble.
    const rest = fit === 0 ? lines.length : lines.length - 1 - lines.findLastIndex(({ length }) => length === width);
    fits.push({ separator, fit, rest, tableLines: isTable && !isInValues ? table.length : 0 });
  }
  const best = fits.reduce((best, other) => (other.fit > best.fit ? other : best));
  // A single column gets a separator that leaves its values whole.
  if (fits.every(({ fit, tableLines }) => fit + tableLines === 0))
    return ["\t", "|", ";"].find((separator) => !text.includes(separator)) ?? ",";
  return (fits.find(({ tableLines }) => tableLines > best.tableLines && tableLines <= best.rest) ?? best).separator;
}
