import { isBytes } from "../base/mod.ts";
import {
  checkedKey,
  failure,
  type ImportData,
  type ImportOptions,
  type ImportResult,
  refusalCode,
} from "./calls/mod.ts";
import { keyParameter } from "./protocol/mod.ts";
import type { ImportResponse } from "./transport.ts";

const codes: Readonly<Record<number, string>> = {
  400: "FILE_INVALID",
  401: "UNAUTHORIZED",
  403: "UNAUTHORIZED",
  422: "IDEMPOTENCY_KEY_REUSED",
  500: "OUTCOME_UNKNOWN",
  503: "UNAVAILABLE",
};

/** Returns the path and query string of the request. Throws if an argument is invalid. */
export function importPath(table: string, data: ImportData, { signal: _, key, ...choices }: ImportOptions): string {
  if (typeof table !== "string") throw failure("ARGS_INVALID", "the first argument must be the name of a table");
  // Reject a string that looks like a file path, which would be imported as a column name.
  const isText = typeof data === "string" && /[\r\n]|^\{|^\[\s*\{/.test(data);
  if (!(isText || isBytes(data) || data instanceof Blob || data instanceof ReadableStream))
    throw failure("ARGS_INVALID", "the data must be the content of a file, such as await readFile(path)");
  const query = new URLSearchParams({ table });
  for (const [name, value] of Object.entries(choices))
    if (value !== undefined) query.append(name, name === "columns" ? JSON.stringify(value) : String(value));
  checkedKey(key);
  return `/db/import?${query}${key === undefined ? "" : `&${keyParameter([key])}`}`;
}

/** Reads jsdom's `Blob` into memory, because it has no `stream`, without which `fetch` can't send it. */
export const sendable = async <Data extends ImportData>(data: Data): Promise<Data | Uint8Array<ArrayBuffer>> =>
  data instanceof Blob && data.stream === undefined ? new Uint8Array(await data.arrayBuffer()) : data;

/** Returns the result in a response from `/db/import`, or throws its error. */
export function importResult(response: ImportResponse): ImportResult {
  if ("result" in response) return response.result;
  throw failure(
    codes[response.status] ?? refusalCode(response.status, response.message),
    response.message.trim() || `status ${response.status}`,
  );
}
