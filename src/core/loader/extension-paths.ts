import { fileUrlOf, type Outcome, withSlashes } from "../base/mod.ts";
import type { RuntimePorts } from "../ports/mod.ts";
import { type ExtensionFile, ModuleThread } from "../sql/extensions/mod.ts";
import { readExtensionFiles } from "./extension-files.ts";

/** The warning for a node whose runtime `interpretsExtensions`. */
export const slowExtensionsWarning =
  "warning: this executable interprets the code in -extensions-path, which is many times slower, and doesn't let it replace built-in methods; " +
  'use the executable from the release archive whose name ends in "-jit", or build that with `npm run compile -- --jit`';

/** Reads and test-loads the files in `-extensions-path`. Fails if `stopping` aborts. */
export async function readExtensions(
  { process: system, ...ports }: Pick<RuntimePorts, "files" | "process" | "timers" | "workers">,
  paths: readonly string[],
  stopping: AbortSignal,
): Promise<Outcome<readonly ExtensionFile[]>> {
  const modules = new ModuleThread(ports, stopping);
  try {
    const slashed = paths.map((path) => withSlashes(path, system.os));
    return await readExtensionFiles(ports.files, slashed, async (path) => {
      const url = fileUrlOf(system.resolvePath(path));
      const functions = await modules.functionsOf(url);
      return functions && { url, functions };
    });
  } finally {
    modules.end();
  }
}
