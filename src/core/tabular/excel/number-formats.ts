/** Number formats, which tell whether a number is a date, a time, a duration or a code. */

/** A section of a format, such as `[<0][Red]-[h]:mm`. */
export interface Section {
  /** `literal`: the section shows no part of its number. */
  readonly kind: "number" | "code" | "date" | "time" | "duration" | "literal";
  readonly showsFraction: boolean;
  /** The texts before, between and after the digits of a code. */
  readonly gaps: readonly string[];
  matches(value: number): boolean;
}

export type Format = readonly Section[];

/** Excel allows 255 characters. */
const codeLengthMax = 1000;
const tokens = /"[^"]*"?|\[[^\]]*\]?|[\\_*].|./gs;

function sectionOf(parts: readonly string[], usual: (value: number) => boolean): Section {
  const signs = parts.filter((part) => part.length === 1).join("");
  const bare = signs.replace(/(?<=s|^|:)[.,]0+/i, (fraction) => (/s/i.test(parts.join("")) ? "" : fraction));
  const [, operator, limit] = parts.map((part) => /^\[([<>=]+)(.+)\]$/.exec(part)).find(Boolean) ?? [];
  const compares = (value: number): boolean =>
    operator?.includes("<=>"[Math.sign(value - Number(limit)) + 1] ?? "") === true;
  const gaps = [""];
  for (const part of parts)
    if (part === "0" || part === "#") gaps.push("");
    else if (!/^[[_*]/.test(part)) gaps[gaps.length - 1] += part.replace(/^["\\]|(?<=^".*)"$/gs, "");
  const kinds = [
    ["duration", parts.some((part) => /^\[(?:h+|m+|s+)\]$/i.test(part))],
    ["code", /^[^0#]*0[^0#]*[0#]/.test(bare) && !/[.,%?e/]/i.test(bare)],
    ["number", /[0#?]|general|standard|estándar/i.test(bare)],
    ["date", /[yd]|mmm|aaa|bb|^\W*g*e+\W*m*\W*$/i.test(bare) || /^[^hs]*m[^hs]*$/i.test(bare)],
    ["time", /[hs]/i.test(bare)],
  ] as const;
  const kind = kinds.find(([, applies]) => applies)?.[0] ?? "literal";
  return { kind, showsFraction: bare !== signs, gaps, matches: operator === undefined ? usual : compares };
}

/** Parses a format code. Without conditions, its sections are for positive numbers, negative ones, zero and text. */
export function formatOf(code: string): Format {
  const sections: string[][] = [[]];
  for (const token of code.slice(0, codeLengthMax).match(tokens) ?? [])
    if (token === ";") sections.push([]);
    else sections.at(-1)?.push(token);
  const usual = [(value: number) => value > 0, (value: number) => value < 0 || sections.length === 2];
  return sections.slice(0, 3).map((parts, at) => sectionOf(parts, usual[at] ?? (() => true)));
}

const builtIn = [
  // The IDs from 27 are East Asian, and those from 71 are Thai.
  ["h:mm", [18, 19, 20, 21, 32, 33, 45, 75, 76, 78]],
  ["mm:ss.0", [47, 80]],
  ["[h]:mm", [46, 79]],
  [
    "d",
    [14, 15, 16, 17, 22, 27, 28, 29, 30, 31, 34, 35, 36, 50, 51, 52, 53, 54, 55, 56, 57, 58, 71, 72, 73, 74, 77, 81],
  ],
] as const;

/** The formats of dates and times that a workbook may use without defining them, by their IDs. */
export const builtInFormats: ReadonlyMap<number, Format> = new Map(
  builtIn.flatMap(([code, ids]) => ids.map((id) => [id, formatOf(code)] as const)),
);

/** Returns the section for a number. One that only shows a text such as `-` leaves the meaning to the others. */
export function sectionFor(format: Format, value: number): Section | undefined {
  const section = format.find(({ matches }) => matches(value));
  return section?.kind === "literal" || section === undefined ? format.find(({ kind }) => kind !== "literal") : section;
}
