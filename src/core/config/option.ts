import { done, failed, formatGoDuration, type Outcome, parseGoDuration } from "../base/mod.ts";

/** Errors in the words of Go's `flag` package. */
type ValueError = "parse error" | "value out of range";

const trueTexts = new Set(["1", "t", "T", "true", "TRUE", "True"]);
const falseTexts = new Set(["0", "f", "F", "false", "FALSE", "False"]);
const uintLimit = 2n ** 64n;
const intLimit = 2n ** 63n;

/** Parses `1 t T true TRUE True` and their opposites. */
export function parseGoBool(text: string): Outcome<boolean, ValueError> {
  if (trueTexts.has(text)) return done(true);
  return falseTexts.has(text) ? done(false) : failed("parse error");
}

/**
 * Parses an unsigned 64-bit number. It may have a prefix for its base (`0x`, `0b`, `0o`, `0`) and `_` between digits.
 */
export function parseGoUint(text: string): Outcome<bigint, ValueError> {
  const prefix = /^0[xXbBoO]/.exec(text)?.[0] ?? (/^0[0-9_]/.test(text) ? "0" : "");
  const base = BigInt({ "": 10, "0x": 16, "0b": 2, "0o": 8, "0": 8 }[prefix.toLowerCase()] ?? 10);
  const digits = text.slice(prefix.length);
  // Go stops reading at the first digit that is out of range, so it ignores errors after that.
  let value = 0n;
  for (const char of digits) {
    if (char === "_") continue;
    const digit = /^[0-9a-fA-F]$/.test(char) ? BigInt(Number.parseInt(char, 16)) : base;
    if (digit >= base) return failed("parse error");
    value = value * base + digit;
    if (value >= uintLimit) return failed("value out of range");
  }
  const grouped = prefix === "" ? /^[^_]+(?:_[^_]+)*$/ : /^(?:_?[^_]+)+$/;
  return grouped.test(digits) ? done(value) : failed("parse error");
}

/** Parses a signed 64-bit number: an optional sign and an unsigned number. */
export function parseGoInt(text: string): Outcome<bigint, ValueError> {
  const negative = text.startsWith("-");
  const magnitude = parseGoUint(negative || text.startsWith("+") ? text.slice(1) : text);
  if (!magnitude.ok) return magnitude;
  const inRange = magnitude.value < intLimit || (negative && magnitude.value === intLimit);
  return inRange ? done(negative ? -magnitude.value : magnitude.value) : failed("value out of range");
}

/** Parses a number of bytes, which may have a unit. `kB` to `TB` are powers of 1,000, and `KiB`, `Ki` and `K` to `T` powers of 1,024. */
export function parseSize(text: string): Outcome<bigint, ValueError> {
  const [, whole, fraction = "", prefix, suffix = ""] = /^(\d+)(?:\.(\d+))? ?(?:b|([kmgt])(b|ib?)?)$/i.exec(text) ?? [];
  if (whole === undefined) return parseGoUint(text);
  const power = BigInt(" kmgt".indexOf(prefix?.toLowerCase() ?? " "));
  const unit = (suffix.toLowerCase() === "b" ? 1000n : 1024n) ** power;
  const size = (BigInt(whole + fraction) * unit) / 10n ** BigInt(fraction.length);
  return size < uintLimit ? done(size) : failed("value out of range");
}

/** Parses a duration into nanoseconds. As in Go, the error is always "parse error". */
export function parseGoDurationValue(text: string): Outcome<bigint, ValueError> {
  const parsed = parseGoDuration(text);
  return parsed.ok ? parsed : failed("parse error");
}

/** Go's flag types. Durations are nanoseconds. */
type OptionType = "bool" | "string" | "int" | "uint" | "duration";

interface OptionDetails {
  /** Why the flag is accepted but has no effect, as the end of a sentence. */
  readonly withoutEffect?: string;
  /** All values that the flag can have. Absent: too many to list. */
  readonly choices?: readonly string[];
  /** Whether the flag is quolite's own and not one of rqlite's. */
  readonly ours?: boolean;
}

/** One flag whose values are of type T. */
export interface Option<T extends boolean | string | bigint> extends OptionDetails {
  readonly type: OptionType;
  readonly initial: T;
  /** Placeholder for the value in `-help`: `HOST:PORT`, `FILE`. Null for a bool. */
  readonly placeholder: string | null;
  /** Description in one sentence. */
  readonly sentence: string;
  /** The default as it would be written; empty: none. */
  readonly initialText: string;
  /** A default in bytes with a unit, such as `8GiB`. Absent if no unit divides it. */
  readonly initialSize?: string;
  /** The values that `parse` accepts, for error messages. */
  readonly expected: string;
  parse(text: string): Outcome<T, ValueError>;
}

export type AnyOption = Option<boolean> | Option<string> | Option<bigint>;
export type Options = Readonly<Record<string, AnyOption>>;
type ValueOf<O> = O extends Option<infer T> ? T : never;
/** The value of each flag: the last one given, or the default. */
export type ValuesOf<Table extends Options> = { readonly [Name in keyof Table]: ValueOf<Table[Name]> };

export const bool = (initial: boolean, sentence: string, details: OptionDetails = {}): Option<boolean> => ({
  type: "bool",
  initial,
  placeholder: null,
  sentence,
  parse: parseGoBool,
  expected: "true or false",
  initialText: initial ? "true" : "",
  ...details,
});

export const string = (
  initial: string,
  placeholder: string,
  sentence: string,
  details: OptionDetails = {},
): Option<string> => ({
  type: "string",
  initial,
  placeholder,
  sentence,
  parse: done,
  expected: "any text",
  initialText: initial,
  ...details,
});

const wholeNumber =
  (type: "int" | "uint", parse: Option<bigint>["parse"], expected: string) =>
  (initial: bigint, placeholder: string, sentence: string, details: OptionDetails = {}): Option<bigint> => ({
    type,
    initial,
    placeholder,
    sentence,
    parse,
    expected,
    initialText: String(initial),
    ...details,
  });

export const int = wholeNumber("int", parseGoInt, "a whole number");
export const uint = wholeNumber("uint", parseGoUint, "a whole number that is not negative");

const sizeUnits = [
  ["GiB", 2n ** 30n],
  ["MiB", 2n ** 20n],
  ["KiB", 2n ** 10n],
] as const;

export function size(initialBytes: bigint, sentence: string, details: OptionDetails = {}): Option<bigint> {
  const create = wholeNumber("uint", parseSize, "a size such as 4096, 512MiB or 1.5GB");
  const option = create(initialBytes, "BYTES", sentence, details);
  const unit = sizeUnits.find(([, bytes]) => initialBytes > 0n && initialBytes % bytes === 0n);
  return unit === undefined ? option : { ...option, initialSize: `${initialBytes / unit[1]}${unit[0]}` };
}

export const duration = (initialNs: bigint, sentence: string, details: OptionDetails = {}): Option<bigint> => ({
  type: "duration",
  initial: initialNs,
  placeholder: "DURATION",
  sentence,
  parse: parseGoDurationValue,
  expected: "a duration with the unit ms, s, m or h, such as 30s, 1h30m or 168h for 7 days",
  initialText: formatGoDuration(initialNs),
  ...details,
});
