import type fs from "node:fs";
import { dirname, join } from "node:path";
import { codeOf, messageOf } from "../../core/base/mod.ts";
import { FileError, heldFileHint } from "../../core/ports/mod.ts";

/** `node:fs`, with the one form of `readdirSync` that the port uses. */
export type Fs = Omit<typeof fs, "readdirSync"> & {
  readdirSync(dir: string, options: { withFileTypes: true }): fs.Dirent[];
};

/** Virus scanners and indexers open new files for a moment, and keep others from using them. These waits add up to 3 s. */
const waitsMs = [1, 4, 15, 30, 50, 100, 300, 500, 1000, 1000];
const removedName = /^\.quolite-removed-[0-9a-z]*$/;

/** Returns a `node:fs` that waits for files which other programs hold, and frees the name of a removed file at once. */
export function forWindows(system: Fs, sleep: (ms: number) => void): Fs {
  const retry = <T>(codes: readonly string[], call: () => T): T => {
    for (let attempt = 0; ; attempt++) {
      try {
        return call();
      } catch (error) {
        const [code, waitMs] = [codeOf(error), waitsMs[attempt]];
        if (!codes.includes(code)) throw error;
        if (waitMs === undefined) throw new FileError(code, `${messageOf(error)}; ${heldFileHint}`);
        sleep(waitMs);
      }
    }
  };
  const renameSync: typeof fs.renameSync = (from, to) =>
    retry(["EBUSY", "EPERM", "EACCES"], () => system.renameSync(from, to));
  const discard = (path: string): void => {
    try {
      system.unlinkSync(path);
    } catch {
      // The file is already being deleted, or another program holds it. The next listing tries again.
    }
  };
  // Except on NTFS, a deleted file occupies its name until its last handle is closed. An open file can be renamed, though.
  const unlinkSync: typeof fs.unlinkSync = (path) => {
    if (system.lstatSync(path).isDirectory()) return system.unlinkSync(path);
    const removed = join(dirname(String(path)), `.quolite-removed-${Math.random().toString(36).slice(2)}`);
    try {
      renameSync(path, removed);
    } catch (error) {
      if (codeOf(error) !== "ENOSPC") throw error;
      return system.unlinkSync(path);
    }
    try {
      retry(["EBUSY"], () => system.unlinkSync(removed));
    } catch (error) {
      // These two mean that another thread's listing has deleted it first.
      if (!["ENOENT", "EPERM"].includes(codeOf(error))) throw error;
    }
  };
  const readdirSync: Fs["readdirSync"] = (dir, options) => {
    const entries = system.readdirSync(dir, options);
    for (const { name } of entries) if (removedName.test(name)) discard(join(dir, name));
    return entries.filter(({ name }) => !removedName.test(name));
  };
  return {
    ...system,
    renameSync,
    unlinkSync,
    readdirSync,
    openSync: (path, flags, mode) => retry(["EBUSY"], () => system.openSync(path, flags, mode)),
    linkSync: (from, to) => retry(["EBUSY"], () => system.linkSync(from, to)),
    utimesSync: (path, accessed, modified) => retry(["EBUSY"], () => system.utimesSync(path, accessed, modified)),
  };
}
