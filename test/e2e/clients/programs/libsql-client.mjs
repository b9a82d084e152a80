/** Uses @libsql/client. The arguments are the nodes' URLs. The first node is about to die. */
import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import { openHttp, Stmt, WsClient } from "@libsql/hrana-client";

const authToken = process.env.TOKEN;
const [first, second, third] = process.argv.slice(2).map((url) => createClient({ url, authToken }));

await first.migrate([
  "DROP TABLE IF EXISTS libsql_pet",
  "DROP TABLE IF EXISTS libsql",
  "CREATE TABLE libsql (id INTEGER PRIMARY KEY, name TEXT NOT NULL UNIQUE, age REAL, photo BLOB)",
  "CREATE TABLE libsql_pet (owner INTEGER NOT NULL REFERENCES libsql(id))",
]);
const insert = { sql: "INSERT INTO libsql(name, age, photo) VALUES (:name, :age, :photo)" };
const fiona = await second.execute({ ...insert, args: { name: "fiona", age: 20, photo: new Uint8Array([1, 2, 255]) } });
assert.deepEqual([fiona.rowsAffected, fiona.lastInsertRowid], [1, 1n]);
const found = await third.execute("SELECT * FROM libsql");
assert.deepEqual(found.columnTypes, ["INTEGER", "TEXT", "REAL", "BLOB"]);
assert.deepEqual(
  { ...found.rows[0], photo: [...new Uint8Array(found.rows[0].photo)] },
  { id: 1, name: "fiona", age: 20, photo: [1, 2, 255] },
);
await assert.rejects(second.execute({ ...insert, args: { name: "fiona", age: 1, photo: null } }), {
  code: "SQLITE_CONSTRAINT",
  message: /UNIQUE constraint failed: libsql\.name/,
});
await assert.rejects(first.execute("INSERT INTO libsql_pet VALUES (77)"), /FOREIGN KEY constraint failed/);

const both = await second.batch(["INSERT INTO libsql(name) VALUES ('a')", "SELECT count(*) AS n FROM libsql"], "write");
assert.equal(both[1].rows[0].n, 2);
await assert.rejects(
  second.batch(["DELETE FROM libsql", "INSERT INTO libsql(name) VALUES (NULL)"], "write"),
  /NOT NULL/,
);
await third.executeMultiple(
  "BEGIN; INSERT INTO libsql(name) VALUES ('b'); INSERT INTO libsql(name) VALUES ('c'); COMMIT",
);
const [count] = await third.batch(["SELECT count(*) AS n FROM libsql"], "read");
assert.equal(count.rows[0].n, 4);

/** Runs a transaction, and again if its leader has changed or its outcome is unknown. */
async function transact(client, work) {
  for (;;) {
    const transaction = await client.transaction("write");
    try {
      const result = await work(transaction);
      await transaction.commit();
      return result;
    } catch (error) {
      if (!["SQLITE_BUSY", "STREAM_EXPIRED", "UNAVAILABLE", "FAILED", "OUTCOME_UNKNOWN"].includes(error.code))
        throw error;
    } finally {
      transaction.close();
    }
  }
}
const addOne = async (transaction) => {
  const { rows } = await transaction.execute("SELECT age FROM libsql WHERE id = 1");
  await transaction.execute({ sql: "UPDATE libsql SET age = ? WHERE id = 1", args: [rows[0].age + 1] });
};
// No increment is lost.
await Promise.all([first, second, third, second, third].map((client) => transact(client, addOne)));
assert.equal((await first.execute("SELECT age FROM libsql WHERE id = 1")).rows[0].age, 25);
const undone = await second.transaction("write");
await undone.execute("DELETE FROM libsql");
await undone.rollback();
const reading = await third.transaction("read");
const before = await reading.execute("SELECT count(*) AS n FROM libsql");
await second.execute("INSERT INTO libsql(name) VALUES ('new')");
assert.deepEqual((await reading.execute("SELECT count(*) AS n FROM libsql")).rows[0], before.rows[0]);
await reading.commit();

// Its lower half can speak protobuf.
const [, , , url] = process.argv;
const protobuf = url.startsWith("ws:")
  ? new WsClient(new WebSocket(url, ["hrana3-protobuf"]), authToken)
  : openHttp(url, authToken, undefined, undefined, 3);
assert.equal(await protobuf.getVersion(), 3);
const stream = protobuf.openStream();
for (const usesCursor of [false, true]) {
  const batch = stream.batch(usesCursor);
  const values = new Stmt("SELECT ?, ?, ?, ?, NULL").bindIndexes([-5n, 1.5, "é", new Uint8Array([1, 255])]);
  const [row, failed] = [batch.step().queryRow(values), batch.step().run("NONSENSE")];
  await Promise.all([batch.execute(), assert.rejects(failed, /syntax error/)]);
  assert.deepEqual(Array.from((await row).row), [-5, 1.5, "é", new Uint8Array([1, 255]).buffer, null]);
}
protobuf.close();

console.log("half");
for (let row = 0; row < 5; row++)
  await transact(second, async (transaction) => {
    const name = `transaction ${row}`;
    const { rows } = await transaction.execute({
      sql: "SELECT count(*) AS n FROM libsql WHERE name = ?",
      args: [name],
    });
    if (rows[0].n === 0) await transaction.execute({ sql: "INSERT INTO libsql(name) VALUES (?)", args: [name] });
  });
// Each write is carried out once, although the leader dies: a second INSERT of a name would fail.
for (let row = 0; row < 30; row++) {
  const client = row % 2 === 0 ? second : third;
  await client.batch(
    [["INSERT INTO libsql(name) VALUES (?)", [`late ${row}`]], "UPDATE libsql SET age = age + 1"],
    "write",
  );
}
const late = await second.execute(
  "SELECT count(*) AS n, (SELECT age FROM libsql WHERE id = 1) AS age FROM libsql WHERE name LIKE 'late %'",
);
assert.deepEqual({ ...late.rows[0] }, { n: 30, age: 55 });
for (const client of [first, second, third]) client.close();
console.log("done");
