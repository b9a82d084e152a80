import { DatabaseSync } from "node:sqlite";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { SyntaxReader } from "../../../../src/core/cli/shell/syntax-reader.ts";
import { eachToken } from "../../../../src/core/sql/words/mod.ts";
import { sampleSchema, sampleStatements } from "./sample-statements.ts";

const sqlite = new DatabaseSync(":memory:");
sqlite.exec(sampleSchema);

function errorOf(sql: string): string | null {
  try {
    sqlite.prepare(sql);
    return null;
  } catch (error) {
    return String(error);
  }
}

function verdictOf(sql: string): "invalid" | "open" | "complete" {
  const reader = new SyntaxReader();
  for (const token of eachToken(sql)) reader.read(token);
  if (reader.isInvalid) return "invalid";
  return reader.isOpen ? "open" : "complete";
}

test.each(sampleStatements)("the shell agrees with SQLite on which beginnings of %j are complete", (sql) => {
  expect(errorOf(sql)).toBeNull();
  const tokens = sql.split(" ");
  for (let count = 1; count <= tokens.length; count++) {
    const beginning = tokens.slice(0, count).join(" ");
    const isOpen = /incomplete input|syntax error/.test(errorOf(beginning) ?? "");
    expect(verdictOf(beginning), beginning).toBe(isOpen ? "open" : "complete");
  }
});

test("the shell's grammar accepts each mutated statement that SQLite accepts", async () => {
  const sample = fc.constantFrom(
    ...sampleStatements.filter((sql) => !sql.includes(" ; ")).map((sql) => sql.split(" ")),
  );
  let validCount = 0;
  await fc.assert(
    fc.property(sample, fc.nat(), fc.nat(3), sample, fc.nat(), fc.nat(3), (tokens, at, removed, donor, from, added) => {
      const graft = donor.slice(from % donor.length).slice(0, added);
      const sql = tokens.toSpliced(at % (tokens.length + 1), removed, ...graft).join(" ");
      if (sql === "" || errorOf(sql) !== null) return;
      validCount++;
      expect(verdictOf(sql), sql).toBe("complete");
    }),
    { seed: 1, numRuns: 10_000 },
  );
  expect(validCount).toBeGreaterThan(1000);
});
