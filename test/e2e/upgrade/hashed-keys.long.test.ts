/** Release 0.7.0 files the receipt of an automatic key under the key's first digits, which every reader of the log can see. */
import { randomBytes } from "node:crypto";
import { expect, test } from "vitest";
import { formatSlot, ticketRequestKey } from "../../../src/core/base/protocol/mod.ts";
import { ask, eventually, handOver, idleCluster, numberOf, write } from "../../support/cluster-fixture.ts";
import type { MemberProcess } from "../../support/cluster-process.ts";
import { releaseCheckout } from "../../support/release-checkout.ts";

const startTimeoutMs = 120_000;
const checkoutFor = releaseCheckout("0.7.0");
const bump = "UPDATE counter SET n = n + 1 RETURNING n";

type Key = readonly [key: string, seq: number];

const newSlot = (start = ""): string => formatSlot(start + randomBytes(12).toString("hex"));

async function send(node: MemberProcess, once: Key, sql: string): Promise<string> {
  const body = JSON.stringify({ once, request: [sql] });
  const headers = { "content-type": "application/json" };
  return (await ask(node, "/db/execute", { method: "POST", body, headers })).text;
}

async function keyIn(node: MemberProcess, slot: string): Promise<Key> {
  const { ticket, seq } = JSON.parse(await send(node, [ticketRequestKey, Number.MAX_SAFE_INTEGER], "INSERT"));
  return [slot + ticket, seq];
}

/** Returns whether a client can still write after somebody has used the first digits of its slot with a high number. */
async function survivesForgery(node: MemberProcess, slot: string): Promise<boolean> {
  const sql = "INSERT INTO scratch VALUES(1)";
  await send(node, await keyIn(node, slot), sql);
  const [key, seq] = await keyIn(node, newSlot(slot.slice("quolite-at-".length).slice(0, 16)));
  await send(node, [key, seq + 86_400_000_000], sql);
  return (await send(node, await keyIn(node, slot), sql)).includes("rows_affected");
}

test("writes with automatic keys run once through an upgrade from 0.7.0, after which their IDs are of no use", async (context) => {
  const cluster = await idleCluster(["node", "node", "node"]);
  const first = cluster.node(1);
  const second = cluster.node(2);
  const third = cluster.node(3);
  const current = first.checkout;
  const upgrade = async (node: MemberProcess): Promise<void> => {
    await node.stop();
    node.checkout = current;
    await node.start([], startTimeoutMs);
  };
  for (const node of [first, second, third]) {
    node.checkout = await checkoutFor(context);
    await node.start(node === first ? [] : ["-join", first.raftAddress], startTimeoutMs);
  }
  await write(first, "CREATE TABLE counter AS SELECT 0 AS n", "CREATE TABLE scratch(a)");

  const answers = new Map<Key, string>();
  const steadySlot = newSlot();
  const steadyKeys: Key[] = [];
  /** Repeats all earlier writes, and adds one in a new slot and one in a slot that stays in use. */
  const writeAt = async (node: MemberProcess): Promise<void> => {
    for (const [key, answer] of answers) {
      const isSuperseded = steadyKeys.slice(0, -1).includes(key);
      expect(await send(node, key, bump)).toContain(isSuperseded ? "expected a sequence number of at least" : answer);
    }
    const steadyKey = await keyIn(node, steadySlot);
    steadyKeys.push(steadyKey);
    for (const key of [steadyKey, await keyIn(node, newSlot())]) answers.set(key, await send(node, key, bump));
    expect(await numberOf(node, "SELECT n FROM counter", "?level=strong")).toBe(answers.size);
  };
  const writeUnder = async (leader: MemberProcess): Promise<void> => {
    await handOver(cluster, leader);
    await writeAt(leader);
  };

  await writeAt(first);
  expect(await survivesForgery(first, newSlot())).toBe(false);
  await upgrade(second);
  await upgrade(third);
  for (const leader of [second, first, third]) await writeUnder(leader);

  // The last member of 0.7.0 is away, and nobody knows yet that it won't come back as such.
  await first.stop();
  await upgrade(second);
  await writeUnder(second);
  await first.start([], startTimeoutMs);
  for (const leader of [first, third]) await writeUnder(leader);

  await upgrade(first);
  for (const leader of [first, second, third]) await writeUnder(leader);
  await eventually(async () => expect(await survivesForgery(third, newSlot())).toBe(true));
  await writeAt(third);

  // A leader that has never heard from one member goes on hashing.
  await first.stop();
  await upgrade(second);
  await writeUnder(second);
  expect(await survivesForgery(second, steadySlot)).toBe(true);
});
