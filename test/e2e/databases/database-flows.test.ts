/** Tests transactions, streams, backups and loads of named databases, through followers wherever possible. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { gunzipSync } from "node:zlib";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { type Answer, ask, eventually, sharedCluster, startCluster } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { postOf, workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { anyRuntime } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";
import { restore } from "../backups/restore-command.ts";
import { WebhookReceiver } from "../changes/webhook-receiver.ts";

// A request that waits for the wrong lock ends that lock's transaction after -tx-lock-max.
const shared = sharedCluster([anyRuntime, anyRuntime], [...longRaftTimeouts, "-tx-idle-max=100s", "-tx-max=12"]);
let node: MemberProcess;
beforeAll(async () => {
  [node = await shared.cluster.leader()] = await shared.cluster.followers();
});

const table = "CREATE TABLE t(id INTEGER PRIMARY KEY, v)";
const fill = (rows: number): string =>
  `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${rows}) INSERT INTO t(v) SELECT randomblob(1000) FROM n`;
const dbOf = (database: string): string => (database === "" ? "" : `db=${database}&`);

async function order(method: string, path: string, body?: object, at = node): Promise<void> {
  const { status, text } = await ask(at, `/databases/${path}`, { method, ...(body && { body: JSON.stringify(body) }) });
  expect(status, text).toBeLessThan(300);
}

/** Returns the values of the last statement, or the first error. The empty name stands for the default database. */
function valuesOf({ status, text }: Answer): unknown {
  if (status !== 200) return `${status} ${text.trim()}`;
  const { results = [], error } = JSON.parse(text);
  return error ?? results.find((result: object) => "error" in result)?.error ?? results.at(-1)?.values ?? [];
}

const run = async (database: string, ...sql: readonly string[]): Promise<unknown> =>
  valuesOf(await ask(node, `/db/request?${dbOf(database)}level=strong`, postOf(sql)));

async function create(...names: readonly string[]): Promise<void> {
  for (const name of names) {
    await order("POST", name);
    expect(await run(name, table, "INSERT INTO t VALUES(1, 100)")).toEqual([]);
  }
}

async function begin(database: string, mode = "immediate") {
  const begun = await ask(node, `/db/transaction?${dbOf(database)}mode=${mode}`, { method: "POST" });
  expect(begun.status, begun.text).toBe(200);
  const { tx } = JSON.parse(begun.text);
  let seq = 0;
  const send = async (path: string, ...sql: readonly string[]): Promise<unknown> =>
    valuesOf(await ask(node, `/db/${path}?${dbOf(database)}tx=${tx}&seq=${++seq}`, postOf(sql)));
  return {
    tx,
    run: (...sql: readonly string[]) => send("request", ...sql),
    commit: () => send("transaction/commit"),
    rollBack: () => send("transaction/rollback"),
  };
}

/** Collects the events of a stream, without `position`, until the test ends. */
async function follow(path: string): Promise<Record<string, unknown>[]> {
  const ending = new AbortController();
  onTestFinished(() => ending.abort());
  const response = await fetch(node.url + path, { headers: { Accept: "application/x-ndjson" }, signal: ending.signal });
  expect(response.status).toBe(200);
  const events: Record<string, unknown>[] = [];
  const read = async (): Promise<void> => {
    let rest = "";
    for await (const text of response.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      const lines = (rest + text).split("\n");
      rest = lines.pop() ?? "";
      events.push(...lines.map((line) => JSON.parse(line)).filter(({ type }) => type !== "position"));
    }
  };
  read().catch(() => undefined);
  return events;
}

const download = async (query: string, at = node): Promise<Buffer> =>
  Buffer.from(await (await fetch(`${at.url}/db/backup?${query}`)).arrayBuffer());

const load = async (query: string, body: Uint8Array | string, at = node): Promise<unknown> =>
  valuesOf(await ask(at, `/db/load?${query}`, { method: "POST", body: Buffer.from(body) }));

/** Returns what SQLite itself finds in a file. */
function inFile(bytes: Uint8Array, ...queries: readonly string[]): unknown[] {
  const path = join(workspace(), "file.sqlite");
  writeFileSync(path, bytes);
  const file = new DatabaseSync(path);
  const found = queries.map((sql) => Object.values(file.prepare(sql).get() ?? {})[0]);
  file.close();
  return found;
}

function fileOf(sql: string): Buffer {
  const path = join(workspace(), "made.sqlite");
  const file = new DatabaseSync(path);
  file.exec(sql);
  file.close();
  return readFileSync(path);
}

test("a transaction blocks only its own named database, and survives copies and writes to other databases", async () => {
  await create("ada", "bob");
  expect(await run("", table, "INSERT INTO t VALUES(1, 100)")).toEqual([]);
  const [ada, first] = [await begin("ada"), await begin("", "deferred")];
  expect(await first.run("SAVEPOINT early", "SELECT v FROM t")).toEqual([[100]]);
  expect(await ada.run("UPDATE t SET v = v - 10", fill(50))).toEqual([]);
  const waiting = run("ada", "UPDATE t SET v = v * 2 WHERE id = 1");
  const bob = await begin("bob");
  expect([await bob.run(fill(200)), await bob.commit(), await run("bob", fill(200))]).toEqual([[], [], []]);
  await order("POST", "ada-before?from=ada");
  // The file has grown since this transaction has read.
  expect([await first.run(fill(9), "ROLLBACK TO early", fill(50)), await first.commit()]).toEqual([[], []]);
  for (const other of ["db=bob&", ""]) {
    const misled = await ask(node, `/db/execute?${other}tx=${ada.tx}&seq=2`, postOf(["DELETE FROM t"]));
    expect(valuesOf(misled)).toMatch(/^401 this transaction belongs to another database/);
  }
  expect([await ada.commit(), await waiting]).toEqual([[], []]);
  const state = "SELECT (SELECT v FROM t WHERE id = 1), count(*), (SELECT * FROM pragma_integrity_check) FROM t";
  expect(await Promise.all(["ada", "ada-before", "bob", ""].map((name) => run(name, state)))).toEqual([
    [[180, 51, "ok"]],
    [[100, 1, "ok"]],
    [[100, 401, "ok"]],
    [[100, 51, "ok"]],
  ]);
  expect(valuesOf(await ask(node, "/db/transaction?db=nobody", { method: "POST" }))).toBe(
    "404 no such database: nobody",
  );
});

test("a transaction fails if the rows that it read were changed, or its database was dropped", async () => {
  await create("stock");
  const [late, optimist] = [await begin("stock", "deferred"), await begin("stock", "concurrent")];
  await late.run("SELECT v FROM t");
  await optimist.run("UPDATE t SET v = v - 1 RETURNING v");
  await run("stock", "UPDATE t SET v = 0");
  expect([await late.run("UPDATE t SET v = 1"), await late.rollBack()]).toEqual([
    expect.stringContaining("locked"),
    [],
  ]);
  expect(await optimist.commit()).toMatch(/^409 .*was changed/);
  const orphan = await begin("stock");
  await orphan.run("UPDATE t SET v = 5");
  await order("DELETE", "stock");
  await order("POST", "stock");
  expect(await orphan.commit()).toMatch(/^409 /);
  expect(await run("stock", "SELECT count(*) FROM sqlite_schema")).toEqual([[0]]);
});

test("a transaction over attached databases is atomic, and holds the write lock of each", async () => {
  await create("from", "to");
  const changes = await follow("/db/changes?db=to");
  const transfer = ["ATTACH 'to' AS m", "UPDATE main.t SET v = v - 10", "UPDATE m.t SET v = v + 10"];
  const undone = await begin("from");
  expect([await undone.run(...transfer), await undone.rollBack()]).toEqual([[], []]);
  const done = await begin("from");
  await done.run("INSERT INTO t VALUES(2, 0)");
  await run("to", "INSERT INTO t VALUES(2, 0)");
  expect(await done.run(...transfer)).toEqual([]);
  const waiting = run("to", "UPDATE t SET v = v * 2 WHERE id = 1");
  expect(valuesOf(await ask(node, "/db/query?db=to", postOf(["SELECT v FROM t"])))).toEqual([[100], [0]]);
  expect([await done.commit(), await waiting]).toEqual([[], []]);
  expect([await run("from", "SELECT v FROM t"), await run("to", "SELECT v FROM t")]).toEqual([
    [[90], [-10]],
    [[220], [10]],
  ]);
  await eventually(() =>
    expect(changes.flatMap(({ events }) => events)).toMatchObject(
      [0, 110, 10, 220].map((v) => ({ database: "to", after: { v } })),
    ),
  );
});

test("a named database's size and time limits apply in transactions, and it can't use all transaction slots", async () => {
  await create("small", "other");
  await order("PATCH", "small", { limits: { bytes_max: 100_000, timeout_ms: 200 } });
  const big = await begin("small");
  expect(JSON.stringify([await big.run(fill(200)), await big.commit()])).toContain("full");
  const slow = await begin("small");
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n";
  expect([await slow.run(endless), await slow.rollBack()]).toEqual([expect.stringContaining("timeout"), []]);
  const open = [];
  for (let count = 0; count < 4; count++) open.push(await begin("small", "readonly"));
  const refused = await ask(node, "/db/transaction?db=small&mode=readonly", { method: "POST" });
  expect(valuesOf(refused)).toBe("503 too many transactions are open in this database");
  open.push(await begin("other"));
  for (const transaction of open) await transaction.rollBack();
  expect(await run("small", "SELECT count(*) FROM t")).toEqual([[1]]);
});

test("change streams and live queries cover one database, and report when it is loaded, renamed or dropped", async () => {
  await create("shop", "next-door");
  const [changes, ofFirst] = [await follow("/db/changes?db=shop"), await follow("/db/changes")];
  const results = await follow("/db/watch?db=shop&interval=10ms&q=SELECT sum(v) FROM t");
  const shows = (shown: object) =>
    eventually(() => expect(results.at(-1)?.result ?? results.at(-1)).toMatchObject(shown));
  await run("next-door", "UPDATE t SET v = 1");
  await run("shop", "INSERT INTO t VALUES(2, 5)", "CREATE INDEX i ON t(v)");
  await shows({ values: [[105]] });
  await order("POST", "shop-copy?from=shop");
  await run("shop", "DELETE FROM t WHERE id = 2");
  await shows({ values: [[100]] });
  expect(await load("db=shop", fileOf(`${table}; INSERT INTO t VALUES(1, 7)`))).toEqual([]);
  await shows({ values: [[7]] });
  await order("PATCH", "shop", { name: "old-shop" });
  await shows({ error: "no such database: shop" });
  await run("old-shop", "UPDATE t SET v = 8");
  await order("PATCH", "shop-copy", { name: "shop" });
  await shows({ values: [[105]] });
  await order("DELETE", "shop");
  await shows({ error: "no such database: shop" });
  await run("", "CREATE TABLE last(a)");
  const told = (events: typeof changes) => events.flatMap(({ reason, events }) => reason ?? events);
  await eventually(() => {
    expect(told(changes)).toMatchObject([
      ...["INSERT", "SCHEMA", "DELETE"].map((op) => ({ database: "shop", op })),
      ...["load", "dropped", "created", "dropped"],
    ]);
    expect(told(ofFirst)).toEqual([{ op: "SCHEMA", sql: "CREATE TABLE last(a)" }]);
  });
  for (const path of ["changes?db=shop", "watch?db=shop&q=SELECT 1", "backup?db=shop"])
    expect(valuesOf(await ask(node, `/db/${path}`))).toBe("404 no such database: shop");
});

test("a backup of a named database is a plain SQLite file, and a load leaves the other databases unchanged", async () => {
  await create("books", "shelf");
  await run("books", fill(2000), "DELETE FROM t WHERE id > 1000", "CREATE TABLE u(a)");
  await order("POST", "books-copy?from=books");
  const facts = ["PRAGMA integrity_check", "SELECT count(*) FROM t", "SELECT count(*) FROM sqlite_schema"];
  const files = await Promise.all(
    ["", "fmt=delete", "vacuum", "noleader"].map((query) => download(`db=books&${query}`)),
  );
  for (const file of [...files, gunzipSync(await download("db=books&compress"))])
    expect(inFile(file, ...facts)).toEqual(["ok", 1000, 2]);
  expect(files[2]?.length).toBeLessThan(0.6 * (files[0]?.length ?? 0));
  expect(String(await download("db=books&fmt=sql&tables=u"))).toMatch(/TRANSACTION;\nCREATE TABLE u\(a\);\nCOMMIT/);
  await order("POST", "dumped");
  expect(await load("db=dumped", await download("db=books&fmt=sql"))).toEqual([]);
  expect(await load("db=shelf", await download("db=books"))).toEqual([]);
  for (const pageSize of [512, 65_536]) {
    expect(await load("db=books", fileOf(`PRAGMA page_size=${pageSize}; ${table}; ${fill(300)}`))).toEqual([]);
    const transaction = await begin("books");
    expect([await transaction.run(fill(100)), await transaction.commit()]).toEqual([[], []]);
    expect(inFile(await download("db=books"), ...facts, "PRAGMA page_size")).toEqual(["ok", 400, 1, pageSize]);
  }
  const plain = fileOf(`${table}; ${fill(300)}`);
  await order("PATCH", "shelf", { limits: { bytes_max: 100_000 } });
  expect(await load("db=shelf", plain)).toMatch(/^409 the file is larger than the 100000 bytes/);
  expect(await load("db=dumped", Buffer.from(plain).fill(7, 8192, 9000))).toMatch(/^400 invalid SQLite data/);
  expect(await load("db=dumped", await download(""))).toMatch(/^400 .*holds named databases/);
  expect(await load("db=nobody", plain)).toBe("404 no such database: nobody");
  expect(await load("", plain)).toMatch(/^409 this file would replace all named databases/);
  for (const name of ["books-copy", "dumped", "shelf"])
    expect(await run(name, "SELECT count(*) FROM t")).toEqual([[1000]]);
  expect(String(await download("fmt=sql&db=(default)"))).toMatch(/^(?!.*sqlite_).*COMMIT/s);
  for (const path of ["/db/backup?fmt=sql", "/dump", "/dump?preserve_row_ids=true", "/dev/books/dump?db=(default)"])
    expect(await ask(node, path), path).toMatchObject({ status: 400, text: expect.stringContaining("db=(default)") });
  expect((await ask(node, "/dump?db=(default)")).status).toBe(200);
});

variant(
  "a full backup restores all named databases to a new cluster, whose webhook and replica include them",
  async () => {
    await create("moved");
    const [receiver, tempDir] = [await WebhookReceiver.start(), workspace()];
    const flags = ["-cdc-config", receiver.url, "-replicate", `file://${tempDir}/replica`, "-replicate-interval=100ms"];
    const cluster = await startCluster([anyRuntime], flags);
    const fresh = await cluster.leader();
    const booted = await ask(fresh, "/boot", { method: "POST", body: Buffer.from(await download("vacuum")) });
    expect(booted.status, booted.text).toBe(200);
    expect(cluster.output).toContain("named databases are in use");
    expect((await ask(fresh, "/boot", { method: "POST", body: Buffer.from(fileOf(table)) })).status).toBe(409);
    const deleted = ["CREATE TABLE gone AS SELECT replace(hex(zeroblob(9000)), '00', 'SECRET')", "DROP TABLE gone"];
    for (const sql of deleted) await ask(fresh, "/db/execute?db=moved", postOf([sql]));
    await ask(fresh, "/db/execute?db=moved", postOf(["UPDATE t SET v = 101"]));
    await eventually(() =>
      expect(receiver.items.at(-1)?.events).toMatchObject([{ database: "moved", after: { v: 101 } }]),
    );
    const output = join(tempDir, "moved.sqlite");
    const restored = (...more: readonly string[]) =>
      restore(anyRuntime, "-force", "-o", output, ...more, `file://${tempDir}/replica`);
    const value = (): unknown[] => inFile(readFileSync(output), "SELECT v FROM t", "PRAGMA integrity_check");
    const txid = await eventually(() => {
      const { stdout } = restored("-d", "moved");
      expect(value()).toEqual([101, "ok"]);
      return /state (\w+)/.exec(stdout)?.[1] ?? "";
    });
    expect(readFileSync(output).includes("SECRET")).toBe(false);
    await order("DELETE", "moved", undefined, fresh);
    await eventually(() =>
      expect(restored("-d", "moved").stderr).toContain("there is no database moved in that state"),
    );
    expect([restored("-d", "moved", "-txid", txid).status, ...value()]).toEqual([0, 101, "ok"]);
  },
);
