import { expect, test } from "vitest";
import { RaftScenario } from "./raft-scenario.ts";
import { playScenario, scenariosIn } from "./scenario-file.ts";

// Each file is a scenario with a few servers, and its first line is the test's title.
// `UPDATE_SCENARIOS=1 vitest run test/unit/scenarios` writes today's results into the files.
for (const { title, text, expected } of scenariosIn(import.meta.dirname, "raft-")) {
  test(title, () => {
    const scenario = new RaftScenario();
    const played = playScenario(text, (words) => scenario.run(words));
    expect(played).toBe(expected(played));
  });
}
