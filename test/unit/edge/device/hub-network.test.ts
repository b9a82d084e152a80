import { expect, test } from "vitest";
import { databaseIdentity, logIndex, term } from "../../../../src/core/base/mod.ts";
import { HubNetwork } from "../../../../src/core/edge/device/mod.ts";
import type { HubConnection } from "../../../../src/core/peers/transport/mod.ts";

const answer = { type: "answered", value: { index: logIndex(7) }, body: null } as const;

test.each([
  ["of all databases, at once", null, false, "answered"],
  ["of one database, once its connection has delivered the entry", databaseIdentity(1), true, "answered"],
  ["of one database, never without that", databaseIdentity(1), false, "unanswered"],
])("a read index counts on a guest %s", async (_, database, isReceived, expected) => {
  const network = new HubNetwork();
  network.route = {
    connection: { welcome: { database }, call: async () => answer } as unknown as HubConnection,
    isConfirmed: true,
    awaitCopy: async () => undefined,
    receives: async (index) => isReceived && index === answer.value.index,
  };
  const result = await network.call("hub", "read-index", { term: term(1) }, { timeoutMs: 1000 });
  expect(result.type).toBe(expected);
});
