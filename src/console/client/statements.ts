/** Statements that go to a node in one request. */
import { asOwnSql } from "../../core/client/protocol/mod.ts";
import type { Row } from "../../core/tabular/writing/mod.ts";
import { NoResponse, pause, sendStatements, sendWithRetries } from "./connection.ts";

export interface Result {
  readonly columns?: readonly string[];
  readonly values?: readonly Row[];
  /** Whether the node has left rows out. */
  readonly more?: boolean;
  readonly rows_affected?: number;
  readonly error?: string;
  /** Seconds that the node has taken. */
  readonly time?: number;
}

export interface ApiResponse {
  readonly results?: readonly Result[];
  readonly error?: string;
}

interface Limits {
  /** Only the reads that the user has written count in the statement statistics. */
  readonly isUsersSql?: boolean;
  readonly rowsMax?: number;
  readonly valueBytesMax?: number;
  readonly timeoutMs?: number;
  readonly signal?: AbortSignal;
}

/** Longest value that a grid gets whole. */
export const cellBytesMax = 1000;
/** Longest value that the row panel shows and changes, and that a save compares whole. */
export const fieldBytesMax = 4_000_000;

export const unknownOutcome =
  "The connection broke, so it is unknown whether this was carried out. Look at the data before you repeat it.";

/** Returns the parameters of a URL for exact values within limits. */
export const parametersOf = ({ rowsMax, valueBytesMax, timeoutMs }: Limits): string =>
  [
    "exact",
    ...(rowsMax === undefined ? [] : [`rows_max=${rowsMax}`]),
    ...(valueBytesMax === undefined ? [] : [`value_max=${valueBytesMax}`]),
    ...(timeoutMs === undefined ? [] : [`db_timeout=${timeoutMs}ms`]),
  ].join("&");

/** Returns the results of an answer. Throws if the request has failed as a whole. */
export function resultsOf({ results = [], error }: ApiResponse): readonly Result[] {
  if (error !== undefined) throw new Error(error);
  return results;
}

/** Returns results. Throws the first error among them. */
export function succeeded(results: readonly Result[]): readonly Result[] {
  for (const { error } of results) if (error !== undefined) throw new Error(error);
  return results;
}

/** Runs statements on a route that can't write, in the page's database unless `db` names another. */
export async function read(
  statements: readonly string[],
  limits: Limits & { readonly db?: string | null } = {},
): Promise<readonly Result[]> {
  if (statements.length === 0) return [];
  for (let attempts = 1; ; attempts++) {
    const answer = await sendWithRetries<ApiResponse>(`db/query?timings&${parametersOf(limits)}`, {
      body: limits.isUsersSql ? statements : statements.map(asOwnSql),
      db: limits.db,
      signal: limits.signal,
    });
    // A read fails as a whole if the leader dies while it has it.
    if (answer.error === undefined || attempts === 3) return resultsOf(answer);
    await pause(300 * attempts);
  }
}

/** Returns the result of a query. Throws its error. */
export const readOne = async (sql: string, limits: Limits = {}): Promise<Result> =>
  succeeded(await read([sql], limits))[0] ?? {};

export const readRows = async (sql: string, limits: Limits = {}): Promise<readonly Row[]> =>
  (await readOne(sql, limits)).values ?? [];

/** Runs statements that may write, at most once. With `isAtomic` the first error undoes all of them. */
export async function run(
  statements: readonly string[],
  isAtomic: boolean,
  limits: Limits = {},
): Promise<readonly Result[]> {
  const path = `db/request?${parametersOf(limits)}${isAtomic ? "&transaction" : ""}`;
  try {
    return resultsOf(await sendStatements(path, statements, limits.signal));
  } catch (error) {
    throw error instanceof NoResponse ? new Error(unknownOutcome) : error;
  }
}
