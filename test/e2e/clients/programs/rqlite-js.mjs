/** What the manual of rqlite-js shows, on the nodes whose URLs are the arguments, the first of which is about to die. */
import assert from "node:assert/strict";
import http from "node:http";
import rqlite from "rqlite-js";

const hosts = process.argv.slice(2);
const data = new rqlite.DataApiClient(hosts, { httpAgent: new http.Agent({ keepAlive: true }) });

/** The results of a request in which nothing went wrong. */
async function good(request) {
  const results = await request;
  assert.equal(results.getFirstError()?.toString(), undefined);
  return results;
}

await good(data.execute("CREATE TABLE js (id integer not null primary key, name text)"));
const insert = await good(data.execute('INSERT INTO js(name) VALUES("fiona")'));
const id = insert.get(0).getLastInsertId();
assert.equal(id, 1);
const found = await good(data.query(`SELECT id, name FROM js WHERE id="${id}"`));
assert.deepEqual(found.get(0).toObject(), { id: 1, name: "fiona" });
const update = await good(data.execute('UPDATE js SET name="justin" WHERE name="fiona"'));
assert.equal(update.get(0).getRowsAffected(), 1);

const both = await good(
  data.execute(['INSERT INTO js(name) VALUES("a")', 'INSERT INTO js(name) VALUES("b")'], { transaction: true }),
);
assert.deepEqual([both.get(0).getLastInsertId(), both.get(1).getLastInsertId()], [2, 3]);
const undone = await data.execute(['INSERT INTO js(name) VALUES("c")', "INSERT INTO js(id) VALUES(1)"], {
  transaction: true,
});
assert.match(undone.getFirstError().toString(), /UNIQUE constraint failed: js\.id/);
const several = ["SELECT name FROM js WHERE id=1", "SELECT count(*) AS rows FROM js"];
const strong = await good(data.query(several, { level: "strong" }));
assert.deepEqual(strong.toArray(), [{ name: "justin" }, { rows: 3 }]);
const raw = await data.query("SELECT 1", { raw: true });
assert.equal(raw.status, 200);

const dump = await new rqlite.BackupApiClient(hosts).backup("sql");
assert.match((await dump.toArray()).join(""), /INSERT INTO "js" VALUES\(1,'justin'\);/);
const status = await new rqlite.StatusApiClient(hosts).statusAllHosts();
assert.equal(status.length, hosts.length);

console.log("half");
for (let row = 100; row < 130; row++)
  await good(data.execute(`INSERT INTO js(id, name) VALUES(${row}, "late") ON CONFLICT DO NOTHING`));
const late = await good(data.query('SELECT count(*) AS rows FROM js WHERE name="late"'));
assert.equal(late.get(0).get("rows"), 30);
console.log("done");
