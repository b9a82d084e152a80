import { expect, onTestFinished, test } from "vitest";
import { open } from "../../support/this-runtime.ts";

test("pages that a named database fills with zeros become free for the other databases", async () => {
  const node = await open({ memory: true });
  onTestFinished(() => node.close());
  const db = await node.databases.create("acme");
  await db.exec("CREATE TABLE t AS SELECT randomblob(2000000) x UNION ALL SELECT 'kept'");
  await db.exec("DELETE FROM t WHERE rowid = 1");
  await db.exec("INSERT INTO t VALUES(zeroblob(2000000))");
  const [pages] = await node.query("PRAGMA freelist_count");
  expect(pages?.freelist_count).toBeGreaterThan(450);
  expect(await db.query("SELECT x IN ('kept', zeroblob(2000000)) same FROM t")).toEqual([{ same: 1 }, { same: 1 }]);
});
