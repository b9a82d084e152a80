import type { SqlArgument, SqlFunction, SqlResult } from "../sqlite/mod.ts";
import { checkLength, define, integerAt, isNull, LimitedText, textAt } from "./define.ts";

// Positions and lengths count characters (code points). Most texts have one UTF-16 unit for each, and need no list.

const surrogate = /[\ud800-\udfff]/;

const lengthOf = (text: string): number => (surrogate.test(text) ? Array.from(text).length : text.length);

/** Does what `slice` does, by characters. */
const slice = (text: string, from: number, to?: number): string =>
  surrogate.test(text) ? Array.from(text).slice(from, to).join("") : text.slice(from, to);

/** Converts a UTF-16 offset to a 1-based character position, or -1 to 0. */
const position = (text: string, place: number): bigint => BigInt(place < 0 ? 0 : lengthOf(text.slice(0, place)) + 1);

/** Longest needle for the runtime's own search, which can take the product of both lengths and can't be interrupted. */
const nativeLengthMax = 16;

/** Yields the offsets at which the non-empty `other` occurs, in linear time (Knuth, Morris and Pratt). */
function* placesOf(text: string, other: string, mayOverlap = false): Generator<number, undefined> {
  const step = mayOverlap ? 1 : other.length;
  if (other.length <= nativeLengthMax) {
    for (let at = text.indexOf(other); at >= 0; at = text.indexOf(other, at + step)) yield at;
    return;
  }
  /** For each prefix of `other`, the length of the longest shorter prefix with which it ends. */
  const borders = new Int32Array(other.length + 1);
  const extend = (matched: number, unit: number): number => {
    let length = matched;
    while (length > 0 && other.charCodeAt(length) !== unit) length = borders[length] ?? 0;
    return other.charCodeAt(length) === unit ? length + 1 : 0;
  };
  for (let at = 1; at < other.length; at++) borders[at + 1] = extend(borders[at] ?? 0, other.charCodeAt(at));
  for (let at = 0, matched = 0; at < text.length; at++) {
    matched = extend(matched, text.charCodeAt(at));
    if (matched < other.length) continue;
    yield at + 1 - matched;
    matched = mayOverlap ? (borders[matched] ?? 0) : 0;
  }
}

const firstPlace = (text: string, other: string): number =>
  other.length <= nativeLengthMax ? text.indexOf(other) : (placesOf(text, other).next().value ?? -1);

function lastPlace(text: string, other: string): number {
  if (other.length <= nativeLengthMax) return text.lastIndexOf(other);
  let last = -1;
  for (const at of placesOf(text, other, true)) last = at;
  return last;
}

/** Positions begin with 1, and with -1 from the end. */
const zeroBased = (position: number): number => (position > 0 ? position - 1 : position);

function substring(values: readonly SqlArgument[]): string {
  const from = integerAt(values, 1, "the start") - 1;
  const length = integerAt(values, 2, "the length", Number.POSITIVE_INFINITY);
  if (length < 0) throw new Error("the length must not be negative");
  return slice(textAt(values, 0), Math.max(0, from), Math.max(0, from + length));
}

function right(values: readonly SqlArgument[]): string {
  const text = textAt(values, 0);
  const length = integerAt(values, 1, "the length");
  return slice(text, length < 0 ? -length : Math.max(0, lengthOf(text) - length));
}

function count(text: string, other: string): bigint {
  if (other === "") return 0n;
  let found = 0n;
  for (const _ of placesOf(text, other)) found += 1n;
  return found;
}

function part(values: readonly SqlArgument[]): string {
  const [text, separator] = [textAt(values, 0), textAt(values, 1)];
  const number = integerAt(values, 2, "the part");
  if (number === 0) throw new Error("parts begin with 1, or with -1 from the end");
  const ends = [...(separator === "" ? [] : placesOf(text, separator)), text.length];
  const at = number > 0 ? number - 1 : ends.length + number;
  const [previous = -separator.length, end] = [ends[at - 1], ends[at]];
  return end === undefined ? "" : text.slice(previous + separator.length, end);
}

function join(separator: string, values: readonly SqlArgument[]): string {
  const joined = new LimitedText();
  for (const [at, value] of values.filter((value) => !isNull(value)).entries()) {
    if (at > 0) joined.add(separator);
    joined.add(textAt([value], 0));
  }
  return joined.text;
}

/** Joins the values after the first one, which is the separator. */
function joinByFirst([separator, ...parts]: readonly SqlArgument[]): string | null {
  return separator === undefined || isNull(separator) ? null : join(textAt([separator], 0), parts);
}

function repeat(values: readonly SqlArgument[]): string {
  const text = textAt(values, 0);
  const times = Math.max(0, integerAt(values, 1, "the count"));
  checkLength(text.length * times);
  return text === "" ? "" : text.repeat(times);
}

function replace(values: readonly SqlArgument[]): string {
  const [text, old, replacement] = [textAt(values, 0), textAt(values, 1), textAt(values, 2)];
  const countMax = integerAt(values, 3, "the count", Number.POSITIVE_INFINITY);
  if (old === "") return text;
  const replaced = new LimitedText();
  let from = 0;
  let done = 0;
  for (const at of placesOf(text, old)) {
    if (done++ >= countMax) break;
    replaced.add(text.slice(from, at));
    replaced.add(replacement);
    from = at + old.length;
  }
  replaced.add(text.slice(from));
  return replaced.text;
}

function translate(values: readonly SqlArgument[]): string {
  const to = Array.from(textAt(values, 2));
  const table = new Map<string, string>();
  for (const [at, letter] of Array.from(textAt(values, 1)).entries())
    if (!table.has(letter)) table.set(letter, to[at] ?? "");
  return Array.from(textAt(values, 0), (letter) => table.get(letter) ?? letter).join("");
}

/** Removes the given characters, by default spaces, from the sides. */
function trim(values: readonly SqlArgument[], sides: { readonly start: boolean; readonly end: boolean }): string {
  const text = textAt(values, 0);
  const removed = new Set(textAt(values, 1, " "));
  let [from, to] = [0, text.length];
  const letterAt = (at: number): string => String.fromCodePoint(text.codePointAt(at) ?? 0);
  while (sides.start && from < to && removed.has(letterAt(from))) from += letterAt(from).length;
  while (sides.end && from < to) {
    const pair = to - from > 1 ? letterAt(to - 2) : "";
    const last = pair.length === 2 ? pair : letterAt(to - 1);
    if (!removed.has(last)) break;
    to -= last.length;
  }
  return text.slice(from, to);
}

/** Fills a text up to a length, or shortens it. */
function pad(values: readonly SqlArgument[], put: (text: string, filling: string) => string): string {
  const [text, fill] = [textAt(values, 0), textAt(values, 2, " ")];
  const length = Math.max(0, integerAt(values, 1, "the length"));
  checkLength(length);
  const missing = length - lengthOf(text);
  if (missing <= 0) return slice(text, 0, length);
  if (fill === "") return text;
  return put(text, slice(fill.repeat(Math.ceil(missing / lengthOf(fill))), 0, missing));
}

const title = (text: string): string =>
  text.toLowerCase().replace(/(^|\s)(\S)/gu, (_, before: string, first: string) => before + first.toUpperCase());

/** Defines a function of one text. */
const ofText = (names: string, call: (text: string) => SqlResult): readonly SqlFunction[] =>
  define(names, [1], (values) => call(textAt(values, 0)));

/** Defines a function of two texts. */
const ofTexts = (names: string, call: (text: string, other: string) => SqlResult): readonly SqlFunction[] =>
  define(names, [2], (values) => call(textAt(values, 0), textAt(values, 1)));

const withNull = { takesNull: true };

export const textFunctions: readonly SqlFunction[] = [
  ...define("text_substring", [2, 3], substring),
  ...define("text_slice", [2, 3], (values) => {
    const end = values.length === 3 ? zeroBased(integerAt(values, 2, "the end")) : undefined;
    return slice(textAt(values, 0), zeroBased(integerAt(values, 1, "the start")), end);
  }),
  ...define("text_left left", [2], (values) => slice(textAt(values, 0), 0, integerAt(values, 1, "the length"))),
  ...define("text_right right", [2], right),
  ...ofTexts("text_index strpos", (text, other) => position(text, firstPlace(text, other))),
  ...ofTexts("text_last_index", (text, other) => position(text, lastPlace(text, other))),
  ...ofTexts("text_contains", (text, other) => firstPlace(text, other) >= 0),
  ...ofTexts("text_has_prefix starts_with", (text, other) => text.startsWith(other)),
  ...ofTexts("text_has_suffix", (text, other) => text.endsWith(other)),
  ...ofTexts("text_count", count),
  ...define("text_split split_part", [3], part),
  ...define("text_concat", [null], (values) => join("", values), withNull),
  ...define("text_join", [null], joinByFirst, withNull),
  ...define("text_repeat repeat", [2], repeat),
  ...define("text_ltrim", [1, 2], (values) => trim(values, { start: true, end: false })),
  ...define("text_rtrim", [1, 2], (values) => trim(values, { start: false, end: true })),
  ...define("text_trim btrim", [1, 2], (values) => trim(values, { start: true, end: true })),
  ...define("text_lpad lpad", [2, 3], (values) => pad(values, (text, filling) => filling + text)),
  ...define("text_rpad rpad", [2, 3], (values) => pad(values, (text, filling) => text + filling)),
  ...ofText("text_upper", (text) => text.toUpperCase()),
  ...ofText("text_lower", (text) => text.toLowerCase()),
  ...ofText("text_title", title),
  ...define("text_replace", [3, 4], replace),
  ...define("text_translate translate", [3], translate),
  ...ofText("text_reverse reverse", (text) => Array.from(text).reverse().join("")),
  ...ofText("text_length char_length character_length", (text) => BigInt(lengthOf(text))),
  ...define("text_size", [1], ([value]) => BigInt(value?.bytes.length ?? 0)),
  ...define("text_bitsize bit_length", [1], ([value]) => BigInt((value?.bytes.length ?? 0) * 8)),
];
