/** Programs for tests that come from package registries. They are installed once into the user's cache directory. */
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";

const cache = join(process.env.XDG_CACHE_HOME ?? join(homedir(), ".cache"), "quolite-clients");
const runTimeoutMs = 120_000;

/** Runs an installer. Throws its last output if it fails or takes too long. */
export async function run(
  command: readonly string[],
  env: Readonly<Record<string, string>> = {},
  cwd = cache,
  timeout = runTimeoutMs,
): Promise<void> {
  const [program = "", ...args] = command;
  const how = { cwd, env: { ...process.env, ...env }, timeout, killSignal: "SIGKILL" } as const;
  await promisify(execFile)(program, args, how);
}

/** Returns the directory of this name from the cache. If it is missing, `bring` fills it. */
export async function cachedDir(name: string, bring: (dir: string) => Promise<void>): Promise<string> {
  const dir = join(cache, name.replaceAll("/", "+"));
  if (existsSync(dir)) return dir;
  mkdirSync(cache, { recursive: true });
  const scratch = mkdtempSync(join(cache, "bringing-"));
  try {
    await bring(scratch);
    renameSync(scratch, dir);
  } catch (error) {
    // Another test file may have been quicker.
    if (!existsSync(dir)) throw error;
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
  return dir;
}
