import { parseArgs } from "node:util";
import type { SeedRange, SeedResult } from "../seed-runner.ts";

/**
 * Runs models in a separate process, many in a second, with the same output as `sim-program.ts`. `live` throws if a
 * property is broken.
 */
export function runLives(live: (seed: number) => void): void {
  const { values } = parseArgs({ options: { range: { type: "string" } } });
  const { first, count, stride } = JSON.parse(values.range ?? "{}") as SeedRange;
  for (let done = 0; done < count; done++) {
    const seed = first + done * stride;
    console.log(`@${JSON.stringify({ ...nothing, seed, violation: violationOf(() => live(seed)) })}`);
  }
}

const nothing: Omit<SeedResult, "seed" | "violation"> = {
  simulatedMs: 0,
  operations: 0,
  entries: 0,
  digest: "",
  cpuMs: 0,
  coverage: [],
  timeline: [],
};

function violationOf(live: () => void): SeedResult["violation"] {
  try {
    live();
    return null;
  } catch (error) {
    const message = error instanceof Error ? error.message : String(error);
    return { property: message.split("\n")[0] ?? "", message };
  }
}
