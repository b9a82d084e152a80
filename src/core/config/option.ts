import { done, formatGoDuration, type Outcome } from "../base/mod.ts";
import { parseGoBool, parseGoDurationValue, parseGoInt, parseGoUint, type ValueError } from "./go-value.ts";

/** Go's flag types. Durations are nanoseconds. */
export type OptionType = "bool" | "string" | "int" | "uint" | "duration";

/** Optional properties of a flag. */
export interface OptionDetails {
  /** Reason why this version refuses other values than the default, as the end of a sentence. */
  readonly missing?: string;
  /** Another value that has no effect, so that it is not refused. */
  readonly withoutEffect?: boolean | bigint;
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
  parse(text: string): Outcome<T, ValueError>;
}

export type AnyOption = Option<boolean> | Option<string> | Option<bigint>;
/** Flags by name. */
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
  initialText: initial,
  ...details,
});

const wholeNumber =
  (type: "int" | "uint", parse: Option<bigint>["parse"]) =>
  (initial: bigint, placeholder: string, sentence: string, details: OptionDetails = {}): Option<bigint> => ({
    type,
    initial,
    placeholder,
    sentence,
    parse,
    initialText: String(initial),
    ...details,
  });

export const int = wholeNumber("int", parseGoInt);
export const uint = wholeNumber("uint", parseGoUint);

export const duration = (initialNs: bigint, sentence: string, details: OptionDetails = {}): Option<bigint> => ({
  type: "duration",
  initial: initialNs,
  placeholder: "DURATION",
  sentence,
  parse: parseGoDurationValue,
  initialText: formatGoDuration(initialNs),
  ...details,
});
