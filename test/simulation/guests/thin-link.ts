/** An episode in which a guest's link is so thin that each transfer outlasts the timeouts on its way. */
import { present } from "../../../src/core/base/mod.ts";
import type { Rng } from "../../support/rng.ts";
import { check } from "../edge/edge-checks.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { textOf } from "../sql/cluster.ts";
import type { Fleet } from "./fleet.ts";

const property = "a link on which bytes move makes progress";
/** Longer than either end tolerates silence. */
const transferMs = 70_000;

type Transfer = (fleet: Fleet, guest: SimulatedNode, bytes: number) => Promise<void>;

const lengthSql = "SELECT length(a) FROM blobs";
const awaitLength = (fleet: Fleet, guest: SimulatedNode, bytes: number): Promise<void> =>
  fleet.until(property, async () =>
    textOf(await fleet.send(guest, "/db/query?level=none", [lengthSql])).includes(`[${bytes}]`),
  );

export const transfers = {
  async entry(fleet, guest, bytes) {
    await fleet.fetch(fleet.leader, "/db/execute", [`INSERT INTO blobs VALUES (randomblob(${bytes}))`]);
    await awaitLength(fleet, guest, bytes);
  },
  async write(fleet, guest, bytes) {
    await fleet.fetch(guest, "/db/execute", [["INSERT INTO sales SELECT 0 WHERE length(?) = 0", "x".repeat(bytes)]]);
  },
  async answer(fleet, guest, bytes) {
    const text = await fleet.value(guest, `SELECT hex(zeroblob(${bytes / 2}))`, "weak");
    check(`${text}`.length === bytes, property, "the answer is incomplete");
  },
} satisfies Record<string, Transfer>;

/** Runs `work` while both directions of the far guest's link have this rate, and checks that its connection lasts. */
export async function onThinLink(fleet: Fleet, bytesPerMs: number, work: () => Promise<void>): Promise<void> {
  const { up, down } = present(fleet.network.sites.get("far"), "the far guest has a slow link");
  const usual = up.shape;
  const lossesBefore = fleet.farLosses;
  for (const line of [up, down]) line.shape = { ...usual, bytesPerMs };
  await work();
  check(fleet.farLosses === lossesBefore, property, `the guest has lost its connection at ${bytesPerMs} bytes/ms`);
  for (const line of [up, down]) line.shape = usual;
}

export async function playThinLink(fleet: Fleet, rng: Rng): Promise<void> {
  const bytesPerMs = rng.pick([0.125, 0.5, 2.5]);
  const transfer: Transfer = rng.pick([transfers.entry, transfers.write, transfers.answer]);
  await fleet.fetch(fleet.leader, "/db/execute", ["CREATE TABLE blobs (a)"]);
  await onThinLink(fleet, bytesPerMs, () => transfer(fleet, fleet.far, bytesPerMs * transferMs));
  await fleet.fetch(fleet.leader, "/db/execute", ["DROP TABLE blobs"]);
}
