import { expect, test } from "vitest";
import { logIndex, nodeId, type Term, term } from "../../../src/core/base/mod.ts";
import { ClusterState } from "../../../src/core/consensus/node/mod.ts";
import { noConfiguration } from "../../../src/core/consensus/raft/mod.ts";
import { watchAbandonedWebhook } from "../../../src/core/server/changes-webhook.ts";
import type { ClusterSettings, WebhookPosition } from "../../../src/core/service/mod.ts";
import { VirtualTime } from "../backup/log/virtual-time.ts";

const self = nodeId("n1");
const dayMs = 86_400_000;

test("a leader without -cdc-config warns about the cluster's webhook, and deletes its position after a day", async () => {
  const time = new VirtualTime();
  const cluster = new ClusterState(self, noConfiguration);
  const lead = (at: number, role: "leader" | "follower" = "leader"): void =>
    cluster.setRole({ type: "tell-role", role, term: term(at), leader: self, ticking: true });
  const lines: string[] = [];
  const saved: (readonly [WebhookPosition | null, Term])[] = [];
  const settings = {
    current: { capture: { since: logIndex(3) }, webhook: { through: logIndex(7), timeMs: 5 } } as ClusterSettings,
    saveWebhook: async (webhook: WebhookPosition | null, at: Term) => {
      saved.push([webhook, at]);
      settings.current = { ...settings.current, webhook };
      return true;
    },
  };
  lead(1);
  const log = { log: (_: string, text: string) => lines.push(text) };
  watchAbandonedWebhook(cluster, settings, { timers: time.timers, log }, dayMs);
  expect(lines).toEqual([expect.stringContaining("the webhook of this cluster gets nothing")]);
  await time.pass(dayMs - 1);
  lead(2, "follower");
  await time.pass(dayMs);
  lead(3);
  await time.pass(dayMs - 1);
  expect(saved).toEqual([]);
  await time.pass(1);
  expect(saved).toEqual([[null, 3]]);
  lead(4);
  await time.pass(dayMs);
  expect(saved).toHaveLength(1);
  expect(lines).toHaveLength(2);
});
