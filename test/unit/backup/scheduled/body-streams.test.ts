import { expect, test } from "vitest";
import { observed } from "../../../../src/core/backup/scheduled/body-streams.ts";
import { cannotCollect, survivors } from "../../../support/collected.ts";

test.skipIf(cannotCollect)("a backup stream retains no chunk after passing it on", async () => {
  const chunks: WeakRef<Uint8Array>[] = [];
  const body = new ReadableStream<Uint8Array>({
    pull(controller) {
      const chunk = new Uint8Array(1_000);
      chunks.push(new WeakRef(chunk));
      controller.enqueue(chunk);
    },
  });
  const stopping = new AbortController();
  const reader = observed(body, stopping.signal, { passed: () => undefined }).getReader();
  for (let count = 0; count < 100; count++) await reader.read();
  expect(await survivors(chunks)).toBeLessThan(5);
  stopping.abort(new Error("stopped"));
  await expect(reader.read()).rejects.toThrow("stopped");
});
