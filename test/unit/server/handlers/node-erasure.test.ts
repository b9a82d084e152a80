import { expect, test } from "vitest";
import { NodeErasure } from "../../../../src/core/server/handlers/mod.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

type Host = ConstructorParameters<typeof NodeErasure>[0];

/** Returns what a leader that has completed the erasure `own` says about a member that has completed `through`. */
function verdictOn(own: number, through: number): Promise<string | null> {
  const files = new FaultyFiles();
  files.put("/data/erased", new TextEncoder().encode(`${own}\n`));
  let start = (): void => undefined;
  const watch = (watcher: () => void): void => {
    start = watcher;
  };
  const host = {
    cluster: { watch, others: [{ id: "till", address: "till:4002" }] },
    store: {
      settings: { current: own === 0 ? {} : { erasure: own }, watch: () => undefined },
      watchLoads: () => undefined,
    },
    network: { call: async () => ({ type: "answered", value: { through } }) },
  } as unknown as Host;
  const log = { log: () => undefined };
  const erasure = new NodeErasure(host, { ...ports, files, log, dir: "/data", stopping: AbortSignal.abort() });
  start();
  return erasure.unfinished();
}

test.each([
  { own: 40, through: 40, verdict: null },
  { own: 0, through: 90, verdict: null },
  { own: 40, through: 10, verdict: "node till is still erasing its files" },
  // The leader was restored, and the member still serves the lost history.
  { own: 40, through: 90, verdict: "node till is still erasing its files" },
])("a member at erasure $through, under a leader at $own: $verdict", async ({ own, through, verdict }) => {
  expect(await verdictOn(own, through)).toBe(verdict);
});
