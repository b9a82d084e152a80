import { isBytes, joinBytes, messageOf } from "../../base/mod.ts";
import type { CsvFormat } from "../../base/text/mod.ts";
import { csvMark, optionsOf } from "../../sql/results/mod.ts";
import { InvalidFileError } from "../../tabular/reading/mod.ts";
import { csvLine, jsonObjects, type Row } from "../../tabular/writing/mod.ts";
import { type ApiResponse, contentTypes, type RouteContext, textError } from "../http/mod.ts";
import { chosen, isLosslessIn, markOf } from "./import-options.ts";
import { ResultSplitter } from "./result-splitter.ts";

const encoder = new TextEncoder();

/** An error in the query, or a malformed request. */
class QueryError extends Error {}

/** Returns the context in which a query gives its values as they are stored, in the form that `FileWriter` reads. */
function exactly(context: RouteContext, csvRows: CsvFormat | undefined): RouteContext {
  const { parameters } = context;
  const { query } = parameters.requestOptions;
  const { output, target, limits } = query.options;
  const form = { exact: true, errors: "v1", qualifyColumns: output.qualifyColumns, rowsMax: output.rowsMax } as const;
  const options = optionsOf({ ...target, ...form, csvRows, dbTimeoutMs: limits.dbTimeoutMs });
  return {
    ...context,
    parameters: { ...parameters, requestOptions: { ...parameters.requestOptions, query: { ...query, options } } },
  };
}

interface CsvForm {
  /** Text before the first line. */
  readonly start: string;
  readonly format: CsvFormat;
}

/** Throws `InvalidFileError` for an invalid parameter. */
function csvFormOf(query: URLSearchParams, isLossless: boolean): CsvForm {
  const separator = chosen(query, "separator", { comma: ",", semicolon: ";" } as const);
  const format = { separator, mark: markOf(query), isLossless };
  if (isLossless && (format.mark ?? ".") !== ".")
    throw new InvalidFileError("a lossless file has decimal points, so leave out decimal");
  return { start: query.has("bom") ? "\ufeff" : "", format };
}

/** Turns the chunks of a response into those of a file, which is NDJSON without `csv`. */
class FileWriter {
  readonly #csv: CsvForm | null;
  readonly #isLossless: boolean;
  readonly #splitter = new ResultSplitter();
  readonly #decoder = new TextDecoder();
  /** Null until the first row in JSON. */
  #lineOf: ((row: Row) => string) | null = null;
  /** The number of `csvMark`s so far. The lines of the first result lie between the first two. */
  #markCount = 0;

  constructor(csv: CsvForm | null, isLossless: boolean) {
    this.#csv = csv;
    this.#isLossless = isLossless;
  }

  /** Returns the part of the file that a chunk completes. */
  push(chunk: Uint8Array): Uint8Array {
    const pieces: Uint8Array[] = [];
    for (let from = 0; ;) {
      const markAt = chunk.indexOf(csvMark, from);
      const part = chunk.subarray(from, markAt < 0 ? chunk.length : markAt);
      if (this.#markCount === 1) pieces.push(part);
      else if (this.#markCount % 2 === 0) pieces.push(encoder.encode(this.#linesOf(part)));
      if (markAt < 0) return pieces.length === 1 ? (pieces[0] ?? part) : joinBytes(pieces);
      if (++this.#markCount === 1) pieces.push(encoder.encode(this.#csv?.start));
      from = markAt + 1;
    }
  }

  /** Returns the rest of the file. Throws the query's error. */
  end(): Uint8Array {
    const { results, error = results.find((result) => result.error !== undefined)?.error } = this.#splitter.end();
    if (error !== undefined) throw new QueryError(error);
    if (results.length > 1) throw new QueryError("CSV and NDJSON hold the rows of one statement");
    const columns = results[0]?.columns;
    const hasRows = this.#lineOf !== null || this.#markCount > 0;
    return encoder.encode(hasRows || columns === undefined ? "" : this.#head(columns));
  }

  #head(columns: readonly string[]): string {
    return this.#csv === null ? "" : this.#csv.start + csvLine(columns, this.#csv.format);
  }

  #linesOf(json: Uint8Array): string {
    const rows = this.#splitter.push(this.#decoder.decode(json, { stream: true }));
    const { columns } = this.#splitter;
    if (columns === null || rows.length === 0) return "";
    if (this.#lineOf !== null) return rows.map(this.#lineOf).join("");
    const csv = this.#csv;
    const objectOf = jsonObjects(columns, "", this.#isLossless);
    this.#lineOf = (row) => (csv === null ? `${objectOf(row)}\n` : csvLine(row, csv.format));
    return this.#head(columns) + rows.map(this.#lineOf).join("");
  }
}

/** Yields the file in pieces that are not empty. Throws the query's error. */
async function* piecesOf(
  json: ReadableStreamDefaultReader<Uint8Array>,
  file: FileWriter,
): AsyncGenerator<Uint8Array, void> {
  for (let isDone = false; !isDone;) {
    const next = await json.read();
    const piece = next.done ? file.end() : file.push(next.value);
    if (piece.length > 0) yield piece;
    isDone = next.done;
  }
}

/** Returns a query's rows as CSV or NDJSON. A later error aborts the response, so that no client mistakes it for complete. */
export async function exportRows(
  context: RouteContext,
  run: (context: RouteContext) => ApiResponse | Promise<ApiResponse>,
): Promise<ApiResponse> {
  let csv: CsvForm | null = null;
  let isLossless: boolean;
  try {
    const query = new URLSearchParams(context.target.rawQuery ?? "");
    isLossless = isLosslessIn(query);
    if (context.parameters.rowFormat === "csv") csv = csvFormOf(query, isLossless);
  } catch (error) {
    if (!(error instanceof InvalidFileError)) throw error;
    return textError(400, error.message);
  }
  const response = await run(exactly(context, csv?.format));
  if (response.status !== 200) return response;
  const { body } = response;
  const file = new FileWriter(csv, isLossless);
  const type = csv !== null ? "text/csv; charset=utf-8" : contentTypes.ndjson;
  const headers = { ...response.headers, "Content-Type": type, "X-Content-Type-Options": "nosniff" };
  try {
    if (body instanceof ReadableStream) return { status: 200, headers, body: await streamed(body, file) };
    const json = isBytes(body) ? body : encoder.encode(body ?? "");
    return { status: 200, headers, body: joinBytes([file.push(json), file.end()]) };
  } catch (error) {
    return textError(error instanceof QueryError && response.hasFailed !== true ? 400 : 500, messageOf(error));
  }
}

/** Returns the file once its first piece is ready, so that an error up to there gets its status. */
async function streamed(body: ReadableStream<Uint8Array>, file: FileWriter): Promise<ApiResponse["body"]> {
  const json = body.getReader();
  const pieces = piecesOf(json, file);
  const first = await pieces.next();
  if (first.done) return new Uint8Array(0);
  return new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(first.value),
      async pull(controller) {
        const piece = await pieces.next();
        if (piece.done) controller.close();
        else controller.enqueue(piece.value);
      },
      cancel: (reason) => json.cancel(reason),
    },
    { highWaterMark: 0 },
  );
}
