import { expect, onTestFinished, test } from "vitest";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/this-runtime.ts";

const chain = (name: string, links: number): string => {
  const parts: string[] = [];
  for (let at = 0; at <= links; at++) parts.push(`CREATE TABLE ${name}${at}(a)`);
  for (let at = 0; at < links; at++) {
    const body = `INSERT INTO ${name}${at + 1} VALUES(new.a)`;
    parts.push(`CREATE TRIGGER on_${name}${at} AFTER INSERT ON ${name}${at} BEGIN ${body}; END`);
  }
  return `BEGIN;${parts.join(";")};COMMIT`;
};

// This needs a node's worker thread. The smaller stack of the test's own thread doesn't always hold such a chain.
test("a chain of 900 triggers runs, and a chain of 1,200 fails without corrupting the database", async () => {
  const db = await open({ dir: workspace() });
  onTestFinished(() => db.close());
  await db.exec(`${chain("few", 900)};${chain("many", 1200)}`);
  await db.execute("INSERT INTO few0 VALUES(7)");
  expect(await db.query("SELECT a FROM few900")).toEqual([{ a: 7 }]);
  await expect(db.execute("INSERT INTO many0 VALUES(7)")).rejects.toThrow("triggers nested too deep");
  expect(await db.query("SELECT * FROM many0")).toEqual([]);
  expect(await db.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
});
