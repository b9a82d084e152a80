/** Shortens the files of slow tests for `npm test`: a file that is not drawn runs only its first test. */
import { beforeAll, inject, type RunnerTask } from "vitest";

declare module "vitest" {
  interface ProvidedContext {
    /** Paths of the drawn files, from the repository's root on. */
    drawnWhole: readonly string[];
  }
}

/** Files that always run whole: the ports, the simulator, the manual's commands, rqlite's answers, old data folders. */
const whole = /\/test\/(?:contract|sim)\/|(?:-page|\/readme|\/golden|\/data-folders)\.test\.ts$/;

/** Skips all tests but the first `count`, and suites without any, whose hooks would start nodes. Returns how many are kept. */
function keep(task: RunnerTask, count: number): number {
  if (task.mode === "skip") return 0;
  const kept =
    task.type === "test" ? Math.min(count, 1) : task.tasks.reduce((sum, inner) => sum + keep(inner, count - sum), 0);
  if (kept === 0) Object.assign(task, { mode: "skip", result: { state: "skip" } });
  return kept;
}

// biome-ignore lint/correctness/noEmptyPattern: vitest reads the pattern to find fixtures.
beforeAll(({}, { file }) => {
  if (!whole.test(file.filepath) && !inject("drawnWhole").includes(file.name)) keep(file, 1);
});
