/** Saves results as files. */

import { signal } from "@preact/signals";
import { csvParts, jsonParts } from "../../core/tabular/writing/mod.ts";
import { type Result, readOne } from "../client/statements.ts";
import { counted } from "../parts/wording.ts";
import { notify } from "../state/notice.ts";
import { download } from "./download.ts";

/** Rows that a tab can hold as a result and as text. */
const exportRowsMax = 2_000_000;

export type Format = "csv" | "lossless.csv" | "json";

export function exportResult(name: string, format: Format, { columns = [], values = [] }: Result): void {
  const isLossless = format === "lossless.csv";
  download(
    `${name}.${format}`,
    format === "json" ? jsonParts(columns, values) : csvParts(columns, values, { isLossless }),
  );
  notify(`Exported ${counted(values.length, "row")}`);
}

/** The export whose rows the node is reading. */
export const runningExport = signal<AbortController | null>(null);

/** Ends the request. The node ends a statement whose client is gone. */
export function stopExport(): void {
  runningExport.peek()?.abort();
  notify("Stopped the export");
}

/** Runs a query again for all its rows and whole values, and saves them. */
export async function exportQuery(name: string, format: Format, sql: string): Promise<void> {
  if (runningExport.peek() !== null) throw new Error("Another export is still running. Wait for it, or stop it.");
  const controller = new AbortController();
  runningExport.value = controller;
  try {
    const result = await readOne(sql, { rowsMax: exportRowsMax, isUsersSql: true, signal: controller.signal });
    if (result.more)
      throw new Error(`A browser can export ${counted(exportRowsMax, "row")}. Filter them, or download a backup.`);
    exportResult(name, format, result);
  } finally {
    runningExport.value = null;
  }
}
