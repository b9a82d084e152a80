import * as fc from "fast-check";
import { expect, test } from "vitest";
import { jsonToProtobuf } from "../../../../src/core/api/hrana/protobuf-encoder.ts";
import { cursorEntry, pipelineResponse } from "../../../../src/core/api/hrana/protobuf-schema.ts";
import { parseBody } from "../../../../src/core/sql/request/mod.ts";
import { goldenCases } from "../../../e2e/smoke/golden-cases.ts";
import { anyCharacter } from "../../../support/characters.ts";
import { startSqlite, TestDatabase } from "../../sql/executor/database.ts";

const database = new TestDatabase(await startSqlite());
for (const { path, body } of goldenCases)
  if (path.startsWith("/db/execute") && Array.isArray(body)) database.execute(body);

const withoutTime = (name: string, value: unknown): unknown => (name === "query_duration_ms" ? 0 : value);

function answer(form: "pipeline" | "cursor", texts: readonly string[], protobufRows: boolean): string {
  const batch = { steps: texts.map((sql) => ({ stmt: { sql } })) };
  const requests = [{ type: "batch", batch }, ...texts.map((sql) => ({ type: "execute", stmt: { sql } }))];
  const body = parseBody(form, new TextEncoder().encode(JSON.stringify(form === "cursor" ? { batch } : { requests })));
  if (!body.ok) throw new Error(body.error);
  return database.read("query", body.value, { protobufRows }, 1 << 24);
}

function expectSameBytes(...texts: readonly string[]): void {
  for (const form of ["pipeline", "cursor"] as const) {
    const [fromJson, fromRows] = [false, true].map((protobufRows) =>
      answer(form, texts, protobufRows)
        .trim()
        .split("\n")
        .map((line) =>
          jsonToProtobuf(form === "cursor" ? cursorEntry : pipelineResponse, JSON.parse(line, withoutTime)),
        )
        .map((bytes) => Buffer.from(bytes).toString("hex"))
        .join(),
    );
    expect(fromRows, texts.join()).toBe(fromJson);
  }
}

const numbers = (count: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${count})`;

test("result rows that are encoded straight to protobuf have the same bytes as rows converted from JSON", () => {
  expect(answer("pipeline", ["SELECT 1"], true)).toContain('"rows":["EgQKAhAC"]');
  const queries = goldenCases.flatMap(({ path, body }) =>
    path.startsWith("/db/query") && Array.isArray(body) ? body.filter((sql) => typeof sql === "string") : [],
  );
  expect(queries.length).toBeGreaterThan(10);
  for (const sql of queries) expectSameBytes(sql);
});

test("encoding rows straight to protobuf matches converting JSON for large results and values, invalid UTF-8 and errors", () => {
  expectSameBytes(`${numbers(3_000)} SELECT i, -i, i / 7.0, printf('%050d', i), NULL FROM n`, "SELECT 1 WHERE 0");
  expectSameBytes(`${numbers(6)} SELECT i, zeroblob(i % 3 * 30000), CAST(iif(i = 3, x'61ff', 'ä') AS TEXT) FROM n`);
  expectSameBytes(`${numbers(5)} SELECT abs(-9223372036854775805 - i) FROM n`, "SELECT 2");
  expectSameBytes("SELECT 9e999, -9e999, -0.0, '', x'', char(0xfeff, 0), -9223372036854775808, 9223372036854775807");
});

test("random SQL values have the same bytes when encoded straight to protobuf as when converted from JSON", async () => {
  const literal = fc.oneof(
    fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }).map(String),
    fc.maxSafeInteger().map(String),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map(String),
    fc.uint8Array({ maxLength: 300, size: "max" }).map((bytes) => `x'${Buffer.from(bytes).toString("hex")}'`),
    fc.string({ unit: anyCharacter }).map((text) => `CAST(x'${Buffer.from(text).toString("hex")}' AS TEXT)`),
  );
  const check = (values: readonly string[]): void => expectSameBytes(`SELECT ${values.join()}`);
  await fc.assert(fc.property(fc.array(literal, { minLength: 1 }), check), { seed: 30, numRuns: 60 });
});
