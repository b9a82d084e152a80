/** Tests transactions that commit by replay, and the connections that sessions reuse, through a follower. */
import { describe, expect, test } from "vitest";
import { ask, sharedCluster, threeNodes } from "../../support/cluster-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";

const started = sharedCluster(threeNodes, [
  ...longRaftTimeouts,
  "-tx-parallel",
  "-tx-idle-max=100s",
  "-extensions=uuid",
]);
const conflict = "SQLITE_BUSY_SNAPSHOT";

describe.each(["", "?db=acme"])("/v3/pipeline%s", (choice) => {
  /** Opens a stream. Its function sends each statement by itself, and returns the values of the last one or throws its error. */
  async function stream(...first: readonly string[]) {
    const [node] = await started.cluster.followers();
    if (node === undefined) throw new Error("no follower");
    let baton: string | null = null;
    const send = async (...statements: readonly string[]): Promise<string> => {
      let values = "";
      for (const sql of statements) {
        const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
        const { status, text } = await ask(node, `/v3/pipeline${choice}`, { method: "POST", body });
        const answer = JSON.parse(text);
        baton = answer.baton;
        if (status !== 200 || answer.results[0].error) throw new Error(text);
        values = answer.results[0].response.result.rows
          .flat()
          .map(({ value }: { value: unknown }) => value)
          .join();
      }
      return values;
    };
    await send(...first);
    return send;
  }
  const run = async (...statements: readonly string[]) => (await stream())(...statements);
  const parallel = (...statements: readonly string[]) => stream("BEGIN PARALLEL", ...statements);
  const table = (key = "") =>
    run(
      "DROP TABLE IF EXISTS t",
      `CREATE TABLE t(id INTEGER PRIMARY KEY ${key}, n, u UNIQUE)`,
      "INSERT INTO t(n) VALUES(1), (1)",
    );

  // This comes first, because sessions begin on the main thread only after some use.
  test("a reused connection keeps no state from the previous session, and sees the current schema", async () => {
    await ask(await started.cluster.leader(), "/databases/acme", { method: "POST" });
    await table();
    const state = "SELECT last_insert_rowid(), total_changes(), 'a' LIKE 'A', count(*) FROM t";
    const traces = [
      "SELECT 1",
      "PRAGMA case_sensitive_like=1",
      "CREATE TEMP TABLE t(x)",
      "DROP TABLE t",
      "SAVEPOINT s",
    ];
    for (const [at, trace] of traces.entries()) {
      await run("BEGIN EXCLUSIVE", "INSERT INTO t(n) VALUES(5)", trace, "ROLLBACK");
      const next = await stream("BEGIN EXCLUSIVE");
      expect(await next(state)).toBe("0,0,1,2");
      await next("COMMIT", `ALTER TABLE t ADD c${at} DEFAULT ${at}`, "BEGIN READONLY");
      expect(await next(`SELECT "c${at}" FROM t`)).toBe(`${at},${at}`);
      await next("COMMIT");
    }
  });

  test.each(["", "AUTOINCREMENT"])(
    "optimistic (parallel) transactions with inserts and blind updates commit in any order alongside other writers %s",
    async (key) => {
      await table(key);
      const insert = "INSERT INTO t(n) VALUES(0) RETURNING id";
      // The flag makes the last one parallel too.
      const all = [await parallel(), await parallel(), await stream("BEGIN IMMEDIATE")];
      const ids = [];
      for (const send of all) ids.push(await send("UPDATE t SET n = n + 1 WHERE id = 1", insert));
      const locked = await stream("BEGIN IMMEDIATE TRANSACTION locked");
      ids.push(await locked(insert), await locked("COMMIT", insert));
      for (const send of all.toReversed()) await send("COMMIT");
      expect(await run("SELECT id FROM t WHERE n = 0")).toBe(ids.join());
      expect(await run("SELECT n FROM t WHERE id = 1")).toBe("4");
      if (key === "") expect(await run("DELETE FROM t", insert)).toBe("1");
    },
  );

  test.each(["PARALLEL", "CONCURRENT", "EXCLUSIVE"])(
    "a BEGIN %s transaction stores the same timestamps and random values that its client saw",
    async (mode) => {
      await table();
      const send = await stream(`BEGIN ${mode}`);
      const short = await send("INSERT INTO t(n, u) VALUES(random(), unixepoch('subsec')) RETURNING *");
      // These functions are not allowed on the main thread.
      const long = await send("INSERT INTO t(n, u) VALUES(hex(randomblob(9)), uuid4()) RETURNING *");
      if (mode !== "EXCLUSIVE") await run("UPDATE t SET n = 7 WHERE id = 1");
      expect(await send("COMMIT", "SELECT * FROM t WHERE id > 2")).toBe(`${short},${long}`);
    },
  );

  test("a read-only transaction keeps its snapshot when it moves from the main thread to a worker", async () => {
    await table();
    const send = await stream("BEGIN READONLY", "SELECT n FROM t");
    await run("UPDATE t SET n = 9", "ALTER TABLE t ADD x", "BEGIN READONLY", "SELECT * FROM t, t AS o", "COMMIT");
    expect(await send("SELECT t.* FROM t JOIN t AS o USING (id)")).toBe("1,1,,2,1,");
    await expect(send("SELECT x FROM t")).rejects.toThrow("no such column");
    await send("COMMIT");
  });

  test.each([
    ["changes a sum that it read", ["SELECT sum(n) FROM t"], ["UPDATE t SET n = 0 WHERE id = 2"]],
    ["changes the type of a value that it read", ["SELECT n FROM t"], ["UPDATE t SET n = 1.0 WHERE id = 2"]],
    ["adds a row that it found missing", ["SELECT 1 FROM t WHERE u = 5"], ["UPDATE t SET u = 5 WHERE id = 2"]],
    ["changes its count of affected rows", ["DELETE FROM t WHERE id = 2"], ["DELETE FROM t WHERE id = 2"]],
    ["removes the cause of an error that it saw", ["INSERT INTO t(id) VALUES(2)"], ["DELETE FROM t WHERE id = 2"]],
    [
      "changes the result of a statement that it rolled back",
      ["SAVEPOINT s", "DELETE FROM t RETURNING n", "ROLLBACK TO s"],
      ["UPDATE t SET n = 3 WHERE id = 2"],
    ],
    [
      "changes a read that follows a savepoint named quolite_replay",
      ["SAVEPOINT quolite_replay", "SELECT * FROM t"],
      ["DELETE FROM t WHERE id = 2"],
    ],
    [
      "makes its INSERT OR ROLLBACK fail",
      ["INSERT OR ROLLBACK INTO t(u) VALUES(5)"],
      ["UPDATE t SET u = 5 WHERE id = 2"],
    ],
    ["takes the rowid that it was assigned", ["REPLACE INTO t(n) VALUES(5)"], ["INSERT INTO t(n) SELECT 6"]],
    [
      "uses and then deletes the rowid that it was assigned",
      ["INSERT INTO t(n) VALUES(5)"],
      ["INSERT INTO t(n) SELECT 6", "DELETE FROM t WHERE n = 6"],
    ],
  ])(
    "an optimistic (parallel) transaction rolls back with a conflict when a concurrent write %s",
    async (_, statements, others) => {
      await table("AUTOINCREMENT");
      const send = await parallel("UPDATE t SET n = 100 WHERE id = 1");
      for (const sql of statements) await send(sql).catch((error) => expect(error.message).toContain("UNIQUE"));
      const before = await run(...others, "SELECT * FROM t");
      await expect(send("COMMIT")).rejects.toThrow(conflict);
      expect(await run("SELECT * FROM t")).toBe(before);
    },
  );

  test("an optimistic (parallel) transaction checks deferred foreign keys on its snapshot, and again when it is replayed at commit", async () => {
    await table();
    await run("CREATE TABLE child(t REFERENCES t DEFERRABLE INITIALLY DEFERRED)");
    const send = await parallel("INSERT INTO child VALUES(9)");
    await expect(send("COMMIT")).rejects.toThrow("FOREIGN KEY");
    await send("UPDATE child SET t = 2");
    await run("DELETE FROM t WHERE id = 2");
    await expect(send("COMMIT")).rejects.toThrow(conflict);
    await run("DROP TABLE child");
  });

  test("an optimistic (parallel) transaction fails with a conflict if replaying its statements at commit would never finish", async () => {
    await table();
    const endless = "WITH r(i) AS (SELECT 1 FROM t WHERE n = 0 UNION ALL SELECT 1 FROM r) SELECT count(*) FROM r";
    const send = await parallel("UPDATE t SET u = 1 WHERE id = 1", endless);
    await run("UPDATE t SET n = 0");
    await expect(send("COMMIT")).rejects.toThrow(conflict);
  });

  test("an optimistic (parallel) transaction that is too large to replay at commit still stores the values that its client saw", async () => {
    await table();
    const send = await parallel("INSERT INTO t(n) VALUES(randomblob(2000000))");
    const start = "SELECT hex(substr(n, 1, 8)) FROM t WHERE id > 2";
    expect(await send(start)).toBe(await send("COMMIT", start));
  });
});
