import { expect, test } from "vitest";
import { type Cell, isoCell, numberCell } from "../../../../src/core/tabular/excel/cells.ts";
import { builtInFormats, type Format, formatOf } from "../../../../src/core/tabular/excel/number-formats.ts";

const format = (code: string | number): Format =>
  typeof code === "string" ? formatOf(code) : (builtInFormats.get(code) ?? []);

/** Returns a string as it is, and a number with its type. A warning adds an exclamation mark. */
const shown = (cell: Cell): string => (cell === "" ? "" : `${cell.type === "TEXT" ? "" : `${cell.type} `}${cell.text}`);

test.each<[string, string | number, string]>([
  ["1.5625", "[h]:mm:ss", "37:30:00"],
  ["1", 46, "24:00:00"],
  ["6.666666666666667", "[HH]:MM", "160:00:00"],
  ["-0.0625", "[h]:mm;[Red]\\-[h]:mm", "-01:30:00"],
  ["0.0625", "[mm]:ss", "01:30:00"],
  ["1.7361111111111111E-5", "[ss].00", "00:00:01.500"],
  ["0", '[h]:mm;-[h]:mm;"-"', "00:00:00"],
  ["0.5", 20, "12:00:00"],
  ["1.5", "h:mm AM/PM", "36:00:00"],
  ["400.5", "h:mm", "1901-02-03 12:00:00"],
  ["0", "yyyy-mm-dd", "00:00:00"],
  ["46027.5", "h:mm", "2026-01-05 12:00:00"],
  ["0.000714", 47, "00:01:01.690"],
  ["46027.500001423614", "yyyy-mm-dd hh:mm:ss.000", "2026-01-05 12:00:00.123"],
  ["46027.500001423614", 22, "2026-01-05 12:00:00.123"],
  ["46027.333333", 22, "2026-01-05 08:00:00"],
  ["46027.999999999993", 22, "2026-01-06"],
  ["1", 14, "1900-01-01"],
  ["59", 14, "1900-02-28"],
  ["60", 14, "1900-02-29"],
  ["61", 14, "1900-03-01"],
  ["-364", 14, "1898-12-31"],
  ["2958465", 14, "9999-12-31"],
  ["20260105", 14, "INTEGER 20260105"],
  ["1e300", "[h]", "REAL 1e+300"],
  ["0.30000000000000004", 0, "REAL 0.30000000000000004"],
  ["1.1000000000000001", 0, "REAL 1.1"],
  ["2.0", 2, "INTEGER 2"],
  ["9007199254740993", 0, "INTEGER 9007199254740993"],
  ["1E+20", 0, "REAL 1e+20"],
  ["INF", 0, "INF"],
  ["1234", "00000", "01234"],
  ["12345", "00000", "INTEGER 12345"],
  ["12.5", "00000", "REAL 12.5"],
  ["12345678", "000\\-00\\-0000", "012-34-5678"],
  ["12345678", "[<=99999]00000;00000-0000", "01234-5678"],
  ["123456789", '0#" "##" "##" "##" "##', "01 23 45 67 89"],
  ["7", '"A-"0000', "A-0007"],
  ["7", '00" kg"', "INTEGER 7"],
  ["7", "[<100]0;yyyy-mm-dd", "INTEGER 7"],
  ["46027", "[<100]0;yyyy-mm-dd", "2026-01-05"],
])("the Excel number %s in the format %s is read as %s", (content, code, expected) => {
  expect(shown(numberCell(content, format(code), 1900))).toBe(expected);
});

test.each([
  ...[14, 15, 22, 27, 31, 36, 50, 58, 71, 81],
  ...["DD.MM.YYYY", "mmm", "yyyymmdd", "d/m/yy;@", '[=0]"";d.m.yy', "[Blue][$-F800]dddd\\,\\ mmmm\\ dd\\,\\ yyyy"],
  ...['yyyy"年"m"月"d"日"', "[$-411]ggge\\.m\\.d", "aaa", '"No. 0;"d', "yyyy-mm-dd\\Thh:mm:ss.000\\Z", "_(* d-mmm_)"],
])("the Excel number format %s is recognized as a date format", (code) => {
  expect(shown(numberCell("46027", format(code), 1900))).toBe("2026-01-05");
});

test.each([
  ...[0, 1, 9, 11, 37, 44, 48, 49, 59, 70],
  ...["General", "Standard", "@", ";;;", '0" days"', "0\\h", "[Red]0.00", "#,##0 [$DM-407]", "0.00E+00", "# ?/?"],
  ...['General" m"', "0_d", "[Magenta]General", '"yes";"yes";"no"', "000,000", "00%", "0.0 m/s"],
])("the Excel number format %s is recognized as a numeric format", (code) => {
  expect(shown(numberCell("46027", format(code), 1900))).toBe("INTEGER 46027");
});

test.each([
  ["0", 14, "1904-01-01"],
  ["60", 14, "1904-03-01"],
  ["44565", 14, "2026-01-05"],
  ["0.5", 21, "12:00:00"],
  ["-1.5", 46, "-36:00:00"],
])("with the 1904 date system, the Excel number %s in the format %s is read as %s", (content, code, expected) => {
  expect(shown(numberCell(content, format(code), 1904))).toBe(expected);
});

test.each([
  ["2026-01-05", 0, "2026-01-05"],
  ["2026-01-05T00:00:00Z", 14, "2026-01-05"],
  ["2026-01-05T10:00:00.2499999", 22, "2026-01-05 10:00:00.250"],
  ["2026-01-05T00:30:00+01:00", 22, "2026-01-04 23:30:00"],
  ["1850-06-01", 14, "1850-06-01"],
  ["10:00:00", 21, "10:00:00"],
  ["1899-12-31T10:00:00", 21, "10:00:00"],
  ["1900-01-01T13:30:00", 46, "37:30:00"],
  ["-P1DT13H30M", 46, "-37:30:00"],
  ["2026-02-30", 14, "2026-02-30"],
  ["soon", 14, "soon"],
])("the Excel ISO 8601 cell %s in the format %s is read as %s", (content, code, expected) => {
  expect(shown(isoCell(content, format(code), 1900))).toBe(expected);
});
