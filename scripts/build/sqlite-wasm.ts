import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { withSqliteChecks } from "../../src/core/sql/wasm/mod.ts";

const file = createRequire(import.meta.url).resolve("@sqlite.org/sqlite-wasm/sqlite3.wasm");

/** Returns SQLite's build with the watchdog's checks. Releases contain this form, so that they need not add the checks at each start. */
export const sqliteWasm = (): Uint8Array<ArrayBuffer> => withSqliteChecks(readFileSync(file));
