import { expect, test } from "vitest";
import { post, startNode } from "../../support/node-fixture.ts";
import { runtimesFor } from "../../support/tier.ts";

interface Thread {
  readonly role: string;
  readonly heap_bytes: number;
  readonly sqlite_bytes: readonly number[];
}

const patiently = { timeout: 30_000, interval: 200 };
const endless = `WITH RECURSIVE n(i) AS (SELECT length(hex(zeroblob(80000000))) UNION ALL SELECT i + 1 FROM n) SELECT count(*) FROM n`;

test.for(runtimesFor("bun"))("/status shows a busy thread's memory, and its release, on %s", async (runtime) => {
  const { url } = await startNode(runtime);
  await post(url, "/db/execute", ["CREATE TABLE t(a)"]);
  const threads = async () => (await (await fetch(`${url}/status?key=memory.threads`)).json()) as Thread[];
  const large = async () =>
    (await threads()).filter((thread) => Math.max(...thread.sqlite_bytes) > 150e6).map(({ role }) => role);
  const writer = (await threads()).find(({ role }) => role === "writer");
  expect(writer?.sqlite_bytes).toHaveLength(1);
  await expect
    .poll(async () => (await threads()).find(({ role }) => role === "writer")?.heap_bytes, patiently)
    .toBeGreaterThan(0);

  const client = new AbortController();
  const reading = fetch(`${url}/db/query?q=${encodeURIComponent(endless)}`, { signal: client.signal });
  await expect.poll(large, patiently).toEqual(["reader"]);
  client.abort();
  await expect(reading).rejects.toThrow("aborted");
  await expect.poll(large, patiently).toEqual([]);
});
