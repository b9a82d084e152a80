import { test } from "vitest";
import { runtimesFor } from "../../support/tier.ts";
import { Child } from "./child.ts";
import { readVerdicts } from "./verdicts.ts";

// The bodies are `nodes-cases.ts`; they run inside each runtime.
test.concurrent.for(runtimesFor("bun"))(
  "in-process nodes on %s pass all lifecycle cases, and the program exits by itself",
  async (runtime, { expect }) => {
    const child = new Child(runtime, "nodes-fixture.ts", [runtime]);
    const code = await child.ended;
    const verdicts = readVerdicts(child.out);
    for (const { name, error } of verdicts) expect.soft(error, name).toBeNull();
    expect(code, child.error).toBe(0);
    expect(verdicts.length).toBe(10);
  },
);
