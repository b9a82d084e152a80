import { expect, test } from "vitest";
import { createHasher, logIndex, term } from "../../../../src/core/base/mod.ts";
import { wireVersion } from "../../../../src/core/peers/wire/hello.ts";
import {
  abilities,
  encodeHello,
  FrameReader,
  FrameWriter,
  preamble,
  unpackHead,
} from "../../../../src/core/peers/wire/mod.ts";
import { Loopback } from "./loopback.ts";
import { nodesOf, type TestNode, timeoutNow } from "./network-harness.ts";

const hasher = await createHasher();

async function twoNodes(): Promise<{ harness: Loopback; caller: TestNode; called: TestNode }> {
  const harness = new Loopback();
  const [caller, called] = await nodesOf(harness, "a", "b");
  if (caller === undefined || called === undefined) throw new Error("two nodes");
  return { harness, caller, called };
}

/** Opens a link to `b` in the name of `from`, and returns the header of the reply. */
async function replyTo(harness: Loopback, from: TestNode, payload: readonly number[], clusterId = from.clusterId) {
  const writer = new FrameWriter(hasher);
  writer.write(encodeHello({ lane: "raft", clusterId, from, to: null }), Uint8Array.from(payload));
  const reader = new FrameReader(hasher, 10_000);
  const socket = harness.peers().dial(
    { host: "b", port: 4002, timeoutMs: 1000, tls: null },
    {
      opened: () => socket.send(new Uint8Array(Buffer.concat([preamble, ...writer.take()]))),
      received: (bytes) => reader.feed(bytes),
      drained: () => {},
      closed: () => {},
    },
  );
  await harness.run(5_000);
  return unpackHead(reader.next()?.head ?? new Uint8Array(0));
}

const welcome = { ok: true, value: [wireVersion, "welcome", "cluster", "b", "b:4002"] };
const refusal = {
  ok: true,
  value: [wireVersion, "refused", expect.stringContaining("upgrade all nodes to 0.8.0 first")],
};

test.each([
  ["0.5.0", [], abilities.slice(0, 11), refusal, []],
  ["0.7.0", [1], abilities.slice(0, abilities.indexOf("database-guests")), refusal, ["abilities"]],
  ["0.8.0", [1], abilities, welcome, ["abilities"]],
  ["0.9.0", [2, 0], abilities, welcome, []],
])(
  "a node decides by release whether to accept the link of a member of %s",
  async (_, payload, names, reply, calls) => {
    const { harness, caller } = await twoNodes();
    caller.answers.abilities = () => ({ type: "answered", value: { names }, body: null });
    expect(await replyTo(harness, caller, payload)).toEqual(reply);
    expect(caller.calls).toEqual(calls);
  },
);

test("a member of 0.8.0 that can't be called back is accepted", async () => {
  const { harness, caller } = await twoNodes();
  caller.answers.abilities = () => new Promise(() => {});
  expect(await replyTo(harness, caller, [1])).toEqual(welcome);
});

test("a node doesn't call back a stranger, who would learn the cluster's ID", async () => {
  const { harness, caller } = await twoNodes();
  for (const clusterId of [null, "another"]) await replyTo(harness, caller, [1], clusterId);
  expect(caller.network.stats.accepted).toBe(0);
});

test("a node of another cluster learns whether its caller stands for election", async () => {
  const { harness, caller, called } = await twoNodes();
  caller.clusterId = "another";
  const roles: string[] = [];
  called.network.watchClaims(({ role }) => roles.push(role));
  caller.network.dialMembers();
  await harness.run(5_000);
  const lastEntry = { lastLogIndex: logIndex(1), lastLogTerm: term(1) };
  caller.network.send({ ...timeoutNow(caller, called), type: "pre-vote", ...lastEntry }, null);
  await harness.run(500);
  expect(roles).toEqual(["other", "candidate"]);
});
