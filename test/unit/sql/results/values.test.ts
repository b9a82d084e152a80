import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { bodyOf, type Options, startSqlite, TestDatabase } from "../executor/database.ts";

const sqlite = await startSqlite();
let database: TestDatabase;
beforeAll(() => {
  database = new TestDatabase(sqlite);
});
afterAll(() => database.close());

/** Returns the only entry of a query's response as text. */
function entry(sql: string, options: Options = {}): string {
  return database.query([sql], options).slice('{"results":['.length, -"]}".length);
}

/** Returns a value in a column of the declared type, as the client receives it. */
function value(type: string, literal: string, options: Options = {}): string {
  database.execute(["DROP TABLE IF EXISTS v", `CREATE TABLE v(x ${type})`, `INSERT INTO v VALUES(${literal})`]);
  const text = entry("SELECT x FROM v", options);
  return /"values":\[\[(.*)\]\]/.exec(text)?.[1] ?? text;
}

describe("values by storage class and declared type", () => {
  test.each<[type: string, literal: string, json: string]>([
    ["", "NULL", "null"],
    ["boolean", "NULL", "null"],
    ["datetime", "NULL", "null"],
    ["BOOLEAN", "1", "true"],
    ["boolean", "0", "false"],
    ["boolean", "-1", "false"],
    ["boolean", "7", "true"],
    ["boolean", "1.5", "1.5"],
    ["boolean", "'true'", '"true"'],
    ["bool", "1", "1"],
    ["date", "1700000000", '"2023-11-14T22:13:20Z"'],
    ["DateTime", "1700000000123", '"2023-11-14T22:13:20.123Z"'],
    ["timestamp", "-1", '"1969-12-31T23:59:59Z"'],
    ["timestamp", "1.5", "1.5"],
    ["timestamptz", "1700000000", "1700000000"],
    ["datetime(6)", "1700000000", "1700000000"],
    ["datetime(6)", "'2021-01-02'", '"2021-01-02"'],
    ["datetime", "'2021-01-02 03:04:05'", '"2021-01-02T03:04:05Z"'],
    ["date", "'bad'", '"bad"'],
    ["date", "''", '""'],
    ["date", "'2021-01-02 03:04:05+24:00'", '"2021-01-02 03:04:05+24:00"'],
    ["date", "253402300800", "253402300800"],
    ["datetime", "1700000000123456", "1700000000123456"],
    ["datetime", "1700000000123456789", "1700000000123456789"],
    ["integer", "9223372036854775807", "9223372036854775807"],
    ["integer", "-9223372036854775808", "-9223372036854775808"],
    ["integer", "9007199254740993", "9007199254740993"],
    ["integer", "'x'", '"x"'],
    ["real", "1", "1"],
    ["", "-0.0", "-0"],
    ["real", "1e21", "1e+21"],
    ["blob", "'x'", '"x"'],
    ["blob", "x'00ff'", '"AP8="'],
    ["blob", "x''", '""'],
    ["integer", "x'00ff'", '"AP8="'],
    ["char(10)", "x'41'", '"QQ=="'],
    ["jsonb", "x'41'", '"QQ=="'],
    ["string", "x'41'", '"QQ=="'],
    ["date", "x'41'", '"QQ=="'],
    ["text", "x'41ff'", '"Qf8="'],
    ["json", "x'41'", '"A"'],
    ["VARCHAR(36)", "x'41'", '"A"'],
    ["varying character(5)", "x'41'", '"A"'],
    ["nchar(5)", "x'41'", '"A"'],
    ["native character(5)", "x'41'", '"A"'],
    ["nvarchar", "x'41'", '"A"'],
    ["clobber", "x'41'", '"A"'],
    ["", "x'41'", '"A"'],
    ["", "x'41ff'", '"Qf8="'],
  ])("a column of type '%s' returns the value %s as %s", (type, literal, json) => {
    expect(value(type, literal)).toBe(json);
  });

  test("?blob_array returns BLOBs as arrays of bytes, except UTF-8 in TEXT columns", () => {
    expect(value("blob", "x'00ff'", { blobArray: true })).toBe("[0,255]");
    expect(value("blob", "x''", { blobArray: true })).toBe("[]");
    expect(value("text", "x'41'", { blobArray: true })).toBe('"A"');
    expect(value("text", "x'41ff'", { blobArray: true })).toBe("[65,255]");
  });

  test("a TEXT column with binary data and no text has all of its BLOBs in base64", () => {
    database.execute(["CREATE TABLE hashes(hash TEXT)", "INSERT INTO hashes VALUES(x'41'), (x'ff')"]);
    expect(entry("SELECT * FROM hashes")).toContain('"types":["text"],"values":[["QQ=="],["/w=="]]');
    database.execute(["INSERT INTO hashes VALUES('B')"]);
    expect(entry("SELECT * FROM hashes")).toContain('[["A"],["/w=="],["B"]]');
  });

  test("a query result preserves NUL, quotes, backslashes and characters outside the BMP", () => {
    expect(database.query([["SELECT ? AS x", 'a\u0000b"\\😀']])).toContain('[["a\\u0000b\\"\\\\😀"]]');
  });

  test("an infinite REAL is returned as a string", () => {
    expect(entry("SELECT 9e999, -9e999")).toContain('"types":["real","real"],"values":[["Infinity","-Infinity"]]');
    expect(database.execute(["CREATE TABLE inf(x)", "INSERT INTO inf VALUES(9e999) RETURNING x"])).toContain(
      '[["Infinity"]]',
    );
    expect(entry("SELECT count(*) FROM inf")).toContain("[[1]]");
  });
});

describe("result column types", () => {
  test.each<[sql: string, types: string, values: string]>([
    ["SELECT 1, 1.5, 'x', x'41', NULL", '["integer","real","text","text",""]', '[[1,1.5,"x","A",null]]'],
    ["SELECT NULL UNION ALL SELECT 1", '[""]', "[[null],[1]]"],
    ["SELECT x'0102' UNION ALL SELECT x'41'", '["text"]', String.raw`[["\u0001\u0002"],["A"]]`],
    ["SELECT x'ff' UNION ALL SELECT x'41'", '["blob"]', '[["/w=="],["QQ=="]]'],
    ["SELECT x'ff' UNION ALL SELECT x'41' UNION ALL SELECT 'B'", '["text"]', '[["/w=="],["A"],["B"]]'],
    ["SELECT x'ff' UNION ALL SELECT 'Shop'", '["text"]', '[["/w=="],["Shop"]]'],
    ["VALUES(x'ff', x'ff'), (NULL, 'A'), (x'fe', 1)", '["blob","text"]', '[["/w==","/w=="],[null,"A"],["/g==",1]]'],
    ["SELECT 'A' UNION ALL SELECT x'ff'", '["text"]', '[["A"],["/w=="]]'],
    ["SELECT 1 UNION ALL SELECT x'41'", '["integer"]', '[[1],["A"]]'],
    ["SELECT NULL UNION ALL SELECT x'41'", '[""]', '[[null],["A"]]'],
    ["SELECT max(d), +d FROM typed", '["text","text"]', '[["2021-01-02","2021-01-02"]]'],
    ["SELECT CAST(n AS TEXT) FROM typed", '["text"]', '[["5"]]'],
    ["SELECT (SELECT d FROM typed) AS s", '["date"]', '[["2021-01-02T00:00:00Z"]]'],
    ["SELECT * FROM typed_view", '["date","varchar(36)"]', '[["2021-01-02T00:00:00Z","5"]]'],
  ])("the query %s reports the column types %s", (sql, types, values) => {
    database.execute([
      "CREATE TABLE IF NOT EXISTS typed(d DATE, n VARCHAR(36))",
      "CREATE VIEW IF NOT EXISTS typed_view AS SELECT * FROM typed",
      "DELETE FROM typed",
      "INSERT INTO typed VALUES('2021-01-02', 5)",
    ]);
    expect(entry(sql)).toContain(`"types":${types},"values":${values}}`);
  });

  test("an expression column in an empty result has an empty type", () => {
    expect(entry("SELECT 1 WHERE 0")).toBe('{"columns":["1"],"types":[""]}');
  });

  test("the column types of PRAGMA and EXPLAIN results are inferred from the first row", () => {
    database.execute(["CREATE TABLE IF NOT EXISTS info(id integer)"]);
    expect(entry("PRAGMA table_info(info)")).toContain('"types":["integer","text","text","integer","","integer"]');
    expect(entry("EXPLAIN QUERY PLAN SELECT * FROM info")).toContain('"types":["integer","integer","integer","text"]');
  });

  test("SELECT * returns the current columns after the table is altered or recreated", () => {
    database.execute(["CREATE TABLE grow(a int)", "INSERT INTO grow VALUES(1)"]);
    expect(entry("SELECT * FROM grow")).toBe('{"columns":["a"],"types":["int"],"values":[[1]]}');
    database.execute(["ALTER TABLE grow ADD COLUMN b text"]);
    expect(entry("SELECT * FROM grow")).toBe('{"columns":["a","b"],"types":["int","text"],"values":[[1,null]]}');
    database.execute(["DROP TABLE grow", "CREATE TABLE grow(c real)"]);
    expect(entry("SELECT * FROM grow")).toBe('{"columns":["c"],"types":["real"]}');
  });
});

describe("rows", () => {
  test("a result keeps duplicate column names in order, while in associative rows the last one wins", () => {
    expect(entry("SELECT 1 AS a, 2 AS b, 'x' AS a")).toBe(
      '{"columns":["a","b","a"],"types":["integer","integer","text"],"values":[[1,2,"x"]]}',
    );
    expect(entry("SELECT 1 AS a, 2 AS b, 'x' AS a", { associative: true })).toBe(
      '{"types":{"a":"text","b":"integer"},"rows":[{"a":"x","b":2}]}',
    );
  });

  test("the keys of associative rows are sorted by their UTF-8 bytes", () => {
    expect(
      entry(`SELECT 1 AS a, 2 AS "9", 3 AS A, 4 AS "10", 5 AS "é", 6 AS "€", 7 AS "😀", 8 AS ""`, {
        associative: true,
      }),
    ).toContain('"rows":[{"":8,"10":4,"9":2,"A":3,"a":1,"é":5,"€":6,"😀":7}]');
  });

  test("column names are JSON-escaped in results", () => {
    expect(entry(`SELECT 1 AS "a""<b>\n"`)).toContain(String.raw`"columns":["a\"\u003cb\u003e\n"]`);
  });

  test("a statement without columns returns an empty result, and an associative result has an empty rows array", () => {
    expect(entry("PRAGMA foreign_keys=1")).toBe("{}");
    expect(entry("PRAGMA foreign_keys=1", { associative: true })).toBe('{"rows":[]}');
    expect(entry("-- nothing")).toBe("{}");
    expect(entry(";;", { associative: true })).toBe('{"rows":[]}');
    expect(entry("SELECT 1 AS a WHERE 0", { associative: true })).toBe('{"types":{"a":""},"rows":[]}');
    expect(entry("PRAGMA foreign_keys")).toContain("[[0]]");
  });

  test("an error in the middle of a query discards its earlier rows, and the next statement still runs", () => {
    const sql = "SELECT abs(x) FROM (SELECT 1 AS x UNION ALL SELECT -9223372036854775808)";
    expect(entry(sql)).toBe('{"error":"integer overflow"}');
    expect(entry(sql, { associative: true })).toBe('{"rows":[],"error":"integer overflow"}');
    expect(database.query([sql, "SELECT 1"])).toBe(
      '{"results":[{"error":"integer overflow"},{"columns":["1"],"types":["integer"],"values":[[1]]}]}',
    );
  });

  test("?qualify_columns prefixes column names with the table's name instead of its alias", () => {
    database.execute(["CREATE TABLE IF NOT EXISTS q1(id, v)", "CREATE TABLE IF NOT EXISTS q2(id)"]);
    database.execute(["DELETE FROM q1", "DELETE FROM q2", "INSERT INTO q1 VALUES(1, 2)", "INSERT INTO q2 VALUES(1)"]);
    const sql = "SELECT *, a.v AS w, 1+1 FROM q1 AS a JOIN q2 AS b ON a.id = b.id";
    expect(entry(sql, { qualifyColumns: true })).toContain('"columns":["q1.id","q1.v","q2.id","q1.w","1+1"]');
    expect(entry(sql, { qualifyColumns: true, associative: true })).toContain(
      '"rows":[{"1+1":2,"q1.id":1,"q1.v":2,"q1.w":2,"q2.id":1}]',
    );
    const returning = ["INSERT INTO q2 VALUES(3) RETURNING id"];
    expect(database.execute(returning, { qualifyColumns: true })).toContain('"columns":["id"]');
    expect(database.request(returning, { qualifyColumns: true })).toContain('"columns":["id"]');
  });

  test("?pretty indents query results by four spaces", () => {
    expect(database.query(["SELECT 1 AS a, x'41' AS b", "-- nothing", "SELECT"], { pretty: true })).toBe(`{
    "results": [
        {
            "columns": [
                "a",
                "b"
            ],
            "types": [
                "integer",
                "text"
            ],
            "values": [
                [
                    1,
                    "A"
                ]
            ]
        },
        {},
        {
            "error": "incomplete input"
        }
    ]
}`);
    expect(database.query("", { pretty: true })).toBe('{\n    "results": []\n}');
    expect(database.query(["SELECT 1 WHERE 0"], { pretty: true, associative: true })).toContain('"rows": []');
  });

  test("?timings adds the duration of each successful statement and of the whole request", () => {
    database.clock.stepMs = 0.25;
    expect(database.query(["SELECT 1"], { timings: true })).toBe(
      '{"results":[{"columns":["1"],"types":["integer"],"values":[[1]],"time":0.00025}],"time":0.00075}',
    );
    expect(database.query(["SELECT"], { timings: true })).toBe(
      '{"results":[{"error":"incomplete input"}],"time":0.0005}',
    );
    expect(database.execute(["CREATE TABLE IF NOT EXISTS t(x)"], { timings: true, associative: true })).toMatch(
      /"time":0.00025,"rows":null\}\],"time":0.00075\}$/,
    );
    database.clock.stepMs = 0;
    expect(database.query(["SELECT 1"], { timings: true })).not.toContain("time");
  });
});

describe("streamed results", () => {
  const sql =
    "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 300) SELECT i, hex(i) AS h FROM n";

  test.each([1, 10, 100, 1000, 5000])(
    "a query response streamed in chunks of %i bytes equals the buffered response",
    (bytesMax) => {
      for (const options of [{}, { associative: true }, { pretty: true }, { transaction: true }]) {
        const body = bodyOf([sql, "SELECT", "", "SELECT 2", sql]);
        expect(database.read("query", body, options, bytesMax)).toBe(database.read("query", body, options));
      }
    },
  );

  test("an error aborts a streamed response only if rows of the failing statement were already sent", () => {
    const failing = "SELECT abs(x) FROM (SELECT 1 AS x UNION ALL SELECT -9223372036854775808)";
    expect(database.read("query", bodyOf([failing]), {}, 10)).toMatch(/broken: integer overflow$/);
    expect(database.read("query", bodyOf(["SELECT 1", failing]), {}, 60)).toMatch(
      /\},\{"error":"integer overflow"\}\]\}$/,
    );
  });

  test("a streamed ?transaction query reads one snapshot, and ends its transaction when it is closed early", () => {
    database.execute(["CREATE TABLE IF NOT EXISTS snap(x)", "INSERT INTO snap VALUES(1),(2),(3)"]);
    const run = database.startRead("query", bodyOf(["SELECT x FROM snap", "SELECT count(*) FROM snap"]), {
      transaction: true,
    });
    if (run === "not-read-only") throw new Error(run);
    expect(run.next(1).type).toBe("stream");
    database.execute(["DELETE FROM snap"]);
    const rest = run.next(1 << 20);
    expect(rest.type === "chunk" && new TextDecoder().decode(rest.bytes)).toContain("[[3]]");
    run.close();
    run.close();
    const givenUp = database.startRead("query", bodyOf(["SELECT x FROM typed"]), { transaction: true });
    if (givenUp !== "not-read-only") {
      givenUp.next(1);
      givenUp.close();
    }
    expect(database.reader.inTransaction).toBe(false);
  });
});

describe("an untyped column that begins with binary data", () => {
  const rows = (count: number, last: string): string =>
    `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ${count})
     SELECT i, iif(i < ${count}, unhex(printf('%.1000c', 'f')), ${last}) AS v, x'fe' AS b FROM n`;

  describe.each<Options>([{}, { pretty: true }, { associative: true }, { associative: true, pretty: true }])(
    "with %j",
    (options) => {
      test.each([
        [3, "x'ff'", "blob"],
        [1000, "'Shop'", "text"],
        [3000, "x'ff'", "blob"],
        [3000, "'Shop'", "text"],
      ])(
        "an untyped column of %i rows that begins with binary data and ends with %s has the type %s",
        (count, last, type) => {
          const body = bodyOf(["SELECT 1", rows(count, last), "SELECT x'ff' AS b"]);
          const answer = database.read("query", body, options, 1);
          const [, result, next] = JSON.parse(answer).results;
          expect(result.types).toEqual(
            options.associative ? { b: "blob", i: "integer", v: type } : ["integer", type, "blob"],
          );
          expect(result.rows ?? result.values).toHaveLength(count);
          expect(Object.values(next.types)).toEqual(["blob"]);
          expect(answer === database.read("query", body, options)).toBe(true);
        },
      );
    },
  );

  test.each<Options>([{}, { pretty: true }, { associative: true }, { blobArray: true, pretty: true }])(
    "an untyped column of binary and UTF-8 BLOBs is returned like a declared BLOB column, with the options %j",
    (options) => {
      const values = ["x'00ff'", "x'53686f70'", "x''", "x'efbbbf223c0a'"];
      for (const first of values.keys()) {
        const list = values.map((_, at) => `(${values[(first + at) % values.length]})`).join();
        database.write("execute", ["DROP TABLE IF EXISTS b", "CREATE TABLE b(v BLOB)", `INSERT INTO b VALUES ${list}`]);
        const answerOf = (column: string) =>
          database.read("query", bodyOf([`SELECT ${column} AS v, rowid, ${column} AS w FROM b`]), options, 1);
        expect(answerOf("+v")).toBe(answerOf("v"));
      }
    },
  );

  test("an untyped binary column keeps the type blob in a long response in which some values are valid UTF-8", () => {
    const sql = `WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 200000) SELECT iif(i % 2, x'ff', x'41') FROM n`;
    const [{ types, values }] = JSON.parse(database.read("query", bodyOf([sql]), {}, 1)).results;
    expect([types, values.length, new Set(values.flat())]).toEqual([["blob"], 200_000, new Set(["/w==", "QQ=="])]);
  });

  test("a streamed response buffers only about 1 MB to determine the type of an untyped binary column", () => {
    const run = database.startRead("query", bodyOf([rows(30_000, "x'ff'")]), {});
    if (run === "not-read-only") throw new Error(run);
    const first = run.next(1);
    run.close();
    expect(first.type === "stream" ? first.body.length : first.type).toBeLessThan(1_100_000);
  });

  test("an untyped binary column has the type blob on every run of a cached statement", () => {
    const entry = `{"columns":["b"],"types":["blob"],"values":[["/w=="]]}`;
    for (let run = 0; run < 4; run++)
      expect(database.read("query", bodyOf(["SELECT x'ff' AS b"]))).toBe(`{"results":[${entry}]}`);
  });

  test("an untyped column whose only value is a 2 MB binary BLOB has the type blob", () => {
    const answer = database.read("query", bodyOf(["SELECT unhex(printf('%.4000000c', 'f'))"]), {}, 1);
    expect(JSON.parse(answer).results[0].types).toEqual(["blob"]);
  });
});
