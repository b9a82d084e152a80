import { expect, test } from "vitest";
import { NamedDatabases } from "../../../../src/core/server/handlers/mod.ts";
import { ownCaller, type Reply } from "../../../../src/core/service/mod.ts";
import { failedReply, plainFailure } from "../../../../src/core/sql/results/mod.ts";
import { VirtualTime } from "../../backup/log/virtual-time.ts";

const context = { host: { cluster: { watch: () => undefined } } };
const body = new TextEncoder().encode('{"results":[{"error":"query timeout"}]}');

test.each<[string, Reply]>([
  ["statement", { type: "json", body, failure: null }],
  ["request", failedReply(plainFailure("out of memory"))],
])(
  "the existence check for a named database doesn't report it as missing when its probe %s fails",
  async (_, reply) => {
    const databases = new NamedDatabases(context as never, { submit: () => reply }, new VirtualTime());
    expect(await databases.refusalOf({ database: "acme" }, ownCaller)).toBeNull();
  },
);
