/** Database files as applications leave them. */
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { workspace } from "../../support/node-fixture.ts";

/** SQL for a table with two rows. */
export const plants =
  "CREATE TABLE plant(id INTEGER PRIMARY KEY, name TEXT); INSERT INTO plant(name) VALUES('oak'),('elm')";

/**
 * Returns the database file while its application still runs. `from` becomes `to` in the file's bytes, for a schema that
 * Node's own SQLite refuses.
 */
export function fileOf(sql: string, from = "", to = ""): Uint8Array<ArrayBuffer> {
  if (from.length !== to.length) throw new Error("a file's bytes can't move");
  const path = join(workspace(), "source.sqlite");
  const database = new DatabaseSync(path);
  database.exec(`PRAGMA page_size=1024; ${sql}`);
  copyFileSync(path, `${path}.copy`);
  database.close();
  const text = readFileSync(`${path}.copy`, "latin1");
  return new Uint8Array(Buffer.from(from === "" ? text : text.replaceAll(from, to), "latin1"));
}

/** A file that loads with the warning `NULL value in plant.name`. */
export const fileWithNull = (): Uint8Array<ArrayBuffer> =>
  fileOf(`${plants.replace("TEXT", "TEXT /*ever*/")}; INSERT INTO plant(id) VALUES(3)`, "/*ever*/", "NOT NULL");
