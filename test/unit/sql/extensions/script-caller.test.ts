import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, afterEach, expect, test } from "vitest";
import type { WorkerHandle } from "../../../../src/core/ports/mod.ts";
import type { ScriptThreadData } from "../../../../src/core/sql/extensions/mod.ts";
import { loadScripts, sqlFunctions } from "../../../../src/core/sql/extensions/script.ts";
import { ScriptCaller } from "../../../../src/core/sql/extensions/script-caller.ts";
import type { SqlConnection } from "../../../../src/core/sql/sqlite/mod.ts";
import { ports as nodePorts } from "../../../../src/runtime/node/ports.ts";
import { database, refusal, rows, startSqlite } from "../sqlite/sqlite-fixture.ts";

const { workers } = nodePorts;

const tempDir = mkdtempSync(join(tmpdir(), "quolite-caller-"));
afterAll(() => rmSync(tempDir, { recursive: true }));
const path = join(tempDir, "own.mjs");
writeFileSync(
  path,
  `let calls = 0;
  export function register(db) {
    db.function("same", (value) => value);
    db.function("calls", () => ++calls);
    db.function("fail", () => { throw new Error("no luck"); });
    db.function("loop", () => { for (;;); });
    db.aggregate("joined", { start: () => [], step: (all, text) => [...all, text], result: (all) => all.join("-") });
  }`,
);
const url = pathToFileURL(path).href;
const functions = await loadScripts([url]);

let threads: WorkerHandle[] = [];
afterEach(() => {
  for (const thread of threads) thread.terminate();
  threads = [];
});

function startThread(data: ScriptThreadData): void {
  threads.at(-1)?.terminate();
  threads.push(workers.start("scripts", data, { message: () => undefined, exit: () => undefined }));
}

/** Opens a database whose functions run in another thread. */
async function open(callMsMax?: number): Promise<SqlConnection> {
  const caller = new ScriptCaller([url], startThread, callMsMax);
  const sqlite = await startSqlite({
    functions: sqlFunctions(functions, () => (call, context) => caller.run(call, context)),
  });
  return database(sqlite).writer;
}

test("JavaScript functions in a worker thread receive and return SQL values of every type and size", async () => {
  const writer = await open();
  const values = "7 -2.5 9007199254740993 -9223372036854775808 'é' '' x'0102' x'' NULL zeroblob(200000)".split(" ");
  for (const value of values) {
    const isSame = `same(${value}) IS ${value} AND typeof(same(${value})) = typeof(${value})`;
    expect(rows(writer, `SELECT ${isSame}`)).toEqual([[1]]);
  }
  expect(refusal(writer, "SELECT fail()").message).toBe("fail: no luck");
  expect(rows(writer, "SELECT calls() + calls() * 10")).toEqual([[21]]);
  expect(rows(writer, "SELECT value > 2, joined(value) FROM json_each('[1, 2, 3, 4]') GROUP BY 1")).toEqual([
    [0, "1-2"],
    [1, "3-4"],
  ]);
  expect(threads).toHaveLength(1);
});

test("an endless JavaScript function is stopped by terminating its thread, and the next call gets a new thread", async () => {
  const writer = await open(100);
  expect(refusal(writer, "SELECT loop()").message).toBe("loop: it was stopped after 0.1 seconds");
  expect(threads).toHaveLength(2);
  expect(rows(writer, "SELECT calls()")).toEqual([[1]]);

  writer.setInterrupt(() => true);
  expect(refusal(writer, "SELECT loop()").code).toBe(9);
  writer.setInterrupt(null);
  expect(rows(writer, "SELECT calls()")).toEqual([[1]]);
});
