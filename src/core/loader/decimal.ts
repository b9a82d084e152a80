/** A number's digits without its point, and the power of ten of the first one. */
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
  // Rounded once: to the digits that are shown or to those that count, whichever are fewer.
  const kept = places + 1 + digitsOf(value, significant).exponent;
  if (kept < 1) return value.toFixed(Math.min(places, 100)).padEnd(places > 0 ? places + 2 : 1, "0");
  const { digits, exponent } = digitsOf(value, Math.min(kept, significant));
  const point = Math.max(exponent, 0) + 1;
  const all = (exponent < 0 ? "0".repeat(-exponent) + digits : digits).padEnd(point + places, "0");
  return places > 0 ? `${all.slice(0, point)}.${all.slice(point, point + places)}` : all.slice(0, point);
}

/**
 * Returns a number that is not negative as SQLite's printf writes it for `%f`, `%e` or `%g`. Only the first `significant` digits count, zeros
 * follow. `trims` removes zeros at the end.
 */
export function decimal(
  value: number,
  kind: "f" | "e" | "g",
  precision: number,
  significant: number,
  trims: boolean,
): string {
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
