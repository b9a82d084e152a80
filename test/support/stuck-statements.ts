const repeated = (count: number, character: string): string => `printf('%.*c', ${count}, '${character}')`;
const rowsUpTo = (count: number): string =>
  `WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < ${count})`;
const manyNames = Array.from({ length: 32_000 }, (_, at) => `:name${at}`).join();
const objectOf = (member: string): string => `'{' || replace(${repeated(50_000, "x")}, 'x', '${member},') || '"z":1}'`;

/** Queries of one column that take seconds or hours between two calls of SQLite's progress handler. */
export const stuckQueries = {
  instr: `SELECT instr(${repeated(2_000_000, "a")}, ${repeated(1_000_000, "a")} || 'b')`,
  replace: `SELECT replace(${repeated(2_000_000, "a")}, ${repeated(1_000_000, "a")} || 'b', '')`,
  like: `SELECT ${repeated(2_000_000, "a")} LIKE '%' || ${repeated(1900, "a")} || 'b'`,
  glob: `SELECT ${repeated(2_000_000, "a")} GLOB '*' || ${repeated(1900, "a")} || 'b'`,
  trim: `SELECT trim(${repeated(1_000_000, "a")}, ${repeated(100_000, "b")} || 'a')`,
  unhex: `SELECT unhex(${repeated(1_000_000, "-")}, ${repeated(1_000_000, "+")} || '-')`,
  json_patch: `SELECT length(json_patch(${objectOf('"a":1')}, ${objectOf('"b":null')}))`,
  randomblob: `${rowsUpTo(1e9)} SELECT sum(length(randomblob(2000000 + i))) FROM c`,
  concatenation: `${rowsUpTo(1e9)} SELECT max(unicode(zeroblob(20000000 + i) || i)) FROM c`,
  "comparing long texts": `${rowsUpTo(1e9)} SELECT min(${repeated(1_000_000, "a")} || i COLLATE NOCASE) FROM c`,
  preparing: `SELECT 1 IN (${manyNames})`,
};
