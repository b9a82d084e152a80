/** The procedures of docs/troubleshooting.md, each on a cluster that combines the features of a production system. */
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { ask, eventually, later, refusedStart } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { commandsOf, PageShell } from "../../support/page-shell.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import { stuckQueries } from "../../support/stuck-statements.ts";
import { blockWith, owners, ProductionCluster, quoted } from "./production-cluster.ts";

async function destroy(nodes: readonly MemberProcess[]): Promise<void> {
  await Promise.all(nodes.map((node) => node.kill()));
  for (const node of nodes) node.wipe();
}

/** Returns a time that selects the present state in the replica. */
async function restorePoint(site: ProductionCluster): Promise<string> {
  await site.shipped();
  await later(10);
  return new Date().toISOString();
}

async function expectBackupError(site: ProductionCluster, error: string): Promise<void> {
  await expect.poll(() => site.send("GET /status?key=replication")).toContain(quoted(error));
  const leader = await site.leader();
  await site.shell(blockWith("backup.part"), leader);
  expect(await site.shell(blockWith("key=replication"), leader)).toContain(error);
  expect(leader.server.output).toContain(quoted("nothing is replicated to"));
}

test("runbook: a cluster without a leader is diagnosed and recovers, even if a node returns with the wrong key", async () => {
  const site = await ProductionCluster.running();
  const [left, second, third] = [site.cluster.node(1), site.cluster.node(2), site.cluster.node(3)];
  await site.placeOrders();
  await Promise.all([second.kill(), third.kill()]);
  await expect.poll(async () => (await ask(left, "/readyz")).text).toContain(quoted("leader does not exist"));
  const { status, text } = await site.call(left, "POST /db/execute", ["DELETE FROM orders"]);
  expect(`${status} ${text}`).toContain(quoted("503 leader not found"));
  expect((await site.call(left, "GET /metrics")).text).toMatch(/^quolite_raft_leader_known\S* 0$/m);
  expect((await site.shell(blockWith("/nodes"))).split(quoted('"reachable": false'))).toHaveLength(3);

  await site.shell("quolite key > other.key");
  await second.launch(["-cluster-key", join(site.cluster.tempDir, "other.key")]);
  await expect.poll(() => left.server.output).toContain(quoted("may have a different cluster key"));
  await second.stop();
  await site.start([second, third]);
  await site.expectHealthy();
});

describe("a lost quorum", () => {
  test("runbook: peers.json restores a lost quorum from one surviving node, and backups continue", async () => {
    const site = await ProductionCluster.running();
    const [before, orders] = [await restorePoint(site), [...site.orders.acme]];
    const [survivor, lost] = [site.cluster.node(2), [site.cluster.node(1), site.cluster.node(3)]];
    await site.expectHealthy();
    await destroy(lost);
    await survivor.stop();
    await site.shell(`echo '${quoted('[{"id": "n2", "address": "host2:4002"}]')}' > n2/raft/peers.json`);
    await survivor.start(site.flags);
    expect(existsSync(join(survivor.dir, quoted("raft/peers.info")))).toBe(true);
    await expectBackupError(site, "within about a minute");
    await Promise.all(lost.map((node) => node.start([...site.flags, "-join", survivor.raftAddress])));
    await site.expectHealthy();
    await site.expectRestored("acme", orders, `-timestamp ${before}`);
  });

  test("runbook: peers.json restores a lost quorum from a current, a lagging and an empty node", async () => {
    const site = await ProductionCluster.running();
    await site.cluster.node(1).stop();
    await site.placeOrders();
    await destroy([site.cluster.node(3)]);
    await site.cluster.node(2).stop();
    await site.shell(`quolite peers -json n2 > peers.json
      for node in n1 n2 n3; do mkdir -p $node/raft; cp peers.json $node/raft; done`);
    await site.start(site.cluster.nodes);
    await site.expectHealthy();
  });
});

test("runbook: -restore-from rebuilds a cluster from its replica after all nodes are lost", async () => {
  const site = await ProductionCluster.running();
  await destroy(site.cluster.nodes);
  await site.start(site.cluster.nodes, quoted("-restore-from"), `file://${site.replicaDir}`);
  await site.expectHealthy();
});

test("runbook: a cluster recovers after a tenant, and then another program, fills all disks", {
  timeout: 900_000,
}, async ({ skip }) => {
  const site = await ProductionCluster.idle();
  const disks = site.cluster.nodes.flatMap(({ dir }) => SmallDisk.mount(dir) ?? []);
  onTestFinished(() => {
    for (const disk of disks) disk.unmount();
  });
  skip(disks.length < 3, "mounting a small disk needs root");
  await site.populate();
  const [create, insert] = ["CREATE TABLE files(data)", "INSERT INTO files VALUES(randomblob(1000000))"];
  const grow = (): Promise<string> => site.send("POST /db/execute?db=acme", [insert]);
  await site.write("acme", create);
  // The first refusals may end when a checkpoint releases the log's space.
  for (let refusals = 0; refusals < 4; refusals++) {
    await expect.poll(grow, { timeout: 150_000 }).toContain(quoted("the disk is full: the database can't grow"));
    await later(1_000);
  }
  expect((await ask(await site.leader(), "/readyz")).text).toContain(quoted("disk full"));
  await site.write("acme", "DELETE FROM files WHERE rowid % 3 = 0");
  const count = (): Promise<string> => site.send("POST /db/query?db=acme", ["SELECT count(*) FROM files"]);
  const left = await count();
  expect(await site.send("POST /db/execute?db=acme", ["VACUUM"])).toContain(quoted("database or disk is full"));
  await site.shell(blockWith("backup.part"));
  const release = blockWith('"release":true');
  await site.shell(release);
  expect(await count()).toBe(left);
  await site.write("globex", create);
  for (let megabytes = 0; megabytes < 30; megabytes++) await eventually(() => site.write("globex", insert));
  for (const owner of ["acme", "globex"] as const) {
    await eventually(() => site.write(owner, "DELETE FROM files"));
    await site.shell(release.replace("acme", owner));
  }
  await site.write("app", "VACUUM");
  await site.expectHealthy();
  for (const node of site.cluster.nodes)
    await eventually(async () => {
      await site.call(node, quoted("POST /snapshot"));
      expect(statSync(join(node.dir, "db.sqlite")).size).toBeLessThan(10_000_000);
    });

  for (const disk of disks) disk.fill();
  await expect.poll(grow).toContain("the disk is full");
  expect(await site.send(`GET ${quoted("/status?key=store.disk_full")}`)).toMatch(/disk is full|no room/);
  for (const disk of disks) disk.empty();
  await eventually(() => site.write("acme", insert));
  await site.expectHealthy();
});

test("runbook: a stalled writer recovers when the statement is cancelled or its client disconnects", async () => {
  const site = await ProductionCluster.running();
  const leader = await site.leader();
  const follower = site.cluster.nodes.find((node) => node !== leader) ?? leader;
  const readiness = async (): Promise<string> => (await ask(leader, "/readyz")).text;
  const cancel = async (): Promise<void> => {
    const listed = await site.shell(`${blockWith("QUOLITE_TOKEN")}quolite sql '.mode box' .activity 2>&1`, follower);
    expect(listed).toContain(`the writer of node ${leader.id} has been stalled`);
    await site.send(`DELETE /activity/${/^(\S+).*holds the lock/m.exec(listed)?.[1]}`);
  };
  const client = new AbortController();
  for (const remedy of [cancel, () => client.abort()]) {
    const body = JSON.stringify([`INSERT INTO orders ${stuckQueries.randomblob}`]);
    const headers = { authorization: `Bearer ${site.admin}`, "content-type": "application/json" };
    const request = { method: "POST", headers, body, signal: client.signal };
    fetch(`${follower.url}/db/execute?timeout=10m`, request).catch(() => undefined);
    await expect.poll(readiness).toContain(quoted("writer stalled"));
    await remedy();
    await expect.poll(readiness).not.toContain("stalled");
  }
  expect(leader.server.output).toContain(quoted("the writer has made no progress"));
  await site.expectHealthy();
});

test("runbook: one table is restored with its index and trigger, and other tables keep their later writes", async () => {
  const site = await ProductionCluster.idle();
  await site.populate("-fk");
  const affected = ["acme", "app"] as const;
  const schema = `CREATE TABLE invoices(id INTEGER PRIMARY KEY AUTOINCREMENT, customer);
    CREATE TABLE lines(id INTEGER PRIMARY KEY AUTOINCREMENT, invoice REFERENCES invoices ON DELETE CASCADE);
    CREATE INDEX by_customer ON invoices(customer); CREATE INDEX by_invoice ON lines(invoice);
    CREATE VIEW customers AS SELECT customer FROM invoices;
    CREATE TRIGGER first_line AFTER INSERT ON invoices BEGIN INSERT INTO lines(invoice) VALUES(new.id); END;
    INSERT INTO invoices(customer) VALUES('ada'), ('bob')`;
  const state = `SELECT (SELECT group_concat(customer) FROM customers), (SELECT count(*) FROM lines),
    (SELECT seq FROM sqlite_sequence WHERE name = 'lines'), (SELECT count(*) FROM sqlite_schema WHERE tbl_name = 'invoices'),
    (SELECT seq FROM sqlite_sequence WHERE name = 'invoices')`;
  for (const owner of affected) await site.write(owner, schema);
  const time = await restorePoint(site);
  const [startScratch = "", ...rest] = (await commandsOf("docs/troubleshooting.md")).under("Restoring one table");
  const terminal = new PageShell(site.cluster.tempDir);
  await terminal.run(`${startScratch.trim()} &`);
  await expect.poll(() => terminal.output).toContain("HTTP API available");
  const steps = blockWith("QUOLITE_TOKEN") + rest.join("");
  for (const owner of affected) {
    await site.write(owner, "UPDATE invoices SET customer = NULL; INSERT INTO lines(invoice) VALUES(1)");
    await site.write(owner, "UPDATE sqlite_sequence SET seq = 50 WHERE name = 'invoices'");
    const commands = owner === "acme" ? steps : steps.replaceAll("-d acme ", "");
    await site.shell(`rm -f before.sqlite invoices.sql\n${commands.replace("2026-01-31T09:30:00Z", time)}`);
    expect(await site.send("POST /db/query", [state], site.secrets[owner])).toContain('[["ada,bob",3,3,3,50]]');
  }
  await site.expectHealthy();
});

test("runbook: the database and the table that fill the disk are found", async () => {
  const site = await ProductionCluster.running();
  await site.write("acme", "CREATE TABLE scans AS SELECT randomblob(3e6); CREATE TABLE old AS SELECT randomblob(1e6)");
  await site.write("acme", "DROP TABLE old");
  const kinds = await site.shell(blockWith("quolite_data_bytes"));
  for (const kind of ["log", "changes", "other"]) expect(kinds).toContain(`kind="${kind}"`);
  const sizes = await site.shell(blockWith("QUOLITE_TOKEN") + blockWith("free_bytes"));
  expect(sizes).toMatch(/^acme +[\d.]+ Mi?B$/m);
  expect(sizes).toMatch(/"scans"[^}]*"bytes": 3\d{6}\b/);
  expect(sizes).toMatch(/\b10\d{5}\n$/);
});

test("runbook: quolite check detects a corrupt node, and quolite repair lets it rejoin", async () => {
  const site = await ProductionCluster.running();
  const damaged = site.cluster.node(3);
  await site.expectHealthy();
  expect((await site.call(damaged, "POST /snapshot")).status).toBe(200);
  await damaged.stop();
  const path = join(damaged.dir, "db.sqlite");
  writeFileSync(
    path,
    readFileSync(path).map((byte, at) => (at > 4096 && at % 4096 === 2_000 ? byte ^ 16 : byte)),
  );
  const server = await damaged.launch(site.flags);
  await eventually(async () => {
    await site.call(damaged, "GET /db/backup?noleader").catch(() => undefined);
    expect(server.isOver).toBe(true);
  });
  expect(server.output).toContain(quoted("is corrupt"));
  await expect(site.shell("quolite check data", damaged)).rejects.toMatchObject({ code: 1 });
  await site.shell(blockWith("quolite repair"), damaged);
  expect(existsSync(join(damaged.dir, quoted("damaged-1"), "db.sqlite"))).toBe(true);
  await site.start([damaged]);
  await site.expectHealthy();
});

describe("a lost key", () => {
  const printAdmin = "quolite key -admin cluster.key";

  test("runbook: a lost admin token is derived from the cluster key, and a lost access token is replaced", async () => {
    const site = await ProductionCluster.running();
    expect(await site.shell(quoted(printAdmin))).toBe(`${site.admin}\n`);
    await site.replaceToken("app");
    await site.expectHealthy();
  });

  test("runbook: replacing a lost or stolen cluster key invalidates all old tokens", async () => {
    const site = await ProductionCluster.running();
    const first = site.cluster.node(1);
    const unknown = await site.cluster.add("bun");
    await unknown.start([...site.flags, "-join", first.raftAddress]);
    rmSync(site.keyFile);
    await Promise.all(site.cluster.nodes.map((node) => node.stop()));
    site.cluster.nodes.pop();
    expect((await refusedStart(first, [])).output).toContain(
      quoted("is secured with a cluster key, but this node has none"),
    );
    await site.shell(quoted("quolite key > cluster.key"));
    await site.start(site.cluster.nodes);
    site.admin = (await site.shell(printAdmin)).trim();
    await site.send("DELETE /remove", { id: unknown.id });
    for (const secret of [adminToken, ...Object.values(site.secrets)])
      expect((await site.call(await site.leader(), "POST /db/query", ["SELECT 1"], secret)).status).toBe(401);
    expect((await site.send("GET /tokens")).match(/"invalid":true/g)).toHaveLength(owners.length);
    for (const owner of owners) await site.replaceToken(owner);
    await site.expectHealthy();
  });

  test("runbook: Prometheus can scrape again with new credentials after the cluster key is replaced", async () => {
    const site = await ProductionCluster.running();
    const renew = blockWith("prometheus-password");
    const scrape = 'curl -fsS -u "prometheus:$(cat prometheus-password)" localhost:4001/metrics';
    await site.shell(renew);
    await site.shell(`cp ca.pem old.pem; ${scrape}`);
    await Promise.all(site.cluster.nodes.map((node) => node.stop()));
    await site.shell("quolite key > cluster.key");
    await site.start(site.cluster.nodes);
    await expect(site.shell(scrape)).rejects.toThrow("401");
    expect(await site.shell(`${renew}! cmp -s ca.pem old.pem && ${scrape}`)).toContain("quolite_raft_leader_known");
  });

  test("runbook: after the backup encryption key is lost and replaced, new backups can restore the cluster", async ({
    skip,
  }) => {
    skip(spawnSync("age-keygen", ["--version"]).error !== undefined, "age is not installed");
    const site = await ProductionCluster.idle();
    const { tempDir, nodes } = site.cluster;
    const newIdentity = "age-keygen -o identity.txt; age-keygen -y identity.txt > recipients.txt";
    const verify = quoted("quolite restore -identity identity.txt -verify s3://backups/prod");
    const encryption = ["-backup-recipients", join(tempDir, "recipients.txt")];
    await site.shell(newIdentity);
    await site.populate(...encryption);
    await site.shell(`rm identity.txt; ${newIdentity}`);
    await expect(site.shell(verify)).rejects.toThrow(quoted("is encrypted for other keys"));
    const leader = await site.leader();
    for (const node of [...nodes.filter((other) => other !== leader), leader]) {
      await node.stop();
      await site.start([node], ...encryption);
    }
    // An idle database must become restorable too.
    await site.shell(blockWith("until quolite restore"));
    await site.expectHealthy("-identity identity.txt");

    await destroy(nodes);
    const identity = [quoted("-backup-identity"), join(tempDir, "identity.txt")];
    await site.start(nodes, ...encryption, ...identity, "-restore-from", `file://${site.replicaDir}`);
    await site.expectHealthy("-identity identity.txt");
  });
});

test.each([
  ["one named database", "acme.sqlite", ["acme"]],
  ["all databases", "all.sqlite", owners],
] as const)("runbook: a point-in-time restore undoes a bad migration in %s", async (_, file, affected) => {
  const site = await ProductionCluster.running();
  const before = await restorePoint(site);
  await site.placeOrders();
  await site.replaceToken("acme");
  const [after, laterOrders] = [await restorePoint(site), [...site.orders.acme]];
  for (const owner of affected) await site.write(owner, "DROP TABLE orders");
  await site.shipped();
  const leader = await site.leader();
  const follower = site.cluster.nodes.find((node) => node !== leader);
  await site.shell(blockWith(file).replace("2026-01-31T09:30:00Z", before), follower);
  for (const owner of affected) site.orders[owner].pop();
  await site.expectHealthy();
  await site.expectRestored("acme", laterOrders, `-timestamp ${after}`);
});

test("runbook: a dropped tenant that is restored from a backup gets 401 until it has a new token", async () => {
  const site = await ProductionCluster.running();
  const before = await restorePoint(site);
  await site.send("DELETE /databases/acme");
  await site.shell(blockWith("all.sqlite").replace("2026-01-31T09:30:00Z", before));
  expect((await site.call(await site.leader(), "POST /db/query", ["SELECT 1"], site.secrets.acme)).status).toBe(401);
  const printed = await site.shell(blockWith("tokens?db=acme"));
  expect(printed).toContain('"tokens":[]');
  site.secrets.acme = /qlt_\w+/.exec(printed)?.[0] ?? "";
  await site.expectHealthy();
});

describe("a stopped backup", () => {
  test("runbook: a failing backup store shows in /status and /metrics, and replication resumes when it returns", async () => {
    const site = await ProductionCluster.running();
    const away = `${site.replicaDir}-away`;
    renameSync(site.replicaDir, away);
    writeFileSync(site.replicaDir, "");
    await site.placeOrders();
    await expectBackupError(site, "trying again");
    expect(await site.send("GET /metrics")).toMatch(/^quolite_shipping_failures_total\S* [1-9]/m);
    rmSync(site.replicaDir);
    renameSync(away, site.replicaDir);
    await site.expectHealthy();
  });

  test("runbook: -replicate-takeover resumes backups after a copy of the cluster has written to the replica", async () => {
    const site = await ProductionCluster.running();
    const { nodes } = site.cluster;
    await Promise.all(nodes.map((node) => node.stop()));
    await site.shell("mkdir original; cp -a n1 n2 n3 original");
    await site.start(nodes);
    for (const owner of owners) await site.write(owner, "DELETE FROM orders");
    await site.shipped();
    await destroy(nodes);
    await site.shell("mv original/* .");
    await site.start(nodes);
    await expectBackupError(site, "is behind the backup");
    for (const flags of [[quoted("-replicate-takeover")], []]) {
      for (const node of nodes) {
        await node.stop();
        await site.start([node], ...flags);
      }
      await site.expectHealthy();
    }
  });
});
