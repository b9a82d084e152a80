import { expect, test } from "vitest";
import { nodeTargets } from "../../stress/fuzz/node-targets.ts";
import { NodeUnderFire } from "../../stress/fuzz/node-under-fire.ts";
import { fuzz } from "../../stress/fuzz/run.ts";
import { runtimesFor } from "../../support/tier.ts";

test.each(runtimesFor("deno"))("a node on %s stays healthy under fuzzed client and peer traffic", async (runtime) => {
  const node = await NodeUnderFire.start(runtime);
  try {
    for (const make of nodeTargets) {
      expect((await fuzz(make(node), 1, { inputs: 80, budgetMs: 20_000 })).failure).toBeNull();
      expect(await node.settled()).toBeNull();
    }
  } finally {
    expect(await node.end()).toBeNull();
  }
});
