import { TestRunner } from "vitest";

/** Ends the running test as skipped, from a helper or a `test.each` that has no context. Returning instead would count as a pass. */
export function skip(reason: string): never {
  const test = TestRunner.getCurrentTest();
  if (test === undefined) throw new Error(`no test is running that could be skipped because ${reason}`);
  return test.context.skip(reason);
}
