import { describe, expect, onTestFinished, test } from "vitest";
import { SqlDump } from "../../../../src/core/sql/dump/mod.ts";
import { startSqlite, TestDatabase } from "../executor/database.ts";

const sqlite = await startSqlite();

function database(...statements: readonly string[]): TestDatabase {
  const made = new TestDatabase(sqlite);
  onTestFinished(() => made.close());
  for (const statement of statements) expect(made.execute([statement]), statement).not.toContain("error");
  return made;
}

function dump(source: TestDatabase, tables: readonly string[] = [], bytesMax = 1 << 20, keepsRowIds = false): string {
  const work = new SqlDump(source.reader, { tables, keepsRowIds });
  const decoder = new TextDecoder();
  let text = "";
  for (;;) {
    const step = work.next(bytesMax);
    if (step.type === "broken") {
      work.close();
      return `broken: ${step.reason}`;
    }
    text += decoder.decode(step.bytes, { stream: true });
    if (step.state === "done") break;
  }
  work.close();
  work.close();
  expect(source.reader.inTransaction).toBe(false);
  return text;
}

/** Loads a dump into a new database. */
function loaded(text: string): TestDatabase {
  const target = database();
  expect(target.write("load", text)).not.toContain("error");
  return target;
}

/** Expects the same rows in the same order for every query, and an identical dump of the copy. */
function expectSame(source: TestDatabase, ...queries: readonly string[]): void {
  const text = dump(source);
  const copy = loaded(text);
  for (const query of queries) expect(copy.query([query]), query).toBe(source.query([query]));
  expect(copy.query(["PRAGMA integrity_check"])).toContain('[["ok"]]');
  expect(dump(copy)).toBe(text);
}

describe("the text of an SQL dump", () => {
  test("the SQL dump of an empty database is an empty transaction", () => {
    expect(dump(database())).toBe("PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCOMMIT;\n");
  });

  test("an SQL dump can be loaded after the only AUTOINCREMENT table was dropped", () => {
    expectSame(database("CREATE TABLE t(id INTEGER PRIMARY KEY AUTOINCREMENT)", "DROP TABLE t"));
  });

  test("an SQL dump has a CREATE TABLE and an INSERT for a table with one row", () => {
    const source = database("CREATE TABLE foo (name text)", "INSERT INTO foo VALUES('x')");
    expect(dump(source)).toBe(
      `PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE TABLE foo (name text);\nINSERT INTO "foo" VALUES('x');\nCOMMIT;\n`,
    );
  });

  test("an SQL dump writes values as quote() does, and text with a NUL as a cast BLOB", () => {
    const source = database(
      "CREATE TABLE v(a)",
      `INSERT INTO v VALUES(1),(-9223372036854775808),(9223372036854775807),(1.0),(0.1+0.2),(1e21),(-0.0),(9e999),
       ('it''s'),(''),('é😀'),(x'00ff'),(x''),(NULL),(CAST(x'610062' AS TEXT))`,
    );
    const values = dump(source)
      .split("\n")
      .flatMap((line) => /^INSERT INTO "v" VALUES\((.*)\);$/.exec(line)?.[1] ?? []);
    const quoted = source.query(["SELECT quote(a) FROM v"]);
    const parsed: { results: [{ values: string[][] }] } = JSON.parse(quoted);
    const expected = parsed.results[0].values.map(([value]) => value);
    expect(values.slice(0, -1)).toEqual(expected.slice(0, -1));
    expect(values.at(-1)).toBe("CAST(X'610062' AS TEXT)");
  });

  test("an SQL dump lists tables by name and then other objects in creation order, and can be limited to some tables", () => {
    const source = database(
      "CREATE TABLE b(x)",
      "CREATE INDEX zi ON b(x)",
      "CREATE TABLE a(x)",
      "CREATE VIEW av AS SELECT * FROM a",
      "CREATE TRIGGER ai AFTER INSERT ON a BEGIN INSERT INTO b VALUES(new.x); END",
      "CREATE TABLE B2(x)",
    );
    expect(dump(source).match(/CREATE \w+ \w+/g)).toEqual([
      "CREATE TABLE B2",
      "CREATE TABLE a",
      "CREATE TABLE b",
      "CREATE INDEX zi",
      "CREATE VIEW av",
      "CREATE TRIGGER ai",
    ]);
    // The other tables' indexes, views and triggers would not load without them.
    expect(dump(source, ["b"]).match(/CREATE \w+ \w+/g)).toEqual(["CREATE TABLE b", "CREATE INDEX zi"]);
  });

  test("an SQL dump is identical for every chunk size", () => {
    const source = database(
      "CREATE TABLE t(a, b)",
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 500) INSERT INTO t SELECT i, hex(i) FROM n",
      "CREATE INDEX ta ON t(a)",
      "CREATE INDEX tb ON t(b)",
    );
    const whole = dump(source);
    for (const bytesMax of [1, 100, 5000]) expect(dump(source, [], bytesMax)).toBe(whole);
  });

  test("an SQL dump reads one snapshot despite concurrent writes, and ends its transaction when closed early", () => {
    const source = database("CREATE TABLE t(a)", "INSERT INTO t VALUES(1),(2),(3)");
    const work = new SqlDump(source.reader, { tables: [] });
    expect(work.next(1).type).toBe("chunk");
    source.execute(["DELETE FROM t"]);
    const rest = work.next(1 << 20);
    expect(rest.type === "chunk" && new TextDecoder().decode(rest.bytes)).toContain("VALUES(3)");
    work.close();
    const other = new SqlDump(source.reader, { tables: [] });
    other.next(1);
    other.close();
    expect(source.reader.inTransaction).toBe(false);
  });

  test("an interrupt aborts an SQL dump with an error", () => {
    const source = database(
      "CREATE TABLE t(a)",
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i < 5000) INSERT INTO t SELECT i FROM n",
    );
    source.reader.setInterrupt(() => true);
    expect(dump(source)).toBe("broken: interrupted");
    source.reader.setInterrupt(null);
  });
});

describe("loading an SQL dump reproduces the database", () => {
  test("an SQL dump preserves carriage returns, even next to quotes and backslashes", () => {
    const source = database(
      "CREATE TABLE letter(body)",
      String.raw`INSERT INTO letter VALUES(char(13,10)||'it''s'||char(13)||char(39)),('\r'||char(13,10)||'\r0\'),(char(13))`,
    );
    expect(dump(source)).not.toContain("\r");
    expectSame(source, "SELECT hex(body) FROM letter");
  });

  test("an SQL dump preserves quoted names, generated columns, and STRICT and WITHOUT ROWID tables", () => {
    expectSame(
      database(
        `CREATE TABLE "a ""b" ("c ""d" text, [e f] int, 'g' AS ("e f" * 2), h AS ("e f" + 1) STORED)`,
        `INSERT INTO "a ""b"("c ""d", "e f") VALUES('x', 2)`,
        "CREATE TABLE s(i INTEGER, r REAL, t TEXT, b BLOB, a ANY) STRICT",
        "INSERT INTO s VALUES(1, 2, '3', x'04', '5')",
        "CREATE TABLE w(k TEXT PRIMARY KEY, v) WITHOUT ROWID",
        "INSERT INTO w VALUES('b', 1), ('a', 1e308)",
        "CREATE TABLE parent(id INTEGER PRIMARY KEY)",
        "CREATE TABLE child(id REFERENCES parent)",
        "INSERT INTO parent VALUES(7)",
        "INSERT INTO child VALUES(7)",
      ),
      `SELECT * FROM "a ""b"`,
      "SELECT *, typeof(r) FROM s",
      "SELECT * FROM w",
      "SELECT * FROM child",
    );
  });

  test("an SQL dump preserves AUTOINCREMENT sequences and ANALYZE statistics", () => {
    expectSame(
      database(
        "CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT, v)",
        "INSERT INTO users(v) VALUES(1),(2),(3)",
        "DELETE FROM users WHERE id = 3",
        "CREATE INDEX uv ON users(v)",
        "ANALYZE",
      ),
      "SELECT * FROM sqlite_sequence",
      "SELECT * FROM sqlite_stat1",
    );
    const source = database("CREATE TABLE users(id INTEGER PRIMARY KEY AUTOINCREMENT)", "ANALYZE");
    const text = dump(source);
    expect(text).toContain('\nDELETE FROM "sqlite_sequence";;\n');
    expect(text).toContain('\nANALYZE "sqlite_master";;\n');
  });

  test("an SQL dump preserves FTS5 tables with their options and external content", () => {
    const source = database(
      "CREATE TABLE doc(id INTEGER PRIMARY KEY, title, body)",
      "INSERT INTO doc VALUES(1, 'one', 'red fish'), (5, 'two', 'blue fish')",
      `CREATE VIRTUAL TABLE "a f""t" USING fts5(title, body UNINDEXED, tokenize = 'porter ascii', prefix='2 3')`,
      `INSERT INTO "a f""t"(rowid, title, body) VALUES(3, 'fishes swimming', 'x'), (9, 'it''s red', NULL)`,
      `INSERT INTO "a f""t"("a f""t", rank) VALUES('pgsz', 64), ('rank', 'bm25(2.0, 1.0)')`,
      "CREATE VIRTUAL TABLE ext USING fts5(title, body, content='doc', content_rowid=id)",
      "INSERT INTO ext(ext) VALUES('rebuild')",
      "CREATE VIRTUAL TABLE words USING fts5vocab('a f\"t', 'row')",
      "CREATE TRIGGER di AFTER INSERT ON doc BEGIN INSERT INTO ext(rowid, title, body) VALUES(new.id, new.title, new.body); END",
    );
    expect(dump(source)).not.toContain("ft_data");
    expectSame(
      source,
      `SELECT rowid, * FROM "a f""t" WHERE "a f""t" MATCH 'swim' ORDER BY rank`,
      "SELECT rowid, title FROM ext WHERE ext MATCH 'fish' ORDER BY rowid",
      "SELECT * FROM words",
      `SELECT * FROM "a f""t_config" ORDER BY k`,
    );
  });

  test.each(["", ", contentless_delete=1", ", contentless_unindexed=1", ", columnsize=0, detail=none"])(
    "an SQL dump preserves the index of a table with content=''%s, also if it is the only one selected",
    (options) => {
      const source = database(
        `CREATE VIRTUAL TABLE Less USING fts5(a, b UNINDEXED, content=''${options})`,
        "INSERT INTO less(rowid, a, b) VALUES(7, 'green tea', 'kept'), (9, 'black tea', NULL)",
        "CREATE VIRTUAL TABLE words USING fts5vocab(less, row)",
      );
      const search = "SELECT rowid, b FROM less('tea')";
      expectSame(source, search, "SELECT * FROM words");
      const copy = loaded(dump(source, ["less"]));
      expect(copy.query([search])).toBe(source.query([search]));
      expect(copy.write("load", dump(source))).toContain("error");
      expect(copy.execute(["INSERT INTO less(rowid, a) VALUES(11, 'white tea')"])).not.toContain("error");
      expect(copy.query(["SELECT count(*) FROM less('tea')"])).toContain("[[3]]");
    },
  );

  test("an SQL dump preserves the index of an FTS5 table whose external content is gone", () => {
    const source = database(
      "CREATE TABLE docs AS SELECT 'tea' AS body",
      "CREATE VIRTUAL TABLE f USING fts5(body, content=docs)",
      "INSERT INTO f(f) VALUES('rebuild')",
      "DROP TABLE docs",
    );
    expectSame(source, "SELECT rowid FROM f('tea')");
  });

  test.each([
    ["has lost its rows", "", "DELETE FROM docs"],
    ["has rows that were left out of the index", "", "INSERT INTO docs VALUES('secret tea')"],
    ["has other rows", "", "UPDATE docs SET rowid = 2"],
    ["can't be compared with the index", ", columnsize=0", "DELETE FROM docs"],
  ])("an SQL dump preserves the index of an FTS5 table whose external content %s", (_, options, change) => {
    const source = database(
      "CREATE TABLE docs AS SELECT 'tea' AS body",
      `CREATE VIRTUAL TABLE f USING fts5(body, content=docs${options})`,
      "INSERT INTO f(f) VALUES('rebuild')",
      change,
    );
    expectSame(source, "SELECT rowid FROM f('tea')");
  });

  test("an SQL dump preserves R-Tree tables", () => {
    expectSame(
      database(
        "CREATE VIRTUAL TABLE box USING rtree(id, x0, x1, y0, y1, +label TEXT)",
        "INSERT INTO box VALUES(1, 0.1, 0.2, -3.3, 4e10, 'first'), (-7, 1, 2, 3, 4, NULL)",
        "CREATE VIRTUAL TABLE ibox USING rtree_i32(id, a, b)",
        "INSERT INTO ibox VALUES(1, 5, 6)",
      ),
      "SELECT * FROM box WHERE x0 > 0.05",
      "SELECT * FROM ibox",
    );
  });
});

test("an SQL dump preserves the bytes of text that is not valid UTF-8", () => {
  expectSame(
    database("CREATE TABLE t(a)", "INSERT INTO t VALUES(CAST(x'4dfc6c6c6572' AS TEXT))"),
    "SELECT typeof(a), hex(a) FROM t",
  );
});

test("an SQL dump includes a user table that is named like a shadow table, and triggers on shadow tables", () => {
  const source = database(
    "CREATE TABLE s_content(id INTEGER PRIMARY KEY, body)",
    "CREATE VIRTUAL TABLE s USING fts5(body, content=s_content, content_rowid=id)",
    "CREATE TRIGGER a AFTER INSERT ON s_content BEGIN INSERT INTO s(rowid, body) VALUES(new.id, new.body); END",
    "CREATE TRIGGER b AFTER INSERT ON s_docsize BEGIN SELECT 1; END",
    "INSERT INTO s_content VALUES(4, 'word')",
  );
  expectSame(source, "SELECT * FROM s_content", "SELECT rowid FROM s('word')");
});

test("an SQL dump of a malformed schema ends with an error instead of throwing", () => {
  const source = database("CREATE TABLE t(a)");
  source.writer.runOnSchema("UPDATE sqlite_schema SET sql = 'CREATE TABLE t(('; PRAGMA schema_version=9");
  source.store.publish();
  expect(dump(source)).toMatch(/^broken: malformed database schema \(t\)/);
});

describe("comments and quotes in the schema", () => {
  test.each(["-- c", "-- c\n;", "/* c", "/* c *", "/* -- c", "-- /* c", "/* c */", "-- it's; c"])(
    "an SQL dump loads if definitions end in %j",
    (comment) => {
      const definitions = [
        "CREATE TABLE t(v ANY) STRICT",
        "CREATE TABLE u(v PRIMARY KEY) WITHOUT ROWID",
        "CREATE INDEX i ON t(v)",
        "CREATE INDEX j ON t(v) WHERE v <> '--'",
        "CREATE VIEW w AS SELECT v FROM t WHERE v <> '/*'",
        "CREATE TRIGGER g AFTER INSERT ON t BEGIN INSERT INTO u VALUES(new.v); /* ; END */ END",
        "CREATE VIRTUAL TABLE f USING fts5(v)",
      ];
      const source = database(...definitions.map((sql) => `${sql} ${comment}`), "INSERT INTO t VALUES('kept')");
      const copy = loaded(dump(source));
      for (const query of ["SELECT * FROM w, u", "SELECT name FROM sqlite_schema ORDER BY name"])
        expect(copy.query([query])).toBe(source.query([query]));
    },
  );

  test.each([
    "fts5(v\n -- , content=''\n , tokenize='porter')",
    "fts5(v /* , content='' */)",
    "/* using rtree */ [fts5](v, \"a, content='', b\")",
    "`FTS5`(v, [it's], `x,columnsize=0`) ",
    "'fts5'(v, content, /* ' */ columnsize=[0])",
    "fts5(v, col=0)",
  ])("an SQL dump keeps the rows of a table USING %s", (module) => {
    const source = database(`CREATE VIRTUAL TABLE"a using b"USING ${module}`, `INSERT INTO "a using b"(v) VALUES('x')`);
    expectSame(source, `SELECT rowid, v FROM "a using b"('x')`);
  });

  test.each(["content=[]", "content=``", 'CONTENT = ""', "content=", "cont=''", "/**/content=''/**/"])(
    "an SQL dump recognizes a contentless table by %s",
    (option) => {
      const source = database(`CREATE VIRTUAL TABLE f USING fts5(v, ${option})`, "INSERT INTO f VALUES('x')");
      expectSame(source, "SELECT rowid FROM f('x')");
    },
  );

  test.each([
    "TABLE t(a /* AUTOINCREMENT */)",
    "TABLE t(a DEFAULT 'AUTOINCREMENT')",
    "TABLE t([autoincrement])",
    "VIRTUAL TABLE t USING fts5(autoincrement)",
  ])("an SQL dump omits a leftover sqlite_sequence next to %s", (table) => {
    expectSame(database("CREATE TABLE o(id INTEGER PRIMARY KEY AUTOINCREMENT)", "DROP TABLE o", `CREATE ${table}`));
  });
});

describe("row IDs in an SQL dump", () => {
  test.each([
    ["(a)", `"t"(rowid,"a") VALUES(1,7)`],
    ["(a TEXT PRIMARY KEY)", `"t"(rowid,"a") VALUES(1,'7')`],
    ["(a INTEGER PRIMARY KEY DESC)", `"t"(rowid,"a") VALUES(1,7)`],
    ["(a, RowId AS (a))", `"t"(_rowid_,"a") VALUES(1,7)`],
    ["(a, rowid AS (a), _rowid_ AS (a), oid AS (a))", `"t" VALUES(7)`],
    ["(a INTEGER PRIMARY KEY)", `"t" VALUES(7)`],
    ["(a PRIMARY KEY) WITHOUT ROWID", `"t" VALUES(7)`],
  ])("an SQL dump with row IDs writes a row of t%s as %s", (columns, row) => {
    const text = dump(database(`CREATE TABLE t${columns}`, "INSERT INTO t VALUES(7)"), [], 1 << 20, true);
    expect(text).toContain(`INSERT INTO ${row};`);
    loaded(text);
  });

  test("every SQL dump keeps the row IDs that a full-text index refers to", () => {
    const source = database(
      "CREATE TABLE Docs(body)",
      "CREATE VIRTUAL TABLE f USING fts5(body, content='docs')",
      "INSERT INTO docs(rowid, body) VALUES(5, 'one'), (9, 'two')",
      "INSERT INTO f(f) VALUES('rebuild')",
    );
    expectSame(source, "SELECT rowid, body FROM f('two')");
  });

  const docs = [
    "CREATE TABLE Docs(slug TEXT PRIMARY KEY, body)",
    "INSERT INTO docs(rowid, slug, body) VALUES(2, 'b', 'two'), (3, 'c', 'three')",
  ];

  test.each([
    "SELECT rowid AS n, body FROM docs",
    "SELECT d.oid AS n, body FROM main.'DOCS' d",
    'SELECT * FROM "inner view"',
    "WITH texts AS (SELECT _rowid_ AS n, body FROM [docs]) SELECT * FROM texts",
  ])("a dump keeps the row IDs behind a full-text index of the view %s", (select) => {
    const source = database(
      ...docs,
      "CREATE TABLE other AS SELECT 7 AS a",
      'CREATE VIEW "inner view" AS SELECT rowid AS n, body FROM docs',
      `CREATE VIEW Texts AS ${select}`,
      "CREATE VIRTUAL TABLE f USING fts5(body, content=texts, content_rowid=n)",
      "INSERT INTO f(f) VALUES('rebuild')",
    );
    expectSame(source, "SELECT rowid, body FROM f('two')");
    expect(dump(source, ["Docs"])).toContain("VALUES(2,'b','two')");
    expect(dump(source)).toContain('INSERT INTO "other" VALUES(7)');
  });

  test.each([
    ["fts5(body)", "INSERT INTO f(rowid, body) SELECT rowid, body FROM docs"],
    ["rtree(id, low, high)", "INSERT INTO f SELECT rowid, 0, 1 FROM docs"],
  ])("a dump keeps the row IDs that an application has copied into a table USING %s", (module, fill) => {
    const source = database(
      ...docs,
      "CREATE TABLE other AS SELECT 7 AS a",
      `CREATE VIRTUAL TABLE f USING ${module}`,
      fill,
    );
    expectSame(source, "SELECT f.rowid, slug FROM f JOIN docs ON docs.rowid = f.rowid");
    expect(dump(source)).toContain('INSERT INTO "other" VALUES(7)');
  });

  test("a dump keeps the row IDs that a trigger reads, and omits those that nothing uses", () => {
    const trigger = "CREATE TRIGGER r AFTER UPDATE ON docs BEGIN INSERT INTO log VALUES(new.rowid); END";
    const source = database(...docs, "CREATE TABLE log(n)", trigger, "UPDATE docs SET body = ''");
    expectSame(source, "SELECT n, slug FROM log JOIN docs ON docs.rowid = n");
    expect(dump(database(...docs))).not.toContain("rowid");
  });

  test("a dump lists rows in the order of their row IDs, although an index covers them", () => {
    const table = "CREATE TABLE t(a UNIQUE, b TEXT AS (a) STORED)";
    expectSame(database(table, "INSERT INTO t VALUES(2), (1)"), "SELECT rowid, a FROM t");
  });
});

describe("loading libSQL's dumps", () => {
  test("a load takes inf among the values for an infinite number, and elsewhere for a name", () => {
    const copy = loaded("CREATE TABLE inf(inf, b, c); INSERT INTO inf(inf,b,c) /* ' */ VALUES(inf,-inf,'inf');");
    expect(copy.query(["SELECT inf = 9e999, b = -9e999, c FROM inf"])).toContain('[[1,1,"inf"]]');
    expect(copy.write("load", "CREATE TABLE t(a); DELETE FROM t WHERE a < inf")).toContain("no such column: inf");
  });

  test("a load accepts a virtual table whose line ends are written with replace(), and no other replacement", () => {
    const row = (mark: string): string =>
      String.raw`INSERT INTO sqlite_schema(type,name,tbl_name,rootpage,sql)VALUES('table','s','s',0,replace('CREATE VIRTUAL TABLE s\nUSING dbstat','${mark}',char(10)));`;
    expect(loaded(row("\\n")).query(["SELECT count(*) > 0 FROM s"])).toContain("[[1]]");
    expect(database().write("load", row("VIRTUAL"))).toContain("may not be modified");
  });
});

test("a load takes only strings for the row of a virtual table, because names would hide what it inserts", () => {
  const target = database();
  const row = `'table', 'a', 'a', 0, replace("CREATE TABLE a(b)", 'create virtual table ', char(10))`;
  expect(target.write("load", `INSERT INTO sqlite_schema VALUES(${row});`)).toContain("may not be modified");
});

/** Edits the schema as only a file from another program could. */
function withSchemaText(source: TestDatabase, from: string, to: string): TestDatabase {
  const edit = `UPDATE sqlite_schema SET sql = replace(sql, '${from}', '${to}')`;
  source.writer.runOnSchema(`${edit}; PRAGMA schema_version=99`);
  source.store.publish();
  return source;
}

describe("an SQL dump leaves nothing out", () => {
  const objects = [
    "CREATE TABLE Orders(id INTEGER PRIMARY KEY AUTOINCREMENT, item)",
    "INSERT INTO orders(item) VALUES('tea')",
    "CREATE INDEX by_item ON orders(item)",
    "CREATE TRIGGER noted AFTER INSERT ON ORDERS BEGIN SELECT 1; END",
    "CREATE VIEW Items AS SELECT item FROM orders",
    "CREATE VIRTUAL TABLE f USING fts5(body)",
  ];

  test("the names of selected tables and views may have any case", () => {
    const text = dump(database(...objects), ["oRDERS", "items", "F", "f_data", "sqlite_sequence"]);
    expect(text.match(/^(?:CREATE|INSERT) \w+ "?\w+/gm)).toEqual([
      "CREATE TABLE Orders",
      'INSERT INTO "Orders',
      "CREATE VIRTUAL TABLE",
      'INSERT INTO "sqlite_sequence',
      "CREATE INDEX by_item",
      "CREATE TRIGGER noted",
      "CREATE VIEW Items",
    ]);
  });

  test.each([
    ["order", "this database has no such table"],
    ['"orders"', "this database has no such table"],
    ["by_item", "this database has no such table"],
    ["sqlite_schema", "this database has no such table"],
    ["f_content", 'it is part of the virtual table "f"'],
  ])("selecting %s fails, even beside a table that exists", (name, reason) => {
    const refusal = `broken: can't dump the table ${JSON.stringify(name)}: ${reason}`;
    expect(dump(database(...objects), ["orders", name])).toContain(refusal);
  });

  test.each([
    ["a tokenizer", "ascii", "missing"],
    ["its module", "fts5", "missing"],
  ])("a virtual table that lacks %s is dumped through its shadow tables, also if it is selected", (_, from, to) => {
    const source = database("CREATE VIRTUAL TABLE f USING fts5(a, tokenize=ascii)", "INSERT INTO f VALUES('tea')");
    withSchemaText(source, from, to);
    for (const tables of [[], ["F"]])
      expect(loaded(dump(source, tables)).query(["SELECT c0 FROM f_content"])).toContain('[["tea"]]');
  });

  test("a table that can't be read fails the dump, unless it is not selected", () => {
    const source = database("CREATE TABLE t(a PRIMARY KEY COLLATE rtrim) WITHOUT ROWID", "CREATE TABLE u(a)");
    withSchemaText(source, "rtrim", "missing");
    expect(dump(source)).toMatch(/^broken: the table "t" can't be read: .*Take a backup without fmt=sql/);
    expect(dump(source, ["u"])).toContain("CREATE TABLE u");
  });
});
