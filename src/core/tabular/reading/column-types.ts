/** The types of a file's columns, guessed from their texts. */
import { DateTally } from "./dates.ts";
import type { Field } from "./lines.ts";
import { Warnings } from "./warnings.ts";

/** The types that a column may get. */
export const columnTypes = ["INTEGER", "REAL", "TEXT"] as const;
export type ColumnType = (typeof columnTypes)[number];

export type DecimalMark = "." | ",";

/** Words that stand for a missing number. Among texts they stay: NA is also Namibia. */
const missing = /^(?:|null|none|nan|n\/?a|#n\/a|\\N|[-–—])$/i;

const patterns = {
  ".": /^[-−]?(?:(?:0|[1-9]\d*|[1-9]\d{0,2}(?:[,'’ \u00a0\u202f]\d{3})+)(?:\.\d+)?|\.\d+)(?:[eE][+-]\d+|(?<=\.\d+)[eE]\d+)?$/,
  ",": /^[-−]?(?:0|[1-9]\d*|[1-9]\d{0,2}(?:[.'’ \u00a0\u202f]\d{3})+)(?:,\d+)?(?:[eE][+-]\d+)?$/,
};

const withUnit = /^ ?-?(?:\p{Sc} ?-?\d[\d.,]{0,20}|\d[\d.,]{0,20}\s?[\p{Sc}%]) ?$/u;

const shortInteger = /^(?:0|-?[1-9]\d{0,17})$/;

/** Returns a number as SQL writes it, or null if the text is none. Codes like `0123` and `+4930` are none. */
export function numberIn(text: string, mark: DecimalMark): string | null {
  if (shortInteger.test(text)) return text;
  const trimmed = text.trim();
  if (!patterns[mark].test(trimmed)) return null;
  return trimmed
    .replace("−", "-")
    .replace(mark === "." ? /[^\d.eE+-]/g : /[^\d,eE+-]/g, "")
    .replace(",", ".");
}

/** Returns an amount such as `-$1.50` or `5 %` without its unit, and other texts as they are. */
export const withoutUnit = (text: string): string => (withUnit.test(text) ? text.replace(/[\p{Sc}%\s]/gu, "") : text);

/** Returns whether a text has a currency sign. Its number is its value, whereas `5%` may be meant as 5 or as 0.05. */
export const isMoney = (text: string): boolean => /\p{Sc}/u.test(text);

export const isMissing = (text: string): boolean => missing.test(text.trim());

/** Returns the type of a number in SQL. An integer beyond 64 bits is text, since a REAL would lose its digits. */
export function typeOfNumber(number: string): ColumnType {
  if (!/^-?\d+$/.test(number)) return "REAL";
  const fits = number.length <= 18 || (number.length <= 20 && BigInt.asIntN(64, BigInt(number)) === BigInt(number));
  return fits ? "INTEGER" : "TEXT";
}

/** Values of a text column that are searched for numbers. */
const textsCheckedMax = 1000;

/** The values of a column so far, read with one decimal mark. */
class NumberTally {
  readonly #mark: DecimalMark;
  #type: ColumnType | null = null;
  #count = 0;
  #others = 0;
  #outlier: string | null = null;
  /** The first integer whose digits a REAL would change. */
  #long: string | null = null;

  constructor(mark: DecimalMark) {
    this.#mark = mark;
  }

  add(text: string): void {
    if (this.#type === "TEXT" && this.#count > textsCheckedMax) return;
    this.#count++;
    const number = numberIn(text, this.#mark);
    this.widen(number === null ? "TEXT" : typeOfNumber(number), number ?? text);
    if (number !== null) return;
    this.#others++;
    if (!/^\s*\+?\d+\s*$/.test(text)) this.#outlier ??= text;
  }

  widen(type: ColumnType, text: string): void {
    if (type === "INTEGER" && text.length > 15 && String(Number(text)) !== text) this.#long ??= text;
    if (this.#type === null || this.#type === "INTEGER" || type === "TEXT") this.#type = type;
  }

  /** The narrowest type that keeps all values. */
  get type(): ColumnType {
    return this.#type === "REAL" && this.#long !== null ? "TEXT" : (this.#type ?? "TEXT");
  }

  /** The first value that keeps a column of mostly numbers from being one of numbers. Codes don't count. */
  get outlier(): string | null {
    if (this.#type === "REAL") return this.#long;
    return this.#others * 2 < this.#count ? this.#outlier : null;
  }
}

/** The values of a column so far. Its memory does not grow with them. */
export class ColumnTally {
  readonly numbers = { ".": new NumberTally("."), ",": new NumberTally(",") };
  readonly dates = new DateTally();
  readonly warnings = new Warnings();
  isEmpty = true;
  /** The first value with a point or a comma. */
  marked: string | null = null;
  /** The first value, if all are numbers with a currency or a percent sign. Null: the column has no value yet. */
  amount: string | false | null = null;
  readonly #amounts = { ".": new NumberTally("."), ",": new NumberTally(",") };

  add(field: Field): void {
    if (typeof field !== "string") {
      this.isEmpty &&= field.text.trim() === "";
      if (field.type === null || (field.raw !== undefined && isMissing(field.text))) return;
      for (const tally of [this.numbers["."], this.numbers[","]]) tally.widen(field.type, field.text);
      return;
    }
    this.isEmpty &&= field.trim() === "";
    if (isMissing(field)) return;
    this.numbers["."].add(field);
    this.numbers[","].add(field);
    this.dates.add(field);
    if (this.amount !== false) this.amount = withUnit.test(field) && (this.amount ?? field.trim());
    if (this.amount) for (const tally of Object.values(this.#amounts)) tally.add(withoutUnit(field));
    if (this.marked === null && /[.,]/.test(field)) this.marked = field.trim();
  }

  /** Returns whether all values are numbers with this mark, or all are amounts. */
  suits(mark: DecimalMark): boolean {
    return (this.amount ? this.#amounts : this.numbers)[mark].type !== "TEXT";
  }
}

/** Keys that are kept to find a double one. Longer columns must ascend. */
const keysMax = 100_000;

/** Tells whether all values of a column are distinct integers. */
export class KeyTally {
  readonly #seen = new Set<number>();
  #highest = Number.NEGATIVE_INFINITY;
  isKey = true;

  add(text: string): void {
    if (!this.isKey) return;
    const key = shortInteger.test(text.trim()) ? Number(text) : Number.NaN;
    const hasRoom = this.#seen.size < keysMax;
    this.isKey = key > this.#highest || (hasRoom && !Number.isNaN(key) && !this.#seen.has(key));
    this.#highest = Math.max(this.#highest, key);
    if (hasRoom) this.#seen.add(key);
  }
}

export interface MarkGuess {
  readonly mark: DecimalMark;
  /** A value such as `1.234` that the other mark reads otherwise, if nothing in the file decides between them. */
  readonly doubt: string | null;
}

/** Returns the decimal mark with which more columns are numbers, or else `usual`. */
export function guessMark(columns: readonly ColumnTally[], usual: DecimalMark): MarkGuess {
  const [points = [], commas = []] = ([".", ","] as const).map((mark) =>
    columns.filter((column) => column.suits(mark)),
  );
  if (points.length !== commas.length) return { mark: points.length > commas.length ? "." : ",", doubt: null };
  return {
    mark: usual,
    doubt: (usual === "." ? points : commas).find(({ marked }) => marked !== null)?.marked ?? null,
  };
}
