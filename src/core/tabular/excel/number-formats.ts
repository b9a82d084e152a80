/** Number formats, which tell whether a number is a date, a time, a duration or a code. */

/** A section of a format, such as `[<0][Red]-[h]:mm`. It applies to the numbers that compare to `limit` as `operator` says. */
export interface Section {
  /** `literal`: the section shows no part of its number. */
  readonly kind: "number" | "code" | "date" | "time" | "duration" | "literal";
  readonly operator: string;
  readonly limit: number;
  readonly showsFraction: boolean;
  /** The texts before, between and after the digits of a code. */
  readonly gaps: readonly string[];
}

export type Format = readonly Section[];

/** Excel's limit. */
const codeLengthMax = 255;
/** Quoted text, a part in brackets, a character that is escaped or used as padding, or a single character. */
const tokens = /"[^"]*"?|\[[^\]]*\]?|[\\_*].|./gs;

function gapsOf(parts: readonly string[]): readonly string[] {
  const gaps: string[][] = [[]];
  for (const part of parts)
    if (part === "0" || part === "#") gaps.push([]);
    else if (!/^[[_*]/.test(part)) gaps.at(-1)?.push(part.startsWith('"') ? part.slice(1, -1) : part.slice(-1));
  return gaps.map((texts) => texts.join(""));
}

function sectionOf(parts: readonly string[], usualOperator: string): Section {
  const isElapsed = parts.some((part) => /^\[(?:h+|m+|s+)\]$/i.test(part));
  const symbols = parts.filter((part) => part.length === 1).join("");
  // The zeros in `ss.00` are a fraction of a second, and don't make the format one of numbers.
  const bare = symbols.replace(isElapsed ? /[.,]0+/ : /(?<=s)[.,]0+/i, "");
  const [, operator = usualOperator, limit = 0] =
    parts.map((part) => /^\[([<>=]+)(.+)\]$/.exec(part)).find(Boolean) ?? [];
  const kinds = [
    ["duration", isElapsed],
    ["code", /^[^0#]*0[^0#]*[0#]/.test(bare) && !/[.,%?e/]/i.test(bare)],
    ["number", /[0#?]|general|standard|estándar/i.test(bare)],
    ["time", /[hs]/i.test(bare) && !/[yd]|mmm/i.test(bare)],
    // East Asian formats have `aaa` for the weekday, and `e` or `bb` for the year.
    ["date", /[ymd]|aaa|bb|^\W*g*e+\W*$/i.test(bare)],
  ] as const;
  const kind = kinds.find(([, applies]) => applies)?.[0] ?? "literal";
  return {
    kind,
    operator,
    limit: Number(limit),
    showsFraction: bare !== symbols,
    gaps: kind === "code" ? gapsOf(parts) : [],
  };
}

/** Parses a format code. Without conditions, its sections are for positive numbers, negative ones, zero and text. */
export function formatOf(code: string): Format {
  const sections: string[][] = [[]];
  for (const token of code.slice(0, codeLengthMax).match(tokens) ?? [])
    if (token === ";") sections.push([]);
    else sections.at(-1)?.push(token);
  const operators = sections.length === 2 ? [">=", "<=>"] : [">", "<", "<=>"];
  return sections.slice(0, 3).map((parts, at) => sectionOf(parts, operators[at] ?? ""));
}

/** The IDs from 27 are East Asian, and those from 71 are Thai. */
const builtIn = {
  "h:mm": [18, 19, 20, 21, 32, 33, 45, 75, 76, 78],
  "mm:ss.0": [47, 80],
  "[h]:mm": [46, 79],
  d: [14, 15, 16, 17, 22, 27, 28, 29, 30, 31, 34, 35, 36, 50, 51, 52, 53, 54, 55, 56, 57, 58, 71, 72, 73, 74, 77, 81],
};

/** The formats of dates and times that a workbook may use without defining them, by their IDs. */
export const builtInFormats: ReadonlyMap<number, Format> = new Map(
  Object.entries(builtIn).flatMap(([code, ids]) => ids.map((id) => [id, formatOf(code)] as const)),
);

/** Returns the section for a number. One that only shows a text such as `-` leaves the meaning to the others. */
export function sectionFor(format: Format, value: number): Section | undefined {
  const own = format.find(({ operator, limit }) => operator.includes(value < limit ? "<" : value > limit ? ">" : "="));
  return own === undefined || own.kind === "literal" ? format.find(({ kind }) => kind !== "literal") : own;
}
