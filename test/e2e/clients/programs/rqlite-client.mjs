/** What the manual of @qualithm/rqlite-client shows, on the nodes whose URLs are the arguments; the first is about to die. */
import assert from "node:assert/strict";
import { createRqliteClient, QueryError, toRows } from "@qualithm/rqlite-client";

const [host, ...hosts] = process.argv.slice(2).map((url) => new URL(url).host);
const { username, password } = new URL(process.argv[2]);
const client = createRqliteClient({ host, hosts, maxRetries: 5, ...(username && { auth: { username, password } }) });

/** The value of an outcome that has one. */
async function good(outcome) {
  const { ok, value, error } = await outcome;
  assert.ok(ok, String(error));
  return value;
}

await good(client.execute("CREATE TABLE qualithm (id INTEGER PRIMARY KEY, name TEXT)"));
const insert = await good(client.execute("INSERT INTO qualithm(name) VALUES(?)", ["Alice"]));
assert.deepEqual([insert.lastInsertId, insert.rowsAffected], [1, 1]);
const all = await good(client.query("SELECT * FROM qualithm"));
assert.deepEqual([all.columns, all.types, all.values], [["id", "name"], ["integer", "text"], [[1, "Alice"]]]);
assert.deepEqual(toRows(all), [{ id: 1, name: "Alice" }]);

const one = ["INSERT INTO qualithm(name) VALUES(?)", "one"];
assert.equal((await good(client.executeBatch([one, one], { transaction: true }))).length, 2);
const mixed = await good(client.requestBatch([one, ["SELECT count(*) FROM qualithm"]]));
assert.deepEqual([mixed[0].type, mixed[1].type, mixed[1].values], ["execute", "query", [[4]]]);
assert.deepEqual(await good(client.executeBatch([one], { queue: true, wait: true })), []);
const strong = await good(client.query("SELECT count(*) FROM qualithm", undefined, { level: "strong" }));
assert.deepEqual(strong.values, [[5]]);
const freshness = { freshness: "10s", freshnessStrict: true };
await good(client.query("SELECT * FROM qualithm", undefined, { level: "none", freshness }));
const wrong = await client.query("SELECT * FROM nosuch");
assert.ok(QueryError.isError(wrong.error));

let rows = 0;
for await (const page of client.queryPaginated("SELECT * FROM qualithm", [], { pageSize: 2 }))
  rows += page.rows.values.length;
assert.equal(rows, 5);

assert.equal((await good(client.ready())).ready, true);
assert.match(await good(client.serverVersion()), /^v\d/);
const nodes = await good(client.nodes());
assert.deepEqual([nodes.length, nodes.filter(({ leader }) => leader).length], [3, 1]);
await good(client.status());

console.log("half");
const late = "INSERT INTO qualithm(id, name) VALUES(?, 'late') ON CONFLICT DO NOTHING";
for (let id = 100; id < 130; id++) await good(client.execute(late, [id]));
const count = await good(client.query("SELECT count(*) FROM qualithm WHERE name = 'late'"));
assert.deepEqual(count.values, [[30]]);
client.destroy();
console.log("done");
