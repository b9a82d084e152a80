/** Ties the code that relies on SQLite's internals to the one build for which it has been checked. */
import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { wasmBytes } from "./sqlite-fixture.ts";

const checkedSha256 = "179b9ead9276152427a51ff88a9e670fb35a13ff432713f9fdf0a4788ecdb3b5";

/** What each file below `src/core` assumes beyond SQLite's documented interfaces. */
const assumptions = {
  "sql/bindings/private-fields.ts": "knows fields of `sqlite3`, `Vdbe` and `Mem`",
  "sql/sqlite/status-counters.ts": "reads the two counters of deferred constraints",
  "sql/sqlite/like-function.ts": "writes the hash of functions, `HashElem` and the flags of `FuncDef`",
  "sql/sqlite/parsed-schema.ts": "writes `sqlite3`, `Db` and `Schema`",
  "sql/sqlite/schema-filter.ts": "writes the key of `sqlite_master` in the hash of tables",
  "sql/sqlite/listing-modules.ts": "reads `HiddenIndexInfo`, `WhereClause`, `WhereTerm`, `WhereInfo` and `SrcList`",
  "sql/sqlite/table-guard.ts": "enforces table rules by the opcodes and operands of EXPLAIN",
  "sql/sqlite/statement-plan.ts": "reads the opcodes and operands of EXPLAIN",
  "sql/placement/parsed-trees.ts": "writes `Table` and `Index`",
  "sql/placement/row-estimates.ts": "derives estimates as SQLite does",
  "sql/bindings/cache-methods.ts": "replaces the page cache's methods through `sqlite3__wasm_config_ii`",
  "sql/bindings/c-system.ts": "provides Emscripten's imports",
  "sql/bindings/wasm-exports.ts": "calls Emscripten's stack functions and the `sqlite3__wasm_*` exports",
  "sql/wasm/fast-libc.ts": "replaces the exact bytes of `memcmp`, `strlen` and `strcspn`",
  "sql/wasm/fast-length.ts": "replaces the exact bytes of `lengthFunc`",
  "sql/wasm/loop-checks.ts":
    "uses the exported allocator, and takes the first callee of `sqlite3_strglob` for the matcher",
  "loader/api-slots.ts": "lists the members of `sqlite3_api_routines` in their order",
};

test("sqlite3.wasm is the build for which our uses of its internals have been checked", () => {
  const places = Object.entries(assumptions).map(([file, assumption]) => `  src/core/${file} ${assumption}`);
  const advice = ["Check these files against the source of the new SQLite, and then update the hash:", ...places, ""];
  expect(createHash("sha256").update(wasmBytes).digest("hex"), advice.join("\n")).toBe(checkedSha256);
});

test.each(Object.keys(assumptions))("%s, which relies on SQLite's internals, has not moved", (file) => {
  expect(existsSync(join(import.meta.dirname, "../../../../src/core", file))).toBe(true);
});
