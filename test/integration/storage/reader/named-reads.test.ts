/** Tests that one named database can't take a reader thread from the others, with a whole node in this process. */
import { expect, onTestFinished, test } from "vitest";
import { open } from "../../../support/this-runtime.ts";
import { fill } from "../../../unit/storage/databases/databases-fixture.ts";

async function opened() {
  const db = await open({ memory: true });
  onTestFinished(() => db.close());
  const create = async (name: string) => (await db.databases.create(name)).exec(`CREATE TABLE t(v); ${fill(1000)}`);
  await create("a");
  const ask = async (path: string, body?: unknown): Promise<string> => {
    const init = body === undefined ? {} : { method: "POST", body: Buffer.from(JSON.stringify(body)) };
    return (await db.fetch(path, init)).text().catch((error) => `cut off: ${error.message}`);
  };
  return { db, ask, create };
}

test.each([1, 2, 200])(
  "corruption in page %i of a named database fails only the requests that read that page",
  async (pgno) => {
    const { db, ask, create } = await opened();
    const file = Buffer.from(await (await db.fetch("/db/backup?vacuum")).arrayBuffer());
    const [row] = await db.query(
      "SELECT hex(substr(data, 1, 300)) AS head FROM sqlite_pages WHERE id = (1 << 28) + ?",
      pgno,
    );
    file.writeUInt32BE(0xffff0000, file.indexOf(String(row?.head), 0, "hex"));
    expect((await db.fetch("/db/load", { method: "POST", body: file })).status).toBe(200);
    for (const name of ["b", "c"]) await create(name);
    const { tx } = JSON.parse(await ask("/db/transaction?db=c", ""));
    await ask(`/db/execute?db=c&tx=${tx}&seq=1`, ["DELETE FROM t WHERE rowid > 1"]);

    const sql = "SELECT * FROM t";
    const steps = (...texts: string[]) => ({
      requests: texts.map((text) => ({ type: "execute", stmt: { sql: text } })),
    });
    for (const [target, body] of [
      ["/db/query?db=a", [sql]],
      ["/db/query?db=a", ["SELECT sum(length(v)) FROM t"]],
      ["/db/request?db=b", ["ATTACH a AS a", "SELECT sum(length(v)) FROM a.t"]],
      ["/dev/a/v2/pipeline", steps("BEGIN", sql)],
      ["/dev/b/v2/pipeline", steps("BEGIN", "ATTACH a AS a", "SELECT * FROM a.t")],
      ["/db/backup?db=a"],
      ["/db/backup?db=a&fmt=sql"],
      ["/db/backup?db=a&vacuum"],
    ] as const) {
      expect((await ask(target, body)).slice(-200), target).toContain(`page ${pgno} is damaged`);
      expect(await ask("/db/query?db=b", ["SELECT count(*) FROM t"])).toContain("[[1000]]");
    }
    const live = db.database("a").live("SELECT sum(length(v)) FROM t")[Symbol.asyncIterator]();
    await expect(live.next()).rejects.toThrow("is damaged");

    expect(await ask(`/db/transaction/commit?db=c&tx=${tx}&seq=2`, "")).toBe("{}");
    expect(await db.database("c").query("SELECT count(*) AS n FROM t")).toEqual([{ n: 1 }]);
  },
);

test("unread large responses of one database don't block large responses of other databases", async () => {
  const { db, ask, create } = await opened();
  await create("b");
  const endless = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT zeroblob(300000) FROM n";
  const unread: Response[] = [];
  do unread.push(await db.fetch(`/db/query?db=a&q=${encodeURIComponent(endless)}`));
  while (unread.at(-1)?.ok);
  expect(await ask("/db/backup?db=a")).toContain("too many large results");
  expect((await ask("/db/query?db=b", ["SELECT * FROM t"])).length).toBeGreaterThan(1e6);
  for (const { body } of unread) await body?.cancel();
});

test.each(["", "db=a"])(
  "more large results and backups at once than there are stream slots all succeed (?%s)",
  async (query) => {
    const { ask } = await opened();
    const sql =
      "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3) SELECT zeroblob(120000) FROM n";
    const read = (): Promise<string> => ask(`/db/query?${query}`, [sql]);
    const { length } = await read();
    const reads = Array.from({ length: 40 }, read);
    expect((await ask(`/db/backup?${query}`)).slice(0, 15)).toBe("SQLite format 3");
    for (const body of await Promise.all(reads)) expect(body.length, body.slice(0, 80)).toBe(length);
  },
);

test("scans and live queries of a large database see each change, and its copy sees none", async () => {
  const { db, ask } = await opened();
  const large = db.database("a");
  // Blank pages make the database large enough for direct reads, but take almost no room.
  await large.exec(`${fill(2000)}; CREATE TABLE padding AS SELECT zeroblob(50000000)`);
  await db.databases.create("copy", { from: "a" });
  const sql = "SELECT count(*) AS n FROM t WHERE v LIKE 'y%'";
  const live = large.live(sql)[Symbol.asyncIterator]();
  expect((await live.next()).value).toEqual([{ n: 0 }]);
  for (const [at, rowid] of [2900, 2901, 2500].entries()) {
    await large.execute("UPDATE t SET v = 'y' || substr(v, 2) WHERE rowid = ?", rowid);
    expect((await live.next()).value).toEqual([{ n: at + 1 }]);
    expect(await ask("/db/query?db=a", [sql])).toContain(`[[${at + 1}]]`);
    expect(await ask("/db/query?db=copy", [sql])).toContain("[[0]]");
  }
  await live.return?.();
});
