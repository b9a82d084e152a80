import {
  type Choices,
  type ColumnType,
  columnTypes,
  type DecimalMark,
  InvalidFileError,
  isWorkbook,
  type Source,
} from "../../tabular/reading/mod.ts";

/** Returns the meaning of a parameter, or undefined without it. Throws for another value. */
export function chosen<T>(query: URLSearchParams, name: string, meanings: Readonly<Record<string, T>>): T | undefined {
  const given = query.get(name)?.toLowerCase();
  if (given === undefined) return undefined;
  const meaning = Object.entries(meanings).find(([word, value]) => given === word || given === String(value));
  if (meaning === undefined)
    throw new InvalidFileError(`${name} must be one of ${Object.keys(meanings).filter(Boolean).join(", ")}`);
  return meaning[1];
}

export const markOf = (query: URLSearchParams): DecimalMark | undefined =>
  chosen(query, "decimal", { point: ".", comma: "," } as const);

export const isLosslessIn = (query: URLSearchParams): boolean =>
  chosen(query, "lossless", { "": true, true: true, false: false }) ?? false;

function encodingOf(name: string | null): string | undefined {
  try {
    return name === null ? undefined : new TextDecoder(name).encoding;
  } catch {
    throw new InvalidFileError("encoding must be a name such as utf-8, utf-16le or windows-1250");
  }
}

function typeOf(word: string): ColumnType | undefined {
  const type = columnTypes.find((own) => own === word.trim().toUpperCase());
  if (type === undefined && word.trim() !== "")
    throw new InvalidFileError(
      "types must be a list such as text,,real: integer, real, text, blob or nothing for each column",
    );
  return type;
}

function skipOf(text: string | null): number | undefined {
  if (text !== null && !/^\d{1,9}$/.test(text))
    throw new InvalidFileError("skip must be the number of lines above the table, such as 4");
  return text === null ? undefined : Number(text);
}

function columnsOf(json: string | null): Choices["columns"] {
  if (json === null) return undefined;
  try {
    const columns: unknown = JSON.parse(json);
    const names = Array.isArray(columns) ? columns.filter((name) => name !== null) : [];
    const distinct = new Set(names.filter((name) => /^[^\0]+$/.test(name)).map((name) => name.toLowerCase()));
    if (Array.isArray(columns) && names.length > 0 && distinct.size === names.length) return columns;
  } catch {
    // The message below also covers bad JSON and items that are not strings.
  }
  throw new InvalidFileError(
    'columns must be a JSON array such as ["day",null,"amount"]: a distinct name or null for each column, and at least one name',
  );
}

/** Parses the options in an import's query string. Throws `InvalidFileError` for an invalid one. */
export function choicesOf(query: URLSearchParams): Choices {
  const separator = query.get("separator");
  const isLossless = isLosslessIn(query);
  const guess = ["decimal", "dates", "types", "sheet"].find((name) => isLossless && query.has(name));
  if (guess !== undefined)
    throw new InvalidFileError(`a lossless file states the type of each value, so leave out ${guess}`);
  return {
    separator:
      separator !== null && /^[^\w"\r\n]$/.test(separator)
        ? separator
        : chosen(query, "separator", { comma: ",", semicolon: ";", tab: "\t", bar: "|" }),
    mark: markOf(query),
    isLossless,
    hasHead: chosen(query, "header", { "": true, true: true, false: false }),
    skip: skipOf(query.get("skip")),
    footer: chosen(query, "footer", { keep: "keep", drop: "drop" } as const),
    columns: columnsOf(query.get("columns")),
    dates: chosen(query, "dates", { dmy: "dmy", mdy: "mdy", keep: "keep" } as const),
    encoding: encodingOf(query.get("encoding")),
    types: query.get("types")?.split(",").map(typeOf),
  };
}

/** Returns the index of the named sheet of an Excel file, and a remark if other sheets are skipped implicitly. */
export function pageOf(
  source: Source,
  name: string | null,
): { readonly page: number; readonly remarks: readonly string[] } {
  if (!isWorkbook(source)) return { page: 0, remarks: [] };
  const names = source.map((page) => page.name);
  const listed = source
    .map((page) => (page.isHidden ? `${page.name} (hidden)` : page.name))
    .join(", ")
    .slice(0, 500);
  const isGuess = names.length > 1 || source[0]?.isHidden === true;
  if (name === null) return { page: 0, remarks: isGuess ? [`Only the first of these sheets is read: ${listed}.`] : [] };
  const page = names.findIndex((own) => own.toLowerCase() === name.toLowerCase());
  if (page < 0) throw new InvalidFileError(`This file has no such sheet. Those with cells are: ${listed}.`);
  return { page, remarks: [] };
}
