/** The value of a cell, as its type and number format define it. */
import { type Format, type Section, sectionFor } from "./number-formats.ts";

/** A value, in the form of a `TypedField` of tabular/reading. Dates and times are texts as SQLite writes them. */
export interface TypedCell {
  readonly type: "INTEGER" | "REAL" | "TEXT" | null;
  readonly text: string;
  readonly raw?: string;
  readonly isUncomputed?: true;
}

export type Cell = TypedCell | "";

const dayMs = 86_400_000;
const epochsMs = { 1900: Date.UTC(1899, 11, 30), 1904: Date.UTC(1904, 0, 1) };
export type Epoch = keyof typeof epochsMs;
/** The serial number of 29 February 1900. That day did not exist, but Excel counts it. */
const leapDay = 60;
/** With a format that only shows the time, fewer days than this are a sum of times and not a date. */
const summedDaysMax = 366;

export const textCell = (text: string): Cell => (text === "" ? "" : { type: "TEXT", text, raw: text });
const timeCell = (text: string): TypedCell => ({ type: "TEXT", text });

function durationText(ms: number): string {
  const hours = String(Math.floor(Math.abs(ms) / 3_600_000)).padStart(2, "0");
  const rest = new Date(Math.abs(ms) % 3_600_000).toISOString().slice(13, ms % 1000 === 0 ? 19 : 23);
  return `${ms < 0 ? "-" : ""}${hours}${rest}`;
}

/** Returns null outside the years 0 to 9999. */
function dateText(unixMs: number): string | null {
  const [, day, time] = /^(\d{4}-.{5})T(.*?)(?:\.000)?Z$/.exec(new Date(unixMs).toJSON() ?? "") ?? [];
  return day === undefined ? null : time === "00:00:00" ? day : `${day} ${time}`;
}

/** Returns the date, time or duration of a serial number of days, or null if there is none. */
function serialCell(days: number, { kind, showsFraction }: Section, epoch: Epoch): TypedCell | null {
  // Programs that write few decimals miss the second by up to the last of them.
  const errorMs = showsFraction ? 0 : dayMs / 10 ** (String(days).split(".")[1]?.length ?? 0);
  const wholeMs = Math.round((days * dayMs) / 1000) * 1000;
  const ms = Math.abs(days * dayMs - wholeMs) < errorMs ? wholeMs : Math.round(days * dayMs);
  if (!Number.isSafeInteger(ms)) return null;
  const day = epoch === 1900 ? Math.floor(ms / dayMs) : Number.NaN;
  const isDuration = kind === "duration" || (kind === "time" && Math.abs(days) < summedDaysMax) || day === 0;
  const text = isDuration ? durationText(ms) : dateText(epochsMs[epoch] + ms + (day > 0 && day < leapDay ? dayMs : 0));
  if (text === null) return null;
  return timeCell(day === leapDay ? text.replace("02-28", "02-29") : text);
}

/** Returns digits as a format such as `00000` or `000-00-0000` shows them, or null if they are an ordinary number. */
function codeText(digits: string, { gaps: [prefix = "", ...gaps] }: Section): string | null {
  const padded = digits.padStart(gaps.length, "0");
  const extra = padded.length - gaps.length;
  const text = (prefix + padded.slice(0, extra) + gaps.map((gap, at) => padded[extra + at] + gap).join("")).trim();
  // Two digits with a text are a quantity with its unit.
  return text === digits || (gaps.length < 3 && text !== padded) ? null : text;
}

/** Returns the value of a numeric cell. Content that is not a number stays text. */
export function numberCell(content: string, format: Format, epoch: Epoch): Cell {
  const value = Number(content);
  if (!Number.isFinite(value)) return textCell(content);
  // Other programs than Excel write integers with more digits than a double has.
  const digits = /^-?[1-9]\d{15,18}$/.test(content) ? content : String(value);
  const isInteger =
    Number.isInteger(value) && Math.abs(value) < 1e19 && BigInt.asIntN(64, BigInt(digits)) === BigInt(digits);
  const text = isInteger || !Number.isInteger(value) ? digits : value.toExponential();
  const plain: TypedCell = { type: isInteger ? "INTEGER" : "REAL", text };
  const section = sectionFor(format, value);
  if (section === undefined || section.kind === "number") return plain;
  if (section.kind !== "code") return serialCell(value, section, epoch) ?? plain;
  const code = isInteger && value >= 0 ? codeText(text, section) : null;
  return code === null ? plain : { type: "TEXT", text: code, raw: text };
}

const isoDuration = /^(-?)P(?:(\d+)D)?T?(?:(\d+)H)?(?:(\d+)M)?(?:(\d+(?:\.\d+)?)S)?$/;
const isoDate = /^(\d{4}-\d\d-\d\d)?T?(\d\d:\d\d(?::\d\d)?)?(\.\d+)?(Z|[+-]\d\d:\d\d)?$/;

/** Returns the value of a cell in ISO 8601, in UTC if it has a time zone. Any other content stays text. */
export function isoCell(content: string, format: Format, epoch: Epoch): Cell {
  const [, sign, days = 0, hours = 0, minutes = 0, seconds = 0] = isoDuration.exec(content) ?? [];
  const spanMs = Math.round((((+days * 24 + +hours) * 60 + +minutes) * 60 + +seconds) * (sign === "-" ? -1000 : 1000));
  if (sign !== undefined && Number.isSafeInteger(spanMs)) return timeCell(durationText(spanMs));
  const [, day, time, fraction = 0, zone = "Z"] = isoDate.exec(content) ?? [];
  const unixMs = Date.parse(`${day ?? "1970-01-01"}T${time ?? "00:00"}${zone}`) + Math.round(+fraction * 1000);
  if (Number.isNaN(unixMs) || (day ?? time) === undefined) return textCell(content);
  if (day === undefined) return timeCell(durationText(unixMs < 0 ? unixMs + dayMs : unixMs));
  if (dateText(Date.parse(day)) !== day) return textCell(content);
  const sinceEpoch = (unixMs - epochsMs[epoch]) / dayMs;
  const serial = epoch === 1900 && sinceEpoch >= 1 && sinceEpoch <= leapDay ? sinceEpoch - 1 : sinceEpoch;
  const section = sectionFor(format, serial);
  if (section?.kind === "duration" || section?.kind === "time")
    return serialCell(serial, section, epoch) ?? textCell(content);
  return timeCell(dateText(unixMs) ?? content);
}
