import { expect, test } from "vitest";
import { parseParameters } from "../../../../src/core/api/http/parameters.ts";
import { FakeNode } from "../routes/fake-node.ts";

test("a misspelled URL parameter is ignored, and logged once with a suggestion", async () => {
  const node = new FakeNode();
  for (let sent = 0; sent < 3; sent++) await node.post(`/db/execute?timngs&x=${sent}`);
  expect(node.calls).toHaveLength(3);
  expect(node.notices).toEqual([
    'unknown parameter "timngs" in the URL of "/db/execute" is ignored; did the client mean timings?',
    'unknown parameter "x" in the URL of "/db/execute" is ignored',
  ]);
});

test("the node logs at most 100 warnings about unknown URL parameters", async () => {
  const node = new FakeNode();
  for (let sent = 0; sent < 300; sent++) await node.get(`/status?p${sent}`);
  await node.get(`/status?${"p".repeat(1000)}`);
  expect(node.notices).toHaveLength(100);
});

test.each([
  "transactions",
  "Transaction=true",
  "tranaction",
  "trasnaction",
  "transactional",
  "pretty?transaction",
  "queue&transacton",
])("?%s is refused, because half of the statements could commit", async (query) => {
  const node = new FakeNode();
  for (const route of ["/db/execute", "/db/request"]) {
    const response = await node.post(`${route}?${query}`);
    expect(response.status).toBe(400);
    expect(await response.text()).toContain("write transaction");
  }
  expect([node.calls, node.notices]).toEqual([[], []]);
});

test.each(["transaction_id=7", "transactionId=7", "translation", "atomic", "transaction&transactions"])(
  "?%s is no typo of transaction",
  async (query) => {
    expect((await new FakeNode().post(`/db/execute?${query}`)).status).toBe(200);
  },
);

test("a parameter for which a request is refused is not logged as ignored", async () => {
  const node = new FakeNode();
  expect((await node.post("/databases/copy?from=shop&when=yesterday")).status).toBe(400);
  expect(node.notices).toEqual([]);
});

test.each([
  ["queue=false&transaction=false", false],
  ["queue=False&transaction", false],
  ["queue=0&transaction", false],
  ["queue=true&transaction", true],
  ["queue=&transaction", true],
])("?%s is a transaction, and whether it is queued is %s", (query, queue) => {
  expect(parseParameters(query)).toMatchObject({
    value: { queue, requestOptions: { execute: { options: { transaction: true } } } },
  });
});
