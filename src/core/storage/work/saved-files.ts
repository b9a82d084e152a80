import { dataPaths } from "../../base/mod.ts";
import type { Files } from "../../ports/mod.ts";

/** A copy of the data that the node has given up. */
export interface SavedCopy {
  /** The name of a SQLite file or of a directory, in the data directory. */
  readonly name: string;
  readonly cause: dataPaths.SaveCause;
  /** The files that hold its data, relative to the data directory. */
  readonly paths: readonly string[];
}

const causes = Object.keys(dataPaths.savedNames) as readonly dataPaths.SaveCause[];

/** Leaves out the directories that have no data any more. Throws FileError. */
export function listSavedCopies(files: Files, dataDir: string): readonly SavedCopy[] {
  const copiesAmong = (names: readonly string[], pathsOf: (name: string) => readonly string[]): SavedCopy[] =>
    names.flatMap((name) => {
      const cause = causes.find((one) => dataPaths.savedNames[one].test(name));
      return cause === undefined ? [] : [{ name, cause, paths: pathsOf(name) }];
    });
  const pathsBelow = (name: string): readonly string[] =>
    dataPaths.directoriesWith(["log", "checkpoint"]).flatMap((directory) => {
      const path = dataPaths.pathOf(name, directory);
      const known = files.list(`${dataDir}/${path}`).filter((file) => dataPaths.kindOf(directory, file) !== null);
      return known.map((file) => `${path}/${file}`);
    });
  return [
    ...copiesAmong(files.list(dataDir), (name) => [name]),
    ...copiesAmong(files.list(dataDir, "directories"), pathsBelow).filter(({ paths }) => paths.length > 0),
  ];
}
