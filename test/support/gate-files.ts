import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dirname, "../..");

/** Returns whether a test file, given by its path in the repository, has a test with the tag `gate`. */
export const isInGate = (file: string): boolean =>
  /tags: "gate"|@module-tag gate/.test(readFileSync(join(root, file), "utf8"));

/** Returns the test files that have a test with the tag `gate`. */
export const gateFiles = (): readonly string[] => globSync("test/**/*.test.ts", { cwd: root }).filter(isInGate);
