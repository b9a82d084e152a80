/** A COMMIT that fails on a deferred foreign key leaves its transaction open, whatever its mode. */
import { afterAll, describe, expect, test } from "vitest";
import { open } from "../../support/this-runtime.ts";

const node = await open({ memory: true, fk: true, txParallel: true });
const named = await node.databases.create("named");
afterAll(() => node.close());

const schemaWithOrphan = `
  PRAGMA foreign_keys=OFF;
  DROP TABLE IF EXISTS child;
  DROP TABLE IF EXISTS parent;
  DROP TABLE IF EXISTS note;
  CREATE TABLE parent(id INTEGER PRIMARY KEY);
  CREATE TABLE child(parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE note(text);
  INSERT INTO child VALUES(1)`;

/** Opens a libSQL stream. Its function runs a statement, and returns the message of its error, or "ok". */
function openStream(path: string): (sql: string) => Promise<string> {
  let baton: string | null = null;
  return async (sql) => {
    const body = Buffer.from(JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] }));
    const response = await node.fetch(path, { method: "POST", body });
    const answer = JSON.parse(await response.text());
    baton = answer.baton;
    return answer.results[0].error?.message ?? "ok";
  };
}

const modes = ["IMMEDIATE", "PARALLEL", "CONCURRENT", "DEFERRED", "EXCLUSIVE"];
const violations = [
  ["a new orphan", ["INSERT INTO child VALUES(2)"]],
  // SQLite only counts violations. Here it counts one and resolves two, and refuses any balance but zero.
  ["the adoption of an older orphan", ["INSERT INTO child VALUES(1)", "INSERT INTO parent VALUES(1)"]],
] as const;

describe.for([
  ["/v3/pipeline", node],
  ["/v3/pipeline?db=named", named],
] as const)("%s with -tx-parallel", ([path, db]) => {
  describe.for(modes)("BEGIN %s", (mode) => {
    test.for(violations)("stays open after its COMMIT has failed on %s", async ([, statements]) => {
      await db.exec(schemaWithOrphan);
      const send = openStream(path);
      for (const sql of [`BEGIN ${mode}`, ...statements]) expect(await send(sql)).toBe("ok");
      expect(await send("COMMIT")).toContain("FOREIGN KEY constraint failed");
      expect(await send("INSERT INTO note VALUES('inside')")).toBe("ok");
      expect(await db.query("SELECT * FROM note")).toEqual([]);
      expect(await send("ROLLBACK")).toBe("ok");
      expect(await db.query("SELECT * FROM child")).toEqual([{ parent: 1 }]);
    });
  });
});
