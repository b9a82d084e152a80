import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import type { Workers } from "../../../src/core/ports/mod.ts";
import { openWith } from "../../support/this-runtime.ts";

test("open waits for the threads of a closed database that are slow to exit", async () => {
  const dir = mkdtempSync(`${tmpdir()}/quolite-`);
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const mayExit = Promise.withResolvers<void>();
  const slow = (workers: Workers): Workers => ({
    start(...given) {
      const thread = workers.start(...given);
      return {
        post: (...sent) => thread.post(...sent),
        terminate: () => void mayExit.promise.then(() => thread.terminate()),
      };
    },
  });
  const open = await openWith(({ workers }) => ({ workers: slow(workers) }));
  const first = await open({ dir });
  await first.exec("CREATE TABLE t AS SELECT 1 AS a");
  await first.close();

  const opening = open({ dir });
  setImmediate(mayExit.resolve);
  const second = await opening;
  expect(await second.query("SELECT a FROM t")).toEqual([{ a: 1 }]);
  await second.close();
});
