import { expect, onTestFinished, test, vi } from "vitest";
import { CopyErasure } from "../../../../src/core/cluster/copy/mod.ts";
import { NodeErasure } from "../../../../src/core/server/handlers/mod.ts";
import { ports } from "../../../../src/runtime/node/ports.ts";
import { FaultyFiles } from "../../../support/faulty-files.ts";

type Host = ConstructorParameters<typeof NodeErasure>[0];

/** Returns what a leader that has completed the erasure `own` says about a member that has completed `through`, or has that doubt. */
async function verdictOn(own: number, through: number | string): Promise<unknown> {
  const files = new FaultyFiles();
  files.put("/data/erased", new TextEncoder().encode(`${own}\n`));
  let start = (): void => undefined;
  const watch = (watcher: () => void): void => {
    start = watcher;
  };
  const host = {
    cluster: { watch, others: [{ id: "till", address: "till:4002" }] },
    store: {
      settings: { restarts: 0, current: own === 0 ? {} : { erasure: own }, watch: () => undefined },
      history: { lastLoad: 0 },
      watchLoads: () => undefined,
    },
    network: {
      call: async () =>
        typeof through === "string"
          ? { type: "failed", error: { type: "refused", message: through } }
          : { type: "answered", value: { through } },
    },
  } as unknown as Host;
  const log = { log: () => undefined };
  const erasure = new NodeErasure(host, {
    ...ports,
    files,
    log,
    dir: "/data",
    stopping: AbortSignal.abort(),
    past: { ended: async () => {} },
  });
  start();
  return (await erasure.verdicts())[1];
}

const pending = { type: "pending", reason: "node till is still erasing its files" };

test.each([
  {
    own: 40,
    through: "the saved copy x is corrupt",
    verdict: { type: "doubt", reason: "on node till, the saved copy x is corrupt" },
  },
  { own: 40, through: 40, verdict: { type: "done" } },
  { own: 0, through: 90, verdict: { type: "done" } },
  {
    own: 40,
    through: "too many calls",
    verdict: { type: "pending", reason: "node till at till:4002 does not answer" },
  },
  { own: 40, through: 10, verdict: pending },
  // The leader was restored, and the member still serves the lost history.
  { own: 40, through: 90, verdict: pending },
])("a member at erasure $through, under a leader at $own: $verdict.type", async ({ own, through, verdict }) => {
  expect(await verdictOn(own, through)).toEqual(verdict);
});

test("an erasure waits for a copy of the past, whose temporary file has all tenants", async () => {
  const savedCopies = vi.spyOn(CopyErasure.prototype, "erase").mockResolvedValue(true);
  onTestFinished(() => savedCopies.mockRestore());
  const host = {
    cluster: { watch: queueMicrotask },
    node: { checkpointIndex: 0, commitIndex: 50 },
    store: {
      settings: { restarts: 0, current: { erasure: 40 }, watch() {} },
      history: { lastLoad: 0 },
      watchLoads() {},
    },
    eraser: { eraseLog: async () => true, eraseRows: async () => true },
    isOpen: true,
  } as unknown as Host;
  const copying = Promise.withResolvers<void>();
  const past = { ended: vi.fn(() => copying.promise) };
  const parts = { files: new FaultyFiles(), log: { log() {} }, dir: "/data", stopping: new AbortController().signal };
  const erasure = new NodeErasure(host, { ...ports, ...parts, past });
  await expect.poll(() => past.ended).toHaveBeenCalled();
  expect(erasure.isDone).toBe(false);
  copying.resolve();
  await expect.poll(() => erasure.isDone).toBe(true);
});
