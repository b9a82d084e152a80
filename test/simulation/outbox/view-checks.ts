/** The rules for what a device says about its own writes: what its reads show with `-outbox-visible`, and which losses it reports. */
import { check } from "../edge/edge-checks.ts";
import { type Fleet, isSuccess } from "../guests/fleet.ts";
import { textOf } from "../sql/cluster.ts";
import type { Duty, Shop } from "./ledger.ts";
import type { Till } from "./till.ts";

export const visibleFlag = "-outbox-visible";
const salesSql =
  "SELECT json_array(json((SELECT json_group_array(a) FROM sales)), json((SELECT json_group_array(a) FROM receipts)))";

export const isVisible = ({ node }: Till): boolean => node.moreFlags.includes(visibleFlag);

/** Whether a write for this shop is one for the device's default database. */
const isOwn = (till: Till, shop: Shop): boolean => (till.only === null ? shop.name === null : till.only === shop);

/** Returns the sales that a read of the device's copy shows, or null if it fails. */
async function readSales(fleet: Fleet, till: Till): Promise<readonly number[] | null> {
  const reply = await fleet.send(till.node, "/db/query?level=none", [salesSql]);
  if (!isSuccess(reply)) return null;
  const [sales, receipts] = JSON.parse(JSON.parse(textOf(reply)).results[0].values[0][0]);
  check(`${sales}` === `${receipts}`, "no write shows in part", `${till.node.name}: ${sales} and ${receipts}`);
  check(new Set(sales).size === sales.length, "no write shows twice", `${till.node.name}: ${sales}`);
  return sales;
}

/** At any time, a read shows every write that `add` has confirmed and that can't fail, unless a restored hub may have lost it. */
export async function checkView(fleet: Fleet, till: Till): Promise<void> {
  const { duties } = till;
  const isDue = ({ write, isCertain }: Duty): boolean => isCertain && write.kind === "sound" && isOwn(till, write.shop);
  const due = [...duties.values()].filter(isDue).map(({ write }) => write);
  const sales = await readSales(fleet, till);
  // The device may have been replaced by an image meanwhile.
  if (sales === null || till.duties !== duties) return;
  const missing = due.filter(({ number, fate }) => (fate === "open" || fate === "applied") && !sales.includes(number));
  check(
    missing.length === 0,
    "no write vanishes from reads",
    `${till.node.name}: ${missing.map(({ number }) => number)}`,
  );
  if (due.length > 0) fleet.sim.coverage.hit("outbox: a read shows own writes");
}

/** Once a device has sent everything, it shows what the hub has: rejected and lost writes have left. */
export async function checkSettledView(fleet: Fleet, till: Till, atHub: readonly number[]): Promise<void> {
  await fleet.until("a device without pending writes shows what its hub has", async () => {
    return `${await readSales(fleet, till)}` === `${atHub}`;
  });
}

/** Returns whether the device reports lost writes, and clears that. */
export async function takeLoss(fleet: Fleet, till: Till): Promise<boolean> {
  if ((await till.status())?.problem?.includes("that it had confirmed") !== true) return false;
  await fleet.fetch(till.node, "/outbox/lost", null, { method: "DELETE" });
  fleet.sim.coverage.hit("outbox: a loss is reported");
  return true;
}
