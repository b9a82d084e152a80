/** SELECTs with literals in every place where replacing one by a parameter could change the result or the plan. */
import * as fc from "fast-check";

export const selectSchema = `
  CREATE TABLE t(id INTEGER PRIMARY KEY, a INTEGER, b, s TEXT, r REAL, c TEXT COLLATE NOCASE, j TEXT);
  CREATE TABLE u(id INTEGER PRIMARY KEY, name TEXT);
  CREATE VIEW v AS SELECT id, a, b, s, r, c, j FROM t UNION ALL SELECT id, name, id, id, id, name, '[]' FROM u;
  WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60)
    INSERT INTO t SELECT i, i % 7, iif(i % 3, i % 8, '' || (i % 8)), iif(i % 4, char(97 + i % 3), i % 6), i * 37 % 11 / 2.0,
      char(65 + i % 2 * 32 + i % 3), json_object('k', i % 6) FROM n;
  INSERT INTO u SELECT id, 'name ' || (id % 5) FROM t WHERE id < 30;
  CREATE INDEX t_a ON t(a, c);
  CREATE INDEX t_s ON t(r) WHERE s = 'a';
  CREATE INDEX t_range ON t(c) WHERE a > 2 AND b IN (2, 5);
  CREATE INDEX t_sum ON t(5 * a);
  CREATE INDEX t_json ON t(j ->> 'k');
  CREATE INDEX t_test ON t(a = 5, r);
  CREATE INDEX t_list ON t(r) WHERE b IN (2, 5);
  CREATE INDEX t_call ON t(iif(a = 5, 2, 7));
  ALTER TABLE t ADD COLUMN g AS (b = 4);
  CREATE INDEX t_generated ON t(g, r);`;

const literal = fc.oneof(
  // Only the first of these two groups occurs in the indexes.
  { weight: 3, arbitrary: fc.constantFrom("2", "5", "7", "'a'", "'5'") },
  { weight: 8, arbitrary: fc.constantFrom("3", "4", "9", "'b'", "'C'", "'4'", "''") },
  fc.constantFrom("0", "1", "05", "-5", "2.5", "0x5", "x'61'", "'it''s'", "NULL", "9007199254740993", "5 * a", "'t'.a"),
);
const column = fc.constantFrom("t.id", "a", "b", "s", "r", "c", "j ->> 'k'", "5 * a", "(a = 5)", "iif(a = 5, 2, 7)");
const text = (strings: TemplateStringsArray, ...parts: readonly fc.Arbitrary<string>[]): fc.Arbitrary<string> =>
  fc.tuple(...parts).map((values) => String.raw({ raw: strings }, ...values));

const term = fc.oneof(
  { weight: 6, arbitrary: text`${column} ${fc.constantFrom("=", "=", "<", ">", ">=", "<>", "IS", "LIKE")} ${literal}` },
  text`${column} ${fc.constantFrom("IN", "NOT IN")} (${fc.array(literal, { maxLength: 3 }).map(String)})`,
  text`${column} ${fc.constantFrom("BETWEEN", "NOT BETWEEN")} ${literal} AND ${literal}`,
  text`a IN (SELECT id FROM u WHERE id < ${literal})`,
  text`(a, s) ${fc.constantFrom("=", ">")} (${literal}, ${literal})`,
  fc.constantFrom(
    "s = 'a'",
    "a > 2 AND b IN (2, 5)",
    "b IN (2, 5)",
    "a = 5",
    "b = 4",
    "4",
    "'a'",
    "NOT a = 5",
    "c = 'a' COLLATE BINARY",
  ),
);
const condition = fc.oneof(
  term,
  text`${term} AND ${term}`,
  text`(${term} AND ${term}) AND ${term}`,
  text`${term} AND (${term} ${fc.constantFrom("AND", "OR")} ${term})`,
);
const source = fc.constantFrom("t", "t", "v AS t", "t LEFT JOIN u ON u.id = a AND u.id > 2", "u JOIN t ON u.id = a");
const result = fc.constantFrom("*", "t.id, a = 5", "t.id, 'a'", "count(*), max(a)", "DISTINCT s, c");
const ending = fc.oneof(
  { weight: 9, arbitrary: fc.constantFrom("", ";", " ORDER BY 2", " LIMIT 5", " GROUP BY 2 HAVING a > 2", " -- = 5") },
  fc.constantFrom(" UNION SELECT id, name FROM u WHERE id = 7", "; SELECT 2", " AND nothing = 5", " AND", ")", " 5"),
);

export const selectWithLiterals: fc.Arbitrary<string> = text`SELECT ${result} FROM ${source} WHERE ${condition}${ending}`;
