/** The SQL that stores the table of a file. */
import { literal, quoted, unguarded } from "../writing/mod.ts";
import { dateIn } from "./dates.ts";
import { type Field, InvalidFileError, type Line, textIn } from "./lines.ts";
import { isBlobText } from "./lossless.ts";
import { isAbsent } from "./ndjson.ts";
import { type DecimalMark, isMissing, numberIn } from "./numbers.ts";
import type { Column, Reading } from "./reading.ts";

/** A column of a file with its place in a table. */
interface TargetColumn extends Column {
  /** Whether an empty text stays one, because the column takes no NULL. */
  readonly isRequired?: boolean;
  /** The SQL for the value of a JSON object that lacks the key. Without it, that is NULL. */
  readonly absentSql?: string | undefined;
}

/** A reading with all choices that its import needs. */
export interface Plan extends Pick<Reading, "sheet" | "mark" | "remarks"> {
  readonly table: string;
  readonly columns: readonly TargetColumn[];
}

/** A column of a table that exists. */
export interface TableColumn {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly isKey: boolean;
  readonly isGenerated: boolean;
  /** The DEFAULT as the definition spells it. Null for the rowid, whose DEFAULT SQLite ignores. */
  readonly defaultSql: string | null;
}

/** Returns a DEFAULT as an expression. As a default, a name stands for its own text, and the definition may end with a comment. */
function expressionOf(defaultSql: string): string {
  const isName = /^(?!(?:null|true|false|current_(?:date|time|timestamp))$)[a-z_\x80-\uffff][\w$\x80-\uffff]*$/i;
  if (isName.test(defaultSql)) return literal(defaultSql);
  const [, quote = "", name] = /^(["`[])(.*)["`\]]$/s.exec(defaultSql) ?? [];
  return name === undefined
    ? `(${defaultSql}\n)`
    : literal(quote === "[" ? name : name.replaceAll(quote + quote, quote));
}

/** Returns a field as SQL. An empty one is NULL. The survey has made sure that it fits the column. */
export function fieldSql(field: Field | undefined, column: TargetColumn, mark: DecimalMark): string {
  const { type, dates, absentSql } = column;
  if (absentSql !== undefined && isAbsent(field)) return absentSql;
  if (typeof field !== "object") return textSql(field ?? "", column, mark);
  if (field.type === null) return "NULL";
  if (field.type !== "TEXT") return type === "TEXT" && field.type !== "BLOB" ? literal(field.text) : field.text;
  const isKept = type === "BLOB" || (type === "TEXT" && dates === null);
  return isKept ? literal(field.text) : textSql(field.raw ?? field.text, column, mark);
}

function textSql(text: string, { type, dates, isRequired, guardedFor }: TargetColumn, mark: DecimalMark): string {
  if (dates !== null) return isMissing(text) ? "NULL" : literal(dateIn(text, dates) ?? text);
  if (text === "") return type === "TEXT" && isRequired === true ? "''" : "NULL";
  if (type === "TEXT") return literal(guardedFor === undefined ? text : unguarded(text, guardedFor));
  if (type === "BLOB") return isBlobText(text) ? text : literal(text);
  // Only a BOOLEAN column has admitted words, and they are `true` and `false`.
  return numberIn(text, mark) ?? (isMissing(text) ? "NULL" : /t/i.test(text) ? "1" : "0");
}

/** Returns the key that a new table gets if the file has no `id`. */
export const addedKey = ({ columns }: Plan): readonly Pick<Column, "name" | "type" | "isKey">[] =>
  columns.some(({ name }) => name.toLowerCase() === "id") ? [] : [{ name: "id", type: "INTEGER", isKey: true }];

/** Returns the `CREATE TABLE`. A column `id` with distinct integers becomes the key. */
export function creationOf(plan: Plan): string {
  const columns = [...addedKey(plan), ...plan.columns].map(
    ({ name, type, isKey }) => `${quoted(name)} ${type}${isKey && type === "INTEGER" ? " PRIMARY KEY" : ""}`,
  );
  return `CREATE TABLE ${quoted(plan.table)} (${columns.join(", ")})`;
}

/** Returns a name without case, spaces and signs: `First Name` is `first_name`. */
const plain = (name: string): string =>
  name
    .normalize()
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, "");

/** Returns the plan for a table that exists. Columns are matched by their names, or in a file without names by their order. */
export function planFor(
  { sheet, columns, mark, used, storedAs }: Reading,
  table: string,
  existing: readonly TableColumn[],
): Plan {
  const listed = existing
    .map(({ name, isGenerated }) => (isGenerated ? `${name} (generated)` : name))
    .join(", ")
    .slice(0, 500);
  const hasNames = sheet.hasHead || used.columns !== undefined;
  const width = (columns.at(-1)?.place ?? 0) + 1;
  const stored = existing.filter(({ isGenerated }) => !isGenerated);
  const inOrder = width < stored.length && stored[0]?.isKey === true ? stored.slice(1) : stored;
  if (!hasNames && width !== inOrder.length)
    throw new InvalidFileError(`This file has ${width} columns without names, but ${table} has these: ${listed}.`);
  const byName = new Map([
    ...existing.map((own) => [plain(own.name), own] as const),
    ...existing.map((own) => [own.name.toLowerCase(), own] as const),
  ]);
  const taken = new Set<TableColumn>();
  const matched = columns.map((column) => {
    const own = hasNames
      ? (byName.get(column.name.toLowerCase()) ?? byName.get(plain(column.name) || column.name))
      : inOrder[column.place];
    if (own === undefined || taken.has(own))
      throw new InvalidFileError(
        `${table} has no column for “${column.name.slice(0, 80)}”. Its columns are ${listed}. If the first row has values, choose no header.`,
      );
    if (own.isGenerated)
      throw new InvalidFileError(
        `${own.name} is a generated column of ${table}, so it takes no values. Leave it out with the option columns.`,
      );
    taken.add(own);
    return { ...column, name: own.name, declared: own.type };
  });
  const { columns: typed, remarks } = storedAs(matched);
  const targets = [...taken];
  const planned = typed.map((column, at): TargetColumn => {
    const { isRequired = false, defaultSql = null } = targets[at] ?? {};
    return {
      ...column,
      isRequired,
      absentSql: sheet.hasKeys === true && defaultSql !== null ? expressionOf(defaultSql) : undefined,
    };
  });
  return { sheet, mark, table, columns: planned, remarks };
}

/** Returns an `INSERT` without its values. */
export const insertOf = ({ table, columns }: Plan, verb = "INSERT"): string =>
  `${verb} INTO ${quoted(table)} (${columns.map(({ name }) => quoted(name)).join(", ")})`;

/** The rows from one line to another, for the `VALUES` of one statement. */
interface Rows {
  readonly values: string;
  readonly firstLine: number;
  readonly lastLine: number;
}

interface RowsForm {
  /** Returns whether a line gets a statement of its own. */
  readonly isAlone?: (line: number) => boolean;
  /** Puts the number of its line in front of each row. */
  readonly isNumbered?: boolean;
}

const statementLengthMax = 32_000;
const longRowLength = 1_000_000;
const needsEscape = /['\0]/;

/** Appends a row to a list of `VALUES`. A plain text shares one piece of punctuation with each neighbor, which halves the concatenations. */
function withRow(values: string, { number, fields }: Line, { columns, mark }: Plan, isNumbered: boolean): string {
  let sql = values + (values === "" ? "(" : ",(") + (isNumbered ? `${number},` : "");
  let wasText: boolean | null = null;
  for (const column of columns) {
    const field = fields[column.place];
    const keepsText = column.type === "TEXT" && column.dates === null && column.guardedFor === undefined;
    const isText = keepsText && typeof field === "string" && field.length > 0 && !needsEscape.test(field);
    const gap = wasText === null ? (isText ? "'" : "") : wasText ? (isText ? "','" : "',") : isText ? ",'" : ",";
    sql = `${sql}${gap}${isText ? field : fieldSql(field, column, mark)}`;
    wasText = isText;
  }
  return sql + (wasText ? "')" : ")");
}

/** A row of an Excel file can repeat a shared text until it has hundreds of megabytes. */
function isLong({ fields }: Line): boolean {
  let length = 0;
  for (const field of fields) length += textIn(field).length;
  return length > longRowLength;
}

/** Like `withRow`, with a pause after each value. */
function* withLongRow(
  values: string,
  row: Line,
  { columns, mark }: Plan,
  isNumbered: boolean,
): Generator<null, string> {
  let sql = isNumbered ? String(row.number) : "";
  for (const column of columns) {
    sql += (sql === "" ? "" : ",") + fieldSql(row.fields[column.place], column, mark);
    yield null;
  }
  return `${values}${values === "" ? "" : ","}(${sql})`;
}

/** Yields all rows, and null now and then for a pause. */
export function* rowsOf(plan: Plan, { isAlone, isNumbered = false }: RowsForm = {}): Generator<Rows | null> {
  let [values, firstLine, lastLine] = ["", 0, 0];
  for (const row of plan.sheet.rows()) {
    if (row === null) {
      yield null;
      continue;
    }
    if (values !== "" && (values.length >= statementLengthMax || isAlone?.(row.number))) {
      yield { values, firstLine, lastLine };
      values = "";
    }
    if (values === "") firstLine = row.number;
    values = isLong(row) ? yield* withLongRow(values, row, plan, isNumbered) : withRow(values, row, plan, isNumbered);
    lastLine = row.number;
  }
  if (values !== "") yield { values, firstLine, lastLine };
}
