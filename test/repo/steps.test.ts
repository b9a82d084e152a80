import { beforeEach, expect, test, vi } from "vitest";
import { command, perform, shardOf, tests } from "../../scripts/check/steps.ts";

beforeEach(() => {
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  return () => log.mockRestore();
});

/** The steps of these tests are commands for `sh`. */
const withShell = test.skipIf(process.platform === "win32");

withShell("a CI step that exits with 77 is reported as skipped", async () => {
  const result = await perform(command("limits", "sh", "-c", "exit 77"), "live");
  expect(result).toEqual({ passed: 0, failed: 0, skipped: 1, failures: [] });
  expect(console.log).toHaveBeenLastCalledWith(expect.stringContaining("limits: SKIPPED"));
});

/** Returns a command that writes vitest's report for one file with these tests, and then runs `ending`. */
function reporting(status: string, assertionResults: readonly object[], ending = ""): readonly string[] {
  const report = JSON.stringify({ testResults: [{ name: "a.test.ts", status, assertionResults }] });
  return ["sh", "-c", `echo '${report}' > "\${2#*=}"; ${ending}`];
}

withShell(
  "a CI step reports an error outside of any test as a failure, so that --resume repeats every file",
  async () => {
    const vitest = reporting("failed", [{ status: "failed", fullName: "one" }], "echo ' Errors  1 error'; exit 1");
    const { failures } = await tests("all", vitest).run("buffered");
    expect(failures.map(({ file }) => file === undefined)).toEqual([false, true]);
  },
);

withShell.each([
  [{}, { failed: 0, skipped: 1 }],
  [
    { forbidsSkips: true },
    { failed: 1, skipped: 0, failures: [{ message: expect.stringMatching(/^two\n.*skipped/) }] },
  ],
])("a CI step counts a skipped test as failed only with forbidsSkips: %j", async (options, expected) => {
  const vitest = reporting("passed", [
    { status: "passed", fullName: "one" },
    { status: "skipped", fullName: "two" },
  ]);
  expect(await tests("all", vitest, options).run("buffered")).toMatchObject({ passed: 1, ...expected });
});

test("each CI step belongs to exactly one shard", () => {
  const steps = [..."abcde"].map((name) => command(name, "true"));
  const namesIn = (part: string) => shardOf(steps, part).map(({ name }) => name);
  expect(["1/3", "2/3", "3/3"].map(namesIn)).toEqual([["a", "d"], ["b", "e"], ["c"]]);
  for (const part of ["0/3", "4/3", "2"]) expect(() => namesIn(part)).toThrow("expected a part such as 2/4");
});
