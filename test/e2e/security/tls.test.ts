import { copyFileSync, mkdtempSync, readFileSync, rmSync, utimesSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { describe, expect, onTestFinished, test } from "vitest";
import {
  ask,
  eventually,
  expectMembers,
  expectSame,
  numberOf,
  refusedStart,
  startCluster,
  write,
} from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { runtimesFor } from "../../support/tier.ts";
import { variant } from "../../support/variants.ts";

const fixtures = join(import.meta.dirname, "../../fixtures/tls");
const pem = (name: string): string => join(fixtures, `${name}.pem`);
const table = "CREATE TABLE foo(id INTEGER NOT NULL PRIMARY KEY, name TEXT)";
const insert = "INSERT INTO foo(name) VALUES('fiona')";
const attempts = ["-join-attempts", "1"];

/** Returns the flags for a node with the named certificate. */
const shows = (name: string): readonly string[] => ["-node-cert", pem(name), "-node-key", pem(`${name}-key`)];
const trusts = (name = "authority"): readonly string[] => ["-node-ca-cert", pem(name)];
const mutual = [...trusts(), "-node-verify-client"];

/** Returns the common name of the certificate at a node's peer port. */
function shownBy({ ports }: MemberProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    const [cert, key] = [pem("node"), pem("node-key")];
    const files = { rejectUnauthorized: false, cert: readFileSync(cert), key: readFileSync(key) };
    const socket = connect({ host: "127.0.0.1", port: ports.raft, ...files }, () => {
      resolve(String(socket.getPeerCertificate().subject.CN));
      socket.destroy();
    });
    socket.on("error", reject);
  });
}

describe.each(runtimesFor("deno"))("TLS between nodes on %s", (runtime) => {
  test("mutual TLS between nodes verifies both sides, and reloads a renewed certificate without a restart", async () => {
    const dir = mkdtempSync(join(tmpdir(), "quolite-tls-"));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const [cert, key] = [join(dir, "cert.pem"), join(dir, "key.pem")];
    const install = (name: string): void => {
      copyFileSync(pem(name), cert);
      copyFileSync(pem(`${name}-key`), key);
    };
    install("node");
    const own = ["-node-cert", cert, "-node-key", key];
    const cluster = await startCluster([runtime, runtime], [...own, ...mutual, ...longRaftTimeouts]);
    const first = cluster.node(1);
    await write(first, table, insert);
    await expectSame(cluster, ["n1", "n2"]);
    expect(JSON.parse((await ask(first, "/status?key=mux")).text).tls).toBe("enabled");

    // The new node's certificate comes from another authority, so the others refuse it.
    const stranger = await cluster.add(runtime);
    const join1 = ["-join", first.raftAddress, ...attempts];
    const outsider = await refusedStart(stranger, [...shows("stranger"), ...join1]);
    expect([outsider.code, outsider.output]).toEqual([1, expect.stringMatching(/failed to join via node at /)]);
    // The new node trusts another authority, so it refuses the others.
    const wary = await refusedStart(stranger, [...trusts("other-authority"), ...join1]);
    expect([wary.code, wary.output]).toEqual([1, expect.stringMatching(/certificate signed by unknown authority/)]);
    await expectMembers(first, ["n1", "n2"]);

    // New connections use the renewed certificate without a restart.
    expect(await shownBy(first)).toBe("node-1");
    install("renewed");
    // File timestamps may have a resolution of only one or two seconds.
    const changed = new Date(Date.now() + 3_000);
    for (const path of [cert, key]) utimesSync(path, changed, changed);
    await eventually(async () => {
      for (const node of cluster.up) expect(await shownBy(node)).toBe("node-2");
    });
    await write(cluster.node(2), insert);
    await cluster.node(2).stop();
    await cluster.node(2).start();
    await expectSame(cluster, ["n1", "n2"]);
    expect(await numberOf(first, "SELECT count(*) FROM foo", "?level=strong")).toBe(2);
  });
});

describe("TLS between nodes", () => {
  variant(
    "a node verifies a peer's certificate against the dialled host, or against -node-verify-server-name",
    async () => {
      const cluster = await startCluster(["node", "bun"], [...shows("node"), ...trusts(), ...longRaftTimeouts]);
      const first = cluster.node(1);
      await write(first, table);
      const third = await cluster.add("bun");
      const join1 = ["-join", first.raftAddress, ...attempts];
      const wrong = await refusedStart(third, ["-node-verify-server-name", "other.test", ...join1]);
      expect([wrong.code, wrong.output]).toEqual([
        1,
        expect.stringMatching(/tls: failed to verify certificate: x509: /),
      ]);
      await third.start(["-node-verify-server-name", "node.test", ...join1]);
      await expectSame(cluster, ["n1", "n2", "n3"]);
    },
  );

  variant("a peer certificate that lacks the host name is rejected unless -node-no-verify is set", async () => {
    const cluster = await startCluster(["bun"], [...shows("unnamed"), ...trusts()]);
    const first = cluster.node(1);
    await write(first, table);
    const second = await cluster.add("bun");
    const join1 = ["-join", first.raftAddress, ...attempts];
    const { code, output } = await refusedStart(second, join1);
    expect([code, output]).toEqual([1, expect.stringMatching(/x509: certificate .*(?:name|SAN)/i)]);
    const careless = await startCluster(["node", "bun"], [...shows("unnamed"), "-node-no-verify", ...longRaftTimeouts]);
    await write(await careless.leader(), table);
    await expectSame(careless, ["n1", "n2"]);
  });

  variant("a connecting peer's certificate must have the common name in -node-verify-common-name", async () => {
    const flags = [...shows("node"), ...mutual, "-node-verify-common-name", "node-1", ...longRaftTimeouts];
    const cluster = await startCluster(["node", "bun"], flags);
    const first = cluster.node(1);
    await write(first, table);
    const third = await cluster.add("bun");
    const join1 = ["-join", first.raftAddress, ...attempts];
    const { code, output } = await refusedStart(third, [...shows("renewed"), ...join1]);
    expect([code, output]).toEqual([1, expect.stringMatching(/failed to join via node at /)]);
    await eventually(() =>
      expect(first.server.output).toContain('client did not provide any valid certificate that matches CN "node-1"'),
    );
    await third.start(join1);
    await expectSame(cluster, ["n1", "n2", "n3"]);
  });

  test("a join between a plaintext node and a TLS node fails, and both clusters keep working", async () => {
    const secured = await startCluster(["node"], [...shows("node"), ...mutual]);
    const plain = await startCluster(["bun"]);
    const [safe, open] = [secured.node(1), plain.node(1)];
    const joiner = await plain.add("bun");
    const toSafe = await refusedStart(joiner, ["-join", safe.raftAddress, ...attempts]);
    expect([toSafe.code, toSafe.output]).toEqual([1, expect.stringMatching(/failed to join via node at .*: /)]);
    const toOpen = await refusedStart(joiner, ["-join", open.raftAddress, ...shows("node"), ...trusts(), ...attempts]);
    expect([toOpen.code, toOpen.output]).toEqual([1, expect.stringMatching(/failed to join via node at .*: /)]);
    await write(safe, table);
    await write(open, table);
  });

  test("a node exits with the reason if its peer TLS files are missing or contain no certificate", async () => {
    const cluster = await startCluster([]);
    const node = await cluster.add("bun");
    const missing = await refusedStart(node, ["-node-cert", "nowhere.pem", "-node-key", pem("node-key")]);
    expect([missing.code, missing.output]).toEqual([
      1,
      expect.stringContaining("cannot create cert monitor: open nowhere.pem: no such file or directory"),
    ]);
    const empty = await refusedStart(node, [...shows("node"), "-node-ca-cert", pem("node-key")]);
    expect([empty.code, empty.output]).toEqual([
      1,
      expect.stringContaining("failed to load CA certificate(s) for verification in "),
    ]);
  });
});
