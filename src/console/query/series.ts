/** The numbers of a result that a chart shows. */
import { isNumber, type Row, textOf, type Value } from "../../core/tabular/writing/mod.ts";

/** Returns NaN for a value that is no finite number. */
export function numberOf(value: Value | undefined): number {
  const number = isNumber(value ?? null) ? Number(textOf(value ?? null)) : Number.NaN;
  return Number.isFinite(number) ? number : Number.NaN;
}

const smallFormat = new Intl.NumberFormat("en", { maximumSignificantDigits: 4 });

/** Returns a function that writes values with `decimals` decimals. It keeps the first digits of a small number, and all of a large integer. */
export function labelling(decimals: number): (value: Value | undefined) => string {
  const format = new Intl.NumberFormat("en", { minimumFractionDigits: decimals, maximumFractionDigits: decimals });
  return (value = null) => {
    const number = numberOf(value);
    if (Number.isNaN(number)) return "";
    const text = textOf(value);
    if (/^-?\d+$/.test(text)) return format.format(BigInt(text));
    if (Math.abs(number) >= 1 || Number(number.toFixed(decimals)) === number) return format.format(number);
    return Math.abs(number) < 1e-6 ? number.toExponential(2) : smallFormat.format(number);
  };
}

const isNumeric = (rows: readonly Row[], column: number): boolean =>
  rows.some((row) => isNumber(row[column] ?? null)) &&
  rows.every((row) => row[column] === null || isNumber(row[column] ?? null));

/** Returns the columns that can be drawn over the first one. */
export const measuresOf = (rows: readonly Row[]): readonly number[] =>
  (rows[0] ?? []).flatMap((_, column) => (column > 0 && isNumeric(rows, column) ? [column] : []));

function timeOf(value: Value | undefined): number {
  const [, day, time = "00:00"] =
    /^(\d{4}-\d\d(?:-\d\d)?)(?:[ T](\d\d(?::\d\d(?::[\d.]+)?)?)Z?)?$/.exec(textOf(value ?? null)) ?? [];
  return day === undefined ? Number.NaN : Date.parse(`${day.padEnd(10, "-01")}T${time.padEnd(5, ":00")}Z`);
}

/** A few numbers are more likely keys than an axis. */
const axisRowsMin = 13;

/** Returns the place of each row on an axis, or null if the first column has neither times nor ordered numbers. */
export function placesOf(rows: readonly Row[]): readonly number[] | null {
  const times = rows.map(([first]) => timeOf(first));
  const places = times.some(Number.isNaN) ? rows.map(([first]) => numberOf(first)) : times;
  const isOrdered = (sign: number): boolean =>
    places.every((place, at) => at === 0 || sign * (place - (places[at - 1] ?? 0)) >= 0);
  const isAxis = rows.length >= (places === times ? 2 : axisRowsMin) && places[0] !== places.at(-1);
  return isAxis && (isOrdered(1) || isOrdered(-1)) ? places : null;
}

/** Returns round numbers at equal distances that enclose zero and all values. */
export function ticksFor(values: readonly number[]): readonly number[] {
  const [low, high] = [Math.min(0, ...values), Math.max(0, ...values)];
  const rough = high / 4 - low / 4 || 1;
  const step =
    [1, 2, 2.5, 5, 10].map((factor) => factor * 10 ** Math.floor(Math.log10(rough))).find((size) => size >= rough) ??
    rough;
  const first = Math.floor(low / step);
  return Array.from({ length: Math.max(2, Math.ceil(high / step) - first + 1) }, (_, at) =>
    Number(((first + at) * step).toPrecision(12)),
  );
}
