/** Which guests a hub refuses, and what its operator sees of the others. */
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { promisify } from "node:util";
import { expect, test } from "vitest";
import { bareGuest, guestSecret } from "../../support/bare-guest.ts";
import { ask, eventually, startCluster } from "../../support/cluster-fixture.ts";
import { adminToken } from "../../support/cluster-key.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { guestToken, idleGuest } from "../../support/guests.ts";
import { asAdmin, clusterKeyFlags } from "../../support/secured-cluster.ts";
import { commandFor } from "../../support/server-process.ts";

const metricsOf = async (node: MemberProcess): Promise<string> =>
  (await ask(node, "/metrics", { headers: { authorization: `Bearer ${adminToken}` } })).text;
const refusalOf = async (...given: Parameters<typeof bareGuest>) => (await bareGuest(...given)).ending?.reason;

async function shell(node: MemberProcess, ...lines: readonly string[]): Promise<string> {
  const [program = "", ...args] = commandFor("bun", "src/runtime/bun/main.ts");
  const env = { ...process.env, QUOLITE_TOKEN: adminToken };
  const ran = await promisify(execFile)(program, [...args, "sql", "-p", String(node.ports.http), ...lines], { env });
  return ran.stdout + ran.stderr;
}

test("any member lists the guests of all members, and a device that is switched off is remembered", async () => {
  const cluster = await startCluster(["bun"], clusterKeyFlags());
  const hub = cluster.node(1);
  const joining = ["-join", hub.raftAddress, "-raft-non-voter"];
  const replica = await cluster.add("bun", [...joining, "-http-threads", "2"]);
  await replica.start();
  expect(await metricsOf(hub)).not.toContain("guest");
  expect(await asAdmin(hub, "/status")).not.toHaveProperty("guests");
  expect(await shell(hub, ".mode box", ".guests")).toContain("No connected guest");

  const device = await idleGuest("bun", hub.url, await guestToken(hub, "till"));
  await device.start();
  const secret = await guestSecret(hub, "clone");
  const [first] = await Promise.all([bareGuest(replica, secret), bareGuest(replica, secret)]);
  await first.call("outbox-counts", { pending: 5, rejected: 2 }, { timeoutMs: 60_000 });
  const till = {
    name: expect.stringMatching(/^till#/),
    addr: "127.0.0.1",
    node: "n1",
    lag_entries: 0,
    lag_ms: 0,
    copying: false,
  };
  const clone = { token: "clone", version: "v9.9.9", node: "n2", index: 0, copying: true };
  const members = {
    n1: { guests_status: "ok", guests: [till] },
    n2: { guests_status: "ok", guests: [clone, clone] },
  };
  await eventually(async () => expect(await asAdmin(hub, "/nodes?guests")).toMatchObject(members));
  expect(await asAdmin(replica, "/nodes?guests&ver=2")).toMatchObject({ nodes: Object.values(members) });
  expect(JSON.stringify(await asAdmin(hub, "/nodes?nonvoters"))).not.toContain("guests");
  expect((await ask(device, "/nodes?guests")).text).not.toContain('"guests":[');
  expect(await shell(hub, ".mode box", ".guests")).toMatch(/clone#.*v9\.9\.9.*n2.*copying.*till#/s);
  expect(await shell(hub, ".mode csv", ".guests till")).toMatch(/^[^#]*till#\w+,till,127[^#]*$/);

  const metrics = await metricsOf(replica);
  expect(metrics).toContain("\nquolite_guests 2\n");
  expect(metrics.match(/^quolite_guest_lag_entries\{token="clone"\} [1-9]/gm)).toHaveLength(1);
  expect(metrics).toContain('\nquolite_guest_outbox_rejected{token="clone"} 2\n');
  const printed = [...metrics.matchAll(/^# HELP (quolite_guest\S+) (.*)$/gm)];
  const page = readFileSync(new URL("../../../docs/reference/metrics.md", import.meta.url), "utf8");
  expect(page.match(/^\| `quolite_guest.*$/gm)).toEqual(printed.map(([, name, help]) => `| \`${name}\` | ${help} |`));

  const errors = async () => (await metricsOf(hub)).match(/^quolite_http_requests_total.*outcome="error".*/gm);
  const errorsBefore = await errors();
  await Promise.all([device.kill(), replica.kill()]);
  await expect.poll(() => metricsOf(hub)).toContain("\nquolite_guests 0\n");
  expect(await metricsOf(hub)).not.toContain('lag_entries{token="till');
  await expect.poll(() => metricsOf(hub)).toContain('quolite_guest_last_seen_seconds{token="till"}');
  expect(await errors()).toEqual(errorsBefore);
  expect(await asAdmin(hub, "/nodes?guests&timeout=2s")).toMatchObject({
    n1: { guests: [] },
    n2: { guests_status: "unreachable", guests: null },
  });
  expect(await shell(hub, ".guests")).toContain("warning: node n2 is not included");
});

test("a hub tells a guest why it is refused, counts that, and logs it once without the secret", async () => {
  const hub = (await startCluster(["bun"], [...clusterKeyFlags(), "-http-conns-max", "16"])).node(1);
  await asAdmin(hub, "/databases/acme", {});
  const defaultOnly = { perms: ["replicate", "query"], db: "(default)", tables: { "*": ["read"] } };
  await expect(guestSecret(hub, "tenant", defaultOnly)).rejects.toThrow("can't be bound to it");
  const tenant = await guestSecret(hub, "tenant", { perms: ["all"], db: "acme" });
  const reader = await guestSecret(hub, "reader", { perms: ["query", "backup"] });
  const till = await guestSecret(hub, "till");
  const kiosk = await guestSecret(hub, "kiosk");
  expect(await refusalOf(hub, tenant)).toContain("needs the permission replicate itself");
  for (let tries = 0; tries < 3; tries++)
    expect(await refusalOf(hub, reader)).toContain("lacks the permission replicate");
  expect(await refusalOf(hub, adminToken)).toContain("a secret from POST /tokens");
  expect(await refusalOf(hub, till, { abilities: [] })).toContain("v9.9.9 is too old");
  for (let devices = 0; devices < 4; devices++) {
    expect(await refusalOf(hub, till)).toBeUndefined();
    expect(await refusalOf(hub, kiosk)).toBeUndefined();
  }
  expect(await refusalOf(hub, till)).toContain("4 devices already use the token till");
  expect(await refusalOf(hub, await guestSecret(hub, "ninth"))).toContain("its maximum of 8 guests");
  expect((await asAdmin(hub, "/status")).guests).toEqual({ connected: 8, max: 8, refusals: 8 });
  expect(await metricsOf(hub)).toContain("\nquolite_guest_refusals_total 8\n");
  await expect.poll(() => hub.server.output).toContain("refused a guest from=127.0.0.1 token=ninth");
  expect(hub.server.output.match(/token=reader/g)).toHaveLength(1);
  for (const secret of [tenant, reader, till, adminToken]) expect(hub.server.output).not.toContain(secret);

  await asAdmin(hub, "/tokens/kiosk", {}, "DELETE");
  await expect.poll(() => metricsOf(hub)).toContain("\nquolite_guests 4\n");
  let lifetimeSeconds = 1;
  // On a busy machine, a token may expire before its guest has connected.
  const brief = await eventually(async () => {
    lifetimeSeconds++;
    const secret = await guestSecret(hub, `brief-${lifetimeSeconds}`, { expires: `${lifetimeSeconds}s` });
    const connection = await bareGuest(hub, secret);
    expect(connection.ending).toBeNull();
    return { secret, connection };
  });
  await expect.poll(() => brief.connection.ending).not.toBeNull();
  await expect.poll(() => hub.server.output).toContain("disconnected: the token has expired");
  expect(await refusalOf(hub, brief.secret)).toContain("the token has expired");
});

test("a hub without a cluster key refuses every guest", async () => {
  const hub = (await startCluster(["bun"])).node(1);
  expect(await refusalOf(hub, `qlt_${"0".repeat(32)}`)).toContain("needs -cluster-key");
});
