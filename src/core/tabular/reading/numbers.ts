/** Numbers as people and banks write them. */

export type DecimalMark = "." | ",";

/** Words that stand for a missing number. Among texts they stay: NA is also Namibia. */
const missing = /^(?:|null|none|nan|n\/?a|#n\/a|\\N|[-–—])$/i;

/** Returns whether a text is empty, or a word for a missing value. */
export function isMissing(text: string): boolean {
  const trimmed = text.trim();
  return trimmed.length <= 4 && missing.test(trimmed);
}

const grouped = (mark: string): string => {
  const gap = `[${mark}'’ \u00a0\u2009\u202f]`;
  // India groups by two digits, except for the last three.
  return `(?:\\d+|([1-9]\\d{0,2}(?:${gap}\\d{3})+|[1-9]\\d?(?:,\\d\\d)+,\\d{3}(?![,\\d])))`;
};
const magnitudes = {
  ".": new RegExp(`^(?:${grouped(",")}(?:\\.\\d+)?|\\.\\d+)(?:[eE][+-]\\d+|(?<=\\.\\d+)[eE]\\d+)?$`),
  ",": new RegExp(`^(?!.*,.*,)${grouped(".")}(?:,\\d+)?(?:[eE][+-]\\d+)?$`),
};

/** A list, because any three letters would also match codes such as `INV 123`. */
const currencies =
  `AED ARS AUD BGN BRL CAD CHF CLP CNY COP CZK DKK EGP EUR GBP HKD HUF IDR ILS INR ISK JPY KES KRW MXN MYR NGN NOK NZD
  PHP PKR PLN RON RSD RUB SAR SEK SGD THB TRY TWD UAH USD VND ZAR Fr Ft Kč kr lei Rp Rs TL zł 円 元`.split(/\s+/);
const unit = `(?:([A-Z]{0,2}\\p{Sc}|(?:${currencies.join("|")})\\.?)\\s?)?`;
const [opening, closing] = ["(?:([-+−–(])\\s?)?", "(?:([-+−–)])\\s?)?"];
const parts = new RegExp(
  `^${opening}${unit}${opening}(\\.?\\d(?:[\\d.,'’\\s]*\\d)?(?:[eE][+-]?\\d+)?)\\s?${closing}${unit}${closing}([CD][Rr]\\.?|(?<=[.,]\\d\\d\\D*)[SH])?$`,
  "u",
);

/** Returns the number of decimals in a text such as `-12` or `0,50`, or -1 for other texts and beyond 15 characters. */
export function plainScale(text: string): number {
  const { length } = text;
  if (length === 0 || length > 15) return -1;
  const start = text.charCodeAt(0) === 0x2d ? 1 : 0;
  let markAt = length;
  for (let at = start; at < length; at++) {
    const code = text.charCodeAt(at);
    if (code >= 0x30 && code <= 0x39) continue;
    if ((code !== 0x2e && code !== 0x2c) || markAt < length || at === length - 1) return -1;
    markAt = at;
  }
  if (markAt === start || (markAt > start + 1 && text.charCodeAt(start) === 0x30)) return -1;
  return markAt === length ? 0 : length - markAt - 1;
}

/** Fast path for doubles as programs print them, which are too long for `plainScale`. Four decimals can't be a group of digits. */
export const isLongFraction = (text: string): boolean => longFraction.test(text);
const longFraction = /^-?(?:0|[1-9]\d{0,20})\.\d{4,40}$/;

/** Returns false for most words and dates, which saves them the regular expressions for numbers. */
function mayBeNumber(text: string): boolean {
  return (
    text.length <= 400 && /\d/.test(text) && !/[a-z](?:[^a-z]*[a-z]){3}|[/:@]|^\d{4}-\d\d-|^\d\d?\.\d\d?\.\d/.test(text)
  );
}

/** A number with the form in which a file has it. */
interface WrittenNumber {
  readonly sql: string;
  /** The signs around the digits, for which `n` stands: `n`, `-n`, `+n`, `n-`, `n+` or `(n)`. */
  readonly signs: string;
  readonly currency: string;
  /** Whether it has a currency, `CR` or `H` (Haben) for credit, or `DR` or `S` (Soll) for debit. */
  readonly isAmount: boolean;
  readonly isGrouped: boolean;
}

/** Returns the number in a text, or null. An age such as `18+` is none, and neither is `5%`, which may mean 5 or 0.05. */
export function writtenNumber(text: string, mark: DecimalMark): WrittenNumber | null {
  const found = mayBeNumber(text) ? parts.exec(text.trim()) : null;
  if (found === null) return null;
  const [, a = "", before, b = "", digits = "", c = "", after, d = "", side] = found;
  const signs = `${a}${b}n${c}${d}${/^[DS]/.test(side ?? "") ? "-" : ""}`.replace(/[−–]/, "-");
  const magnitude = magnitudes[mark].exec(digits);
  if (magnitude === null || !/^(?:[-+]?n|n[-+]|\(n\))$/.test(signs)) return null;
  if ((signs === "n+" || side !== undefined) && !digits.includes(mark)) return null;
  const sql = digits.replace(mark === "." ? /[^\d.eE+-]/g : /[^\d,eE+-]/g, "").replace(",", ".");
  const currency = after ?? before ?? "";
  return {
    sql: /[-(]/.test(signs) ? `-${sql}` : sql,
    signs,
    currency,
    isAmount: currency !== "" || side !== undefined,
    isGrouped: magnitude[1] !== undefined,
  };
}

/** Returns the type of a number in SQL. An integer beyond 64 bits is text, since a REAL would lose its digits. */
export function typeOfNumber(number: string): "INTEGER" | "REAL" | "TEXT" {
  if (!/^-?\d+$/.test(number)) return "REAL";
  const fits = number.length <= 18 || (number.length <= 20 && BigInt.asIntN(64, BigInt(number)) === BigInt(number));
  return fits ? "INTEGER" : "TEXT";
}

/** Returns a number or an amount of money as SQL, or null. */
export function numberIn(text: string, mark: DecimalMark): string | null {
  const scale = plainScale(text);
  if (scale === 0) return text;
  if (scale > 0 && text[text.length - scale - 1] === mark) return mark === "." ? text : text.replace(",", ".");
  if (mark === "." && isLongFraction(text)) return text;
  return writtenNumber(text, mark)?.sql ?? null;
}

const significantDigits = (number: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(number.replace(/e.*|\D/gi, ""))?.[0] ?? "";

/** Returns whether a REAL would change the digits of a number. */
export function isRounded(sql: string): boolean {
  if (String(Number(sql)) === sql) return false;
  const digits = significantDigits(sql);
  return digits !== "" && digits !== significantDigits(Number(sql).toPrecision(Math.min(100, digits.length)));
}

/** An IP address, a phone number, or a list such as `101,102,103`. */
const groupedCode = /^(?:(?:[01]?\d?\d|2[0-4]\d|25[0-5])(?:\.|$)){4}$|^\d{3}(?:[\s,.]\d{3}){2,}$/;

/** Returns whether a number may just as well be a code, such as `+4930` or `(1)`. Some registries write phone numbers as `+1.2025550123`. */
export function mayBeCode(text: string, { sql, signs, isGrouped }: WrittenNumber): boolean {
  if (typeOfNumber(sql) === "REAL") return /^\+\d{1,3}\.\d{7,}$/.test(text);
  if (signs === "n") return groupedCode.test(text);
  return signs !== "-n" && (!isGrouped || /\s|\..*\./.test(text));
}
