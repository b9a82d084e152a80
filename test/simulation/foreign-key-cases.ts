/** A program that checks foreign keys across elections and restarts, and prints the verdicts. Like the simulator, it must be bundled. */
import assert from "node:assert/strict";
import { type Cases, judge } from "../e2e/runtimes/verdicts.ts";
import { check } from "./edge/edge-checks.ts";
import { Fleet, tokenFile } from "./guests/fleet.ts";
import type { SimulatedNode } from "./harness/simulated-node.ts";
import { Simulation } from "./harness/simulation.ts";
import { Trace } from "./harness/trace.ts";
import { startWasmAtOnce } from "./harness/wasm.ts";
import { reportOf } from "./run-seed.ts";
import { textOf } from "./sql/cluster.ts";
import "./sql/without-tls.ts";

const schema = ["CREATE TABLE parent(id INTEGER PRIMARY KEY)", "CREATE TABLE child(id REFERENCES parent)"];
const orphan = ["INSERT INTO child VALUES(1)"];

/** Plays with three voters, each of which starts with its `flags`. */
const withVoters = (flags: readonly (readonly string[])[], play: (fleet: Fleet) => Promise<void>) => async () => {
  const sim = new Simulation(1, new Trace());
  const fleet = new Fleet(sim, sim.rng("guests"));
  assert.equal(fleet.hubs.length, 3);
  const setUpAndPlay = async (): Promise<void> => {
    for (const [at, node] of fleet.hubs.entries()) await start(fleet, node, flags[at] ?? []);
    await fleet.fetch(fleet.leader, "/db/execute", schema);
    await play(fleet);
  };
  const live = async (): Promise<void> => check(await sim.play(setUpAndPlay, 600_000), "it ends", "not in time");
  const { violation } = await reportOf(sim, { live, close: () => fleet.close(), operations: 0, entries: 0 });
  assert.equal(violation, null, violation?.message);
};

async function start(fleet: Fleet, node: SimulatedNode, flags: readonly string[]): Promise<void> {
  if (node.isUp) await fleet.stopCleanly(node);
  node.moreFlags = [...node.moreFlags.filter((flag) => !flag.startsWith("-fk")), ...flags];
  node.start();
  await fleet.reachLeader([node]);
}

const followerOf = (fleet: Fleet): SimulatedNode => fleet.hubs.find((node) => node !== fleet.leader) ?? fleet.leader;

async function refusesOrphan(fleet: Fleet, node: SimulatedNode, target = "/db/execute"): Promise<boolean> {
  const text = textOf(await fleet.send(node, target, orphan));
  assert.match(text, /FOREIGN KEY constraint failed|rows_affected|sequence_number/);
  return text.includes("FOREIGN KEY");
}

/** Lets each voter lead in turn, and checks a write on every voter. */
async function expectUnderEachLeader(fleet: Fleet, areOn: boolean, query = ""): Promise<void> {
  for (const leader of fleet.hubs) {
    await fleet.until(`${leader.name} leads`, async () => {
      if (fleet.leader !== leader)
        await fleet.send(
          fleet.leader,
          "/leader?wait",
          { id: leader.name },
          { headers: { "content-type": "application/json" } },
        );
      return fleet.leader === leader;
    });
    await fleet.reachLeader(fleet.hubs);
    for (const node of fleet.hubs)
      assert.equal(await refusesOrphan(fleet, node, `/db/execute${query}`), areOn, `${node.name} to ${leader.name}`);
  }
}

async function restartAll(fleet: Fleet): Promise<void> {
  for (const node of fleet.hubs) await fleet.fetch(node, "/snapshot", {});
  for (const node of fleet.hubs) node.kill();
  for (const node of fleet.hubs) node.start();
  await fleet.reachLeader(fleet.hubs);
}

const cases: Cases = {
  "voters without -fk enforce foreign keys in a cluster that has it": withVoters(
    [["-fk"], [], ["-fk=false"]],
    async (fleet) => {
      await expectUnderEachLeader(fleet, true);
      await restartAll(fleet);
      await expectUnderEachLeader(fleet, true);
    },
  ),

  "voters with -fk don't turn it on, even if the only voter without it fails": withVoters(
    [[], ["-fk"], ["-fk"]],
    async (fleet) => {
      const [first, ...others] = fleet.hubs;
      await fleet.sim.sleep(1_000);
      first.kill();
      await fleet.reachLeader(others);
      assert.equal(await refusesOrphan(fleet, fleet.leader), false);
      await start(fleet, first, []);
      await expectUnderEachLeader(fleet, false);
    },
  ),

  "a rolling restart changes -fk with its last voter, and leaving the flag out changes nothing": withVoters(
    [],
    async (fleet) => {
      const rounds = [
        { flags: ["-fk"], before: false, after: true },
        { flags: [], before: true, after: true },
        { flags: ["-fk=false"], before: true, after: false },
      ];
      for (const { flags, before, after } of rounds) {
        for (const node of fleet.hubs) {
          await expectUnderEachLeader(fleet, before);
          await start(fleet, node, flags);
        }
        await fleet.sim.sleep(3_000);
        await expectUnderEachLeader(fleet, after);
      }
    },
  ),

  "a standalone PRAGMA on a follower lasts through elections and restarts": withVoters([], async (fleet) => {
    await fleet.fetch(fleet.leader, "/databases/ada", {});
    await fleet.fetch(fleet.leader, "/db/execute?db=ada", schema);
    for (const [query, other] of [
      ["?", "?db=ada"],
      ["?db=ada", "?"],
    ]) {
      await fleet.fetch(followerOf(fleet), `/db/request${query}`, ["PRAGMA foreign_keys=ON"]);
      await restartAll(fleet);
      await expectUnderEachLeader(fleet, true, query);
      await expectUnderEachLeader(fleet, false, other);
      for (const node of fleet.hubs)
        assert.match(await fleet.fetch(node, `/db/query${query}`, ["PRAGMA foreign_keys"]), /\[\[1\]\]/);
      await fleet.fetch(followerOf(fleet), `/db/request${query}&level=none`, ["PRAGMA foreign_keys=OFF"]);
      await expectUnderEachLeader(fleet, false, query);
    }
  }),

  "a libSQL client's standalone OFF on a follower keeps the child rows of its DROP TABLE": withVoters(
    [],
    async (fleet) => {
      const steps = [
        "CREATE TABLE notes(id REFERENCES parent ON DELETE CASCADE)",
        "INSERT INTO parent VALUES(1)",
        "INSERT INTO notes VALUES(1)",
        "PRAGMA foreign_keys=OFF",
        "DROP TABLE parent",
      ];
      for (const sql of steps)
        await fleet.fetch(followerOf(fleet), "/v2/pipeline", {
          requests: [{ type: "execute", stmt: { sql } }, { type: "close" }],
        });
      assert.equal(await fleet.value(fleet.leader, "SELECT count(*) FROM notes"), 1);
    },
  ),

  "a token with table rules can't turn foreign keys on for others": withVoters([], async (fleet) => {
    const secret = await fleet.createToken("clerk", { perms: ["execute"], tables: { child: ["insert"] } });
    const headers = { authorization: `Bearer ${secret}` };
    await fleet.fetch(followerOf(fleet), "/db/execute", ["PRAGMA foreign_keys=ON"], { headers });
    assert.equal(await refusesOrphan(fleet, fleet.leader), false);
  }),

  "a strict request stays strict through a follower, a guest and the queue": withVoters([], async (fleet) => {
    const [guest] = fleet.guests;
    guest.disk.put(tokenFile, Buffer.from(await fleet.createToken(guest.name)));
    await start(fleet, guest, []);
    for (const node of [fleet.leader, followerOf(fleet), guest])
      for (const target of ["/db/execute?", "/db/request?", "/db/execute?queue&wait&"]) {
        assert.equal(await refusesOrphan(fleet, node, `${target}strict`), true, node.name + target);
        assert.equal(await refusesOrphan(fleet, node, target), false, node.name + target);
      }
  }),
};

startWasmAtOnce();
console.log(JSON.stringify(await judge(cases)));
