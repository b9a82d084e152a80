import { readFileSync } from "node:fs";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { compileWat } from "../../../../scripts/build/wat-modules.ts";
import { loadSqlite } from "../../../../src/core/sql/sqlite/mod.ts";
import { withFastLength } from "../../../../src/core/sql/wasm/fast-length.ts";
import { codeSection, WasmModule } from "../../../../src/core/sql/wasm/wasm-module.ts";
import { Section } from "../../../../src/core/sql/wasm/wasm-writer.ts";
import { database, fixedPorts, rows, wasmBytes } from "../sqlite/sqlite-fixture.ts";

test("the committed module matches the compiled text-length.wat", async () => {
  const { path, content } = await compileWat("text-length");
  expect(readFileSync(path, "utf8")).toBe(content);
});

test("length() agrees with SQLite's own for any bytes, also for invalid UTF-8 and zeros", async () => {
  const module = new WasmModule(wasmBytes);
  const functions = module.functions();
  const patched = withFastLength(functions);
  expect(functions.filter((one, at) => one !== patched[at])).toHaveLength(1);
  // With another instruction, the function is not recognized and stays.
  const nop = Uint8Array.of(0x01);
  const bodies = functions.map(({ bytes }, at) =>
    bytes === patched[at]?.bytes ? [bytes] : [bytes.subarray(0, -1), nop, bytes.subarray(-1)],
  );
  const other = module.rewrite((id, section) => (id === Section.code ? codeSection(bodies) : [section]));
  const original = database(await loadSqlite(other, fixedPorts())).writer;
  const fast = database(await loadSqlite(wasmBytes, fixedPorts())).writer;
  const text = fc.array(fc.constantFrom("01", "61", "7f", "80", "81", "bf", "c0", "e2", "ff"), {
    maxLength: 40,
    size: "max",
  });
  await fc.assert(
    fc.property(fc.array(text, { maxLength: 2 }), (pieces) => {
      const blob = `x'${pieces.map((piece) => piece.join("")).join("00")}'`;
      // The names of types are constants, which need not be aligned.
      const sql = `SELECT length(column1), length(typeof(column1)) FROM (VALUES (CAST(${blob} AS TEXT)), (${blob}), (12), (1.5), (NULL))`;
      expect(rows(fast, sql)).toEqual(rows(original, sql));
    }),
    { numRuns: 500 },
  );
});
