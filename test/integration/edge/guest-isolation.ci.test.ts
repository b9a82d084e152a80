/**
 * A guest of one database gets all rows of that database, and no byte of anything else. The checksum can't show either, because the hub
 * computes it after zeroing what it takes to be unused. So the rows are compared through SQL, and all that the device gets is searched.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import type { Open } from "../../../src/core/library/mod.ts";
import { administer, EmbeddedFleet } from "../../support/embedded-fleet.ts";
import { Rng } from "../../support/rng.ts";
import {
  addItems,
  autoVacuumModes,
  markedText,
  tenantChange,
  tenantQueries,
  tenantSchema,
} from "../../support/tenant-history.ts";
import { openWith } from "../../support/this-runtime.ts";
import { firstSeed, isFullTier } from "../../support/tier.ts";
import { MemoryStore } from "../../unit/sql/sqlite/memory-store.ts";
import { sqlite } from "../../unit/storage/writer/group-fixture.ts";

/** The markers of a template's deleted rows, of other tenants, and of the default database. FTS5 stores them in lower case. */
const foreign = /ERASED|OTHERS|HUBROW/i;
const latin1 = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

/** Returns an `open` for a device that notes all bytes that it receives, both as they arrive and decompressed. */
const tappedOpen = (received: Uint8Array[]): Promise<Open> =>
  openWith(({ dialHub, compression }) => ({
    dialHub: (options, events) =>
      dialHub(options, {
        opened: () => events.opened(),
        drained: () => events.drained(),
        closed: (...args) => events.closed(...args),
        received: (bytes) => {
          received.push(bytes.slice());
          events.received(bytes);
        },
      }),
    compression: {
      ...compression,
      decompress: async (...args) => {
        const bytes = await compression.decompress(...args);
        if (bytes !== null) received.push(bytes.slice());
        return bytes;
      },
    },
  }));

/** Leaves deleted rows in free pages, between cells, and behind the ends of overflow chains that have reused their pages. */
const templateSql = (rng: Rng, autoVacuum: string): readonly string[] => [
  `PRAGMA auto_vacuum = ${autoVacuum}`,
  "VACUUM",
  ...tenantSchema,
  ...[30, 900, 9_000].flatMap((length) => ["ERASED", "kept", "ERASED"].map((one) => addItems(one, 12, length))),
  `INSERT INTO tags SELECT id || name || ${markedText("tag", "id * 9")}, substr(body, 1, 2000) FROM items`,
  "INSERT INTO docs SELECT name FROM items",
  "DELETE FROM tags WHERE tag GLOB '*ERASED*'",
  "DELETE FROM docs WHERE body GLOB 'ERASED*'",
  // Until then, the index itself still has the deleted words.
  "INSERT INTO docs(docs) VALUES('optimize')",
  // Within one statement, each row takes the pages of the one before, whose content remains behind the new end.
  // Only lengths just above a page leave such a rest, because SQLite fills the last overflow page whenever it can.
  `UPDATE items SET name = 'kept', body = ${markedText("kept", `${rng.within(4_100, 4_400)} + id`)} WHERE name GLOB 'ERASED*' AND id % 2 = 0`,
  "DELETE FROM items WHERE name GLOB 'ERASED*'",
];

/** Returns such a template as a file, with any page size. */
async function templateFile(rng: Rng): Promise<Blob> {
  const store = new MemoryStore(rng.pick([512, 1024, 4096, 16_384]));
  const writer = (await sqlite()).openWriter(store, { foreignKeys: false });
  for (const sql of templateSql(rng, rng.pick(autoVacuumModes))) expect(writer.run(sql)).toMatchObject({ ok: true });
  writer.close();
  return new Blob([store.image()]);
}

async function contentOf(db: Database): Promise<string> {
  const results = [];
  for (const sql of tenantQueries) results.push(await db.query(sql));
  return JSON.stringify(results);
}

async function expectSameRows(device: Database, shop: Database): Promise<void> {
  const expected = await contentOf(shop);
  await expect.poll(async () => (await contentOf(device).catch(String)) === expected).toBe(true);
  expect(await device.query("PRAGMA integrity_check")).toEqual([{ integrity_check: "ok" }]);
}

/** Returns the first foreign marker with the bytes around it, or null. */
function leakIn(bytes: Uint8Array): string | null {
  const text = latin1(bytes);
  const at = text.search(foreign);
  return at === -1 ? null : text.slice(Math.max(0, at - 20), at + 40);
}

function leaksInFiles(dir: string): readonly string[] {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
  expect(files.map(({ name }) => name)).toContain("db.sqlite");
  return files.flatMap(({ parentPath, name }) => leakIn(readFileSync(join(parentPath, name))) ?? []);
}

/** Starts a hub with the database `shop` between two neighbors, all copied from a template. */
async function startShop(rng: Rng, autoVacuum: string) {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.exec(`INSERT INTO t VALUES(${markedText("HUBROW", 9_000)})`);
  const template = await hub.databases.create("template");
  for (const sql of templateSql(rng, autoVacuum)) await template.exec(sql);
  for (const name of ["left", "shop", "right"]) await hub.databases.create(name, { from: "template" });
  const hubToken = await fleet.token(hub, "shop-till", { db: "shop" });
  const received: Uint8Array[] = [];
  const open = await tappedOpen(received);
  const startDevice = (): Promise<Database> => fleet.guest("device", { hubToken }, open);
  const change = async (name: string, marker: string): Promise<void> => {
    for (const sql of tenantChange(rng, marker)) await hub.database(name).exec(sql);
  };
  const changeShop = (): Promise<void> => change("shop", "own");
  const changeNeighbor = (): Promise<void> => change(rng.pick(["left", "right"]), "OTHERS");
  return { fleet, hub, shop: hub.database("shop"), received, startDevice, changeShop, changeNeighbor };
}

const seeds = Array.from({ length: isFullTier ? 24 : 2 }, (_, nth) => firstSeed + nth);

test.for(seeds)(
  "a device has its database's rows and no foreign bytes after a random history (seed %i)",
  async (seed) => {
    const rng = new Rng(seed, "isolation");
    const { fleet, hub, shop, received, startDevice, changeShop, changeNeighbor } = await startShop(
      rng,
      autoVacuumModes[(seed + 2) % 3] ?? "",
    );
    const hubFile = new Uint8Array(await (await administer(hub, "/db/backup")).arrayBuffer());
    expect(["HUBROW", "ERASED"].filter((marker) => latin1(hubFile).includes(marker))).toHaveLength(2);
    let device = await startDevice();
    await expectSameRows(device, shop);
    expect(leakIn(Buffer.concat(received))).toBeNull();
    const slowly = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500000)";
    const events = [
      async () => administer(hub, "/db/load?db=shop", await templateFile(rng)),
      () => shop.transaction((inside) => inside.exec(addItems("own", 70, 40_000))),
      // A slow write steps aside once another database waits, and a large one is then committed in pieces.
      async () => {
        let isDone = false;
        const value = `max(i) || ${markedText("own", seed % 2 === 0 ? 5_000_000 : 100)}`;
        const slow = shop.exec(`${slowly} INSERT INTO extra SELECT ${value} FROM n`).finally(() => {
          isDone = true;
        });
        while (!isDone) await hub.database("left").exec("INSERT INTO extra VALUES('OTHERS')");
        await slow;
        await expectSameRows(device, shop);
        await shop.exec("DELETE FROM extra");
      },
      async () => {
        await hub.databases.drop("right");
        await hub.databases.create("right", { from: rng.pick(["shop", "left"]) });
      },
      () => hub.databases.drop("template"),
      () => hub.exec("VACUUM"),
      async () => {
        await device.close();
        expect(leaksInFiles(fleet.path("device"))).toEqual([]);
        await changeShop();
        device = await startDevice();
      },
    ];
    for (const event of rng.shuffled(events)) {
      await event();
      for (let step = 0; step < (isFullTier ? 12 : 5); step++) {
        await changeShop();
        await changeNeighbor();
        if (rng.chance(0.2)) await expectSameRows(device, shop);
      }
      await expectSameRows(device, shop);
    }
    await device.close();
    expect(leaksInFiles(fleet.path("device"))).toEqual([]);
    const traffic = Buffer.concat(received);
    expect(traffic.includes("kept....kept")).toBe(true);
    expect(leakIn(traffic)).toBeNull();
    expect(fleet.lines.filter((line) => /copied again|can't serve/.test(line))).toEqual([]);
  },
);

test("other databases' writes add nothing to a device's log, and a small write of its own takes under 400 bytes", async () => {
  const rng = new Rng(firstSeed, "traffic");
  const { fleet, hub, shop, startDevice, changeNeighbor } = await startShop(rng, "NONE");
  const device = await startDevice();
  const sell = async (item: number): Promise<number> => {
    const { bytes } = fleet.link;
    await shop.execute("INSERT INTO extra VALUES(?)", item);
    await expect.poll(() => device.query("SELECT max(x) AS x FROM extra")).toEqual([{ x: item }]);
    return fleet.link.bytes - bytes;
  };
  await sell(1);
  const indexOf = async (): Promise<unknown> => (await device.fetch("/status?key=store.raft.commit_index")).json();
  const index = Number(await indexOf());
  const { bytes } = fleet.link;
  for (let step = 0; step < 30; step++) {
    await changeNeighbor();
    await hub.exec("INSERT INTO t VALUES('HUBROW')");
  }
  await hub.databases.create("copy", { from: "shop" });
  await hub.databases.drop("left");
  // A linearizable read waits until the hub has examined all these commits.
  const read = await device.fetch("/db/query?level=linearizable&q=SELECT+1");
  expect(await read.json()).toMatchObject({ results: [{ values: [[1]] }] });
  expect(await indexOf()).toBe(index);
  // That leaves room for the read and a few keepalives, but not for a message after each write.
  expect(fleet.link.bytes - bytes).toBeLessThan(1_500);
  expect(Math.min(await sell(2), await sell(3), await sell(4))).toBeLessThan(400);
});
