import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import {
  beginsWith,
  codeOf,
  firstWord,
  replaceTokens,
  statementRanges,
  terminated,
  tokensOf,
  unquoted,
  WordReader,
  wordFinder,
} from "../../../../src/core/sql/words/mod.ts";

const odd = ["'", '"', "`", "[", "]", "-", "--", "/", "*", "/*", "*/", "\n", ";", " ", "(", ")", "$a", "x", "é", "END"];
const text = fc.array(fc.constantFrom(...odd), { maxLength: 5 }).map((parts) => parts.join(""));
const quoted = (quote: string) => text.map((content) => quote + content.replaceAll(quote, quote + quote) + quote);
const gap = fc.oneof(
  fc.constantFrom(" ", "\t", "\r\n", "\f", " \ufeff"),
  text.map((content) => `--${content.replaceAll("\n", "")}\n`),
  text.map((content) => `/*${content.replace(/\*+\//g, "")}*/`),
);
const value = fc.oneof(
  quoted("'"),
  fc.constantFrom("1", "1.", ".5", "1_000", "2.5e-3", "1E+3", "0x1e", "x'ab'", "X''", "NULL", "?", "?12", ":end", "@é"),
  text.map((content) => `$a::b(${content.replace(/[\s)]/g, "")})`),
);
const name = fc.oneof(
  quoted('"'),
  quoted("`"),
  quoted("'"),
  text.map((content) => `[${content.replaceAll("]", "")}]`),
  fc.constantFrom("x", "a$b", "é1", "_", "selected"),
);

function openSqlite() {
  const sqlite = new DatabaseSync(":memory:");
  onTestFinished(() => sqlite.close());
  sqlite.exec("CREATE TABLE t(a)");
  return sqlite;
}

test("both tokenizers find the tokens of a query, and SQLite reads the same names", async () => {
  const sqlite = openSqlite();
  const columns = fc.array(fc.tuple(value, name), { minLength: 1, maxLength: 4 });
  await fc.assert(
    fc.property(columns, fc.iterator(gap, { minLength: Number.POSITIVE_INFINITY }), (list, gaps) => {
      const expected = list.flatMap(([operand, alias], at) => [at === 0 ? "SELECT" : ",", operand, "AS", alias]);
      const sql = expected.map((token) => gaps.next().value + token).join("");
      const tokens = tokensOf(sql);
      expect(tokens.map((token) => token.text)).toEqual(expected);
      const names = sqlite.prepare(sql).columns();
      expect(tokens.filter((_, at) => at % 4 === 3).map(unquoted)).toEqual(names.map((column) => column.name));
      const bytes = Buffer.from(sql);
      const words = new WordReader(bytes);
      for (const token of tokens) {
        expect(words.at).toBe(Buffer.byteLength(sql.slice(0, token.start)));
        // `WordReader` reads a number or a blob in pieces.
        while (words.skip() < Buffer.byteLength(sql.slice(0, token.end)));
      }
      expect(words.at).toBe(bytes.length);
    }),
    { seed: 1, numRuns: 500 },
  );
});

test("whatever follows the beginning of a statement, SQLite agrees on its comments and its end", async () => {
  const sqlite = openSqlite();
  const prepared = (sql: string) => {
    try {
      return sqlite.prepare(sql).sourceSQL;
    } catch {
      return null;
    }
  };
  const start = fc.constantFrom("SELECT 1 ", "SELECT ", "CREATE TRIGGER g DELETE ON t BEGIN SELECT 1;END ");
  let accepted = 0;
  await fc.assert(
    fc.property(start, text, text, (first, second, third) => {
      // To SQLite, `/*` begins no comment at the very end of the text.
      const sql = `${first}${second}${third} `;
      const statement = prepared(sql);
      const bare = replaceTokens(sql, (token) => (token.type === "comment" ? " " : token.text));
      expect(prepared(bare) === null).toBe(statement === null);
      if (statement === null) return;
      accepted++;
      const [[, end = 0] = []] = statementRanges(sql);
      expect(sql.slice(0, end + 1)).toBe(statement);
      const whole = terminated(sql.slice(0, end));
      expect(prepared(`${whole}SELECT 2`)).toBe(whole);
    }),
    { seed: 1, numRuns: 5000 },
  );
  expect(accepted).toBeGreaterThan(500);
});

test("the code of a statement has no comments, and no keywords from strings, names or parameters", () => {
  const sql = `/* a */ SELECT'from',"where"-- or\n,:and,é,a$in,1.5E3 FROM[t]`;
  expect(codeOf(sql)).toBe("select x , x , x , x , x , 1.5e3 from x");
  expect([sql, "-- a", "'select'"].map(firstWord)).toEqual(["select", "", "x"]);
  expect([sql, "selecté", "-- select"].map((one) => beginsWith("select")(one))).toEqual([true, false, false]);
});

test.each([
  ["SELECT Changes /**/ ()", [true, true, true]],
  ["SELECT changes FROM t", [true, true, false]],
  ['SELECT "changes"()', [false, true, true]],
  ["SELECT 'changes()', :changes, my_changes() -- changes()", [false, false, false]],
])("in %j, a word is found as a keyword, as a name and as a call: %j", (sql, found) => {
  expect((["keyword", "name", "call"] as const).map((as) => wordFinder(["changes"], as)(sql))).toEqual(found);
});
