import { beforeEach, expect, test, vi } from "vitest";
import { command, perform, tests } from "../../scripts/check/steps.ts";

beforeEach(() => {
  const log = vi.spyOn(console, "log").mockImplementation(() => undefined);
  return () => log.mockRestore();
});

test("a step that this machine can't run is reported as skipped", async () => {
  const result = await perform(command("limits", "sh", "-c", "exit 77"), "live");
  expect(result).toEqual({ passed: 0, failed: 0, skipped: 1, failures: [] });
  expect(console.log).toHaveBeenLastCalledWith(expect.stringContaining("limits: SKIPPED"));
});

test("an error outside of all tests is a failure without a file, so that a resumed run repeats every file", async () => {
  const assertionResults = [{ status: "failed", fullName: "one" }];
  const testResults = [{ name: "a.test.ts", status: "failed", assertionResults }];
  const report = JSON.stringify({ numPassedTests: 0, numFailedTests: 1, numPendingTests: 0, testResults });
  const vitest = `echo '${report}' > "\${2#*=}"; echo '     Errors  1 error'; exit 1`;
  const { failures } = await tests("all", "sh", "-c", vitest).run("buffered");
  expect(failures.map(({ file }) => file === undefined)).toEqual([false, true]);
});
