/**
 * Completes the response to an import. Its text goes to the writer with the rows, to be stored under the idempotency key, but only the
 * writer learns how many rows the table's triggers and `ON CONFLICT IGNORE` have skipped.
 */

export interface ImportReport {
  readonly rows: number;
  readonly warnings: readonly string[];
  /** The rows that the last transaction changes if it skips none. Missing if `rows` is final. */
  readonly expectedChanges?: number | undefined;
}

export interface ChangeCounts {
  readonly results?: readonly { readonly rows_affected?: number }[];
}

/** Returns the JSON of a report with the number of stored rows, given the response to the last transaction. */
export function finalReport(json: string, { results = [] }: ChangeCounts): string {
  const { expectedChanges, ...report }: ImportReport = JSON.parse(json);
  if (expectedChanges === undefined) return json;
  const skipped = results.reduce((left, { rows_affected = 0 }) => left - rows_affected, expectedChanges);
  const warning = `The table's triggers or its ON CONFLICT IGNORE have skipped ${skipped} of the file's ${report.rows} rows.`;
  const final =
    skipped > 0 ? { ...report, rows: report.rows - skipped, warnings: [...report.warnings, warning] } : report;
  return JSON.stringify(final, null, json.includes("\n") ? 4 : 0);
}

/** Like `finalReport`, for the writer. A guest can send any text with any request, so one that is no report is stored as it came. */
export function storedReport(json: string, response: Uint8Array): string {
  try {
    return finalReport(json, JSON.parse(new TextDecoder().decode(response)));
  } catch {
    return json;
  }
}
