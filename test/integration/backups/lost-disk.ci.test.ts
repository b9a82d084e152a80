/** Embedded databases that start on empty disks beside a backup. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { expect, onTestFinished, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { rowsOf } from "../../support/embedded-fleet.ts";
import { open } from "../../support/this-runtime.ts";

vi.setConfig({ testTimeout: 90_000 });
const patient = { timeout: 30_000 };
const schema = "CREATE TABLE IF NOT EXISTS t(x); CREATE INDEX IF NOT EXISTS by_x ON t(x)";

/** Starts a first node, which has shipped the row "first". */
async function backedUp(more: (root: string) => object = () => ({})) {
  const root = mkdtempSync(join(tmpdir(), "quolite-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  const url = pathToFileURL(join(root, "replica")).href;
  const usual = { replicate: url, raftLogSegment: 1_048_576, schema, log: () => undefined, ...more(root) };
  const start = async (options: object = {}): Promise<Database> => {
    const db = await open({ dir: mkdtempSync(join(root, "data-")), ...usual, ...options });
    onTestFinished(() => db.close());
    return db;
  };
  const first = await start();
  await first.execute("INSERT INTO t VALUES('first')");
  const status = async (): Promise<string> => (await first.fetch("/status?key=replication")).text();
  await expect.poll(status, patient).toMatch(/^(?!.*lacks_since).*last_txid/s);
  const point = Number(JSON.parse(await status()).last_txid)
    .toString(16)
    .padStart(16, "0");
  return { root, url, start, first, point };
}

test("a database that has lost its disk opens only with restoreFrom, and then continues both kinds of backup", async () => {
  const { root, url, start, first } = await backedUp((dir) => {
    const sub = { dir: join(dir, "scheduled"), name: "db" };
    writeFileSync(join(dir, "plan.json"), JSON.stringify({ type: "file", interval: "100ms", sub }));
    return { autoBackup: join(dir, "plan.json") };
  });
  await expect.poll(() => readdirSync(join(root, "scheduled")), patient).toContain("METADATA.json");
  await first.close();
  await expect(start()).rejects.toThrow(/holds the backup of another cluster.*restoreFrom/);
  await expect(start({ replicate: undefined })).rejects.toThrow(/holds the backup of another cluster.*autoRestore/);
  const restored = await start({ restoreFrom: url });
  await restored.execute("INSERT INTO t VALUES('second')");
  const vars = async (): Promise<string> => (await restored.fetch("/debug/vars")).text();
  await expect.poll(vars, patient).toMatch(/"num_uploads_ok": ?[1-9]/);
});

test("a new database doesn't open with a replica that can never be written", async () => {
  const { root, start } = await backedUp();
  writeFileSync(join(root, "file"), "");
  const replicate = pathToFileURL(join(root, "file", "replica")).href;
  await expect(start({ replicate })).rejects.toThrow(/the store of replicate can't be used.*Correct/);
});

test("a node that repair has emptied creates no cluster, even from a backup, until the old data is moved away", async () => {
  const { root, url, start } = await backedUp();
  const repaired = { dir: join(root, "repaired"), replicate: undefined, restoreFrom: url };
  mkdirSync(join(repaired.dir, "damaged-1/raft"), { recursive: true });
  writeFileSync(join(repaired.dir, "damaged-1/raft/node.json"), "{}");
  await expect(start(repaired)).rejects.toThrow(/has left its cluster.*join.*move .*damaged-1 away/);
  rmSync(join(repaired.dir, "damaged-1"), { recursive: true });
  expect(await rowsOf(await start(repaired))).toBe("first");
});

test("a successor opens with its schema while the owner runs, and writes once that has closed", async () => {
  const { url, start, first } = await backedUp();
  const next = await start({ restoreFrom: url });
  const refused = { code: "UNAVAILABLE", message: expect.stringContaining("accepts no writes") };
  const writes = [
    next.execute("INSERT INTO t VALUES(?)", "refused"),
    next.transaction((tx) => tx.execute("INSERT INTO t VALUES('refused')")),
    next.import("t", "x\nrefused\n"),
    next.databases.create("acme"),
  ];
  await Promise.all(writes.map((write) => expect(write).rejects.toMatchObject(refused)));
  await expect(start({ restoreFrom: url, schema: "CREATE TABLE IF NOT EXISTS later(x)" })).rejects.toMatchObject(
    refused,
  );
  const watched = (async () => {
    for await (const rows of next.live("SELECT x FROM t WHERE x = 'late'")) if (rows.length > 0) return rows;
    return null;
  })();
  await first.execute("INSERT INTO t VALUES('late')");
  await first.close();
  await Promise.all(["one", "two"].map((value) => next.execute("INSERT INTO t VALUES(?)", value)));
  expect([await watched, await rowsOf(next)]).toEqual([[{ x: "late" }], "first late one two"]);
});

test("a transaction that a successor began on outdated data can't commit after the second restore", async () => {
  const { url, start, first } = await backedUp();
  const next = await start({ restoreFrom: url });
  let baton: string | null = null;
  const execute = async (sql: string): Promise<string> => {
    const body = JSON.stringify({ baton, requests: [{ type: "execute", stmt: { sql } }] });
    const text = await (await next.fetch("/v2/pipeline", { method: "POST", body })).text();
    baton = JSON.parse(text).baton;
    return text;
  };
  for (const sql of ["BEGIN", "SELECT x FROM t", "UPDATE t SET x = 'outdated'"])
    expect(await execute(sql)).not.toContain("error");
  await first.execute("INSERT INTO t VALUES('late')");
  await first.close();
  await expect.poll(() => rowsOf(next), patient).toBe("first late");
  expect(await execute("COMMIT")).toContain("error");
  await next.execute("INSERT INTO t VALUES('next')");
  expect(await rowsOf(next)).toBe("first late next");
});

test("restoreAt rolls a replica back only once, but a drill may use the point again", async () => {
  const { url, start, first, point } = await backedUp();
  await first.execute("DELETE FROM t");
  await first.close();
  const rollback = { restoreFrom: url, restoreAt: point };
  const second = await start(rollback);
  await second.execute("INSERT INTO t VALUES('later')");
  await second.close();
  await expect(start(rollback)).rejects.toThrow(/already been rolled back.*remove restoreAt/);
  expect(await rowsOf(await start({ ...rollback, replicate: undefined }))).toBe("first");
  expect(await rowsOf(await start({ restoreFrom: url }))).toBe("first later");
});
