import { expect, onTestFinished, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";

const dump = `DROP TABLE IF EXISTS "sqlite_sequence"; CREATE TABLE sqlite_sequence(name,seq);
  INSERT INTO "sqlite_sequence" ("name", "seq") VALUES ('tray', '7');
  DROP TABLE IF EXISTS "sqlite_stat1"; CREATE TABLE sqlite_stat1(tbl,idx,stat);
  INSERT INTO "sqlite_stat1" VALUES ('tray', NULL, '1');
  DROP TABLE IF EXISTS "tray"; CREATE TABLE tray(id INTEGER PRIMARY KEY AUTOINCREMENT); INSERT INTO tray VALUES ('1');`;

test("a dump that drops SQLite's own tables loads into empty and filled databases, also named ones", async () => {
  const node = await open({ dir: workspace() });
  onTestFinished(() => node.close());
  const targets = { "/db/load": node, "/db/load?db=shop": await node.databases.create("shop") };
  for (const [path, db] of Object.entries(targets))
    for (let round = 0; round < 2; round++) {
      expect(await (await node.fetch(path, { method: "POST", body: dump })).text()).not.toContain("error");
      await db.transaction((tx) => tx.execute("INSERT INTO tray DEFAULT VALUES"));
      expect(await db.query("SELECT id FROM tray")).toEqual([{ id: 1 }, { id: 8 }]);
      expect(await db.query("SELECT tbl FROM sqlite_stat1")).toEqual([{ tbl: "tray" }]);
      await expect(db.exec(dump)).rejects.toThrow("table sqlite_sequence may not be dropped");
    }
});
