import { mkdirSync, readdirSync } from "node:fs";
import { afterEach, describe, expect, onTestFinished, test, vi } from "vitest";
import type { Change, Transaction } from "../../../src/core/client/calls/database.ts";
import { DirectRunner } from "../../../src/core/sql/executor/mod.ts";
import { SessionWorker } from "../../../src/core/storage/reader/session-worker.ts";
import { recordName } from "../../../src/core/storage/work/mod.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";

/** With their padding, these rows fill the record twice. */
const rowCount = 1_200;
const padding = "x".repeat(1_500);
const join = "SELECT count(*) AS count FROM t JOIN t AS other USING(id)";
const allRows = "SELECT id, drawn, time FROM t";
afterEach(() => vi.restoreAllMocks());

async function opened(kind: string) {
  const dir = workspace();
  const node = await open({ dir });
  onTestFinished(() => node.close());
  const db = kind === "named" ? await node.databases.create("shop") : node;
  await db.exec("CREATE TABLE t(id INTEGER PRIMARY KEY, drawn, time, padding); CREATE TABLE other(v)");
  const { mock } = vi.spyOn(DirectRunner.prototype, "runIn");
  const directCount = () => mock.results.splice(0).filter(({ value }) => value !== null).length;
  // On a busy machine, the first statements may be too slow for the main thread.
  const attempt = () => db.transaction((tx) => tx.execute("DELETE FROM t WHERE id = 0")).then(directCount);
  await expect.poll(attempt, { timeout: 30_000 }).toBe(1);
  return { node, db, dir, directCount, recordFiles: () => readdirSync(dir).filter((name) => name.endsWith("-0.tmp")) };
}

async function insertRows(tx: Transaction) {
  const sql = "INSERT INTO t(drawn, time, padding) VALUES(random(), unixepoch('subsec'), ?) RETURNING id, drawn, time";
  const rows = [];
  for (let at = 0; at < rowCount; at++) rows.push(...(await tx.query(sql, padding)));
  return rows;
}

describe.each(["default", "named"])("a long embedded transaction in a %s database", (kind) => {
  test("runs every statement directly, lets the event loop turn, and reports its changes", async () => {
    const { db, directCount, recordFiles } = await opened(kind);
    const changes = db.changes()[Symbol.asyncIterator]();
    await changes.next();
    const rows = await db.transaction(async (tx) => {
      const timer = vi.fn();
      setTimeout(timer);
      const inserted = await insertRows(tx);
      expect([directCount(), recordFiles().length, timer.mock.calls.length]).toEqual([rowCount, 1, 1]);
      return inserted;
    });
    expect([await db.query(allRows), recordFiles()]).toEqual([rows, []]);
    const reported: Change[] = [];
    while (reported.length < rowCount) reported.push(...((await changes.next()).value.events ?? []));
    expect(reported.map(({ after }) => after?.drawn)).toEqual(rows.map(({ drawn }) => drawn));
  });

  test.each(["immediate", "parallel"] as const)(
    "keeps the values that it has seen when it moves (%s)",
    async (mode) => {
      const { db, recordFiles } = await opened(kind);
      const rows = await db.transaction(async (tx) => {
        const inserted = await insertRows(tx);
        await expect(tx.execute("INSERT INTO t(id) VALUES(1)")).rejects.toThrow("UNIQUE");
        expect(await tx.query(join)).toEqual([{ count: rowCount }]);
        return inserted;
      }, mode);
      expect([await db.query(allRows), recordFiles()]).toEqual([rows, []]);
    },
  );

  test("commits as a whole without the lock, or not at all after a conflict", async () => {
    const { db, recordFiles } = await opened(kind);
    const rows = await db.transaction(insertRows, "concurrent");
    const conflicting = db.transaction(async (tx) => {
      await tx.query("SELECT count(*) FROM other");
      await insertRows(tx);
      await db.execute("INSERT INTO other VALUES(1)");
    }, "concurrent");
    await expect(conflicting).rejects.toMatchObject({ code: expect.stringContaining("SQLITE_BUSY") });
    expect([await db.query(allRows), recordFiles()]).toEqual([rows, []]);
  });
});

test("a long transaction moves to a reader thread if its record can't be written", async () => {
  const { db, dir, directCount } = await opened("default");
  for (let session = 1; session < 700; session++) mkdirSync(`${dir}/${recordName(session)}`);
  expect(await db.transaction(insertRows)).toEqual(await db.query(allRows));
  expect(directCount()).toBeLessThan(rowCount);
});

test("a named database's new full-text index is guarded on a connection that was opened before it", async () => {
  const { db } = await opened("named");
  await db.exec("CREATE VIRTUAL TABLE notes USING fts5(text)");
  await expect(db.transaction((tx) => tx.execute("DELETE FROM notes_data"))).rejects.toThrow("notes_data");
});

test("the first transaction after opening begins on the main thread", async () => {
  const db = await open({ dir: workspace(), schema: "CREATE TABLE t(v)" });
  onTestFinished(() => db.close());
  const receive = vi.spyOn(SessionWorker.prototype, "receive");
  await db.transaction((tx) => tx.execute("INSERT INTO t VALUES(1)"));
  expect(receive).toHaveBeenCalled();
});

test("a parallel transaction doesn't run again in the replacement of its dropped database", async () => {
  const { node, db } = await opened("named");
  let runCount = 0;
  const transaction = db.transaction(async (tx) => {
    await tx.execute("INSERT INTO other VALUES(1)");
    if (++runCount > 1) return;
    await node.databases.drop("shop");
    await (await node.databases.create("shop")).exec("CREATE TABLE other(v)");
  }, "parallel");
  await expect(transaction).rejects.toThrow("was dropped or replaced");
  expect(await db.query("SELECT * FROM other")).toEqual([]);
});
