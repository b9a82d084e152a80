import { execFileSync, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { parseClusterKeys } from "../../../src/core/auth/key-derivation.ts";
import { authorityCertificates } from "../../../src/core/server/tls/mod.ts";
import { open } from "../../../src/runtime/node/library.ts";
import { type Answer, ask, eventually, idleCluster, later, refusedStart } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { freePort } from "../../support/free-port.ts";
import { workspace } from "../../support/node-fixture.ts";
import { longRaftTimeouts } from "../../support/raft-timeouts.ts";
import { commandFor, runtimeNames } from "../../support/server-process.ts";

function newKey() {
  const text = `qlk_${randomBytes(32).toString("hex")}`;
  const parsed = parseClusterKeys(text);
  if (!parsed.ok) throw new Error(parsed.error);
  return { text, ...parsed.value[0] };
}
type Key = ReturnType<typeof newKey>;
const [oldKey, nextKey] = [newKey(), newKey()];
const anySecret = /ql[kan]_[0-9a-f]{8}/;

/** Writes a node's file of keys, and returns the flag for it. */
function giveKeys({ dir }: MemberProcess, ...keys: readonly Pick<Key, "text">[]): string {
  writeFileSync(`${dir}.new`, keys.map(({ text }) => `${text}\n`).join(""));
  renameSync(`${dir}.new`, `${dir}.key`);
  return `-cluster-key=${dir}.key`;
}

const logs = (node: MemberProcess, text: string | RegExp): Promise<void> =>
  eventually(() => expect(node.server.output).toMatch(text), 20_000);

/** Changes the keys of one node after another. */
async function changeKeys(nodes: readonly MemberProcess[], ...keys: readonly Key[]): Promise<void> {
  for (const node of nodes) {
    giveKeys(node, ...keys);
    await logs(node, `using cluster key ${keys.map(({ fingerprint }) => fingerprint).join(", also accepting ")}\n`);
  }
}

const asAdmin = (node: MemberProcess, key: Key, path: string, body?: unknown): Promise<Answer> =>
  send(node, key.adminSecret, path, body);

function send(node: MemberProcess, secret: string, path: string, body?: unknown): Promise<Answer> {
  const headers = { authorization: `Bearer ${secret}`, "content-type": "application/json" };
  return ask(node, path, { headers, ...(body !== undefined && { method: "POST", body: JSON.stringify(body) }) });
}

test.each(runtimeNames)(
  "the cluster key rotates under load with a leader on %s, and a node with only the old key is disconnected",
  async (runtime) => {
    const cluster = await idleCluster(
      [runtime, ...runtimeNames.filter((other) => other !== runtime)],
      longRaftTimeouts,
    );
    const [leader, stale] = [cluster.node(1), cluster.node(4)];
    const voters = cluster.nodes.slice(0, 3);
    await leader.start([giveKeys(leader, oldKey)]);
    for (const node of cluster.nodes.slice(1))
      await node.start([giveKeys(node, oldKey), "-join", leader.raftAddress, `-raft-non-voter=${node === stale}`]);
    await asAdmin(stale, oldKey, "/db/execute", ["CREATE TABLE foo(id INTEGER PRIMARY KEY)"]);
    const token = JSON.parse((await asAdmin(leader, oldKey, "/tokens/app", { perms: ["execute"] })).text).secret;
    const load = { key: oldKey, isOn: true, answers: [] as string[] };
    const writers = voters.map(async (node) => {
      for (; load.isOn; await later(5))
        for (const secret of [load.key.adminSecret, token])
          load.answers.push((await send(node, secret, "/db/execute", ["INSERT INTO foo VALUES(NULL)"])).text);
    });
    const keyStatus = async (node: MemberProcess): Promise<object> =>
      JSON.parse((await asAdmin(node, load.key, "/status")).text).cluster_key;
    await changeKeys(voters, oldKey, nextKey);
    load.key = nextKey;
    await changeKeys(voters.slice(1), nextKey, oldKey);
    const rotating = { fingerprint: nextKey.fingerprint, also_accepted: [oldKey.fingerprint] };
    expect(await keyStatus(cluster.node(2))).toEqual({ ...rotating, tokens_to_reseal: 1 });
    await changeKeys([leader], nextKey, oldKey);
    await logs(leader, new RegExp(`using cluster key ${nextKey.fingerprint}.*all tokens are sealed`, "s"));
    expect(await keyStatus(leader)).toEqual({ ...rotating, tokens_to_reseal: 0 });
    await changeKeys(voters, nextKey);
    await logs(leader, `${stale.raftAddress} closed: its cluster key is no longer accepted`);
    await later(3_000);
    load.isOn = false;
    await Promise.all(writers);
    expect(load.answers.filter((text) => !text.includes('"rows_affected":1'))).toEqual([]);
    for (const { raftAddress } of voters)
      expect(cluster.output).not.toContain(`${raftAddress} closed: its cluster key`);

    const count = async (node: MemberProcess, key: Key): Promise<number> =>
      JSON.parse((await asAdmin(node, key, "/db/query?level=none", ["SELECT count(*) FROM foo"])).text).results[0]
        .values[0][0];
    expect(await count(leader, nextKey)).toBe(load.answers.length);
    expect(await count(stale, oldKey)).toBeLessThan(load.answers.length);
    await eventually(async () =>
      expect(JSON.parse((await asAdmin(stale, oldKey, "/status")).text).mux.num_conn_inbound).toBe(0),
    );
    await changeKeys([stale], nextKey);
    await eventually(async () => expect(await count(stale, nextKey)).toBe(load.answers.length), 20_000);
    expect(cluster.output).not.toMatch(anySecret);
    expect((await asAdmin(leader, oldKey, "/status")).status).toBe(401);
  },
);

test.each(runtimeNames)(
  "a node on %s rejects a peer with a different cluster key or none, and both log the reason",
  async (runtime) => {
    const cluster = await idleCluster([runtime, runtime]);
    const [member, stranger] = [cluster.node(1), cluster.node(2)];
    await member.start([giveKeys(member, oldKey)]);
    const joining = ["-join", member.raftAddress, "-join-attempts=1"];
    const reason = "may have a different cluster key, or none; this node has";
    const { code, output } = await refusedStart(stranger, [giveKeys(stranger, nextKey), ...joining]);
    expect([code, output]).toEqual([1, expect.stringContaining(`${reason} ${nextKey.fingerprint}`)]);
    await logs(member, `${reason} ${oldKey.fingerprint}`);
    // This one trusts the member, so it is the member that has to refuse.
    expect((await refusedStart(stranger, [giveKeys(stranger, nextKey, oldKey), ...joining])).code).toBe(1);
    await logs(member, /refused: .*certificate/);
    stranger.wipe();
    expect(await refusedStart(stranger, joining)).toEqual({ code: 1, output: expect.stringContaining("-cluster-key") });

    giveKeys(member, { text: oldKey.text.slice(0, -1) });
    await logs(member, /so the previous one remains in use: .* key 1 is malformed/);
    const { text: status } = await asAdmin(member, oldKey, "/status");
    expect(JSON.parse(status)).toMatchObject({
      http: { auth: "enabled" },
      mux: { tls: "enabled" },
      store: { nodes: [{ id: "n1" }] },
    });
    expect(status + (await asAdmin(member, oldKey, "/debug/vars")).text + member.server.output).not.toMatch(anySecret);
  },
);

test.each(runtimeNames.flatMap((runtime) => [0, 1].map((threads) => [runtime, threads] as const)))(
  "-http-cert auto issues a new certificate when the cluster key rotates, on %s with %i HTTP threads",
  async (runtime, threads) => {
    const node = (await idleCluster([runtime])).node(1);
    await node.launch([giveKeys(node, oldKey), "-http-cert=auto", `-http-threads=${threads}`]);
    const ca = `${node.dir}.pem`;
    const curl = (): number | null =>
      spawnSync("curl", ["-f", "--cacert", ca, `https://${node.httpAddress}/readyz`]).status;
    writeFileSync(ca, await authorityCertificates([oldKey], "https"));
    await eventually(() => expect(curl()).toBe(0), 20_000);
    writeFileSync(ca, await authorityCertificates([nextKey], "https"));
    expect(curl()).toBe(60);
    await changeKeys([node], nextKey, oldKey);
    await eventually(() => expect(curl()).toBe(0), 20_000);
  },
);

test("-node-cert takes precedence over the cluster key for TLS between nodes", async () => {
  const pem = join(workspace(), "node.pem");
  const request = "req -x509 -newkey rsa:2048 -nodes -subj /CN=ours -addext subjectAltName=DNS:localhost";
  execFileSync("openssl", [...request.split(" "), "-keyout", `${pem}.key`, "-out", pem], { stdio: "ignore" });
  const cluster = await idleCluster(
    ["bun", "node"],
    ["-node-cert", pem, "-node-key", `${pem}.key`, "-node-ca-cert", pem],
  );
  const [first, second] = [cluster.node(1), cluster.node(2)];
  await first.start([giveKeys(first, oldKey)]);
  await second.start([giveKeys(second, oldKey), "-join", first.raftAddress]);
  expect(String(spawnSync("openssl", ["s_client", "-connect", first.raftAddress]).stdout)).toMatch(
    /issuer=CN ?= ?ours/,
  );
});

function quolite(
  args: readonly string[],
  variable?: string,
): { status: number | null; stdout: string; stderr: string } {
  const [program = "", ...rest] = commandFor("bun", "src/runtime/bun/main.ts");
  const env = { ...process.env, QUOLITE_CLUSTER_KEY: variable };
  return spawnSync(program, [...rest, ...args], { env, cwd: workspace(), encoding: "utf8", timeout: 60_000 });
}

test("quolite key generates a cluster key, and prints the admin token and CA certificates of existing keys", () => {
  const { stdout: key } = quolite(["key"]);
  expect(key).toMatch(/^qlk_[0-9a-f]{64}\n$/);
  expect(quolite(["key"]).stdout).not.toBe(key);
  expect(quolite(["key", "-admin"], `${oldKey.text},${key}`).stdout).toBe(`${oldKey.adminSecret}\n`);
  expect(quolite(["key", "-ca"], `${oldKey.text},${key}`).stdout.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
});

test.each([
  ["found a cluster key", ["-cluster-key", oldKey.text], undefined],
  ["found a cluster key", ["key", "-admin", oldKey.text], undefined],
  ["QUOLITE_CLUSTER_KEY: found no key", [], ""],
  ["QUOLITE_CLUSTER_KEY: key 1 is malformed", [], oldKey.text.slice(0, 40)],
  ["open missing: no such file", ["-cluster-key=missing"], oldKey.text],
  ["write quolite key > FILE", ["key", "cluster.key"], undefined],
  ["expected the file of the cluster key", ["key", "-ca"], undefined],
  ["-http-cert auto needs -cluster-key", ["-http-cert=auto", "-raft-addr=localhost:0"], undefined],
])("an invalid use of the cluster key fails without printing a secret: %s", (message, args, variable) => {
  const { status, stdout, stderr } = quolite(args, variable);
  expect([status, stderr]).toEqual([1, expect.stringContaining(message)]);
  expect(stdout + stderr).not.toMatch(anySecret);
});

test("quolite repair authenticates with the cluster key", async () => {
  const cluster = await idleCluster(["bun", "bun"]);
  const [leader, damaged] = [cluster.node(1), cluster.node(2)];
  await leader.start([giveKeys(leader, oldKey)]);
  const flags = [giveKeys(damaged, oldKey), "-join", leader.raftAddress];
  await damaged.start([...flags, "-raft-non-voter"]);
  await damaged.stop();
  expect(quolite(["repair", ...flags, "-node-id=n2", damaged.dir]).stderr).toContain("n2 has left its cluster");
});

test("an embedded node joins with the cluster key from its options or the environment, and needs no token", async () => {
  const leader = (await idleCluster(["bun"])).node(1);
  await leader.start([giveKeys(leader, oldKey)]);
  const options = {
    dir: workspace(),
    raftAddr: `localhost:${await freePort()}`,
    join: leader.raftAddress,
    raftNonVoter: true,
  };
  await expect(open({ ...options, clusterKey: oldKey.text })).rejects.toThrow(/^expected the path of a file/);
  const first = await open({ ...options, clusterKey: `${leader.dir}.key` });
  await first.execute("CREATE TABLE foo(id INTEGER PRIMARY KEY)").finally(() => first.close());
  vi.stubEnv("QUOLITE_CLUSTER_KEY", oldKey.text);
  const second = await open(options).finally(() => vi.unstubAllEnvs());
  await second.execute("INSERT INTO foo VALUES(7)").finally(() => second.close());
  expect((await asAdmin(leader, oldKey, "/db/query", ["SELECT id FROM foo"])).text).toContain("[[7]]");
});
