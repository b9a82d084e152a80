/** Compares our vectors, vector indexes and ALTER COLUMN with libSQL's own engine, and loads its files. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { messageOf } from "../../../src/core/base/mod.ts";
import { open } from "../../../src/runtime/node/library.ts";
import { workspace } from "../../support/node-fixture.ts";
import { cachedDir } from "../../support/package-cache.ts";
import { blobOf, clusteredVectors, nearest } from "../../support/sample-vectors.ts";
import { npmInstall } from "./packages.ts";

const engine = "libsql@0.5.29";

async function both({ skip }: TestContext, file = ":memory:") {
  const dir = await cachedDir(engine, (into) => npmInstall(into, [engine])).catch((error) =>
    skip(`libSQL can't be had here: ${messageOf(error)}`),
  );
  const theirs = new (createRequire(join(dir, "index.js"))("libsql"))(file);
  const ours = await open({ memory: true });
  onTestFinished(() => ours.close());
  /** Returns each engine's rows, or "error". */
  const answers = async (sql: string) => {
    const attempt = async (run: () => unknown) =>
      Promise.resolve()
        .then(run)
        .catch(() => "error");
    const theirRows = () => (/^select/i.test(sql) ? theirs.prepare(sql).all() : void theirs.exec(sql));
    return [
      await attempt(() => (/^select/i.test(sql) ? ours.query(sql) : ours.exec(sql).then(() => undefined))),
      await attempt(theirRows),
    ];
  };
  return { ours, theirs, answers };
}

const conversion = fc.constantFrom("vector", "vector32", "vector64", "vector16", "vectorb16", "vector8", "vector1bit");
const number = fc.oneof(
  // libSQL does not round a text with a very small exponent correctly.
  fc.double({ min: -6e4, max: 6e4, noNaN: true }).map((one) => (Math.abs(one) < 1e-9 ? 0 : one)),
  fc.integer({ min: -3e4, max: 3e4 }).map((one) => one / 1024),
  fc.integer({ min: -99_999, max: 99_999 }).map((one) => one / 2 ** 30),
);

test("vectors have libSQL's bytes and texts, from a text and from every other type", async (context) => {
  const { answers } = await both(context);
  await fc.assert(
    fc.property(
      conversion,
      conversion,
      fc.array(number, { minLength: 1, maxLength: 20 }),
      async (first, second, numbers) => {
        for (const vector of [`${first}('[${numbers}]')`, `${second}(${first}('[${numbers}]'))`]) {
          // libSQL leaves the padding of 8-bit vectors uninitialized.
          const bytes = vector.startsWith("vector8") && numbers.length % 4 !== 0 ? "length" : "hex";
          const [ours, theirs] = await answers(
            `SELECT ${bytes}(${vector}) AS bytes, vector_extract(${vector}) AS text`,
          );
          expect(ours).toEqual(theirs);
        }
      },
    ),
    { numRuns: 2_000 },
  );
});

test("distances are libSQL's within the precision of its 32-bit floats", async (context) => {
  const { answers } = await both(context);
  const vectors = clusteredVectors(40, 37, 4, 1);
  const vector = fc.constantFrom(...vectors);
  await fc.assert(
    fc.property(conversion, fc.constantFrom("cos", "l2"), vector, vector, async (convert, metric, a, b) => {
      const [ours, theirs] = await answers(
        `SELECT vector_distance_${metric}(${convert}('[${a}]'), ${convert}('[${b}]')) AS d`,
      );
      expect(ours).toEqual(theirs === "error" ? theirs : [{ d: expect.closeTo((theirs as [{ d: number }])[0].d, 4) }]);
    }),
    { numRuns: 1_000 },
  );
});

test.for(["cosine", "l2"] as const)(
  "libSQL's file with an index by %s loads, and finds at least the true neighbours that libSQL finds",
  async (metric, context) => {
    const file = join(workspace(), "libsql.db");
    const { ours, theirs, answers } = await both(context, file);
    const all = clusteredVectors(620, 48, 6, 1);
    const vectors = all.slice(20);
    theirs.exec(`CREATE TABLE t(v F32_BLOB(48), odd); CREATE INDEX near ON t(libsql_vector_idx(v, 'metric=${metric}'));
    CREATE INDEX odd_ones ON t(libsql_vector_idx(v)) WHERE odd = 1; BEGIN`);
    for (const [id, vector] of vectors.entries())
      theirs.prepare("INSERT INTO t(rowid, v, odd) VALUES(?, ?, ?)").run([id, Buffer.from(blobOf(vector)), id % 2]);
    theirs.exec("COMMIT");
    const loaded = await ours.fetch("/db/load", { method: "POST", body: new Uint8Array(readFileSync(file)) });
    expect(loaded.headers.get("x-quolite-warning")).toContain("its vector indexes were rebuilt");
    let agreed = 0;
    for (const query of all.slice(0, 20)) {
      const [found, expected] = (await answers(`SELECT id FROM vector_top_k('near', '[${query}]', 5)`)) as {
        id: number;
      }[][];
      expect(found?.map(({ id }) => id)).toEqual(nearest(metric, vectors, query, 5));
      agreed += Number(JSON.stringify(found) === JSON.stringify(expected));
    }
    expect(agreed).toBeGreaterThanOrEqual(18);
    expect(
      await ours.query(`SELECT count(*) AS n, sum(id % 2) AS odd FROM vector_top_k('odd_ones', '[${all[0]}]', 999)`),
    ).toEqual([{ n: 300, odd: 300 }]);
    expect(await ours.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
  },
);

test("ALTER COLUMN gives libSQL's schema and refusals, and with rows it either keeps their values or changes nothing", async (context) => {
  const { ours, answers } = await both(context);
  const constraints = [
    "NOT NULL",
    "DEFAULT 5",
    "DEFAULT 'x'",
    "COLLATE NOCASE",
    "CHECK (1 + (2) > 0)",
    "REFERENCES parent(id)",
    "UNIQUE",
  ];
  const definition = fc
    .tuple(
      fc.constantFrom("", " TEXT", " INTEGER", " REAL", " NUMERIC", " VARCHAR(9)"),
      fc.subarray(constraints, { maxLength: 2 }),
    )
    .map(([type, some]) => type + some.map((one) => ` ${one}`).join(""));
  // libSQL cuts the old definition at its first comma, so only the other columns have any.
  const before = fc.constantFrom(
    "",
    "id INTEGER PRIMARY KEY, ",
    "[a,b] DEFAULT ',', /* c, */ ",
    "-- (\n d DECIMAL(5, 2), ",
  );
  const after = fc.constantFrom(
    "",
    ", g AS (max(c, 1))",
    ", g AS (c || '') STORED, CHECK (c IS NOT 'no')",
    ", e, UNIQUE (e, c)",
  );
  const value = fc.constantFrom("NULL", "5", "5.0", "2.5", "'5'", "'a'", "'A'", "x'00'");
  const outcomes = { altered: 0, refused: 0 };
  await fc.assert(
    fc.property(
      before,
      definition,
      after,
      definition,
      fc.constantFrom("c", '"c"', "`c`"),
      fc.array(value, { maxLength: 2 }),
      async (head, old, tail, next, name, values) => {
        const create = `DROP TABLE IF EXISTS t; CREATE TABLE IF NOT EXISTS parent(id PRIMARY KEY); CREATE TABLE t(${head}${name}${old}${tail}); CREATE INDEX i ON t(c)`;
        const [alter, schema] = [
          `ALTER TABLE t ALTER COLUMN ${name} TO ${name}${next}`,
          "SELECT sql FROM sqlite_schema WHERE name = 't'",
        ];
        expect(await answers(create)).toEqual([undefined, undefined]);
        const [result, expected] = await answers(alter);
        const [text, expectedText] = await answers(schema);
        expect([result, text]).toEqual([expected, expectedText]);

        await ours.exec(
          `${create}; PRAGMA foreign_keys=OFF; ${values.map((one) => `INSERT OR IGNORE INTO t(c) VALUES(${one});`).join("")}`,
        );
        const state = () => Promise.all([ours.query("SELECT * FROM t NOT INDEXED"), ours.query(schema)]);
        const [rows, oldText] = await state();
        const outcome = await ours.exec(alter).then(
          () => "altered" as const,
          () => "refused" as const,
        );
        outcomes[outcome]++;
        expect(await state()).toEqual([rows, outcome === "altered" ? text : oldText]);
        expect(await ours.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
      },
    ),
    { numRuns: 500 },
  );
  expect(Math.min(outcomes.altered, outcomes.refused)).toBeGreaterThan(50);
});
