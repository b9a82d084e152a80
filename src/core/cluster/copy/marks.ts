/**
 * The files by which one run of a node tells the next what to do with its copy. Writing one is the commit point of its procedure: the
 * start that finds it repeats the remaining steps, and removes it last.
 */
import { dataPaths } from "../../base/mod.ts";
import { type Files, replaceText } from "../../ports/mod.ts";

export const markPaths = {
  /** A survivor has saved its database, and has to discard it. */
  superseded: (dir: string): string => `${dir}/raft/superseded`,
  /** The data is damaged, and has to be set aside. */
  damaged: (dir: string): string => `${dir}/raft/damaged`,
  /** The damaged data is set aside, and the node has no new copy yet. */
  setAside: dataPaths.setAsideMark,
  /** A database of another history is ready. The engine writes this mark, and adopts that database when it opens the directory. */
  replacement: (dir: string): string => `${dir}/${dataPaths.replacementFile}`,
} as const;

export type Marks = Readonly<Record<keyof typeof markPaths, boolean>>;

/** Throws FileError. */
export function readMarks(files: Files, dir: string): Marks {
  return {
    superseded: files.exists(markPaths.superseded(dir)),
    damaged: files.exists(markPaths.damaged(dir)),
    setAside: files.exists(markPaths.setAside(dir)),
    replacement: files.exists(markPaths.replacement(dir)),
  };
}

/** Throws FileError. */
export function leaveMark(files: Files, dir: string, mark: "superseded" | "damaged"): void {
  replaceText(files, markPaths[mark](dir), "", "synced");
}
