import { expect, test } from "vitest";
import { planOf } from "../../../../src/core/requests/local/mod.ts";
import type { Fate } from "../../../../src/core/requests/local/refusal-reply.ts";
import { StatementTask } from "../../../../src/core/requests/local/statement-task.ts";
import { internalOptions, ownCaller } from "../../../../src/core/service/mod.ts";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { rerun } from "../../../../src/core/sql/results/mod.ts";
import { beginCancelToken } from "../../../../src/core/storage/work/mod.ts";
import { HostDouble } from "./host-double.ts";

const startByMs = 1_000;

test.each([
  { steps: [], state: "waiting", fates: [], asksNode: true },
  { steps: ["group"], state: "committing", fates: [], asksNode: true },
  { steps: ["group", "post"], state: "waiting", fates: ["refused"], asksNode: false },
  { steps: ["group", "post", "begin"], state: "writing", fates: [], asksNode: false },
  { steps: ["group", "post", "begin", "restart"], state: "waiting", fates: [], asksNode: true },
] as const)("an overdue write is refused only if it can no longer run: after $steps", ({ steps, ...expected }) => {
  const host = new HostDouble();
  const fates: Fate[] = [];
  const body = new TextEncoder().encode(`["DELETE FROM t"]`);
  const work = {
    kind: kinds.execute.json,
    body,
    requestOptions: internalOptions("weak"),
    startByMs,
  } as const;
  const task = new StatementTask(host, work, ownCaller, (_, fate) => fates.push(fate));
  const actions = {
    group: () => task.write.grouped({ tasks: [task], results: null }),
    post: () => task.write.posted(),
    begin: () => beginCancelToken(host.cancelTokens.flags, task.cancelToken),
    restart: () => task.rerun(rerun("slow_in_group")),
  };
  task.run(planOf(work));
  for (const step of steps) actions[step]();
  const state = task.describe()?.state;
  task.checkTime(startByMs);
  expect({ state, fates, asksNode: host.requestsOf("gone").length > 0 }).toEqual(expected);
});
