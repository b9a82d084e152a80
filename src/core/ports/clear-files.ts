import { dataPaths } from "../base/mod.ts";
import type { Files } from "./files.ts";

type Kinds = readonly dataPaths.FileKind[];

/** A move creates the same layout under `moveTo`. It deletes the kinds in `deleting` instead of moving them. */
type Disposal = "delete" | { readonly moveTo: string; readonly deleting: Kinds };

/**
 * Durably takes the files of these kinds out of a data directory. It is not atomic, but can be repeated after any interruption, so the
 * caller keeps a mark until it has returned. Throws FileError.
 */
export function clearFiles(files: Files, dataDir: string, kinds: Kinds, disposal: Disposal): void {
  const directories = dataPaths.directoriesWith(kinds);
  const isAmong = (some: Kinds, directory: dataPaths.Directory, name: string): boolean => {
    const kind = dataPaths.kindOf(directory, name);
    return kind !== null && some.includes(kind);
  };
  const namesIn = (directory: dataPaths.Directory): readonly string[] =>
    files.list(dataPaths.pathOf(dataDir, directory)).filter((name) => isAmong(kinds, directory, name));
  if (disposal === "delete") {
    for (const directory of directories.filter((one) => files.exists(dataPaths.pathOf(dataDir, one)))) {
      const from = dataPaths.pathOf(dataDir, directory);
      for (const name of namesIn(directory)) files.remove(`${from}/${name}`);
      files.syncDir(from);
    }
    return;
  }
  for (const directory of directories) {
    const names = namesIn(directory);
    if (names.length === 0) continue;
    const from = dataPaths.pathOf(dataDir, directory);
    const to = dataPaths.pathOf(disposal.moveTo, directory);
    files.makeDir(to);
    for (const name of names) {
      if (isAmong(disposal.deleting, directory, name)) files.remove(`${from}/${name}`);
      else files.rename(`${from}/${name}`, `${to}/${name}`);
    }
    files.syncDir(to);
    files.syncDir(from);
  }
}
