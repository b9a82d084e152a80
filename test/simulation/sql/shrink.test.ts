import { expect, test } from "vitest";
import type { History } from "./history.ts";
import { shrink } from "./shrink.ts";

test("a failing history shrinks to the features, steps and statements that the failure needs", async () => {
  const step = (sqls: string[], rivalSqls: string[] = []) => ({
    path: "execute",
    database: "ada",
    sqls,
    rivalSqls,
    seed: 1,
  });
  const steps = Array.from({ length: 50 }, (_, at) => step([`a${at}`, `b${at}`], [`c${at}`]));
  const fails = async ({ features, steps }: History) =>
    features.includes("loads") && /"b7".*"c31"/.test(JSON.stringify(steps));
  expect(await shrink({ features: ["followers", "loads", "restarts"], steps }, fails)).toEqual({
    features: ["loads"],
    steps: [step(["b7"]), step([], ["c31"])],
  });
});
