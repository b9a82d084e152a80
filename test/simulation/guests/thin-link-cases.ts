/** A program that plays fixed transfers on a thin link, and prints the verdicts. Like the simulator, it must be bundled. */
import assert from "node:assert/strict";
import { type Cases, judge } from "../../e2e/runtimes/verdicts.ts";
import { check } from "../edge/edge-checks.ts";
import type { SimulatedNode } from "../harness/simulated-node.ts";
import { Simulation } from "../harness/simulation.ts";
import { Trace } from "../harness/trace.ts";
import { startWasmAtOnce } from "../harness/wasm.ts";
import { reportOf } from "../run-seed.ts";
import { textOf } from "../sql/cluster.ts";
import "../sql/without-tls.ts";
import { Fleet, tokenFile } from "./fleet.ts";
import { onThinLink, transfers } from "./thin-link.ts";

type Play = (fleet: Fleet, guest: SimulatedNode) => Promise<void>;

const runMsMax = 3_000_000;
const series = (count: number): string =>
  `WITH RECURSIVE s(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM s WHERE i < ${count})`;

/** Plays with a running hub, and with a far guest that has a token but has not started. */
async function expectNoViolation(play: Play, seed = 1): Promise<void> {
  const sim = new Simulation(seed, new Trace());
  const fleet = new Fleet(sim, sim.rng("guests"));
  fleet.waitMsMax = runMsMax;
  const setUpAndPlay = async (): Promise<void> => {
    for (const hub of fleet.hubs) {
      hub.start();
      await fleet.reachLeader([hub]);
    }
    await fleet.fetch(fleet.leader, "/db/execute", ["CREATE TABLE blobs (a)", "CREATE TABLE sales (a)"]);
    fleet.far.disk.put(tokenFile, Buffer.from(await fleet.createToken("far")));
    await play(fleet, fleet.far);
  };
  const live = async (): Promise<void> => check(await sim.play(setUpAndPlay, runMsMax), "it ends", "not in time");
  const { violation } = await reportOf(sim, { live, close: () => fleet.close(), operations: 0, entries: 0 });
  assert.equal(violation, null, violation?.message);
}

/** Plays once the guest has its copy, and its link has fallen to this rate. */
const atRate = (bytesPerMs: number, play: Play, seed?: number) => (): Promise<void> =>
  expectNoViolation(async (fleet, guest) => {
    guest.start();
    await fleet.reachLeader([guest]);
    await onThinLink(fleet, bytesPerMs, () => play(fleet, guest));
  }, seed);

const readStream: Play = async (fleet, guest) => {
  const text = await fleet.fetch(guest, "/db/query", [`${series(4000)} SELECT hex(zeroblob(500)) FROM s`]);
  assert.equal(JSON.parse(text).results[0].values.length, 4000);
};

const cases: Cases = {
  "a large entry crosses 1 kbit/s": atRate(0.125, (fleet, guest) => transfers.entry(fleet, guest, 45_000)),
  "a large write crosses 1 kbit/s": atRate(0.125, (fleet, guest) => transfers.write(fleet, guest, 45_000)),
  "a large answer crosses 1 kbit/s": atRate(0.125, (fleet, guest) => transfers.answer(fleet, guest, 45_000)),
  "a streamed answer crosses 20 kbit/s from a single node": atRate(2.5, readStream, 2),
  "a streamed answer crosses 20 kbit/s from a cluster": atRate(2.5, readStream),
  "a first copy crosses 20 kbit/s in one attempt": () =>
    expectNoViolation(async (fleet, guest) => {
      const fill = `${series(300)} INSERT INTO sales SELECT randomblob(3000) FROM s`;
      await fleet.fetch(fleet.leader, "/db/execute", [fill]);
      await onThinLink(fleet, 2.5, async () => {
        guest.start();
        await transfers.entry(fleet, guest, 1);
      });
    }),
  "a queue of small answers keeps the connection open": atRate(2.5, async (fleet, guest) => {
    const answers: Promise<void>[] = [];
    for (let left = 150; left > 0; left--) {
      answers.push(transfers.answer(fleet, guest, 2000));
      await fleet.sim.sleep(50);
    }
    await Promise.all(answers);
  }),
  "a short timeout still ends a request that waits behind a transfer": atRate(2.5, async (fleet, guest) => {
    const arrived = transfers.entry(fleet, guest, 100_000);
    await fleet.sim.sleep(3000);
    const startMs = fleet.sim.nowMs;
    assert.match(textOf(await fleet.send(guest, "/db/query?timeout=2s", ["SELECT 1"])), /timeout/);
    assert.ok(fleet.sim.nowMs - startMs < 3000);
    await arrived;
  }),
  "a link that falls silent during a transfer is given up after 20 s": atRate(0.5, async (fleet, guest) => {
    await fleet.fetch(fleet.leader, "/db/execute", ["INSERT INTO blobs VALUES (randomblob(100000))"]);
    await fleet.sim.sleep(50_000);
    assert.equal(fleet.farLosses, 0);
    for (const { name } of fleet.hubs) fleet.network.block(name, guest.name);
    await fleet.sim.sleep(22_600);
    assert.equal(fleet.farLosses, 1);
    fleet.farLosses = 0;
  }),
};

startWasmAtOnce();
console.log(JSON.stringify(await judge(cases)));
