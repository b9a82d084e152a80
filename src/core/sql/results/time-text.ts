const secondsMin = -62_167_219_200;
const secondsMax = 253_402_300_799;
/** Integers of a greater magnitude are milliseconds. */
const secondsMagnitudeMax = 1e12;

/** Formats an integer of a time column as RFC 3339. Returns null outside of the years 0 to 9999. */
export function formatUnixTime(value: number): string | null {
  const inMs = Math.abs(value) > secondsMagnitudeMax;
  const seconds = inMs ? Math.floor(value / 1000) : value;
  if (seconds < secondsMin || seconds > secondsMax) return null;
  const iso = new Date(inMs ? value : value * 1000).toISOString();
  return `${iso.slice(0, 19)}${fraction(iso.slice(20, 23))}Z`;
}

const layout = /^(\d{4})-(\d\d)-(\d\d)(?:(?: +|T)(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?(?:([+-])(\d\d):(\d\d))?)?)?$/;

/** Formats a string from a time column as RFC 3339, keeping its offset. Returns null if it is not a time. */
export function formatTimeText(text: string): string | null {
  const match = layout.exec(text.endsWith("Z") ? text.slice(0, -1) : text);
  if (match === null) return null;
  const [, year = "", month = "", day = "", hour = "00", minute = "00", second = "00", digits = ""] = match;
  if (!isRealDate(Number(year), Number(month), Number(day))) return null;
  if (Number(hour) > 23 || Number(minute) > 59 || Number(second) > 59) return null;
  const [sign = "+", offsetHour = "0", offsetMinute = "0"] = match.slice(8);
  if (Number(offsetHour) > 24 || Number(offsetMinute) > 60) return null;
  const offsetMinutes = Number(offsetHour) * 60 + Number(offsetMinute);
  if (offsetMinutes >= 24 * 60) return null;
  const time = `${hour.padStart(2, "0")}:${minute}:${second}${fraction(digits.slice(0, 9))}`;
  return `${year}-${month}-${day}T${time}${offsetMinutes === 0 ? "Z" : offset(sign, offsetMinutes)}`;
}

function fraction(digits: string): string {
  const significant = digits.replace(/0+$/, "");
  return significant === "" ? "" : `.${significant}`;
}

const twoDigits = (value: number): string => String(value).padStart(2, "0");
const offset = (sign: string, minutes: number): string =>
  `${sign}${twoDigits(Math.floor(minutes / 60))}:${twoDigits(minutes % 60)}`;

const monthDays: readonly number[] = [31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31];

function isRealDate(year: number, month: number, day: number): boolean {
  const leap = month === 2 && year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);
  return day >= 1 && day <= (monthDays[month - 1] ?? 0) + (leap ? 1 : 0);
}
