import { PassThrough } from "node:stream";
import * as fc from "fast-check";
import { expect, test } from "vitest";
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
  readonly warnings: string[] = [];
  readonly #time = new VirtualTime();
  readonly #stream = new PassThrough();
  readonly #reading: Promise<void>;

  constructor(isFile = false) {
    const terminal = pipedLines(
      this.#stream,
      isFile,
      { isOutputTerminal: false, window: () => null },
      withLineFeeds,
      (text) => this.warnings.push(text),
    );
    this.#reading = this.#read(new StatementInput(this.#time, terminal, false));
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
  expect([...splitScript(script)].flatMap(statementsOf).map(tokenTexts)).toEqual(expected);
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

test("a program that waits for each line's answer waits a second for the first without a semicolon, and then 50 ms", async () => {
  const pipe = new Pipe();
  const lines = [
    ["SELECT 1;", 0],
    [".tables", 0],
    ["DELETE FROM t", 1000],
    ["SELEC 1", 50],
    ["BEGIN", 50],
  ] as const;
  for (const [line, pauseMs] of lines) {
    await pipe.write(`${line}\n`, pauseMs);
    expect(pipe.texts.at(-1)).toBe(line);
  }
});

test.each([
  ["an incomplete statement", false, "EXPLAIN QUERY PLAN\n", "DELETE FROM t;"],
  ["a line", false, "DELETE FROM t\nWH", "ERE a;"],
  ["a file", true, "DELETE FROM t\n", "WHERE a;"],
])("the shell waits without a limit for the rest of %s", async (_, isFile, first, rest) => {
  const pipe = new Pipe(isFile);
  await pipe.write(first, 60_000);
  await pipe.write(rest, 0);
  expect(await pipe.end()).toEqual([first + rest]);
});

test.each([
  ["DELETE FROM t", 29_000],
  ["SELECT * FROM t", 4000],
])("a script with semicolons may stall behind %j for %i ms", async (first, pauseMs) => {
  const pipe = new Pipe();
  await pipe.write(`SELECT 1; -- one\n.tables\n\n${first}\n`, pauseMs);
  await pipe.write("WHERE a;\n", 0);
  expect((await pipe.end()).at(-1)).toBe(`${first}\nWHERE a;`);
});

test("a program that looks like a stalled script gets its answer too, and waits long only once", async () => {
  const pipe = new Pipe();
  await pipe.write("SELECT 1;\nDELETE FROM t\n", 30_000);
  await pipe.write("SELECT 2;\nDELETE FROM u\n", 50);
  expect(pipe.texts).toEqual(["SELECT 1;", "DELETE FROM t", "SELECT 2;", "DELETE FROM u"]);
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

test.each([
  ["Windows-1252", Buffer.from("SELECT 'Gr\xfc\xdfe \x80' caf\xe9", "latin1"), "SELECT 'Grüße €' café", 1],
  ["UTF-8", Buffer.from("\ufeffSELECT '\ufeff🦆\ufffd' café"), "SELECT '\ufeff🦆\ufffd' café", 0],
])("input in %s keeps its characters wherever a chunk ends", async (_, bytes, text, warningCount) => {
  for (let cut = 1; cut < bytes.length; cut++) {
    const pipe = new Pipe();
    await pipe.write(bytes.subarray(0, cut), 1);
    await pipe.write(bytes.subarray(cut), 1);
    expect(await pipe.end()).toEqual([text]);
    expect(pipe.warnings).toHaveLength(warningCount);
  }
});
