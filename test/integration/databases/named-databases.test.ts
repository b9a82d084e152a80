import { expect, onTestFinished, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { open } from "../../support/this-runtime.ts";

const url = "http://localhost:4001";
const schema = "CREATE TABLE notes(text); INSERT INTO notes VALUES('first')";
const texts = async (db: Database): Promise<unknown[]> =>
  (await db.query("SELECT text FROM notes")).map(({ text }) => text);
const codeOf = (call: Promise<unknown>): Promise<unknown> =>
  call.then(
    () => null,
    ({ code }) => code,
  );

async function listOf<T>(items: AsyncIterable<T>): Promise<T[]> {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
}

async function opened(way: "embedded" | "remote"): Promise<{ db: Database; fetch: Database["fetch"] }> {
  const node = await open({ memory: true, schema });
  // No request leaves the process.
  const { fetch } = node;
  const db = way === "embedded" ? node : await open({ url, fetch });
  onTestFinished(async () => {
    await db.close();
    await node.close();
  });
  return { db, fetch };
}

test.each(["embedded", "remote"] as const)(
  "every method of a named database's handle operates on that database (%s client)",
  async (way) => {
    const { db } = await opened(way);
    // Warm up the default database's fast paths, which the named database must not use.
    await db.execute("UPDATE notes SET text = text");
    expect([await texts(db), await listOf(db.databases.list())]).toEqual([["first"], []]);
    const acme = await db.databases.create("acme", { limits: { bytesMax: 1e6 } });
    await acme.exec("CREATE TABLE notes(text)");
    const live = acme.live("SELECT count(*) AS n FROM notes")[Symbol.asyncIterator]();
    const changes = acme.changes()[Symbol.asyncIterator]();
    expect([(await live.next()).value, (await changes.next()).value.type]).toEqual([[{ n: 0 }], "position"]);
    await db.execute("UPDATE notes SET text = text");
    await acme.execute("INSERT INTO notes VALUES(?)", "execute");
    expect((await live.next()).value).toEqual([{ n: 1 }]);
    expect((await changes.next()).value.events).toMatchObject([{ after: { text: "execute" } }]);
    await acme.batch([["INSERT INTO notes VALUES(?)", "batch"]]);
    await acme.transaction((tx) => tx.execute("INSERT INTO notes VALUES('transaction')"));
    await acme.import("notes", "text\nimport\n", { header: true });
    await acme.fetch("/db/execute", { method: "POST", body: Buffer.from(`["INSERT INTO notes VALUES('fetch')"]`) });
    const all = ["execute", "batch", "transaction", "import", "fetch"];
    expect([await texts(acme), await texts(db)]).toEqual([all, ["first"]]);
    expect(await listOf(acme.iterate("SELECT text FROM notes"))).toHaveLength(all.length);

    await acme.databases.create("copy", { from: "acme" });
    const imported = () => acme.import("once", "n\n1\n", { key: "an import" });
    expect(await imported()).toEqual(await imported());
    expect(await acme.query("SELECT n FROM once")).toEqual([{ n: 1 }]);
    await db.databases.rename("copy", "zeta");
    await db.databases.setLimits("zeta", { writerShare: 0.5 });
    expect(await texts(acme.database("zeta"))).toEqual(all);
    expect(await listOf(db.databases.list({ prefix: "z" }))).toEqual([
      { name: "zeta", bytes: 8192, limits: { bytesMax: 1e6, writerShare: 0.5 }, userVersion: 0 },
    ]);
    const watching = db.database("zeta").live("SELECT 1 FROM notes")[Symbol.asyncIterator]();
    await watching.next();
    await db.databases.drop("zeta");

    const gone = db.database("zeta");
    const failing = [
      watching.next(),
      texts(gone),
      gone.execute("DELETE FROM notes"),
      gone.transaction((tx) => tx.execute("DELETE FROM notes")),
      gone.import("notes", "text\nx\n"),
      gone.changes()[Symbol.asyncIterator]().next(),
      db.databases.drop("zeta"),
    ];
    expect(await Promise.all(failing.map(codeOf))).toEqual(failing.map(() => "NO_SUCH_DATABASE"));
    expect(await codeOf(db.databases.create("acme"))).toBe("DATABASE_EXISTS");
    expect(await codeOf(db.databases.setLimits("acme", { bytesMax: Number.NaN }))).toBe("ARGS_INVALID");
    expect(() => db.database(undefined as never)).toThrow("1 to 64 characters");

    await acme.close();
    while (!(await live.next()).done || !(await changes.next()).done);
    expect([await codeOf(texts(acme)), await texts(db.database("acme"))]).toEqual(["CLOSED", all]);
    const last = db.database("acme");
    await db.close();
    expect(await codeOf(texts(last))).toBe("CLOSED");
  },
);

test.each([
  ["template", "the options must be an object with no properties other than from, at and limits"],
  [{ form: "template" }, "no properties other than from, at and limits"],
  [{ bytesMax: 1e6 }, "no properties other than from, at and limits"],
  [{ limits: { bytes_max: 1e6 } }, "no limit bytes_max, only bytesMax, timeoutMs, writerShare"],
])("databases.create rejects the invalid options %j", async (options, text) => {
  const { db } = await opened("embedded");
  await expect(db.databases.create("acme", options as never)).rejects.toThrow(text);
  expect(await db.databases.get("acme")).toBeNull();
});

test("a transaction in one named database doesn't wait for transactions in another", async () => {
  const { db } = await opened("embedded");
  const [acme, zeta] = [await db.databases.create("acme"), await db.databases.create("zeta")];
  const done = Promise.withResolvers<void>();
  const held = [1, 2, 3].map(() => acme.transaction(() => done.promise));
  await zeta.transaction((tx) => tx.exec(schema));
  done.resolve();
  await Promise.all(held);
});

test("open({ database }) requires an existing database", async () => {
  const { db, fetch } = await opened("remote");
  expect(await codeOf(open({ url, fetch, database: "acme" }))).toBe("NO_SUCH_DATABASE");
  expect(await codeOf(open({ memory: true, database: "acme" }))).toBe("NO_SUCH_DATABASE");
  await db.databases.create("acme");
  const acme = await open({ url, fetch, database: "acme", schema: "CREATE TABLE notes(text)" });
  expect(await texts(acme)).toEqual([]);
  await acme.close();
});
