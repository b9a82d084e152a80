import { describe, expect, test } from "vitest";
import { bodyOf, show, startSqlite, type TestDatabase } from "./database.ts";
import { entries, inserted, openTableT, rows } from "./table-t.ts";

const sqlite = await startSqlite();
const named = { database: "acme" };
const noRow = "last_insert_rowid() has no row to return";
const addItem = "INSERT INTO items VALUES(last_insert_rowid())";
const ignored = "INSERT OR IGNORE INTO t(v) VALUES('taken')";

/** An earlier request has inserted the row 7. */
const database = (...statements: readonly string[]): TestDatabase =>
  openTableT(sqlite, false, ["CREATE TABLE items(parent)", ...statements, "INSERT INTO t VALUES(7, 'taken')"]);

const items = (made: TestDatabase): string => rows(made, "SELECT json_group_array(parent) FROM items").slice(1, -1);

describe("last_insert_rowid() in a named database", () => {
  test.each([
    [[addItem]],
    [["SELECT last_insert_rowid()"]],
    [["UPDATE t SET v = v", "SELECT last_insert_rowid()"]],
    [["INSERT INTO t(v) VALUES('taken') ON CONFLICT DO UPDATE SET v = 'other'", addItem]],
    [["DELETE FROM t WHERE 0", addItem]],
    [["INSERT INTO keyed VALUES(1)", addItem]],
    [["DELETE FROM t"]],
    [["INSERT INTO items SELECT nullif(last_insert_rowid(), 0) IS last_insert_rowid()"]],
  ])("fails in %j", (statements) => {
    const made = database(
      "CREATE TABLE keyed(k PRIMARY KEY) WITHOUT ROWID",
      `CREATE TRIGGER logs AFTER DELETE ON t BEGIN ${addItem}; END`,
    );
    expect(made.request(statements, named)).toContain(noRow);
    expect(items(made)).toBe("[]");
  });

  test.each([
    [["INSERT INTO t(v) VALUES('new')", addItem], "[8]"],
    [["INSERT INTO t VALUES(0, 'zero')", addItem], "[0]"],
    [["INSERT INTO t(v) VALUES('new')", ignored, addItem], "[8]"],
    [["INSERT INTO t(v) VALUES('logged')"], "[8]"],
    [[ignored, "SELECT changes(), last_insert_rowid()"], "[]"],
    [[ignored, addItem], "[0]"],
    [["INSERT INTO t(v) VALUES('taken') ON CONFLICT DO UPDATE SET v = 'other'", "SELECT last_insert_rowid()"], "[]"],
    [[ignored, "INSERT INTO items VALUES(iif(changes(), last_insert_rowid(), 7))"], "[7]"],
    [["INSERT INTO items VALUES(coalesce(NULLIF(last_insert_rowid( ), 0), 7))"], "[7]"],
  ])("works in %j", (statements, stored) => {
    const made = database(`CREATE TRIGGER logs AFTER INSERT ON t WHEN new.v = 'logged' BEGIN ${addItem}; END`);
    expect(made.request(statements, named)).not.toContain("error");
    expect(items(made)).toBe(stored);
  });
});

test("rqlite's clients share last_insert_rowid() in the default database, and other requests leave it alone", () => {
  const made = database();
  made.execute(["UPDATE t SET v = v"], named);
  made.execute([addItem]);
  expect(items(made)).toBe("[7]");
  expect(rows(made, "SELECT last_insert_rowid()")).toBe("0");
});

test("a stream may read last_insert_rowid() at any time, but stores only the ID of a row of its own", () => {
  const made = database();
  const send = (baton: string | null, sql: string): string => {
    const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
    const answer = show(made.run("request", bodyOf(body, "pipeline"), {}, "alone"));
    made.store.publish();
    return answer;
  };
  expect(send(null, "SELECT last_insert_rowid()")).toContain('"rows":[[{"type":"integer","value":"0"}]]');
  expect(send(null, addItem)).toContain(noRow);
  send(JSON.parse(send(null, "INSERT INTO t(v) VALUES('new')")).baton, addItem);
  expect(items(made)).toBe("[8]");
});

test("an entry has no counters of an earlier statement", () => {
  const made = database();
  const idle = ["CREATE TABLE u(a)", "BEGIN", "COMMIT", "PRAGMA user_version=1", "SELECT 1", ignored];
  expect(made.execute(idle)).toBe(entries(...idle.map(() => "{}")));
  const insert = "INSERT INTO u VALUES(1)";
  expect(made.execute([insert, "CREATE INDEX i ON u(a)", `${insert}; DROP INDEX i`, `BEGIN; ${insert}; COMMIT`])).toBe(
    entries(inserted(1), "{}", "{}", inserted(3)),
  );
});

test("an entry has no counters just because FTS5 writes an earlier statement's terms meanwhile", () => {
  const made = database();
  made.execute(["CREATE VIRTUAL TABLE f USING fts5(body)"]);
  expect(made.execute(["BEGIN", "INSERT INTO f VALUES('tea')", "SAVEPOINT s", "COMMIT"])).toBe(
    entries("{}", inserted(1), "{}", "{}"),
  );
});
