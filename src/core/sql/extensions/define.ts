import {
  type FunctionContext,
  type SqlArgument,
  type SqlFunction,
  type SqlResult,
  StorageClass,
} from "../sqlite/mod.ts";

/** Maximum string length in UTF-16 units, needed because JavaScript strings are not covered by `-sql-memory-max`. */
const textLengthMax = 8 * 1024 * 1024;

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

type Call = (values: readonly SqlArgument[], context: FunctionContext) => SqlResult;

interface Details {
  /** Default: true. */
  readonly isDeterministic?: boolean;
  /** Whether NULLs are passed on. By default the result is NULL if an argument is. */
  readonly takesNull?: boolean;
}

export const isNull = ({ type }: SqlArgument): boolean => type === StorageClass.null;

/** Returns one function for each name and number of arguments. `names` are separated by spaces; null: any number. */
export function define(
  names: string,
  parameters: readonly (number | null)[],
  call: Call,
  { isDeterministic = true, takesNull = false }: Details = {},
): readonly SqlFunction[] {
  const checked: Call = takesNull ? call : (values, context) => (values.some(isNull) ? null : call(values, context));
  return names
    .split(" ")
    .flatMap((name) => parameters.map((count) => ({ name, parameters: count, isDeterministic, call: checked })));
}

/** Returns an argument as text, or `absent` if it was not given. */
export function textAt(values: readonly SqlArgument[], at: number, absent = ""): string {
  const value = values[at];
  if (value === undefined) return absent;
  const { bytes } = value;
  checkLength(bytes.length);
  return decoder.decode(bytes);
}

/** Returns an argument as a whole number, or `absent` if it was not given. `name` is for the error. */
export function integerAt(values: readonly SqlArgument[], at: number, name: string, absent = 0): number {
  const value = values[at];
  if (value === undefined) return absent;
  if (value.type !== StorageClass.integer) throw new Error(`${name} must be an integer`);
  return value.number;
}

/** Throws if a string of this many UTF-16 units would be too long. */
export function checkLength(length: number): void {
  if (length > textLengthMax) throw new Error(`texts have a limit of ${textLengthMax / 2 ** 20} MiB`);
}

/** A string builder that enforces the length limit. */
export class LimitedText {
  #text = "";
  #parts = 0;

  get text(): string {
    return this.#text;
  }

  /** Appends a part. Even an empty part counts, so that a loop of appends always ends. */
  add(part: string): void {
    this.#parts += 1;
    checkLength(this.#text.length + part.length + this.#parts);
    this.#text += part;
  }
}
