// The patches find their places by the shape of SQLite's build, so these tests fail if a new build hides one of those places.
import { expect, test } from "vitest";
import { libcWasm } from "../../../../src/core/sql/wasm/libc-wasm.ts";
import { withSqliteChecks } from "../../../../src/core/sql/wasm/mod.ts";
import { type FunctionBody, Kind, readFunction, WasmModule } from "../../../../src/core/sql/wasm/wasm-module.ts";
import { database, rows, startSqlite, wasmBytes } from "../sqlite/sqlite-fixture.ts";

const original = new WasmModule(wasmBytes);
const firstIndex = original.imported(Kind.function);
const functions = original.functions().map(readFunction);
const patched = new WasmModule(withSqliteChecks(wasmBytes)).functions().map(readFunction);

const exported = (name: string) => functions[(original.exports().get(name) ?? -1) - firstIndex];

test("the allocator has loops but no checks, and is a small part of the build", () => {
  const hasLoop = ({ landmarks }: FunctionBody) => landmarks.some(({ type }) => type === "loop");
  const unchecked = functions.filter((body, at) => hasLoop(body) && patched[at]?.bytes.length === body.bytes.length);
  expect(unchecked).toContain(exported("malloc"));
  expect(unchecked.length).toBeLessThan(10);
});

test("the first function that sqlite3_strglob calls is the recursive matcher, and the patched one doesn't call itself", () => {
  const [index = -1] = exported("sqlite3_strglob")?.callees ?? [];
  expect(functions[index - firstIndex]?.callees).toContain(index);
  expect(patched[index - firstIndex]?.callees).not.toContain(index);
});

test("a pattern with the most wildcards that SQLite allows doesn't overflow the stack", async () => {
  const { writer } = database(await startSqlite());
  const sql = "SELECT ?1 LIKE ?2, ?1 GLOB ?3";
  expect(rows(writer, sql, "a".repeat(25_000), "%a".repeat(25_000), "*a".repeat(25_000))).toEqual([[1, 1]]);
});

test("the patched build has the three libc routines and the loop of length()", () => {
  // Checks are inserted into the routines, but they keep their 64-bit variables, which the originals lack.
  const int64 = 0x7e;
  const hasInt64 = ({ bytes, code }: FunctionBody) => bytes.subarray(0, code).includes(int64);
  const replaced = functions.filter((body, at) => !hasInt64(body) && hasInt64(patched[at] ?? body));
  expect(replaced).toHaveLength(new WasmModule(Uint8Array.fromBase64(libcWasm)).functions().length + 1);
});
