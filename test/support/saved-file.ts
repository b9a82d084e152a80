import { DatabaseSync } from "node:sqlite";
import { expect } from "vitest";

/** Returns the first value of a query on a file that a node has saved. The file must pass plain SQLite's integrity check. */
export function valueInFile(path: string, sql: string): unknown {
  const file = new DatabaseSync(path, { readOnly: true });
  try {
    expect(file.prepare("PRAGMA integrity_check").all()).toEqual([{ integrity_check: "ok" }]);
    return Object.values(file.prepare(sql).get() ?? {})[0];
  } finally {
    file.close();
  }
}
