import { expect, test } from "vitest";
import { FakeNode } from "../routes/fake-node.ts";

test("a misspelled URL parameter is ignored, and logged once with a suggestion", async () => {
  const node = new FakeNode();
  for (let sent = 0; sent < 3; sent++) await node.post(`/db/execute?tranaction&x=${sent}`);
  expect(node.calls).toHaveLength(3);
  expect(node.notices).toEqual([
    'unknown parameter "tranaction" in the URL of "/db/execute" is ignored; did the client mean transaction?',
    'unknown parameter "x" in the URL of "/db/execute" is ignored',
  ]);
});

test("the node logs at most 100 warnings about unknown URL parameters", async () => {
  const node = new FakeNode();
  for (let sent = 0; sent < 300; sent++) await node.get(`/status?p${sent}`);
  await node.get(`/status?${"p".repeat(1000)}`);
  expect(node.notices).toHaveLength(100);
});
