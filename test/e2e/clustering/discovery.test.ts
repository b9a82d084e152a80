import { spawn, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import {
  ask,
  eventually,
  expectMembers,
  idleCluster,
  later,
  numberOf,
  threeNodes,
  write,
} from "../../support/cluster-fixture.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { firstInCi, variant } from "../../support/variants.ts";
import { DnsServer } from "./dns-server.ts";

/** Prefix of a command that asks this name server only. */
function asking({ address }: DnsServer): readonly string[] {
  const file = join(workspace(), "resolv.conf");
  writeFileSync(file, `nameserver ${address}\nsearch other.test test\noptions ndots:5 timeout:1\n`);
  return ["unshare", "--mount", "sh", "-c", `mount --bind ${file} /etc/resolv.conf && exec "$0" "$@"`];
}

/** Starts etcd. Returns the address of its API. */
async function startEtcd(): Promise<string> {
  const [client, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
  const flags = [
    "--data-dir",
    join(workspace(), "etcd"),
    "--listen-client-urls",
    client,
    "--advertise-client-urls",
    client,
  ];
  const peers = [
    "--listen-peer-urls",
    peer,
    "--initial-advertise-peer-urls",
    peer,
    "--initial-cluster",
    `default=${peer}`,
  ];
  const etcd = spawn("etcd", [...flags, ...peers], { stdio: "ignore" });
  onTestFinished(() => void etcd.kill("SIGKILL"));
  await eventually(async () => expect((await fetch(`${client}/health`)).status).toBe(200));
  return client;
}

/** Starts a server with the part of Consul's key/value API that nodes use. Returns its address. */
async function startConsul(): Promise<string> {
  const keys = new Map<string, string>();
  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? "", "http://consul");
    const key = pathname.replace(/^\/v1\/kv\//, "");
    if (request.headers["x-consul-token"] !== "secret") response.writeHead(403).end("ACL not found");
    else if (request.method === "PUT") {
      const value = (await request.toArray()).join("");
      const isAllowed = searchParams.get("cas") !== "0" || !keys.has(key);
      if (isAllowed) keys.set(key, value);
      response.end(String(isAllowed));
    } else {
      const value = keys.get(key);
      if (value === undefined) response.writeHead(404).end();
      else response.end(JSON.stringify([{ Key: key, Value: Buffer.from(value).toString("base64") }]));
    }
  });
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const address = server.address();
  return `127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
}

const hasEtcd = spawnSync("etcd", ["--version"]).status === 0;

describe("automatic node discovery, through a registered leader", () => {
  const registries = [
    ["etcd-kv", async () => ({ endpoints: [await startEtcd()] })],
    ["consul-kv", async () => ({ address: await startConsul(), token: "$DISCO_TOKEN" })],
  ] as const;
  test.each(firstInCi(registries.filter(([mode]) => hasEtcd || mode !== "etcd-kv")))(
    "three nodes that start together with -disco-mode %s form one cluster",
    async (mode, start) => {
      vi.stubEnv("DISCO_TOKEN", "secret");
      const settings = JSON.stringify(await start());
      const cluster = await idleCluster(
        ["node", "bun", "deno"],
        [...longRaftTimeouts, "-disco-mode", mode, "-disco-key", "a/b", "-disco-config", settings],
      );
      const [first, second, third] = cluster.nodes;
      if (first === undefined || second === undefined || third === undefined) throw new Error("there are three nodes");
      await Promise.all(cluster.nodes.map((node) => node.start()));
      await expectMembers(first, ["n1", "n2", "n3"]);
      await write(first, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");
      // The next leader registers, and so a node without data finds the cluster.
      const leader = await cluster.leader();
      await leader.kill();
      const next = await cluster.leader();
      leader.wipe();
      await later(1_000);
      await leader.start();
      await write(leader, "INSERT INTO foo VALUES(1)");
      await expectMembers(next, ["n1", "n2", "n3"]);
      const { text } = await ask(first, "/status?key=disco");
      expect(JSON.parse(text)).toMatchObject({ mode, register_interval: 3e9, report_interval: 1e10 });
    },
  );
});

const canUnshare = spawnSync("unshare", ["--mount", "true"]).status === 0;

describe.runIf(canUnshare)("discovery through a DNS server", () => {
  test("nodes bootstrap a cluster from DNS SRV records, and a later node joins through them", async ({ skip }) => {
    const dns = await DnsServer.start("127.53.0.1");
    if (dns === null) return skip("the port of name servers is taken");
    onTestFinished(() => dns.close());
    const flags = ["-disco-mode", "dns-srv", "-disco-config", '{"name":"quolite","service":"raft"}'];
    const cluster = await idleCluster(
      ["node", "bun", "bun", "deno"],
      [...flags, "-bootstrap-expect", "3"],
      asking(dns),
    );
    const [first, second, third, fourth] = cluster.nodes;
    if (first === undefined || second === undefined || third === undefined || fourth === undefined) throw new Error();
    dns.hosts.set("host.quolite.test", ["127.0.0.1"]);
    const list = (...nodes: readonly (typeof first)[]): void => {
      const records = nodes.map(({ ports }) => ({ port: ports.raft, target: "host.quolite.test" }));
      dns.services.set("_raft._tcp.quolite.test", records);
    };
    // The first nodes start before the records are there.
    const started = [first, second, third].map((node) => node.start());
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    list(first, second, third);
    await Promise.all(started);
    await expectMembers(first, ["n1", "n2", "n3"]);
    const { text } = await ask(first, "/status?key=disco");
    expect(JSON.parse(text)).toMatchObject({
      mode: "dns-srv",
      name: "quolite",
      service: "raft",
      "dns_name:": "_raft._tcp.quolite.",
      last_addresses: [first, second, third].map(({ ports }) => `127.0.0.1:${ports.raft}`).sort(),
    });
    await write(first, "CREATE TABLE foo(id INTEGER PRIMARY KEY)");

    // Without the DNS records the cluster keeps working, and a restarted node rejoins.
    dns.services.clear();
    await second.stop();
    await second.start();
    await write(second, "INSERT INTO foo VALUES(1)");

    list(third, fourth);
    await fourth.start();
    await expectMembers(fourth, ["n1", "n2", "n3", "n4"]);
    await eventually(async () => expect(await numberOf(fourth, "SELECT count(*) FROM foo", "?level=none")).toBe(1));
  });
});

variant("RQLITE_DISCO_DNS_HOSTS replaces the DNS lookup for discovery", async () => {
  const cluster = await idleCluster(threeNodes, ["-disco-mode", "dns", "-bootstrap-expect", "3"]);
  vi.stubEnv("RQLITE_DISCO_DNS_HOSTS", cluster.nodes.map(({ ports }) => `localhost:${ports.raft}`).join());
  await Promise.all(cluster.nodes.map((node) => node.start()));
  const [first] = cluster.nodes;
  if (first === undefined) throw new Error("there are three nodes");
  await expectMembers(first, ["n1", "n2", "n3"]);
});
