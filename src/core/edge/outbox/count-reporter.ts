import type { OutboxCounts } from "../../peers/wire/mod.ts";
import { delay, type Timers } from "../../ports/mod.ts";
import type { HubRoute } from "../device/mod.ts";
import type { SenderOptions } from "./outbox-sender.ts";

/** Most writes are applied within this time, and then cost no report. */
const calmMs = 1_000;
const answerMsMax = 30_000;
const lastAnswerMsMax = 500;
const idleMs = 3_600_000;
const none: OutboxCounts = { pending: 0, rejected: 0 };

type ReporterOptions = Pick<SenderOptions, "keeper" | "link" | "conditions" | "stopping">;

/** Keeps the hub informed of the numbers of pending and rejected writes, and tells it the last ones when the node stops. */
export async function reportCounts(
  { keeper, link, conditions, stopping }: ReporterOptions,
  timers: Timers,
): Promise<void> {
  const reported = new WeakMap<HubRoute, OutboxCounts>();
  const news = (): { readonly route: HubRoute; readonly counts: OutboxCounts } | null => {
    const route = link.route();
    const counts = keeper.current?.counts;
    if (route === null || counts === undefined) return null;
    const { pending, rejected } = reported.get(route) ?? none;
    return counts.pending === pending && counts.rejected === rejected ? null : { route, counts };
  };
  while (!stopping.aborted) {
    await conditions.until(() => stopping.aborted || news() !== null, idleMs);
    await delay(timers, calmMs, stopping);
    const next = stopping.aborted ? null : news();
    if (next === null) continue;
    const result = await next.route.connection.call("outbox-counts", next.counts, { timeoutMs: answerMsMax });
    if (result.type === "answered") reported.set(next.route, next.counts);
  }
  // The hub remembers these while the device is away. After a short connection, it can't take silence for an empty outbox.
  const route = link.route();
  const counts = keeper.current?.counts;
  if (route?.isConfirmed && counts !== undefined)
    await route.connection.call("outbox-counts", counts, { timeoutMs: lastAnswerMsMax });
}
