/** An application's tests, for any runner that has `test` and `expect` as globals. */
import { mkdtempSync } from "node:fs";
import { open, sql } from "quolite";
import { open as connect } from "quolite/client";

const { test, expect } = globalThis;
const schema = "CREATE TABLE file(id INTEGER PRIMARY KEY, data BLOB)";

async function exercise(db) {
  for (const data of [Buffer.from("hi"), new TextEncoder().encode("hi"), Uint8Array.of(104, 105)]) {
    await db.execute("INSERT INTO file(data) VALUES(?)", data);
    await db.execute("INSERT INTO file(data) VALUES(:data)", { data });
    await db.transaction((tx) => tx.execute(sql`INSERT INTO file(data) VALUES(${data})`));
  }
  const rows = await db.query("SELECT data, count(*) AS n FROM file WHERE data = ?", Buffer.from("hi"));
  expect(rows).toStrictEqual([{ data: Uint8Array.of(104, 105), n: 9 }]);
  await expect(db.query("SELECT ?", structuredClone(new Date()))).rejects.toThrow("is of type Date");
  await expect(db.query("SELECT ?", Buffer.alloc(1).buffer)).rejects.toThrow("is of type ArrayBuffer");
  await expect(db.query("SELECT * FROM missing")).rejects.toThrow("no such table");
  for (const data of ["n\n1\n", Buffer.from("n\n1\n"), new Blob(["n\n1\n"])]) await db.import("line", data);
  const exported = await db.fetch("/db/query?q=SELECT+n+FROM+line&fmt=csv");
  expect((await exported.text()).trim().split(/\s+/)).toEqual(["n", "1", "1", "1"]);
  for (const text of ["SELECT n FROM line", "DELETE FROM line RETURNING n"])
    expect(await Array.fromAsync(db.iterate(text))).toHaveLength(3);
}

test("a database in memory", async () => {
  const db = await open({ memory: true, schema });
  await exercise(db).finally(() => db.close());
});

test("a database on disk, and its client", async () => {
  const httpAddr = `127.0.0.1:${process.env.PORT}`;
  const db = await open({ dir: mkdtempSync("data-"), httpAddr, schema });
  const client = await connect({ url: `http://${httpAddr}` });
  try {
    await exercise(db);
    await db.exec("DELETE FROM file; DROP TABLE line");
    await exercise(client);
  } finally {
    await client.close();
    await db.close();
  }
});
