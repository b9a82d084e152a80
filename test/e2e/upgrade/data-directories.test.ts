/** Data directories that earlier releases wrote open in this one with all their data. `scripts/check/save-data-dirs.ts` made them. */
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { ask, eventually, execute, numberOf, query, write } from "../../support/cluster-fixture.ts";
import { MemberProcess } from "../../support/cluster-process.ts";
import { guestToken } from "../../support/guests.ts";
import { workspace } from "../../support/node-fixture.ts";
import { open } from "../../support/packaged-library.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import type { RuntimeName } from "../../support/server-process.ts";
import { anyRuntime, runtimesFor } from "../../support/tier.ts";
import { firstInCi, variant } from "../../support/variants.ts";
import { lastCommit, releaseCommits } from "./releases.ts";
import { savedDirs, unpack } from "./saved-directories.ts";

const texts = z.record(z.string(), z.string());
const Databases = z.object({ list: z.array(z.looseObject({})), ordersSql: z.string(), orders: texts });
const HeldWrite = z.object({ path: z.string(), headers: texts, body: z.unknown(), answer: z.string() });
const Held = z.object({
  writes: z.array(HeldWrite).nonempty(),
  leases: z.array(z.object({ id: z.number(), name: z.string(), query: z.string() })).nonempty(),
});
const Content = z.object({
  contentSql: z.string(),
  content: texts,
  databases: Databases.optional(),
  held: z.record(z.string(), Held).optional(),
  tokens: z
    .object({
      reader: z.string(),
      tenant: z.string(),
      withdrawn: z.string(),
      analyst: z.string().optional(),
      sensor: z.string().optional(),
      office: z.string().optional(),
    })
    .optional(),
  provisionalWrites: z.object({ loaded: z.unknown(), untouched: z.unknown() }).optional(),
  guests: z.object({ secret: z.string(), write: HeldWrite }).optional(),
  shopToken: z.string().optional(),
  migrations: texts.optional(),
  hasPlaces: z.boolean().optional(),
  hasCommitMarks: z.boolean().optional(),
  hasMigrationRecord: z.boolean().optional(),
  hasDevice: z.boolean().optional(),
});

const contentOf = (release: string): z.infer<typeof Content> =>
  Content.parse(JSON.parse(readFileSync(join(savedDirs, release, "content.json"), "utf8")));

const json = { "content-type": "application/json" };

/** Returns the files of a data directory that hold the row of the dropped database. */
function filesWithSecret({ dir }: MemberProcess): readonly string[] {
  return readdirSync(dir, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes("a dropped secret"))
    .map(({ name }) => name);
}

/** Expects the saved named databases, also once the dropped ones are erased, and that each takes new writes. */
async function expectDatabases(
  node: MemberProcess,
  { list, ordersSql, orders }: z.infer<typeof Databases>,
): Promise<void> {
  const expectOrders = async (): Promise<void> => {
    for (const [name, answer] of Object.entries(orders)) {
      expect((await query(node, ordersSql, `?db=${name}`)).text).toBe(answer);
      expect((await query(node, "PRAGMA integrity_check", `?db=${name}`)).text).toContain(`[["ok"]]`);
    }
  };
  // Releases before 0.5.0 list no versions.
  const listed = list.map((one) => ({ user_version: 0, ...one }));
  expect(JSON.parse((await ask(node, "/databases")).text).databases).toEqual(listed);
  await expectOrders();
  await eventually(async () => expect(await ask(node, "/erase", { method: "POST" })).toMatchObject({ status: 200 }));
  await eventually(() => expect(filesWithSecret(node)).toEqual([]));
  await expectOrders();
  for (const name of Object.keys(orders)) {
    expect((await execute(node, ["DELETE FROM orders WHERE id = 2"], `?db=${name}`)).text).toContain(
      '"rows_affected":1',
    );
  }
}

/** Searches the saved vector index, which has rows 1 to 50 in the checkpoint and 51 to 100 in the log, and writes to it. */
async function expectPlaces(node: MemberProcess, database: string): Promise<void> {
  const vectorAt = (id: number): string => `'[${Math.cos(id / 100)}, ${Math.sin(id / 100)}]'`;
  const nearest = async (id: number): Promise<unknown> => {
    const { text } = await query(node, `SELECT id FROM vector_top_k('place_near', ${vectorAt(id)}, 3)`, database);
    return JSON.parse(text).results[0].values?.flat() ?? text;
  };
  expect(await nearest(50.2)).toEqual([50, 51, 49]);
  const changes = [
    "DELETE FROM place WHERE id = 50",
    `UPDATE place SET at = vector(${vectorAt(50.4)}) WHERE id = 99`,
    `INSERT INTO place(id, at) VALUES(101, vector(${vectorAt(50.1)})) RETURNING name`,
  ];
  expect((await execute(node, changes, database)).text).toContain('[["unnamed"]]');
  expect(await nearest(50.2)).toEqual([101, 99, 51]);
  expect((await query(node, "PRAGMA integrity_check", database)).text).toContain(`[["ok"]]`);
}

/** Expects that the saved record reveals a step that was merged into the middle. The steps have no names, so only their hashes can tell. */
async function expectMigrationRecord({ url }: MemberProcess, steps: readonly string[]): Promise<void> {
  const db = await open({ url });
  onTestFinished(() => db.close());
  const merged = steps.toSpliced(1, 0, "CREATE TABLE merged(n)");
  for (const name of ["migrated-in-the-checkpoint", "migrated-in-the-log"])
    await expect(db.database(name).migrate(merged)).rejects.toThrow(/out.?of.?order/i);
}

/** Expects that the tenants which a release has migrated get only a new step. Those without a record need a baseline for that. */
async function expectMigrated({ url }: MemberProcess, steps: readonly string[], hasRecord = false): Promise<void> {
  const db = await open({ url });
  onTestFinished(() => db.close());
  const next = "UPDATE orders SET item = item || ', sent'";
  const migrate = (baseline?: number) => db.databases.migrate([...steps, next], { prefix: "migrated-", baseline });
  if (!hasRecord)
    expect((await migrate()).failed.get("migrated-in-the-log")?.message).toContain(`-baseline ${steps.length} `);
  expect(await migrate(hasRecord ? undefined : steps.length)).toMatchObject({ migrated: 2 });
  for (const name of ["migrated-in-the-checkpoint", "migrated-in-the-log"]) {
    const rows = await db.database(name).query("SELECT item, length(data) AS bytes FROM orders, paper WHERE id = 1");
    expect(rows).toEqual([{ item: "tea, wrapped, sent", bytes: 5_000_000 }]);
  }
}

type HeldWrite = z.infer<typeof HeldWrite>;

async function repeat(node: MemberProcess, { path, headers, body }: HeldWrite): Promise<string> {
  return (await ask(node, path, { method: "POST", headers: { ...json, ...headers }, body: JSON.stringify(body) })).text;
}

/** Expects one row for each saved write. Half of the writes went to each database. */
async function expectAppliedOnce(node: MemberProcess, writes: readonly HeldWrite[]): Promise<void> {
  for (const query of ["", "?db=acme"])
    expect(await numberOf(node, "SELECT count(*) FROM paid", query)).toBe(writes.length / 2);
}

/** Expects that a repeated write gets its original response, which has a random number, and that each lease is still held. */
async function expectHeld(node: MemberProcess, { writes, leases }: z.infer<typeof Held>): Promise<void> {
  for (const sent of writes) expect(await repeat(node, sent)).toBe(sent.answer);
  await expectAppliedOnce(node, writes);
  for (const { id, name, query } of leases) {
    const grant = () => ask(node, `/db/leases${query}`, { method: "POST", body: JSON.stringify({ ttl: "1s", name }) });
    expect(await grant()).toMatchObject({ status: 409, text: expect.stringContaining('"holder":"a release"') });
    for (const method of ["POST", "DELETE"])
      expect(await ask(node, `/db/leases/${id}${query}`, { method })).toMatchObject({ status: 200 });
    expect(await grant()).toMatchObject({ status: 201 });
  }
}

async function expectContent(node: MemberProcess, release: string, name: string, level: string): Promise<void> {
  const { contentSql, content } = contentOf(release);
  const { text } = await query(node, contentSql, `?level=${level}`);
  const found = JSON.parse(text).results[0].values?.[0]?.[0] ?? text;
  expect(createHash("sha256").update(found).digest("hex"), found.slice(0, 200)).toBe(content[name]);
}

/** Expects the saved content, an intact database, and that it takes new writes. */
async function expectWhole(node: MemberProcess, release: string, name: string): Promise<void> {
  const { databases, held, hasPlaces, migrations, hasMigrationRecord } = contentOf(release);
  await expectContent(node, release, name, "strong");
  expect((await query(node, "PRAGMA integrity_check")).text).toContain(`[["ok"]]`);
  if (databases !== undefined) await expectDatabases(node, databases);
  if (hasMigrationRecord) await expectMigrationRecord(node, Object.values(texts.parse(migrations)));
  if (migrations !== undefined) await expectMigrated(node, Object.values(migrations), hasMigrationRecord);
  if (hasPlaces) for (const database of ["", "?db=acme"]) await expectPlaces(node, database);
  if (held !== undefined) await expectHeld(node, Held.parse(held[name]));
  await write(node, "INSERT INTO item(name) VALUES('by a later release')");
  expect(await numberOf(node, "SELECT count(*) FROM item")).toBe(221);
}

async function member(id: string, runtime: RuntimeName, tempDir: string, http?: number): Promise<MemberProcess> {
  const ports = http === undefined ? {} : { ports: { http, raft: http + 2 } };
  const node = await MemberProcess.create({ id, runtime, tempDir, ...ports });
  onTestFinished(() => node.kill());
  return node;
}

/** Unpacks the saved hub and one of its guests, and launches only the guest. */
async function launchGuest(
  release: string,
  id: string,
  secret: string,
  hubId = "hub",
): Promise<{ hub: MemberProcess; guest: MemberProcess }> {
  const tempDir = workspace();
  for (const name of [hubId, id]) unpack(release, name, tempDir);
  const hub = await member(hubId, anyRuntime, tempDir, 19_411);
  const guest = await member(id, anyRuntime, tempDir);
  const tokenFile = join(tempDir, "till.token");
  writeFileSync(tokenFile, secret);
  await guest.launch(["-hub", hub.url, "-hub-token", tokenFile]);
  return { hub, guest };
}

/** Expects that a guest's own copy is intact, and has the saved sales. */
async function expectSales(guest: MemberProcess): Promise<void> {
  for (const [database, rows] of Object.entries({ "": `[["tea"],["milk"]]`, "&db=acme": `[["tea"]]` })) {
    expect((await query(guest, "SELECT item FROM sales", `?level=none${database}`)).text).toContain(rows);
    expect((await query(guest, "PRAGMA integrity_check", `?level=none${database}`)).text).toContain(`[["ok"]]`);
  }
}

describe.each(readdirSync(savedDirs))("data directories written by release %s", (release) => {
  // CI opens a killed node of every release, which has both a checkpoint and a log.
  const isLast = release === lastCommit;
  const testOfLast = isLast ? test : variant;
  const singleNodes = isLast ? ["killed", "stopped"] : firstInCi(["killed", "stopped"]);
  test.each(singleNodes.flatMap((id) => runtimesFor("bun").map((runtime) => [id, runtime] as const)))(
    "a single node's data directory from an earlier release (%s) opens with all its data, on %s",
    async (id, runtime) => {
      const tempDir = workspace();
      unpack(release, id, tempDir);
      const node = await member(id, runtime, tempDir);
      await node.start();
      await expectWhole(node, release, id);
      await node.stop();
      await node.start();
      expect(await numberOf(node, "SELECT count(*) FROM item")).toBe(221);
    },
  );

  const { tokens, provisionalWrites, guests, shopToken, hasCommitMarks, hasDevice } = contentOf(release);
  if (tokens !== undefined) {
    test("access tokens in a data directory from an earlier release keep their permissions", async () => {
      const tempDir = workspace();
      unpack(release, "secured", tempDir);
      const node = await member("secured", anyRuntime, tempDir, hasDevice ? 19_411 : undefined);
      await node.start(clusterKeyFlags());
      const send = (secret: string, path: string, sql: string) =>
        ask(node, path, {
          method: "POST",
          headers: { ...json, authorization: `Bearer ${secret}` },
          body: JSON.stringify([sql]),
        });
      const [insert, select] = ["INSERT INTO orders VALUES('milk')", "SELECT item FROM orders"];
      expect((await send(tokens.tenant, "/db/execute", insert)).text).toContain('"rows_affected":1');
      expect((await send(tokens.reader, "/db/query?db=acme", select)).text).toContain('[["tea"],["milk"]]');
      expect((await send(tokens.reader, "/db/execute?db=acme", insert)).status).toBe(401);
      expect((await send(tokens.withdrawn, "/db/query?db=acme", select)).status).toBe(401);
      const { analyst, sensor, office } = tokens;
      if (analyst === undefined || sensor === undefined) return;
      expect((await send(sensor, "/db/execute", "INSERT INTO readings VALUES(21)")).text).toContain(
        '"rows_affected":1',
      );
      expect((await send(analyst, "/db/query?db=acme", "SELECT * FROM readings")).text).toContain("[[21]]");
      expect((await send(sensor, "/db/execute", insert)).text).toContain("may not");
      expect((await send(analyst, "/db/query?db=acme", select)).text).toContain("may not");
      if (office === undefined) return;
      expect((await send(office, "/db/query", "SELECT 7")).text).toContain("[[7]]");
      expect((await send(office, "/db/query?db=acme", select)).status).toBe(401);
    });
  }

  if (provisionalWrites !== undefined) {
    test("a provisional ticket from an earlier release stays valid unless its database was loaded", async () => {
      const tempDir = workspace();
      unpack(release, "secured", tempDir);
      const node = await member("secured", anyRuntime, tempDir, 19_411);
      await node.start(clusterKeyFlags());
      const retry = (name: "loaded" | "untouched") => asAdmin(node, `/db/execute?db=${name}`, provisionalWrites[name]);
      await expect(retry("loaded")).rejects.toThrow(/409 .* was carried out is unknown\n$/);
      await retry("untouched");
      const { results } = await asAdmin(node, "/db/query?db=untouched", ["SELECT count(*) FROM retried"]);
      expect(results).toMatchObject([{ values: [[0]] }]);
    });
  }

  if (hasDevice) {
    test("an outbound-only member from an earlier release becomes a guest with its data, and is removed", async () => {
      const tempDir = workspace();
      for (const id of ["secured", "device"]) unpack(release, id, tempDir);
      const hub = await member("secured", anyRuntime, tempDir, 19_411);
      const device = await member("device", anyRuntime, tempDir);
      const expectOrders = (values: readonly string[][]) =>
        eventually(async () => {
          const { text } = await query(device, "SELECT item FROM orders", "?db=acme&level=none");
          expect(JSON.parse(text)).toMatchObject({ results: [{ values }] });
        });
      await hub.start(clusterKeyFlags());
      expect((await asAdmin(hub, "/nodes?nonvoters")).device).toMatchObject({ voter: false, reachable: false });
      const token = await guestToken(hub, "device");
      await hub.stop();

      await device.launch(["-hub", hub.url, "-hub-token", token]);
      await expectOrders([["tea"]]);
      await hub.start(clusterKeyFlags());
      await asAdmin(hub, "/remove", { id: "device" }, "DELETE");
      await asAdmin(hub, "/db/execute?db=acme", ["INSERT INTO orders VALUES('milk')"]);
      await expectOrders([["tea"], ["milk"]]);
      expect(Object.keys(await asAdmin(hub, "/nodes?nonvoters"))).toEqual(["secured"]);
      expect(readdirSync(device.dir)).not.toContain("replaced.sqlite");
    });
  }

  if (hasDevice && release === lastCommit) {
    test("a leader keeps no log for an outbound-only member from an earlier release", async () => {
      const tempDir = workspace();
      unpack(release, "secured", tempDir);
      const hub = await member("secured", anyRuntime, tempDir, 19_411);
      await hub.start([...clusterKeyFlags(), "-raft-log-segment", "1048576", "-raft-snap", "1"]);
      await asAdmin(hub, "/db/execute", ["CREATE TABLE ballast(data)"]);
      const insert = "INSERT INTO ballast VALUES(randomblob(300000))";
      for (let count = 0; count < 20; count++) await asAdmin(hub, "/db/execute", [insert]);
      await asAdmin(hub, "/snapshot", {});
      // For a member that may return, it would keep four segments.
      const segments = () => readdirSync(join(hub.dir, "log")).filter((name) => name.endsWith(".log"));
      await eventually(() => expect(segments().length).toBeLessThanOrEqual(2));
    });
  }

  if (guests !== undefined) {
    test("a killed guest from an earlier release serves its copy without its hub, and then follows the hub", async () => {
      const { hub, guest } = await launchGuest(release, "guest", guests.secret);
      await eventually(() => expectSales(guest));
      await hub.start(clusterKeyFlags());
      await guest.server.ready("/readyz", 60_000);
      expect(await repeat(guest, guests.write)).toBe(guests.write.answer);
      await write(guest, "INSERT INTO sales VALUES('coffee')");
      expect(await numberOf(guest, "SELECT count(*) FROM sales", "?level=none")).toBe(3);
      expect((await execute(guest, ["DELETE FROM sales"])).text).toContain("may not");
      expect(readFileSync(join(guest.dir, "replaced.sqlite")).includes("lost by the hub")).toBe(true);
    });

    testOfLast("a guest from an earlier release that has set its damaged copy aside gets a new one", async () => {
      const { hub, guest } = await launchGuest(release, "damaged-guest", guests.secret);
      await eventually(async () => expect((await ask(guest, "/status")).text).toContain("copy_problem"));
      expect(guest.server.output).toContain("this node's copy was damaged");
      expect((await query(guest, "SELECT count(*) FROM sqlite_schema", "?level=none")).text).toContain(`"error"`);
      await hub.start(clusterKeyFlags());
      await eventually(() => expectSales(guest));
      await eventually(() => expect(readdirSync(join(guest.dir, "raft"))).not.toContain("set-aside"));
    });
  }

  if (shopToken !== undefined) {
    test("a killed guest of one database from an earlier release keeps its copy, and delivers its outbox exactly once", async () => {
      const { hub, guest } = await launchGuest(release, "shop-guest", shopToken, "shop-hub");
      const sales = async () => (await query(guest, "SELECT item FROM sales", "?level=none")).text;
      await eventually(async () => expect(await sales()).toContain(`[["tea"]]`));
      expect(JSON.parse((await ask(guest, "/outbox")).text)).toMatchObject({ pending: 2, rejected_count: 1 });
      await hub.start(clusterKeyFlags());
      expect(JSON.parse((await ask(guest, "/outbox/flush", { method: "POST" })).text)).toMatchObject({
        pending: 0,
        rejected: [{ error: expect.stringContaining("NOT NULL") }],
      });
      await eventually(async () => expect(await sales()).toContain(`[["tea"],["milk"],["coffee"]]`));
    });
  }

  if (hasCommitMarks) {
    // Only the leader's log has the differences of a split transaction, and no other node can supply those pages here.
    test("a killed leader from an earlier release serves all its data without a quorum", async () => {
      const tempDir = workspace();
      unpack(release, "n1", tempDir);
      const node = await member("n1", anyRuntime, tempDir, 19_411);
      await node.launch();
      await eventually(() => expectContent(node, release, "cluster", "none"));
    });
  }

  testOfLast(
    "a three-node cluster from an earlier release, whose leader was killed, restarts with all its data",
    async () => {
      const tempDir = workspace();
      const nodes: MemberProcess[] = [];
      for (const [id, http] of Object.entries({ n1: 19_411, n2: 19_415, n3: 19_419 })) {
        unpack(release, id, tempDir);
        nodes.push(await member(id, anyRuntime, tempDir, http));
      }
      await Promise.all(nodes.map((node) => node.start()));
      const [first] = nodes;
      if (first === undefined) throw new Error("a cluster has a first member");
      await expectWhole(first, release, "cluster");
      for (const node of nodes) {
        await eventually(async () =>
          expect(await numberOf(node, "SELECT count(*) FROM item", "?level=none")).toBe(221),
        );
        expect((await query(node, "PRAGMA integrity_check", "?level=none")).text).toContain(`[["ok"]]`);
      }
    },
  );
});

test("a 0.3.0 data directory without its idempotency record file rebuilds the records from the log, and repeats no write", async () => {
  const [release, tempDir] = [releaseCommits["0.3.0"], workspace()];
  rmSync(join(unpack(release, "killed", tempDir), "receipts"));
  const node = await member("killed", anyRuntime, tempDir);
  await node.start();
  const { writes } = Held.parse(contentOf(release).held?.killed);
  const areReplayed: boolean[] = [];
  for (const sent of writes.filter(({ body }) => JSON.stringify(body).includes("quolite-at-")))
    areReplayed.push((await repeat(node, sent)) === sent.answer);
  // The first two writes came before the checkpoint.
  expect(areReplayed).toEqual([false, false, true, true]);
  await expectAppliedOnce(node, writes);
});
