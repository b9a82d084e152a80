/** Dates as people write them, and as SQLite sorts and computes them. */
import { Occurrences } from "./warnings.ts";

/** Day first or month first. */
export type DateOrder = "dmy" | "mdy";

const months = "january february march april may june july august september october november december".split(" ");
const iso = /^\d{4}-\d\d-\d\d(?:[T ]\d\d:\d\d[\d:.Z+-]*)?$/;
/** The usual forms in long exports: `31.01.2026` and `01/31/2026 14:05:00`. */
const padded = /^\d\d([./-])\d\d\1[1-9]\d{3}(?: (?:[01]\d|2[0-3]):[0-5]\d:[0-5]\d)?$/;
const withTime = /^(.{6,20}?)(?:,? ([01]?\d|2[0-3]):([0-5]\d)(?::([0-5]\d))?(?:\s?([ap])m)?)?$/i;
const shortYear = /^\s*\d\d?[./ -]\w+[./ -]\d\d\b|^\s*[a-z]+ \d\d?,? \d\d\b/i;

/** Accepts English names, their abbreviations, and the spellings Juni and Juli. Returns 0 for other words. */
const monthOf = (name = ""): number =>
  months.findIndex((month) => month.startsWith(name.toLowerCase().replace(/(?<=^ju.)i$/, ""))) + 1;
const twoDigits = (part: number | string): string => String(part).padStart(2, "0");
const dashed = Array.from({ length: 32 }, (_, part) => `-${twoDigits(part)}`);
const twoDigitsAt = (text: string, at: number): number =>
  (text.charCodeAt(at) - 0x30) * 10 + text.charCodeAt(at + 1) - 0x30;
/** Two digits are read as POSIX reads them, from 1969 to 2068. Excel reads them from 1930 to 2029, so the two differ about 30 to 68. */
const yearOf = (text = ""): number => Number(text) + (text.length !== 2 ? 0 : text < "69" ? 2000 : 1900);

/** Returns year, month and day. */
function partsOf(text: string, order: DateOrder): readonly number[] {
  const [, first = "", , second, third = ""] = /^(\d{1,4})([./-])(\d\d?)\2(\d{1,4})$/.exec(text) ?? [];
  if (first.length === 4 && third.length <= 2) return [first, second, third].map(Number);
  if (first !== "") return [yearOf(third), ...(order === "dmy" ? [second, first] : [first, second]).map(Number)];
  const named = /^(?:(\d\d?)[ -]([a-z]{3,9})|([a-z]{3,9}) (\d\d?),?)[ -](\d{4}|\d\d)$/i.exec(text);
  return named === null ? [] : [yearOf(named[5]), monthOf(named[2] ?? named[3]), Number(named[1] ?? named[4])];
}

/** Returns whether a text that matches `padded` is a date. `dayAt` is the place of its day. */
function isPaddedDate(text: string, dayAt: 0 | 3): boolean {
  const day = twoDigitsAt(text, dayAt);
  const month = twoDigitsAt(text, 3 - dayAt);
  if (day < 1 || month < 1 || month > 12) return false;
  return day <= 28 || new Date(Date.UTC(Number(text.slice(6, 10)), month - 1, day)).getUTCDate() === day;
}

/** Converts a text that matches `padded`, several times faster than the general way. */
function paddedDate(text: string, dayAt: 0 | 3): string | null {
  if (!isPaddedDate(text, dayAt)) return null;
  return `${text.slice(6, 10)}${dashed[twoDigitsAt(text, 3 - dayAt)]}${dashed[twoDigitsAt(text, dayAt)]}${text.slice(10)}`;
}

/** Returns a date as `2026-01-31` or `2026-01-31 14:05:00`, or null if the text is none. */
export function dateIn(text: string, order: DateOrder): string | null {
  if (padded.test(text)) return paddedDate(text, order === "dmy" ? 0 : 3);
  if (iso.test(text)) return text;
  const [, date = "", hour, minute, second = "00", half] = withTime.exec(text.trim()) ?? [];
  const [year = 0, month = 0, day = 0] = partsOf(date, order);
  if (year < 1000 || new Date(Date.UTC(year, month - 1, day)).getUTCMonth() !== month - 1 || day > 31) return null;
  const start = `${year}-${twoDigits(month)}-${twoDigits(day)}`;
  if (hour === undefined) return start;
  const hours = half === undefined ? Number(hour) : (Number(hour) % 12) + (/p/i.test(half) ? 12 : 0);
  return Number(hour) > 12 && hours < 12 ? null : `${start} ${twoDigits(hours)}:${minute}:${second}`;
}

/** Surplus of other values after which a column is no longer searched for dates. */
const othersMax = 100;

/** What becomes of the dates in a column. */
interface DateDecision {
  /** Null: they stay as they are. */
  readonly order: DateOrder | null;
  /** The values that are converted or that prevent it, and a sentence in which `{}` stands for the first of them. */
  readonly values?: Occurrences;
  readonly remark: string;
}

/** The orders in which the values of a column so far are dates. */
export class DateTally {
  /** Dates that SQLite would not understand. */
  readonly #written = new Occurrences();
  readonly #misfits = { dmy: new Occurrences(), mdy: new Occurrences() };
  /** Values that are a different date in each order. */
  readonly #ambiguous = new Occurrences();
  /** Dates with two digits for the year. They may also be versions or a bank's sort codes, or begin with the year. */
  readonly #shortYears = new Occurrences();
  readonly #disputedYears = new Occurrences();
  #surplus = 0;

  /** Returns true for a value in one of the usual forms of dates, which can't be a number. Those are checked without being converted. */
  add(text: string, line: number): boolean {
    if (this.#surplus > othersMax) return false;
    if (iso.test(text)) {
      this.#surplus--;
      return true;
    }
    const isPadded = padded.test(text);
    // Each is false or null if the value is not a date in that order. The days are enough to compare padded dates.
    const dmy = isPadded ? isPaddedDate(text, 0) && twoDigitsAt(text, 0) : dateIn(text, "dmy");
    const mdy = isPadded ? isPaddedDate(text, 3) && twoDigitsAt(text, 3) : dateIn(text, "mdy");
    const date = dmy || mdy;
    this.#surplus += date ? -1 : 1;
    if (!dmy) this.#misfits.dmy.add(line, text);
    if (!mdy) this.#misfits.mdy.add(line, text);
    if (date) this.#written.add(line, text);
    if (dmy && mdy && dmy !== mdy) this.#ambiguous.add(line, text);
    if (typeof date === "string" && shortYear.test(text)) {
      this.#shortYears.add(line, text);
      if (date >= "2030") this.#disputedYears.add(line, text);
    }
    return isPadded;
  }

  /** The only order in which all values are dates, or null. */
  get proven(): DateOrder | null {
    const [first = null, second] = (["dmy", "mdy"] as const).filter((order) => this.#misfits[order].count === 0);
    return second === undefined && this.#shortYears.count === 0 ? first : null;
  }

  /** `settled` is the order that the file's other columns prove. `isText`: the file marks the values as text. */
  decide(chosen: DateOrder | "keep" | undefined, settled: DateOrder | null, isText: boolean): DateDecision {
    const written = this.#written;
    if (written.count === 0 || this.#surplus > 0 || chosen === "keep") return { order: null, remark: "" };
    const { dmy, mdy } = this.#misfits;
    const fitting = dmy.count === mdy.count ? null : dmy.count < mdy.count ? "dmy" : "mdy";
    // Countries that write dates with points put the day first.
    const known = chosen ?? fitting ?? settled ?? (this.#ambiguous.example.includes(".") ? "dmy" : null);
    const order = known ?? "dmy";
    const choose = "Set the option dates to dmy, mdy or keep.";
    const keep = "or set the option dates to keep.";
    const doubts: readonly (readonly [applies: boolean, values: Occurrences, reason: string])[] = [
      [true, this.#misfits[order], `“{}” is not a date in the order ${order}. Correct it, ${keep}`],
      [true, this.#disputedYears, `the century of “{}” is unknown. Write the years with four digits, ${keep}`],
      [chosen === undefined, this.#shortYears, `“{}” has no century. ${choose}`],
      [chosen === undefined && isText, written, `the file marks “{}” as text. ${choose}`],
      [known === null, this.#ambiguous, `“{}” may have the day or the month first. ${choose}`],
    ];
    const doubt = doubts.find(([applies, { count }]) => applies && count > 0);
    if (doubt !== undefined) return { order: null, values: doubt[1], remark: doubt[2] };
    return { order, values: written, remark: `has dates: {} becomes ${dateIn(written.example, order)}.` };
  }
}

/** Returns the order that some columns prove and none contradicts, or null. */
export function settledOrder(columns: readonly DateTally[]): DateOrder | null {
  const [first = null, second] = new Set(columns.flatMap(({ proven }) => proven ?? []));
  return second === undefined ? first : null;
}
