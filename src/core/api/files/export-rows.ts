import { messageOf } from "../../base/mod.ts";
import { streamOf } from "../../base/streams/mod.ts";
import { optionsOf } from "../../sql/results/mod.ts";
import { InvalidFileError } from "../../tabular/reading/mod.ts";
import { csvLine, jsonObjects, type Row } from "../../tabular/writing/mod.ts";
import { type ApiResponse, contentTypes, type RouteContext, textError } from "../http/mod.ts";
import { chosen, isLosslessIn, markOf } from "./import-options.ts";
import { ResultSplitter } from "./result-splitter.ts";

const encoder = new TextEncoder();

/** An error in the query, or a malformed request. */
class QueryError extends Error {}

/** Returns the context in which a query gives its values as they are stored, in the form that `ResultSplitter` reads. */
function exactly(context: RouteContext): RouteContext {
  const { parameters } = context;
  const { query } = parameters.requestOptions;
  const { output, target, limits } = query.options;
  const form = { exact: true, errors: "v1", qualifyColumns: output.qualifyColumns, rowsMax: output.rowsMax } as const;
  const options = optionsOf({ ...target, ...form, dbTimeoutMs: limits.dbTimeoutMs });
  return {
    ...context,
    parameters: { ...parameters, requestOptions: { ...parameters.requestOptions, query: { ...query, options } } },
  };
}

interface CsvForm {
  /** Text before the first line. */
  readonly start: string;
  readonly lineOf: (row: Row) => string;
}

/** Throws `InvalidFileError` for an invalid parameter. */
function csvFormOf(query: URLSearchParams, isLossless: boolean): CsvForm {
  const separator = chosen(query, "separator", { comma: ",", semicolon: ";" } as const);
  const format = { separator, mark: markOf(query), isLossless };
  if (isLossless && (format.mark ?? ".") !== ".")
    throw new InvalidFileError("a lossless file has decimal points, so leave out decimal");
  return { start: query.has("bom") ? "\ufeff" : "", lineOf: (row) => csvLine(row, format) };
}

/** Yields the text of the file in pieces, as NDJSON without `csv`. Throws the query's error. */
async function* piecesOf(
  json: ReadableStreamDefaultReader<Uint8Array>,
  csv: CsvForm | null,
  isLossless: boolean,
): AsyncGenerator<string, void> {
  const [splitter, decoder] = [new ResultSplitter(), new TextDecoder()];
  let lineOf: ((row: Row) => string) | null = null;
  for (let next = await json.read(); !next.done; next = await json.read()) {
    const rows = splitter.push(decoder.decode(next.value, { stream: true }));
    const { columns } = splitter;
    if (columns === null || rows.length === 0) continue;
    const head = csv !== null && lineOf === null ? csv.start + csv.lineOf(columns) : "";
    if (lineOf === null) {
      const objectOf = jsonObjects(columns, "", isLossless);
      lineOf = csv?.lineOf ?? ((row) => `${objectOf(row)}\n`);
    }
    yield head + rows.map(lineOf).join("");
  }
  const { results, error = results.find((result) => result.error !== undefined)?.error } = splitter.end();
  if (error !== undefined) throw new QueryError(error);
  if (results.length > 1) throw new QueryError("CSV and NDJSON hold the rows of one statement");
  const columns = results[0]?.columns;
  if (csv !== null && lineOf === null && columns !== undefined) yield csv.start + csv.lineOf(columns);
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
  const response = await run(exactly(context));
  if (response.status !== 200) return response;
  const { body } = response;
  const json = streamOf(body).getReader();
  const pieces = piecesOf(json, csv, isLossless);
  const type = csv !== null ? "text/csv; charset=utf-8" : contentTypes.ndjson;
  const headers = { ...response.headers, "Content-Type": type, "X-Content-Type-Options": "nosniff" };
  let first = "";
  try {
    // A response that is in memory is read to its end, so that each error gets its status.
    do {
      const piece = await pieces.next();
      if (piece.done) return { status: 200, headers, body: first };
      first += piece.value;
    } while (!(body instanceof ReadableStream));
  } catch (error) {
    return textError(error instanceof QueryError && response.hasFailed !== true ? 400 : 500, messageOf(error));
  }
  const rest = new ReadableStream<Uint8Array>(
    {
      start: (controller) => controller.enqueue(encoder.encode(first)),
      async pull(controller) {
        const piece = await pieces.next();
        if (piece.done) controller.close();
        else controller.enqueue(encoder.encode(piece.value));
      },
      cancel: (reason) => json.cancel(reason),
    },
    { highWaterMark: 0 },
  );
  return { status: 200, headers, body: rest };
}
