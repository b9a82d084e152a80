/** The facts about the values of a column, gathered in one pass over the file. Their memory does not grow with the rows. */
import { unguarded } from "../writing/mod.ts";
import { DateTally } from "./dates.ts";
import type { Field, TypedField } from "./lines.ts";
import { isBlobText } from "./lossless.ts";
import { isLongFraction, isMissing, isRounded, mayBeCode, plainScale, typeOfNumber, writtenNumber } from "./numbers.ts";
import { Occurrences } from "./warnings.ts";

/** Fast path for most texts: five lowercase letters rule out a number and a missing value, and BLOBs and guards need an apostrophe. */
const prose = new RegExp(`^${"[^a-z']*[a-z]".repeat(5)}[^']*$`);

const boolean = /^\s*(?:true|false|[01](?:\.0+)?)\s*$/i;

export class ColumnTally {
  readonly #separator: string;
  /** The length of the text of each of the first fractions. Two lengths for one number show that the texts differ. */
  readonly #lengths = new Map<number, number>();
  readonly #lengthsMax: number;
  #currency = "";
  isEmpty = true;
  numberCount = 0;
  hasFraction = false;
  /** Whether a value is clearly a quantity, so that the `codes` are quantities too. */
  isQuantity = false;
  /** A version has no sign, and its second part no leading zero, so one price such as `3.05` rules versions out. */
  mayBeVersions = true;
  /** The one type that all fields state, or BLOB, which SQLite leaves as they are, if they state several. */
  statedType: TypedField["type"] = null;
  readonly dates = new DateTally();
  /** Values that are a number only with this decimal mark. */
  readonly proofs = { ".": new Occurrences(), ",": new Occurrences() };
  /** Values such as `1.234`, in which this mark may also separate thousands. */
  readonly twoWays = { ".": new Occurrences(), ",": new Occurrences() };
  readonly texts = new Occurrences();
  readonly missing = new Occurrences();
  readonly nonBooleans = new Occurrences();
  /** Numbers that may be codes: `+4930`, `(1)`, `192.168.100.200`. */
  readonly codes = new Occurrences();
  /** Versions such as `1.10` beside `1.1`, which would become one number. */
  readonly merged = new Occurrences();
  readonly leadingZeros = new Occurrences();
  readonly amounts = new Occurrences();
  readonly otherCurrencies = new Occurrences();
  /** Numbers whose digits only an INTEGER keeps, and those whose digits no type of number keeps. */
  readonly long = new Occurrences();
  readonly rounded = new Occurrences();
  /** Values that a workbook or JSON marks as text. They are converted only at the user's request. */
  readonly statedTexts = new Occurrences();
  /** Cells of a workbook with an error, and with a formula that was never computed. */
  readonly errors = new Occurrences();
  readonly uncomputed = new Occurrences();
  /** Texts that an export has written for a BLOB, or has guarded against formulas. */
  readonly blobs = new Occurrences();
  readonly guarded = new Occurrences();

  /** `width` is the number of columns, which share the memory for comparing fractions. */
  constructor(width: number, separator: string) {
    this.#separator = separator;
    this.#lengthsMax = Math.min(5000, 50_000 / width);
  }

  add(field: Field, line: number): void {
    if (typeof field !== "string") {
      this.#addTyped(field, line);
      return;
    }
    const isProse = this.numberCount === 0 && prose.test(field);
    const scale = isProse ? -1 : plainScale(field);
    if (scale < 0 && !isProse && isMissing(field)) {
      if (field.trim() === "") return;
      this.missing.add(line, field);
    } else {
      if (this.nonBooleans.count === 0 && !boolean.test(field)) this.nonBooleans.add(line, field);
      if (this.dates.add(field, line) || isProse) this.texts.add(line, field);
      else if (scale >= 0) this.#addPlain(field, scale, line);
      else this.#addOther(field, line);
    }
    this.isEmpty = false;
  }

  #addTyped({ type, text, raw, isUncomputed }: TypedField, line: number): void {
    this.isEmpty &&= text.trim() === "";
    if (type !== null) this.statedType = (this.statedType ?? type) === type ? type : "BLOB";
    if (type === null && text !== "") (isUncomputed === true ? this.uncomputed : this.errors).add(line, text);
    if (type === "TEXT") {
      if (raw === undefined ? text !== "" : !isMissing(raw)) this.statedTexts.add(line, text);
      this.add(raw ?? text, line);
    } else if (type === "INTEGER" || type === "REAL") {
      if (text !== "0" && text !== "1") this.nonBooleans.add(line, text);
      this.#addSql(text, line, text);
    }
  }

  /** Adds a number such as `-12` or `0,50`, which has `scale` decimals. */
  #addPlain(text: string, scale: number, line: number): void {
    const isNegative = text.charCodeAt(0) === 0x2d;
    this.numberCount++;
    this.isQuantity ||= scale > 0 || isNegative || text === "0";
    if (scale === 0) return;
    const mark = text.charCodeAt(text.length - scale - 1) === 0x2e ? "." : ",";
    const isTwoWay = scale === 3 && /^-?[1-9]\d?\d?[.,]/.test(text);
    (isTwoWay ? this.twoWays : this.proofs)[mark].add(line, text);
    this.hasFraction ||= !isTwoWay;
    this.mayBeVersions &&= mark === "." && !isNegative && (scale === 1 || text[text.length - scale] !== "0");
    // Versions rarely count up to 50, whereas prices such as `1.5` beside `1.50` are common.
    if (!this.mayBeVersions || text.charAt(text.length - scale) >= "5") return;
    const value = Number(text);
    const length = this.#lengths.get(value);
    if (length === undefined && this.#lengths.size < this.#lengthsMax) this.#lengths.set(value, text.length);
    if (length !== undefined && length !== text.length) this.merged.add(line, text);
  }

  /** Adds a number that SQL writes as `sql`, and the file as `text`. */
  #addSql(sql: string, line: number, text: string): void {
    const type = typeOfNumber(sql);
    this.numberCount++;
    this.hasFraction ||= type === "REAL";
    if (type === "TEXT" || ((sql.length > 15 || /e/i.test(sql)) && isRounded(sql)))
      (type === "INTEGER" ? this.long : this.rounded).add(line, text);
  }

  /** Adds a text that `plainScale` doesn't recognize. */
  #addOther(text: string, line: number): void {
    if (isLongFraction(text)) {
      this.#addSql(text, line, text);
      this.proofs["."].add(line, text);
      this.isQuantity = true;
      return;
    }
    if (isBlobText(text)) this.blobs.add(line, text);
    // A last apostrophe shows that the first one is a quote.
    else if (text.includes("'") && !text.endsWith("'") && unguarded(text, this.#separator) !== text)
      this.guarded.add(line, text);
    const point = writtenNumber(text, ".");
    const comma = writtenNumber(text, ",");
    // Of two readings, the integer is counted, since `twoWays` stands for the fraction.
    const number = comma === null || point?.sql.includes(".") === false ? point : comma;
    if (number === null) {
      this.texts.add(line, text);
      return;
    }
    if (point === null || comma === null) this.proofs[point === null ? "," : "."].add(line, text);
    else if (point.sql !== comma.sql) this.twoWays[number === point ? "," : "."].add(line, text);
    const { sql, signs, currency, isAmount, isGrouped } = number;
    this.#addSql(sql, line, text);
    this.#currency ||= currency;
    if (isAmount) this.amounts.add(line, text);
    if (currency !== "" && currency !== this.#currency) this.otherCurrencies.add(line, text);
    if (/^-?0\d/.test(sql)) this.leadingZeros.add(line, text);
    else if (mayBeCode(text.trim(), number)) this.codes.add(line, text);
    else this.isQuantity ||= sql.includes(".") || signs !== "n" || isGrouped;
  }
}

/** The number of keys that are kept to find a duplicate. Later keys must ascend. */
const keysMax = 100_000;
const shortInteger = /^(?:0|-?[1-9]\d{0,17})$/;

/** Tells whether all values of a column are distinct integers. */
export class KeyTally {
  readonly #seen = new Set<number>();
  #highest = Number.NEGATIVE_INFINITY;
  isKey = true;

  add(text: string): void {
    if (!this.isKey) return;
    const key = plainScale(text) === 0 || shortInteger.test(text.trim()) ? Number(text) : Number.NaN;
    const hasRoom = this.#seen.size < keysMax;
    this.isKey = key > this.#highest || (hasRoom && !Number.isNaN(key) && !this.#seen.has(key));
    this.#highest = Math.max(this.#highest, key);
    if (hasRoom) this.#seen.add(key);
  }
}
