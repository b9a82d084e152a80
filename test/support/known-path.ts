import { dataPaths } from "../../src/core/base/mod.ts";

/** Returns whether the table in `data-paths.ts` has a row for a path, which is relative to the data directory. */
export function isKnownPath(path: string): boolean {
  const parts = path.replace(/^damaged(?:-\d+)?\//, "").split("/");
  const name = parts.pop() ?? "";
  const directory = dataPaths.directories.find((one) => one === parts.join("/"));
  return directory !== undefined && dataPaths.kindOf(directory, name) !== null;
}
