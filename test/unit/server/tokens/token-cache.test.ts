import { expect, test } from "vitest";
import { parseClusterKeys } from "../../../../src/core/auth/key-derivation.ts";
import { logIndex } from "../../../../src/core/base/mod.ts";
import { TokenCache } from "../../../../src/core/server/tokens/token-cache.ts";
import { sealOf } from "../../../../src/core/server/tokens/token-terms.ts";
import { clusterKey } from "../../../support/cluster-key.ts";

const hash = "ab".repeat(32);

/** Returns a cache that has just validated a token, which the next commit then withdraws. */
async function afterWithdrawal() {
  const keys = parseClusterKeys(clusterKey);
  if (!keys.ok) throw new Error(keys.error);
  const terms = { name: "till", hash, db: null, perms: "replicate", expires: null, subject: null };
  const token = { ...terms, seal: sealOf(keys.value[0], terms) };
  const node = { timeMs: 0, commitIndex: 1, epoch: "first", tokens: [token] };
  const cache = new TokenCache({
    keys: { current: keys.value, onChange: () => undefined },
    clock: { nowMs: () => node.timeMs, monotonicMs: () => node.timeMs },
    commitIndex: () => logIndex(node.commitIndex),
    read: async (_, value) => (value === hash ? node.tokens : [{ ...token, name: "", seal: node.epoch }]),
    catchUp: async () => true,
  });
  expect(await cache.find(hash, false)).toMatchObject({ name: "till" });
  Object.assign(node, { commitIndex: 2, epoch: "second", tokens: [] });
  return { cache, node };
}

test("the token cache notices a withdrawal after 200 ms", async () => {
  const { cache, node } = await afterWithdrawal();
  node.timeMs = 199;
  expect(await cache.find(hash, false)).toMatchObject({ name: "till" });
  node.timeMs = 200;
  expect(await cache.find(hash, false)).toBe("nobody");
});

test("a lookup without lag notices a withdrawal at once", async () => {
  const { cache } = await afterWithdrawal();
  expect(await cache.findWithoutLag(hash)).toBe("nobody");
});
