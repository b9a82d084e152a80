/**
 * Decides how a column is stored. Its values are converted only if each has one reading, and loses nothing by it. Otherwise a value is an
 * obstacle: a column without a type stays text, and a warning names the option that settles it. One that has a type refuses the file.
 */
import { affinityOf } from "../writing/mod.ts";
import type { ColumnTally } from "./column-tally.ts";
import type { DateOrder } from "./dates.ts";
import { InvalidFileError } from "./lines.ts";
import type { DecimalMark } from "./numbers.ts";
import type { Occurrences } from "./warnings.ts";

export const columnTypes = ["INTEGER", "REAL", "TEXT", "BLOB"] as const;
export type ColumnType = (typeof columnTypes)[number];

/** The way in which a column is stored. */
export interface Storage {
  readonly type: ColumnType;
  /** The order in which its dates are converted. Null: its texts stay. */
  readonly dates: DateOrder | null;
  /** The file's separator, if the texts lose the apostrophes with which an export guards against formulas. */
  readonly guardedFor?: string | undefined;
}

/** The spelling of numbers and dates in a file, as the user has chosen it or its columns prove it. */
export interface Notation {
  readonly separator: string | undefined;
  readonly mark: DecimalMark;
  /** The marks that have two readings before three digits, unless other values of the same column leave only one. */
  readonly doubtfulMarks: readonly DecimalMark[];
  readonly chosenDates: DateOrder | "keep" | undefined;
  readonly provenDates: DateOrder | null;
}

/** The column that takes the values. */
export interface Target {
  readonly name: string;
  /** The type in the definition of a table that exists, or undefined for a new table. */
  readonly declared: string | undefined;
  readonly chosen: ColumnType | undefined;
}

/** Values that keep a column from being converted, and the reason with the way out. `{}` stands for the first of them. */
type Obstacle = readonly [values: Occurrences | undefined, reason: string];

/** A column's storage, and the warnings about it. Each is the rest of a sentence that begins with its name. */
type Decision = readonly [Storage, readonly string[]];

const isFound = (values: Occurrences | undefined): boolean => values !== undefined && values.count > 0;
const otherThan = (mark: DecimalMark): DecimalMark => (mark === "." ? "," : ".");
const correct = " Correct it, or choose text in the option types.";
const becomeNull = "has words for a missing value, such as “{}”, which become NULL.";

/** Returns the decimal mark that the columns of numbers prove, or else the usual one for the separator. */
export function markOf(tallies: readonly ColumnTally[], separator?: string): Pick<Notation, "mark" | "doubtfulMarks"> {
  const witnesses = tallies.filter(
    ({ texts, leadingZeros, codes, isQuantity }) =>
      texts.count + leadingZeros.count + (isQuantity ? 0 : codes.count) === 0,
  );
  const both = [".", ","] as const;
  const [proven, contrary] = both.filter((mark) => witnesses.some(({ proofs }) => isFound(proofs[mark])));
  // Between commas, `"1,2"` may just as well be a list, so it proves nothing about other columns.
  if (proven !== undefined && contrary === undefined)
    return { mark: proven, doubtfulMarks: proven === separator ? ["."] : [] };
  // Spreadsheets take semicolons in the countries with a decimal comma.
  if (separator === ";") return { mark: ",", doubtfulMarks: both };
  return { mark: ".", doubtfulMarks: contrary === undefined ? [","] : both };
}

/** Returns the values that are a different number with each decimal mark, if nothing tells which is meant. */
export const twoWayNumbers = ({ proofs, twoWays }: ColumnTally, notation: Notation): Occurrences | undefined =>
  isFound(proofs[notation.mark]) ? undefined : notation.doubtfulMarks.map((mark) => twoWays[mark]).find(isFound);

/** Returns the values that are no number, or not just one. No type removes these obstacles. */
const nonNumbers = (tally: ColumnTally, notation: Notation, advice = ""): readonly Obstacle[] => [
  [tally.texts, `“{}” is not a number.${advice}`],
  [
    tally.proofs[otherThan(notation.mark)],
    "“{}” has another decimal mark than the one in use. Set the option decimal.",
  ],
  [twoWayNumbers(tally, notation), "“{}” can be read in two ways. Set the option decimal to point or comma."],
];

/** Returns the numbers of which a column of `type` would lose a part. Only the user's choice of a type accepts that. */
function losses({ leadingZeros, rounded, long, otherCurrencies }: ColumnTally, type: ColumnType): readonly Obstacle[] {
  const advice = `To accept that, choose ${type.toLowerCase()} in the option types.`;
  return [
    [leadingZeros, `“{}” would lose its leading zeros. ${advice}`],
    [type === "REAL" && isFound(long) ? long : rounded, `“{}” would be rounded. ${advice}`],
    [otherCurrencies, `“{}” would lose its currency, which is not the only one. ${advice}`],
  ];
}

/** Returns the values that may be meant as text. A type of numbers, declared or chosen, settles that they are not. */
function lookalikes(tally: ColumnTally, type: ColumnType): readonly Obstacle[] {
  const advice = `To compute with it, choose ${type.toLowerCase()} in the option types.`;
  return [
    [tally.statedTexts, `the file marks “{}” as text. ${advice}`],
    [tally.amounts, `“{}” has a unit. ${advice}`],
    [tally.isQuantity ? undefined : tally.codes, `“{}” may be a code. ${advice}`],
    [
      tally.mayBeVersions ? tally.merged : undefined,
      `“{}” may be a version, which would merge with another. ${advice}`,
    ],
  ];
}

/** Throws for the first obstacle that has values. */
function refuse(start: string, ...obstacles: readonly Obstacle[]): void {
  const [values, reason = ""] = obstacles.find(([values]) => isFound(values)) ?? [];
  if (values !== undefined) throw new InvalidFileError(`Line ${values.line}: ${start} ${values.fill(reason)}`);
}

function asText(tally: ColumnTally, { name, declared = "", chosen }: Target, notation: Notation): Decision {
  const { separator, chosenDates, provenDates } = notation;
  const takesDates = /DATE|TIME/i.test(declared) && chosen === undefined && chosenDates !== "keep";
  const { order, values, remark } = tally.dates.decide(
    chosenDates,
    provenDates,
    isFound(tally.statedTexts) && !takesDates,
  );
  if (takesDates && order === null) refuse(`${name} takes dates, but`, [values, remark]);
  const dates = order ?? (takesDates ? "dmy" : null);
  const guardedFor = isFound(tally.guarded) && chosen === undefined ? separator : undefined;
  const guards = "has guards against formulas, as in “{}”, whose apostrophe was removed. The type text keeps it.";
  const remarks = [
    values?.warning(order === null ? `keeps its dates as text, because ${remark}` : remark) ?? [],
    dates === null ? [] : tally.missing.warning(becomeNull),
    guardedFor === undefined ? [] : tally.guarded.warning(guards),
  ];
  return [{ type: "TEXT", dates, guardedFor }, remarks.flat()];
}

const asNumbers = ({ missing }: ColumnTally, type: ColumnType): Decision => [
  { type, dates: null },
  missing.warning(becomeNull),
];

/** Returns the narrowest type that keeps all values. */
function inferred(tally: ColumnTally, target: Target, notation: Notation): Decision {
  const type = tally.hasFraction || isFound(tally.twoWays[notation.mark]) ? "REAL" : "INTEGER";
  const obstacles = [...nonNumbers(tally, notation), ...losses(tally, type), ...lookalikes(tally, type)];
  const [values, reason] = obstacles.find(([values]) => isFound(values)) ?? [];
  if (tally.numberCount > 0 && values === undefined) return asNumbers(tally, type);
  const [storage, remarks] = asText(tally, target, notation);
  // Nobody expects words, codes with leading zeros, or phone numbers to become numbers.
  const isCodes = values === tally.leadingZeros || /^\+(?:\D*\d){8}/.test(values?.example ?? "");
  const isWords = tally.numberCount <= tally.texts.count && tally.statedType !== "BLOB";
  if (values === undefined || isCodes || isWords) return [storage, remarks];
  return [storage, [...remarks, ...values.warning(`is text because ${reason}`)]];
}

function decide(tally: ColumnTally, target: Target, notation: Notation): Decision {
  const { name, declared = "", chosen } = target;
  const { blobs, texts, numberCount, missing, leadingZeros, rounded } = tally;
  if (chosen === undefined && /BOOL/i.test(declared)) {
    refuse(`${name} takes true, false, 1 and 0, but`, [tally.nonBooleans, `has “{}”.${correct}`]);
    return asNumbers(tally, "INTEGER");
  }
  const type = chosen ?? (/^(?:NUM|DEC|MONEY)/i.test(declared) ? "INTEGER" : affinityOf(declared));
  switch (type) {
    case "INTEGER":
    case "REAL":
      refuse(
        `${name} takes numbers, but`,
        ...nonNumbers(tally, notation, correct),
        ...(chosen ? [] : losses(tally, type)),
      );
      return asNumbers(tally, type);
    case "TEXT":
      return asText(tally, target, notation);
    case "NUMERIC":
      // A type such as DATE or UUID takes texts, but SQLite converts those that look like numbers.
      refuse(`${name} has the type ${declared},`, [
        [leadingZeros, rounded].find(isFound),
        "so SQLite would change “{}”. Declare it as TEXT.",
      ]);
      return inferred(tally, target, notation);
    case "BLOB": {
      const takesBlobs = target.declared !== undefined || blobs.count === numberCount + texts.count + missing.count;
      return chosen || (blobs.count > tally.statedTexts.count && takesBlobs)
        ? [{ type, dates: null }, []]
        : inferred(tally, target, notation);
    }
  }
}

/** Returns how a column is stored, with warnings that begin with its name. Throws if a value doesn't fit the target. */
export function storageOf(tally: ColumnTally, target: Target, notation: Notation): Decision {
  const advice = "Open and save the file in Excel, or leave the formula out with the option columns or footer.";
  refuse(`${target.name} has the formula`, [tally.uncomputed, `{}, which was never computed. ${advice}`]);
  const [storage, remarks] = decide(tally, target, notation);
  const errors = tally.errors.warning("has errors such as {}, which become NULL.");
  return [storage, [...errors, ...remarks].map((remark) => `${target.name} ${remark}`)];
}
