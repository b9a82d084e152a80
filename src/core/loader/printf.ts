import { joinBytes } from "../base/mod.ts";
import type { Heap } from "../sql/sqlite/mod.ts";

/** A number's digits without the decimal point, and the decimal exponent of the first digit. */
interface Digits {
  readonly digits: string;
  readonly exponent: number;
}

function digitsOf(value: number, count: number): Digits {
  const [mantissa = "", exponent] = value.toExponential(count - 1).split("e");
  return { digits: mantissa.replace(".", ""), exponent: Number(exponent) };
}

function scientific(value: number, places: number, significant: number): string {
  const { digits, exponent } = digitsOf(value, Math.min(places + 1, significant));
  const all = digits.padEnd(places + 1, "0");
  const power = `${exponent < 0 ? "-" : "+"}${String(Math.abs(exponent)).padStart(2, "0")}`;
  return `${all.slice(0, 1)}${places > 0 ? `.${all.slice(1)}` : ""}e${power}`;
}

function positional(value: number, places: number, significant: number): string {
  // Round only once, to the displayed digits or the significant digits, whichever are fewer.
  const kept = places + 1 + digitsOf(value, significant).exponent;
  if (kept < 1) return value.toFixed(Math.min(places, 100)).padEnd(places > 0 ? places + 2 : 1, "0");
  const { digits, exponent } = digitsOf(value, Math.min(kept, significant));
  const point = Math.max(exponent, 0) + 1;
  const all = (exponent < 0 ? "0".repeat(-exponent) + digits : digits).padEnd(point + places, "0");
  return places > 0 ? `${all.slice(0, point)}.${all.slice(point, point + places)}` : all.slice(0, point);
}

/**
 * Formats a non-negative number as SQLite's printf does for `%f`, `%e` or `%g`. Digits after the first `significant` ones are zeros, and
 * `trims` removes trailing zeros.
 */
function decimal(value: number, kind: "f" | "e" | "g", precision: number, significant: number, trims: boolean): string {
  let [style, places] = [kind, precision];
  if (kind === "g") {
    const shown = Math.max(precision, 1);
    const { exponent } = digitsOf(value, Math.min(shown, significant));
    style = exponent < -4 || exponent >= shown ? "e" : "f";
    places = style === "e" ? shown - 1 : shown - 1 - exponent;
  }
  const text = (style === "e" ? scientific : positional)(value, places, significant);
  return trims ? text.replace(/(\.\d*?)0+(?=$|e)/, "$1").replace(/\.(?=$|e)/, "") : text;
}

/** The variadic arguments of a C function. Clang stores them in memory, each aligned to its size. */
class VariableArguments {
  readonly #heap: Heap;
  #at: number;

  constructor(heap: Heap, at: number) {
    this.#heap = heap;
    this.#at = at;
  }

  int(): number {
    this.#at += 4;
    return this.#heap.word(this.#at - 4);
  }

  long(): bigint {
    return this.#view().getBigInt64(0, true);
  }

  double(): number {
    return this.#view().getFloat64(0, true);
  }

  #view(): DataView {
    const at = (this.#at + 7) & -8;
    this.#at = at + 8;
    return new DataView(this.#heap.bytes.buffer, at, 8);
  }
}

const encoder = new TextEncoder();
const decoder = new TextDecoder("latin1");

/** A conversion: flags, width, precision, length, kind. */
const conversion = /%([-+ 0#!,]*)(\*|\d+)?(?:\.(\*|\d+)?)?(l*)(.)/gs;
/** Limit for widths and precisions, which come from the extension. */
const widthMax = 1_000_000;

interface Conversion {
  readonly flags: string;
  readonly width: number;
  /** Null if not specified. */
  readonly precision: number | null;
  readonly isLong: boolean;
  readonly kind: string;
}

const isContinuation = (byte: number): boolean => (byte & 0xc0) === 0x80;
const commas = (digits: string): string => digits.replace(/\B(?=(\d{3})+$)/g, ",");

function signOf(flags: string, isNegative: boolean): string {
  if (isNegative) return "-";
  return /[+ ]/.exec(flags)?.[0] ?? "";
}

function integer({ flags, width, precision, isLong, kind }: Conversion, given: VariableArguments): string {
  const read = isLong ? given.long() : BigInt(given.int());
  const isSigned = kind === "d" || kind === "i";
  const value = isSigned ? read : BigInt.asUintN(isLong ? 64 : 32, read);
  const sign = isSigned ? signOf(flags, value < 0n) : "";
  const radix = kind === "o" ? 8 : isSigned || kind === "u" ? 10 : 16;
  const digits = (value < 0n ? -value : value).toString(radix).padStart(precision ?? 0, "0");
  const filled = flags.includes("0") && !flags.includes("-") ? digits.padStart(width - sign.length, "0") : digits;
  const prefix = flags.includes("#") && value !== 0n ? { 8: "0", 10: "", 16: "0x" }[radix] : "";
  const text = `${sign}${prefix}${radix === 10 && flags.includes(",") ? commas(filled) : filled}`;
  return kind === "X" ? text.toUpperCase() : text;
}

function real({ flags, width, precision, kind }: Conversion, value: number): string {
  if (!Number.isFinite(value)) return Number.isNaN(value) ? "NaN" : `${signOf(flags, value < 0)}Inf`;
  const lower = kind.toLowerCase();
  const style = lower === "f" || lower === "e" ? lower : "g";
  const isAlternate = flags.includes("!");
  const trims = style === "g" ? !flags.includes("#") : isAlternate;
  let text = decimal(Math.abs(value), style, precision ?? 6, isAlternate ? 18 : 16, trims);
  if (/[!#]/.test(flags) && !text.includes(".")) text = text.replace(/(?=e|$)/, trims ? ".0" : ".");
  if (flags.includes(",") && !text.includes("e")) text = text.replace(/^\d+/, commas);
  const sign = signOf(flags, value < 0);
  if (flags.includes("0") && !flags.includes("-")) text = text.padStart(width - sign.length, "0");
  return sign + (kind === lower ? text : text.toUpperCase());
}

/** Returns the first `count` bytes, or characters after the flag `!`. */
function cut(bytes: Uint8Array, count: number, byCharacters: boolean): Uint8Array {
  if (!byCharacters) return bytes.subarray(0, count);
  let [end, left] = [0, count];
  for (; end < bytes.length; end += 1) {
    if (isContinuation(bytes[end] ?? 0)) continue;
    if (left === 0) break;
    left -= 1;
  }
  return bytes.subarray(0, end);
}

/** Escapes quotes for SQL by doubling them: `%q` and `%Q` for strings, `%w` for identifiers. */
function quoted(bytes: Uint8Array, kind: string): Uint8Array {
  const quote = kind === "w" ? 0x22 : 0x27;
  const doubled = Array.from(bytes, (byte) => (byte === quote ? [byte, byte] : [byte])).flat();
  return Uint8Array.from(kind === "Q" ? [quote, ...doubled, quote] : doubled);
}

function text(heap: Heap, { flags, precision, kind }: Conversion, pointer: number): Uint8Array {
  const isPlain = kind === "s" || kind === "z";
  if (pointer === 0) return encoder.encode(isPlain ? "" : kind === "Q" ? "NULL" : "(NULL)");
  const all = heap.text(pointer);
  const bytes = (precision === null ? all : cut(all, precision, flags.includes("!"))).slice();
  return isPlain ? bytes : quoted(bytes, kind);
}

function character({ precision }: Conversion, code: number): Uint8Array {
  return encoder.encode(String.fromCodePoint(Math.min(code >>> 0, 0x10_ffff)).repeat(Math.max(1, precision ?? 1)));
}

/** Formats like SQLite's printf, with the format and its arguments in WASM memory. As in SQLite, an unknown conversion ends the output. */
export function printed(heap: Heap, format: number, from: number): Uint8Array {
  const source = heap.text(format).slice();
  const given = new VariableArguments(heap, from);
  const sizeOf = (size: string | undefined): number =>
    Math.max(-widthMax, Math.min(widthMax, size === "*" ? given.int() : Number(size ?? 0)));
  const parts: Uint8Array[] = [];
  let at = 0;
  for (const found of decoder.decode(source).matchAll(conversion)) {
    const [whole, flags = "", width, precision, longs = "", kind = ""] = found;
    parts.push(source.subarray(at, found.index));
    at = found.index + whole.length;
    const wide = sizeOf(width);
    const one: Conversion = {
      flags: wide < 0 ? `${flags}-` : flags,
      width: Math.abs(wide),
      precision: whole.includes(".") ? Math.abs(sizeOf(precision)) : null,
      isLong: longs.length > 1,
      kind,
    };
    let bytes: Uint8Array;
    if (kind === "%") bytes = encoder.encode("%");
    else if ("diuxXop".includes(kind)) bytes = encoder.encode(integer(one, given));
    else if ("feEgG".includes(kind)) bytes = encoder.encode(real(one, given.double()));
    else if (kind === "c") bytes = character(one, given.int());
    else if ("szqQw".includes(kind)) {
      const pointer = given.int();
      bytes = text(heap, one, pointer);
      if (kind === "z") heap.exports.sqlite3_free(pointer);
    } else return joinBytes(parts);
    const length = one.flags.includes("!") ? bytes.filter((byte) => !isContinuation(byte)).length : bytes.length;
    const spaces = new Uint8Array(Math.max(0, one.width - length)).fill(0x20);
    parts.push(...(one.flags.includes("-") ? [bytes, spaces] : [spaces, bytes]));
  }
  return joinBytes([...parts, source.subarray(at)]);
}
