/** Read replicas and guests whose disks damage their data. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { expect, onTestFinished, test, vi } from "vitest";
import { createHasher } from "../../../src/core/base/mod.ts";
import { FileError } from "../../../src/core/ports/mod.ts";
import { encodeSlot, SlotKind } from "../../../src/core/storage/log/mod.ts";
import {
  administer,
  allRows,
  EmbeddedFleet,
  freeAddress,
  reports,
  rowsOf,
  shows,
} from "../../support/embedded-fleet.ts";
import { ports } from "../../support/this-runtime.ts";
import { firstInCi, variant } from "../../support/variants.ts";

vi.setConfig({ testTimeout: 90_000 });
const ballastBytes = 1_000_000;
const roles = ["guest", "replica"] as const;

async function setUp(role: (typeof roles)[number] | "voter") {
  const hubOptions = { raftAddr: await freeAddress() };
  const { fleet, hub } = await EmbeddedFleet.start(hubOptions);
  await hub.execute(`CREATE TABLE ballast AS SELECT randomblob(${ballastBytes}) AS data`);
  const member = {
    nodeId: "till",
    join: [hubOptions.raftAddr],
    clusterKey: fleet.path("key"),
    level: "none",
    raftNonVoter: role !== "voter",
    raftAddr: await freeAddress(),
  };
  const start = (options: object = {}) =>
    role === "guest" ? fleet.guest("till", options) : fleet.node("till", { ...member, ...options });
  await (await start()).close();
  const path = (name: string): string => fleet.path(`till/${name}`);
  const spoil = (name: string, from?: number, until?: number): void =>
    writeFileSync(path(name), readFileSync(path(name)).fill(7, from, until), { flag: "r+" });
  return { fleet, hub, hubOptions, start, path, spoil };
}

test.for(firstInCi(roles))("the %s that finds damage at the start opens with a whole copy", async (role) => {
  const { fleet, hub, start, path, spoil } = await setUp(role);
  const faults = {
    log: () => rmSync(path("log"), { recursive: true }),
    checkpoint: () => spoil("checkpoint"),
    identity: () => spoil("raft/node.json"),
    ...(role === "guest" && {
      hardState: () => spoil("hard-state"),
      commitMark: () => spoil("committed"),
      truncation: () => spoil("truncation"),
      sums: () => spoil("db.sums"),
    }),
  };
  fleet.link.bytes = 0;
  for (const [name, fault] of Object.entries(faults)) {
    fault();
    const till = await start();
    expect(await rowsOf(till), name).toBe(await rowsOf(hub));
    await hub.execute("INSERT INTO t VALUES(?)", name);
    await shows(till, `${await rowsOf(hub)}`);
    await till.close();
  }
  expect(fleet.link.bytes).toBeLessThan(ballastBytes / 5);
  expect(readdirSync(path("damaged"), { recursive: true, withFileTypes: true }).filter((one) => one.isFile())).toEqual(
    [],
  );
  rmSync(path("db.sqlite"));
  expect(await rowsOf(await start(role === "guest" ? {} : { join: [] }))).toBe(await rowsOf(hub));
});

test("a guest whose read meets a bad page goes on, with its live queries", async () => {
  const { hub, start, spoil } = await setUp("guest");
  spoil("db.sqlite", 500_000, 500_010);
  const till = await start();
  const live = till.live(allRows)[Symbol.asyncIterator]();
  await live.next();
  const sql = "SELECT hex(substr(data, 450000, 60000)) AS part FROM ballast";
  await expect(till.query(sql)).rejects.toThrow("is corrupt");
  expect(await till.query(sql)).toEqual(await hub.query(sql));
  await hub.execute("INSERT INTO t VALUES('new')");
  await expect.poll(async () => (await live.next()).value, { timeout: 30_000 }).toEqual([{ xs: "old new" }]);
});

variant("a replica whose next entry changes a bad page goes on", async () => {
  const { hub, start, spoil } = await setUp("replica");
  spoil("db.sqlite", 5000, 5010);
  const till = await start();
  await hub.execute("INSERT INTO t VALUES('new')");
  await shows(till, "old new");
});

test.for(roles)("without its hub, the %s serves its intact tables, and heals when the hub is back", async (role) => {
  const { fleet, hub, hubOptions, start, spoil } = await setUp(role);
  const sql = "SELECT hex(substr(data, 450000, 60000)) AS part FROM ballast";
  const expected = await hub.query(sql);
  await hub.close();
  spoil("db.sqlite", 500_000, 500_010);
  for (const isLastRun of [false, true]) {
    const till = await start();
    const live = till.live(allRows)[Symbol.asyncIterator]();
    await live.next();
    for (let round = 0; round < 3; round++) {
      const reads = await Promise.allSettled([rowsOf(till), till.query(sql), rowsOf(till)]);
      const message = expect.stringMatching(/is corrupt\. This node needs no repair: it copies the database again/);
      expect(reads).toMatchObject([{ value: "old" }, { reason: { message } }, { value: "old" }]);
    }
    expect((await till.copyStatus()).problem).toContain("copies the database again once it reaches its cluster");
    if (!isLastRun) {
      await till.close();
      continue;
    }
    const back = await fleet.hub("hub", hubOptions);
    await back.execute("INSERT INTO t VALUES('new')");
    await expect.poll(async () => (await live.next()).value, { timeout: 60_000 }).toEqual([{ xs: "old new" }]);
    expect(await till.query(sql)).toEqual(expected);
  }
  expect(fleet.lines.join()).not.toContain("'repair'");
});

test("without its hub, a replica that can verify nothing serves nothing and destroys nothing", async () => {
  const { fleet, hub, hubOptions, start, path, spoil } = await setUp("replica");
  await hub.close();
  spoil("checkpoint");
  const before = readFileSync(path("db.sqlite"));
  await expect(start()).rejects.toMatchObject({ code: "UNAVAILABLE", message: expect.stringContaining("damaged") });
  expect(readFileSync(path("damaged/db.sqlite")).equals(before)).toBe(true);
  fleet.copy("till", "clone");
  await expect(fleet.node("clone")).rejects.toThrow("whose copy was damaged");
  const survivor = { nodeId: "till", raftAddr: await freeAddress(), raftNonVoter: true, clusterKey: fleet.path("key") };
  fleet.write("clone/raft/peers.json", JSON.stringify([{ id: "till", address: survivor.raftAddr }]));
  await expect(fleet.node("clone", survivor).then(() => "opened")).rejects.toThrow("whose copy was damaged");
  await fleet.hub("hub", hubOptions);
  await shows(await start(), "old");
});

variant("without its hub, a guest that can verify nothing names the damage beside the lost link", async () => {
  const { hub, start, spoil } = await setUp("guest");
  await hub.close();
  spoil("checkpoint");
  await expect(start()).rejects.toThrow(/copy was damaged, so it serves nothing.*; no connection to the hub/);
});

test("a live query on a corrupt table does not hold up one on an intact table", async () => {
  const { hub, start, spoil } = await setUp("guest");
  await hub.close();
  spoil("db.sqlite", 500_000, 500_010);
  const till = await start();
  const damaged = till.live("SELECT length(hex(data)) FROM ballast")[Symbol.asyncIterator]();
  damaged.next().catch(() => undefined);
  await reports(till, "is damaged");
  const intact = till.live(allRows)[Symbol.asyncIterator]();
  expect((await intact.next()).value).toEqual([{ xs: "old" }]);
});

test("a guest whose link has died unnoticed serves its intact tables", async () => {
  const { fleet, start, spoil } = await setUp("guest");
  spoil("db.sqlite", 500_000, 500_010);
  const till = await start();
  fleet.link.goOffline();
  await expect(till.query("SELECT length(hex(data)) FROM ballast")).rejects.toThrow("needs no repair");
  expect(await rowsOf(till)).toBe("old");
});

test("an open guest that has lost its copy and then its link works again once it has a copy", async () => {
  const { fleet, start, path, spoil } = await setUp("guest");
  spoil("db.sqlite", 500_000, 500_010);
  const till = await start();
  await expect(till.query("SELECT length(hex(data)) FROM ballast")).rejects.toThrow("is corrupt");
  fleet.link.goOffline();
  await expect(rowsOf(till)).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(existsSync(path("damaged/db.sqlite"))).toBe(true);
  fleet.link.goOnline();
  fleet.link.disconnect();
  await shows(till, "old");
});

test("a voter keeps its damaged data, whatever its flags say", async () => {
  const { fleet, start, path, spoil } = await setUp("voter");
  await (await start({ raftNonVoter: true })).close();
  spoil("hard-state");
  await expect(start({ raftNonVoter: true })).rejects.toThrow("is damaged");
  await expect(fleet.guest("till")).rejects.toThrow("is damaged");
  expect(existsSync(path("damaged"))).toBe(false);
});

variant("a voter leaves alone what its operator has put into a directory named damaged", async () => {
  const { fleet, hub, start, path } = await setUp("voter");
  fleet.copy("till", "saved");
  fleet.copy("saved", "till/damaged");
  const till = await start();
  await hub.execute("INSERT INTO t VALUES('new')");
  await administer(hub, "/db/load", await administer(hub, "/db/backup"));
  await shows(till, "old new");
  expect(readdirSync(path("damaged"))).toEqual(readdirSync(fleet.path("saved")));
});

test("a newer format is no damage", async () => {
  const { start, path } = await setUp("guest");
  const slot = { sequence: 0, payload: new Uint8Array(64).fill(99) };
  writeFileSync(path("hard-state"), encodeSlot(SlotKind.hardState, slot, await createHasher()));
  await expect(start()).rejects.toThrow("newer version");
  expect(existsSync(path("damaged"))).toBe(false);
});

variant("a contradicted guest keeps its copy until its disk has room to save it", async () => {
  const { fleet, hub, hubOptions, path } = await setUp("guest");
  const { files } = ports;
  const open = files.open.bind(files);
  const disk = vi.spyOn(files, "open").mockImplementation((name, mode) => {
    if (name.endsWith("replaced.new")) throw new FileError("ENOSPC", "no space left on device");
    return open(name, mode);
  });
  onTestFinished(() => disk.mockRestore());
  const till = await fleet.guest("till");
  fleet.copy("hub", "image");
  await till.execute("INSERT INTO t VALUES('lost')");
  await hub.close();
  await fleet.hub("image", hubOptions);
  await expect
    .poll(async () => (await till.copyStatus()).problem, { timeout: 30_000 })
    .toMatch(/no room to save .* free space for 2 MB/);
  expect(await rowsOf(till)).toContain("lost");
  disk.mockRestore();
  await shows(till, "old");
  expect(readFileSync(path("replaced.sqlite")).includes("lost")).toBe(true);
});
