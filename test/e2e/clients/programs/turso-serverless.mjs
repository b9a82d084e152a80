/** Uses Turso's serverless driver, which keeps one stream for everything. The first node is about to die. */
import assert from "node:assert/strict";
import { connect } from "@tursodatabase/serverless";

const [, second] = process.argv.slice(2).map((url) => connect({ url }));

await second.exec(
  "CREATE TABLE turso (id INTEGER PRIMARY KEY, name TEXT UNIQUE); INSERT INTO turso(name) VALUES ('a')",
);
const insert = await second.prepare("INSERT INTO turso(name) VALUES (?)");
const { changes, lastInsertRowid } = await insert.run(["fiona"]);
assert.deepEqual([changes, Number(lastInsertRowid)], [1, 2]);
const select = await second.prepare("SELECT name, last_insert_rowid() AS last FROM turso WHERE id = ?");
assert.deepEqual({ ...(await select.get([2])) }, { name: "fiona", last: 2 });
await assert.rejects(insert.run(["fiona"]), /UNIQUE constraint failed/);

const both = second.transaction(async (names) => {
  for (const name of names) await insert.run([name]);
});
await both(["b", "c"]);
await assert.rejects(both(["d", "fiona"]), /UNIQUE constraint failed/);

console.log("half");
for (let row = 0; row < 20; row++) await insert.run([`late ${row}`]);
const all = await second.prepare("SELECT * FROM turso");
assert.equal((await all.all()).length, 24);
console.log("done");
