import { expect, test } from "vitest";
import type { WorkerEvents, Workers } from "../../../../src/core/ports/mod.ts";
import { StorageThreads } from "../../../../src/core/storage/threads/storage-threads.ts";

test("a failure of the background thread fails the node, unless the engine is already closing the files", () => {
  const ignore = (): void => undefined;
  const started = new Map<string, WorkerEvents>();
  const workers: Workers = {
    start(role, _, events) {
      started.set(role, events);
      return { post: ignore, terminate: ignore };
    },
  };
  const reasons: string[] = [];
  const threads = new StorageThreads(
    workers,
    { bounds: {} } as never,
    { share: ignore } as never,
    { toBackground: ignore, fromBackground: ignore } as never,
    { fromBackground: { failed: ({ reason }: { reason: string }) => reasons.push(reason) } } as never,
  );
  threads.makeReserve(1);
  threads.startBackground();
  started.get("background")?.message({ type: "failed", reason: "before the stop" });
  threads.toEngine({ type: "stop" });
  started.get("background")?.message({ type: "failed", reason: "db.sqlite was replaced" });
  expect(reasons).toEqual(["before the stop"]);
});
