import { expect, test } from "vitest";
import { bytesOf, FakeNode } from "./fake-node.ts";

const loaded = { type: "json", body: bytesOf('{"results":[]}'), failure: null, statements: 0 } as const;

test.each([
  ["INSERT INTO t VALUES('create')", 1],
  ["/**/create view v AS SELECT 1", 2],
  ["ALTER TABLE t ADD c", 2],
  ["INSERT INTO sqlite_master VALUES(1)", 2],
])("only a load that may add to the schema is checked: %s", async (sql, count) => {
  const calls: unknown[] = [];
  const node = new FakeNode({
    async submit(call) {
      calls.push(call);
      return loaded;
    },
  });
  expect((await node.post("/db/load", sql)).status).toBe(200);
  expect(calls).toHaveLength(count);
  for (const check of calls.slice(1))
    expect(check).toMatchObject({ requestOptions: { options: { limits: { dbTimeoutMs: 5000 } } } });
});

test("the check after a load gives up on a very long answer", async () => {
  let [sentMiB, isCancelled] = [0, false];
  const body = new ReadableStream({
    pull: (controller) => (++sentMiB > 64 ? controller.close() : controller.enqueue(new Uint8Array(1 << 20))),
    cancel() {
      isCancelled = true;
    },
  });
  const node = new FakeNode({
    submit: async ({ kind }) => (kind.isLoad ? loaded : { type: "stream", body, failure: null, statements: 0 }),
  });
  expect((await node.post("/db/load", "CREATE TABLE t(a)")).status).toBe(200);
  await expect.poll(() => isCancelled).toBe(true);
});
