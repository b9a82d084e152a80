import * as fc from "fast-check";
import { expect, test } from "vitest";
import { outboundAddress } from "../../../../src/core/base/mod.ts";
import { decodeTunnelFrame, encodeTunnelFrame } from "../../../../src/core/peers/wire/mod.ts";
import { Loopback } from "./loopback.ts";
import { entries, meta, TestNode, timeoutNow, watched, withTimeout } from "./network-harness.ts";

function deviceOf(harness: Loopback, hub: TestNode, dataDirId: string, clusterId: string | null = "cluster") {
  const device = new TestNode(harness, "device", { address: outboundAddress("device") });
  Object.assign(device, { dataDirId, clusterId });
  device.answers = { "node-meta": () => ({ type: "answered", value: meta, body: null }) };
  device.network.keepTunnels([hub]);
  return device;
}

async function connected() {
  const harness = new Loopback();
  const hub = new TestNode(harness, "hub");
  await hub.network.listen();
  const device = deviceOf(harness, hub, "its-directory");
  for (const { network } of [hub, device]) network.setMembers([hub, device]);
  await harness.run(100);
  hub.network.send(timeoutNow(hub, device), null);
  await harness.run(100);
  return { harness, hub, device };
}

test("Raft messages in both directions and the voter's calls share the one connection that the replica has dialled", async () => {
  const { harness, hub, device } = await connected();
  device.network.send(timeoutNow(device, hub), null);
  const call = watched(hub.network.call(device.address, "node-meta", {}, withTimeout));
  await harness.run(100);
  expect([device.messages.length, hub.messages.length, call.value?.type]).toEqual([1, 1, "answered"]);
  expect(harness.pairs.map(({ address }) => address)).toEqual([hub.address]);
});

test("a replica finds a voter at the address of its tunnel, although its configuration has an older one", async () => {
  const { harness, hub, device } = await connected();
  device.network.setMembers([{ id: hub.id, address: "former:4002" }, device]);
  device.network.send(timeoutNow(device, hub), null);
  await harness.run(100);
  expect([hub.messages.length, device.network.addressOf(hub.id)]).toEqual([1, hub.address]);
});

test("an entry that exceeds a tunnel's buffer arrives intact, and a later call overtakes it", async () => {
  const { harness, hub, device } = await connected();
  void hub.network.call(device.address, "node-meta", {}, withTimeout);
  await harness.run(100);
  harness.pieceBytesMax = 5_000;
  harness.conduct.stalled = true;
  const bytes = Uint8Array.from({ length: 1_000_000 }, (_, at) => at % 251);
  hub.network.send(...entries(hub, device, 1, bytes));
  let messagesAtCall = 0;
  device.answers.clock = () => {
    messagesAtCall = device.messages.length;
    return { type: "answered", value: { nowMs: 1 }, body: null };
  };
  void hub.network.call(device.address, "clock", {}, withTimeout);
  await harness.run(100);
  expect(harness.pairs[0]?.acceptor.unsentBytes).toBeLessThan(100_000);
  harness.conduct.stalled = false;
  await harness.run(100);
  expect(messagesAtCall).toBe(1);
  expect(Buffer.from(bytes).equals(device.batches[1]?.bytes ?? Buffer.alloc(0))).toBe(true);
});

test("a replica replaces a tunnel that a NAT has forgotten within 35 s, and the voter uses the new one", async () => {
  const { harness, hub, device } = await connected();
  for (const { dialler, acceptor } of harness.pairs) {
    dialler.events = null;
    acceptor.events = null;
  }
  await harness.run(35_000);
  hub.network.send(timeoutNow(hub, device, 2), null);
  await harness.run(100);
  expect(device.messages.map(({ term }) => term)).toEqual([1, 2]);
  expect(harness.pairs).toHaveLength(1);
});

test("a replica that calls a voter notices a dead tunnel within 13 s", async () => {
  const { harness, hub, device } = await connected();
  harness.conduct.silent = true;
  void device.network.call(hub.address, "node-meta", {}, withTimeout);
  await harness.run(13_000);
  expect(device.log).toEqual(["no connection to node hub at hub:4002: no sign of life"]);
});

test("a replica loses its tunnel when it is removed, and not at other changes of the members", async () => {
  const { harness, hub, device } = await connected();
  hub.network.setMembers([hub, device]);
  await harness.run(100);
  expect(device.log).toEqual([]);
  hub.network.setMembers([hub]);
  await harness.run(100);
  expect(device.log.join()).toContain("no connection to node hub");
});

test("clones displace each other ever more rarely and say why, and the one that is left gets the tunnel", async () => {
  const { harness, hub, device } = await connected();
  const clone = deviceOf(harness, hub, "its-directory");
  await harness.run(3_600_000);
  expect(hub.network.stats.accepted).toBeLessThan(45);
  for (const { log } of [device, clone]) expect(log.join()).toContain("a copy of this data directory");
  clone.network.close();
  await harness.run(121_000);
  expect(hub.network.tunnelFrom(device.address)).toBeDefined();
});

test("a replica on a link that keeps breaking is back within 4 s each time", async () => {
  const { harness, hub, device } = await connected();
  for (let outage = 0; outage < 20; outage++) {
    harness.pairs[0]?.cut();
    await harness.run(4_100);
    expect(hub.network.tunnelFrom(device.address)).toBeDefined();
  }
});

test.each([
  ["tls: failed to verify certificate: x509: certificate signed by unknown authority", 9],
  ["remote error: tls: bad certificate", 9],
  // This is how a proxy answers while the voter is down.
  ["EOF", 153],
])("a replica whose dials end with %j makes %i in ten minutes", async (reason, expected) => {
  const { harness, hub } = await connected();
  let dials = 0;
  harness.listen(hub.address, () => {
    dials++;
    harness.timers.soon(() => harness.pairs[0]?.cut(reason));
    return { received: () => {}, drained: () => {}, closed: () => {} };
  });
  harness.pairs[0]?.cut();
  await harness.run(600_000);
  expect(dials).toBe(expected);
});

test("an idle tunnel stays open with three pings a minute", async () => {
  const { harness, device } = await connected();
  const [pair] = harness.pairs;
  const { framesSent } = device.network.stats;
  await harness.run(240_000);
  expect(harness.pairs[0]).toBe(pair);
  expect(device.network.stats.framesSent - framesSent).toBe(12);
});

test.each(["its-directory", undefined])(
  "a node that only claims a member's ID is sent nothing, and doesn't displace the member, whose data directory ID is %s",
  async (dataDirId) => {
    const { harness, hub, device } = await connected();
    hub.network.setMembers([{ id: device.id, address: device.address, dataDirId }]);
    const stranger = deviceOf(harness, hub, "another-directory", null);
    const ask = async () => {
      await harness.run(100);
      hub.network.send(timeoutNow(hub, device), null);
      const call = watched(hub.network.call(device.address, "node-meta", {}, withTimeout));
      await harness.run(100);
      return call.value?.type;
    };
    expect(await ask()).toBe("answered");
    device.network.close();
    expect(await ask()).toBe("unsent");
    expect(stranger.network.stats.accepted).toBe(0);
  },
);

test("the head of a tunnel frame is either refused or is exactly what the decoded frame encodes to", async () => {
  const almostValid = fc.tuple(fc.constantFrom("open", "data", "close", "ping", "pong", "other"), fc.integer());
  await fc.assert(
    fc.property(fc.oneof(almostValid, fc.anything()), (head) => {
      const decoded = decodeTunnelFrame(head);
      if (decoded.ok) expect(encodeTunnelFrame(decoded.value)).toEqual(head);
    }),
  );
});
