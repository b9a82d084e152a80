import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { scriptDecoder } from "../../../../src/core/cli/shell/script-file.ts";
import { StatementInput } from "../../../../src/core/cli/shell/statement-input.ts";
import { splitScript, withLineFeeds } from "../../../../src/core/cli/shell/statement-lines.ts";
import { statementsOf } from "../../../../src/core/cli/shell/statement-text.ts";
import { tokensOf } from "../../../../src/core/sql/words/mod.ts";
import { pipedLines } from "../../../../src/runtime/shared/piped-lines.ts";
import { VirtualTime } from "../../cdc/virtual-time.ts";
import { sampleStatements } from "./sample-statements.ts";

/** The shell's input, with the texts that it would have run so far. */
class Pipe {
  readonly texts: string[] = [];
  error: string | null = null;
  readonly #time = new VirtualTime();
  readonly #stream = new PassThrough();
  readonly #reading: Promise<void>;

  constructor({ isRqlite = false } = {}) {
    const output = { isOutputTerminal: false, window: () => null };
    const terminal = pipedLines(this.#stream, output, { decode: scriptDecoder(), withLineFeeds });
    this.#reading = this.#read(new StatementInput(this.#time, terminal, isRqlite)).catch((error: Error) => {
      this.error = error.message;
    });
  }

  async write(chunk: string | Uint8Array, pauseMs: number): Promise<void> {
    this.#stream.write(chunk);
    await this.#time.pass(pauseMs);
  }

  async end(): Promise<readonly string[]> {
    this.#stream.end();
    await this.#reading;
    return this.texts;
  }

  async #read(input: StatementInput): Promise<void> {
    for (let next = await input.read(""); next.type === "text"; next = await input.read("")) this.texts.push(next.text);
  }
}

const lineEnds = ["\n", "\r\n", "\n\n  ", " -- it's;\n", "\n-- SELECT (\n", "\n/* a;\n\n.b\n*/ "];
const gap = fc.constantFrom(" ", " ", "/**/", " /*\nDELETE' */", ...lineEnds);
const offsets = fc.array(fc.nat(), { maxLength: 8 });

/** A sample with arbitrary gaps between its tokens. */
const spreadStatement = fc.constantFrom(...sampleStatements).chain((sql) => {
  const pieces = sql.split(" ").map((token) => gap.map((space) => token + space));
  return fc.tuple(...pieces).map((texts) => texts.join(""));
});

const tokenTexts = (sql: string): readonly string[] => tokensOf(sql).map(({ text }) => text);

/** Expects the statements from the script as a file, and as a pipe that pauses at each of the offsets. */
async function expectStatements(
  script: string,
  pauses: readonly number[],
  statements: readonly string[],
): Promise<void> {
  const bytes = new TextEncoder().encode(script);
  const pipe = new Pipe();
  let start = 0;
  for (const end of [...pauses.map((at) => at % bytes.length).sort((a, b) => a - b), bytes.length]) {
    await pipe.write(bytes.subarray(start, end), 100);
    start = end;
  }
  const expected = statements.map(tokenTexts);
  expect((await pipe.end()).flatMap(statementsOf).map(tokenTexts)).toEqual(expected);
  expect([...splitScript(script)].flatMap(({ text }) => statementsOf(text)).map(tokenTexts)).toEqual(expected);
}

test("statements with semicolons stay whole, whatever lies between their tokens and wherever the pipe pauses", async () => {
  await fc.assert(
    fc.property(fc.array(spreadStatement, { minLength: 1 }), gap, offsets, (statements, space, pauses) =>
      expectStatements(statements.map((sql) => `${sql};`).join(space), pauses, statements),
    ),
    { seed: 1, numRuns: 500 },
  );
});

test("statements and commands without semicolons end with their lines", async () => {
  const line = fc.constantFrom(...sampleStatements, "SELECT * FROM t", ".tables", ".mode csv", ".timer on");
  await fc.assert(
    fc.property(fc.array(line, { minLength: 1 }), fc.constantFrom(...lineEnds), offsets, (lines, end, pauses) =>
      expectStatements(lines.join(end.replace("*/ ", "*/\n")), pauses, lines),
    ),
    { seed: 1, numRuns: 500 },
  );
});

test.each([
  ["quolite", ["SELECT 2", "PRAGMA table_info(t)", "WITH u AS (SELECT 1) SELECT * FROM u", "DELETE FROM t; VALUES(1)"]],
  ["rqlite", ["DELETE FROM t", "SELEC 1", "BEGIN"]],
])("a program that waits for answers from %s gets %j run after a second, and then after 50 ms", async (name, lines) => {
  const pipe = new Pipe({ isRqlite: name === "rqlite" });
  await pipe.write("DELETE FROM u;\n", 0);
  await pipe.write(".tables\n", 0);
  expect(pipe.texts).toEqual(["DELETE FROM u;", ".tables"]);
  for (const [at, line] of lines.entries()) {
    await pipe.write(`${line}\n`, at === 0 ? 1000 : 50);
    expect(pipe.texts.at(-1)).toBe(line);
  }
});

const hourMs = 3_600_000;

test.each([
  ["DELETE FROM t\n", "WHERE a;"],
  ["WITH u AS (SELECT 1) DELETE FROM t\n", "WHERE a;"],
  ["SELECT 1; INSERT INTO t SELECT * FROM u -- ;\n\n", "WHERE a;"],
  ["CREATE TABLE t(a)\n", "STRICT;"],
  ["ROLLBACK\n", "TO x;"],
  ["BEGIN\n", "IMMEDIATE;"],
  ["VACUUM\n", "INTO 'copy';"],
  ["PRAGMA incremental_vacuum\n", "(1);"],
  ["EXPLAIN QUERY PLAN\n", "DELETE FROM t;"],
  ["SELECT * FROM t\nWH", "ERE a;"],
])("silence doesn't cut %j from %j, even after it has ended a query", async (first, rest) => {
  const pipe = new Pipe();
  await pipe.write("SELECT 0\n", 1000);
  await pipe.write(first, hourMs);
  await pipe.write(rest, 0);
  expect(await pipe.end()).toEqual(["SELECT 0", first + rest]);
});

test("a write without a semicolon ends with the next statement, or with the input", async () => {
  const pipe = new Pipe();
  await pipe.write("DELETE FROM t\n", hourMs);
  await pipe.write("DELETE FROM u\n", hourMs);
  expect(pipe.texts).toEqual(["DELETE FROM t"]);
  expect(await pipe.end()).toEqual(["DELETE FROM t", "DELETE FROM u"]);
});

test("under the name rqlite, silence ends a write in a script with semicolons only after 30 s", async () => {
  const pipe = new Pipe({ isRqlite: true });
  await pipe.write("SELECT 1;\nDELETE FROM t\n", 29_000);
  await pipe.write("WHERE a;\nDELETE FROM u\n", 31_000);
  expect(pipe.texts).toEqual(["SELECT 1;", "DELETE FROM t\nWHERE a;", "DELETE FROM u"]);
});

test.each([
  ["SELECT 1\r.print it's\r-- it's\rSELECT 2\r", ["SELECT 1", ".print it's", "-- it's", "SELECT 2"]],
  ["SELECT 'a\rb' /* \r' */\rSELECT 2\n", ["SELECT 'a\rb' /* \r' */", "SELECT 2"]],
  ["SELECT 'a\r\nb\rc';\r\n", ["SELECT 'a\nb\rc';"]],
  ["SELECT 1;\r\n-- a\rSELECT 2;\r\n", ["SELECT 1;", "-- a\rSELECT 2;"]],
])("a lone CR outside of quotes ends a line until the first LF, wherever the pipe splits %j", async (script, texts) => {
  for (let at = 0; at < script.length; at++) {
    const pipe = new Pipe();
    await pipe.write(script.slice(0, at), 0);
    await pipe.write(script.slice(at), 1000);
    expect(pipe.texts).toEqual(texts);
  }
});

const marked = "\ufeffDELETE FROM t\nWHERE a = '\ufeff🦆\ufffd\u0a0a' OR café";
const latin1 = (text: string): Buffer => Buffer.from(text, "latin1");
const before = ["SELECT 1;"];

test.each([
  ["UTF-8", Buffer.from(marked), [marked.slice(1)], null],
  ["UTF-16LE", Buffer.from(marked, "utf16le"), [marked.slice(1)], null],
  ["UTF-16BE", Buffer.from(marked, "utf16le").swap16(), [marked.slice(1)], null],
  [
    "Windows-1252",
    latin1("SELECT 1;\nDELETE FROM t\nWHERE a = '\xfc';\nSELECT 2;\n"),
    before,
    "line 3 is not valid UTF-8",
  ],
  ["a bad first byte of a line", latin1("SELECT 1;\nDELETE FROM t\n\xa0WHERE a;"), before, "line 3 is not valid UTF-8"],
  ["a cut character", latin1("SELECT 1;\nDELETE FROM caf\xc3"), before, "line 2 is not valid UTF-8"],
  ["cut UTF-16", Buffer.from(marked, "utf16le").subarray(0, -1), [], "line 2 is not valid UTF-16LE"],
  ["UTF-16 without a mark", Buffer.from("SELECT 1;\n", "utf16le"), [], "line 1 has a NUL byte"],
])("input with %s gives the same statements wherever it stalls", async (_, bytes, texts, error) => {
  for (let cut = 0; cut < bytes.length; cut++) {
    const pipe = new Pipe();
    await pipe.write(bytes.subarray(0, cut), hourMs);
    await pipe.write(bytes.subarray(cut), hourMs);
    expect([await pipe.end(), pipe.error?.split(/[:,]/)[0] ?? null]).toEqual([texts, error]);
  }
});
