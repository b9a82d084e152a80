import { expect, test } from "vitest";
import { kinds } from "../../../../src/core/sql/kinds/mod.ts";
import { failureOfBody } from "../../../../src/core/sql/results/mod.ts";
import { bytesOf, FakeNode, listAuthorizer } from "./fake-node.ts";

const id = "0123456789abcdef".repeat(2);
const tx = `tx=${id}.7`;
const failure = (code: string) => {
  const body = bytesOf(JSON.stringify({ code, message: "SQLite error: why" }));
  return { type: "json", body, failure: failureOfBody(body), statements: 0 } as const;
};

test("/db/transaction returns a transaction ID, and a later request with that ID and seq continues the transaction", async () => {
  const begun = bytesOf(`{"baton":"1.${id}.1.7","results":[{"type":"ok"}]}`);
  const node = new FakeNode({ submit: () => ({ type: "json", body: begun, failure: null, statements: 1 }) });
  const response = await node.post("/db/transaction?mode=IMMEDIATE", "");
  expect([response.status, await response.json()]).toEqual([200, { tx: `${id}.7` }]);
  const sent = { baton: null, requests: [{ type: "execute", stmt: { sql: "BEGIN IMMEDIATE TRANSACTION locked" } }] };
  expect(node.asked).toMatchObject({ kind: kinds.execute.pipeline, body: bytesOf(JSON.stringify(sent)) });
  const next = new FakeNode();
  await next.post(`/db/execute?${tx}&seq=2`, '["x"]', { "content-type": "application/json" });
  const body = bytesOf(`1.${id}.2.7 json\n["x"]`);
  expect(next.asked).toMatchObject({ kind: kinds.execute.transaction, body });
});

test.each([
  ["/db/transaction?mode=fast", "mode must be"],
  ["/db/transaction/commit", "tx is missing"],
  [`/db/execute?${tx}`, "tx needs seq"],
  [`/db/execute?${tx}&seq=0`, "tx needs seq"],
  ["/db/execute?tx=1&seq=1", "not the token"],
  [`/db/execute?${tx}&seq=1&queue`, "queue can't"],
  [`/db/query?${tx}&seq=1&level=none`, "level can't"],
  [`/db/request?${tx}&seq=1&transaction`, "transaction can't"],
])("the invalid transaction request %s is rejected with 400", async (path, message) => {
  const node = new FakeNode();
  const response = await node.post(path, '["x"]', { "content-type": "application/json" });
  expect([response.status, await response.text()]).toEqual([400, expect.stringContaining(message)]);
  expect(node.calls).toEqual([]);
});

test.each([
  ["INVALID_BODY", 400, "why"],
  ["INVALID_REQUEST", 409, "seq is not"],
  ["STREAM_EXPIRED", 409, "no such transaction"],
  ["SQLITE_BUSY", 409, "why"],
  ["SQLITE_AUTH", 401, "why"],
  ["TRANSACTION_BUSY", 503, "why"],
  ["OUTCOME_UNKNOWN", 500, "why"],
] as const)("the transaction error %s maps to HTTP status %i", async (code, status, message) => {
  const node = new FakeNode({ submit: () => failure(code) });
  for (const path of ["execute", "transaction/commit"]) {
    const response = await node.post(`/db/${path}?${tx}&seq=1`, '["x"]');
    expect([response.status, await response.text()]).toEqual([status, expect.stringMatching(`^${message}`)]);
  }
});

test("a lost result (ANSWER_LOST) returns 200 for a transaction's commit, but 409 for a statement", async () => {
  const node = new FakeNode({ submit: () => failure("ANSWER_LOST") });
  expect((await node.post(`/db/transaction/commit?${tx}&seq=2`, "")).status).toBe(200);
  expect((await node.post(`/db/execute?${tx}&seq=3`, '["x"]')).status).toBe(409);
});

test("a user with only the query permission can begin and end a read-only transaction, but no other", async () => {
  const node = new FakeNode({ submit: () => failure("SQLITE_BUSY") }, { authorizer: listAuthorizer });
  const user = { authorization: "query" };
  expect((await node.post("/db/transaction", "", user)).status).toBe(401);
  expect(node.calls).toEqual([]);
  await node.post("/db/transaction?mode=readonly", "", user);
  expect(node.asked).toMatchObject({ kind: { endpoint: "query" } });
  expect((await node.post(`/db/transaction/rollback?${tx}&seq=1`, "", user)).status).toBe(409);
  expect((await node.post(`/db/transaction/rollback?${tx}&seq=1`, "")).status).toBe(401);
});
