import { existsSync } from "node:fs";
import process from "node:process";
import { execKeepingDescriptors } from "./exec.ts";
import { isAheadOfTime } from "./executable.ts";

const extensionsFlag = /^--?extensions-path(?:$|=.)/;

/**
 * Continues as the executable with `-jit` after this one's name, if it exists and users' extensions are to run. This one would
 * interpret them, and not let them replace built-in methods.
 */
export function continueWithJit(): void {
  const { argv, argv0, env, execPath } = process;
  const path = `${execPath}-jit`;
  if (!isAheadOfTime || !argv.some((argument) => extensionsFlag.test(argument)) || !existsSync(path)) return;
  try {
    execKeepingDescriptors(path, [argv0, ...argv.slice(2)], env);
  } catch {
    // The node then warns that it interprets the extensions.
  }
}
