/** An operator retries and discards rejected writes at any member, while their devices send them again and the leader changes. */
import type { RejectionPage, RejectionRow } from "../../../src/core/service/mod.ts";
import { check } from "../edge/edge-checks.ts";
import { textOf } from "../sql/cluster.ts";
import type { DeviceStage } from "./device-episodes.ts";
import type { Duty, Shop } from "./ledger.ts";
import type { Till } from "./till.ts";

const choiceOf = ({ name }: Shop): string => (name === null ? "" : `db=${name}`);

async function keptIn({ fleet }: DeviceStage, shop: Shop): Promise<readonly RejectionRow[]> {
  const rows: RejectionRow[] = [];
  for (let after: string | null = ""; after !== null;) {
    const reply = await fleet.send(fleet.leader, `/rejections?after=${after}&${choiceOf(shop)}`, null);
    check(reply.type === "answer" && reply.status === 200, "a healthy hub serves every request", textOf(reply));
    const page: RejectionPage = JSON.parse(textOf(reply));
    rows.push(...page.rejections);
    after = page.next;
  }
  return rows;
}

/** Resolves to whether the write is known to be settled. The ledger then finds out if it is applied twice, or after its discard. */
async function order({ fleet }: DeviceStage, till: Till, { write, id }: Duty, method: "POST" | "DELETE") {
  const { sim, hubs } = fleet;
  const [hub = fleet.leader] = sim.rng(`order ${id} ${sim.nowMs}`).shuffled(hubs);
  const reply = await fleet.send(hub, `/rejections/${id}?${choiceOf(write.shop)}`, null, { method });
  const status = reply.type === "answer" ? reply.status : null;
  sim.line(hub.name, `${method} of write ${write.number}: ${status} ${textOf(reply)}`);
  sim.coverage.hit(`outbox: operator's ${method}, ${status}`);
  const duty = till.duties.get(write.number);
  if (method === "DELETE" && status === 200) write.fate = "barred";
  else if (method === "DELETE" && duty !== undefined) till.duties.set(write.number, { ...duty, isCertain: false });
  return status === 200 || status === 404;
}

export async function settleAtHub(stage: DeviceStage, tills: readonly Till[]): Promise<void> {
  const { fleet, faults } = stage;
  const rng = fleet.sim.rng(`operator ${fleet.sim.nowMs}`);
  const earlier = new Set(tills.flatMap(({ duties }) => [...duties.keys()]));
  await stage.setGates(false);
  await stage.addForAWhile();
  await stage.compare();
  const rejected = tills.flatMap((till) =>
    [...till.duties.values()].flatMap((duty) => (earlier.has(duty.write.number) || !duty.id ? [] : { till, duty })),
  );
  for (const { duty } of rejected) {
    const row = (await keptIn(stage, duty.write.shop)).find(({ id }) => id === duty.id);
    check(row?.code === "SQLITE_CONSTRAINT", "the hub keeps each rejected write", `write ${duty.write.number}`);
  }

  await stage.setGates(true);
  const resend = async ({ till, duty }: (typeof rejected)[number]): Promise<void> => {
    await faults.pause(300);
    if (rng.chance(0.7)) await fleet.send(till.node, `/outbox/rejected/${duty.id}`, null, { method: "POST" });
  };
  const race = rejected.map(async (one) => {
    const { till, duty } = one;
    const method = duty.write.kind === "doomed" || rng.chance(0.2) ? "DELETE" : "POST";
    // An operator chooses the order of the writes.
    till.duties.set(duty.write.number, { ...duty, fromMs: 0, untilMs: Number.POSITIVE_INFINITY });
    await faults.pause(3000);
    const settle = async (): Promise<void> => {
      await faults.pause(300);
      await fleet.until("an operator can settle a write", () => order(stage, till, duty, method));
    };
    await Promise.all([resend(one), settle()]);
  });
  await Promise.all([...race, rng.chance(0.5) && faults.failOver()]);

  const ids = new Set(rejected.map(({ duty }) => duty.id));
  for (const till of tills)
    await fleet.until("a device learns that its writes are settled", async () => {
      const status = await till.status();
      return status?.pending === 0 && !status.rejected.some(({ id }) => ids.has(id));
    });
}
