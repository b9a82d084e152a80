/** A guest's copy, while things happen to its hub, its link and its data directory. */
import { existsSync } from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { pathToFileURL } from "node:url";
import { expect, test, vi } from "vitest";
import type { Database } from "../../../src/core/client/mod.ts";
import { followMsMax } from "../../../src/core/peers/wire/mod.ts";
import { clusterKey } from "../../support/cluster-key.ts";
import {
  administer,
  allRows,
  EmbeddedFleet,
  freeAddress,
  reports,
  rowsOf,
  shows,
} from "../../support/embedded-fleet.ts";
import { linkOf } from "../../support/slow-link.ts";
import { openWith } from "../../support/this-runtime.ts";
import { firstInCi, variant } from "../../support/variants.ts";

vi.setConfig({ testTimeout: 90_000 });
const ballastBytes = 1_000_000;
const addBallast = `CREATE TABLE ballast AS SELECT randomblob(${ballastBytes}) AS data`;
const restartsIn = ({ lines }: EmbeddedFleet): number => lines.filter((line) => line.includes("starts again")).length;

const restores: Record<string, (fleet: EmbeddedFleet, backup: Blob) => Promise<Database>> = {
  "a backup in a new cluster": async (fleet, backup) => {
    const hub = await fleet.hub("new");
    await administer(hub, "/db/load", backup);
    return hub;
  },
  "-restore-from": (fleet) => fleet.hub("new", { restoreFrom: pathToFileURL(fleet.path("replica")).href }),
  "peers.json": (fleet) => {
    fleet.write("image/raft/peers.json", '[{"id": "hub", "address": "localhost:4002"}]');
    return fleet.hub("image");
  },
  "a disk image, whose next term was used before": (fleet) => fleet.hub("image"),
};

test.for(firstInCi(Object.entries(restores)))(
  "a guest switches once to a hub restored with %s",
  async ([, restore]) => {
    const { fleet, hub: first } = await EmbeddedFleet.start();
    await first.execute(addBallast);
    const backup = await administer(first, "/db/backup");
    await first.close();
    const shipping = await fleet.hub("hub", { replicate: pathToFileURL(fleet.path("replica")).href });
    const guest = await fleet.guest("till");
    await shipping.close();
    fleet.copy("hub", "image");
    const doomed = await fleet.hub("hub");
    await doomed.execute("INSERT INTO t VALUES('lost')");
    await shows(guest, "old lost");
    await doomed.close();
    fleet.link.bytes = 0;
    const hub = await restore(fleet, backup);
    await hub.execute("INSERT INTO t VALUES('new')");
    // Unlike `shows`, this tolerates no failed read.
    while ((await rowsOf(guest)) !== "old new") await new Promise((resolve) => setTimeout(resolve, 10));
    await guest.execute("INSERT INTO t VALUES('own')");
    expect(await rowsOf(guest)).toBe("old new own");
    expect(fleet.link.bytes).toBeLessThan(ballastBytes / 10);
    expect(restartsIn(fleet)).toBe(1);
    const kept = new DatabaseSync(fleet.path("till/replaced.sqlite"));
    expect(kept.prepare(allRows).get()?.xs).toBe("old lost");
    kept.close();
  },
);

variant(
  "a wiped hub leaves the copy alone until a new token arrives, and the restart waits for a lingering thread",
  async () => {
    const { fleet, hub } = await EmbeddedFleet.start();
    let lingerMs = 3_000;
    const lingering = await openWith(({ workers }) => ({
      workers: {
        start: (role, data, events) =>
          workers.start(role, data, { ...events, exit: (error) => void setTimeout(events.exit, lingerMs, error) }),
      },
    }));
    const guest = await fleet.guest("till", {}, lingering);
    await hub.close();
    const wiped = await fleet.hub("wiped");
    await reports(guest, "doesn't know the token");
    expect(await rowsOf(guest)).toBe("old");
    await expect(fleet.guest("empty")).rejects.toThrow("doesn't know the token");
    await wiped.exec("CREATE TABLE t AS SELECT 'new' AS x");
    await fleet.token(wiped, "till");
    await shows(guest, "new");
    lingerMs = 0;
  },
);

variant("guests that are connected, away or copying follow bulk changes and a new cluster key", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await hub.execute(addBallast);
  const backup = await administer(hub, "/db/backup");
  const connected = await fleet.guest("connected");
  await (await fleet.guest("away")).close();
  fleet.link.shape = linkOf(1_000_000);
  fleet.link.bytes = 0;
  const copying = fleet.guest("copying");
  await expect.poll(() => fleet.link.bytes).toBeGreaterThan(20_000);
  const steps = [
    () => administer(hub, "/db/load", backup),
    () => hub.execute("INSERT INTO ballast SELECT randomblob(6000000)"),
    () => hub.exec("DELETE FROM ballast WHERE rowid = 2; VACUUM"),
    () => hub.databases.create("dropped").then(() => hub.databases.create("shop")),
    () => hub.database("shop").exec("CREATE TABLE t AS SELECT 'named' AS x"),
    () => hub.databases.drop("dropped").then(() => administer(hub, "/erase", "")),
    () => administer(hub, "/snapshot", ""),
  ];
  for (const [nth, step] of steps.entries()) {
    await step();
    fleet.link.shape = linkOf(Number.POSITIVE_INFINITY);
    await hub.execute("UPDATE t SET x = ?", `step ${nth}`);
    await shows(connected, `step ${nth}`);
  }
  const newKey = `qlk_${"2b".repeat(32)}`;
  fleet.write("key", `${newKey}\n${clusterKey}\n`);
  const keyStatus = async () => JSON.parse(await (await administer(hub, "/status?key=cluster_key")).text());
  await expect.poll(keyStatus).toMatchObject({ also_accepted: [expect.any(String)], tokens_to_reseal: 0 });
  await hub.close();
  fleet.write("key", newKey);
  await (await fleet.hub("hub")).execute("UPDATE t SET x = 'last'");
  for (const guest of [connected, await copying, await fleet.guest("away")]) {
    await shows(guest, "last");
    expect(await rowsOf(guest.database("shop"))).toBe("named");
  }
  expect(restartsIn(fleet)).toBe(0);
});

test("the first open needs no keepalive from an idle hub", async () => {
  const withoutKeepalives = await openWith(({ timers }) => ({
    timers: { ...timers, after: (delayMs, run) => (delayMs === followMsMax ? () => {} : timers.after(delayMs, run)) },
  }));
  const { fleet } = await EmbeddedFleet.start({}, withoutKeepalives);
  expect(await rowsOf(await fleet.guest("till"))).toBe("old");
  expect(fleet.lines.join()).not.toContain("no sign of life");
});

test("a guest gives up a dead link, refuses writes meanwhile, and catches up afterwards", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  let speed = 1;
  const hurried = await openWith(({ timers }) => ({
    timers: { ...timers, after: (delayMs, run) => timers.after(delayMs / speed, run) },
  }));
  const guest = await fleet.guest("till", {}, hurried);
  fleet.link.goOffline();
  speed = 20;
  await hub.execute("INSERT INTO t VALUES('missed')");
  await expect.poll(() => fleet.lines.join()).toContain("no sign of life for 20 s");
  speed = 1;
  await expect(guest.execute("DELETE FROM t")).rejects.toMatchObject({ code: "UNAVAILABLE" });
  expect(await rowsOf(guest)).toBe("old");
  fleet.link.goOnline();
  fleet.link.disconnect();
  await shows(guest, "old missed");
  expect(await guest.copyStatus()).toEqual({ ageMs: expect.any(Number), hasLeader: true });
});

test("the first write after open waits for the handshakes of a slow link, but not for the missed entries", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await (await fleet.guest("till")).close();
  await hub.execute("CREATE TABLE missed AS SELECT randomblob(100000)");
  // This link has no handshakes of TCP and TLS, so its round trip is longer than a satellite's.
  fleet.link.shape = linkOf(256_000, 750);
  const guest = await fleet.guest("till");
  await guest.execute("INSERT INTO t VALUES('first')");
  expect(await rowsOf(guest)).toBe("old first");
});

variant("a read replica becomes a guest without a new copy, and so does its clone", async () => {
  const raftAddr = await freeAddress();
  const { fleet, hub } = await EmbeddedFleet.start({ raftAddr });
  await hub.execute(addBallast);
  const asMember = {
    join: [raftAddr],
    clusterKey: fleet.path("key"),
    raftNonVoter: true,
    raftAddr: await freeAddress(),
  };
  await (await fleet.node("till", { ...asMember, nodeId: "till", level: "none" })).close();
  fleet.copy("till", "clone");
  const guests = [await fleet.guest("till"), await fleet.guest("clone")];
  await administer(hub, "/remove", '{"id": "till"}', "DELETE");
  for (const guest of guests) await guest.execute("INSERT INTO t VALUES('new')");
  for (const guest of guests) await shows(guest, "old new new");
  expect(fleet.link.bytes).toBeLessThan(ballastBytes / 10);
  expect(new Set(fleet.lines.join().match(/till#[0-9a-f]{8}/g)).size).toBe(2);
  expect(existsSync(fleet.path("till/replaced.sqlite"))).toBe(false);
});

test("the data directories of guests and voters can't be mixed up", async () => {
  const { fleet, hub } = await EmbeddedFleet.start();
  await (await fleet.guest("till")).close();
  await expect(fleet.node("till")).rejects.toThrow("belongs to a guest");
  await hub.close();
  await expect(fleet.guest("hub")).rejects.toThrow("belongs to a voter");
  expect(await rowsOf(await fleet.guest("till"))).toBe("old");
  expect(await rowsOf(await fleet.hub("hub"))).toBe("old");
});
