/**
 * A node that replaces its copy takes back entries that it has shown to clients. If its leader has merely lost them, the cluster's history
 * keeps its name, and uses their indexes for other entries. So the node records which indexes have become ambiguous, and a change stream
 * that resumes at one of them gets a reset.
 */
import { type LogIndex, logIndex } from "../../base/mod.ts";
import { type Files, readLenientText, replaceText } from "../../ports/mod.ts";

export interface LostEntries {
  /** How often the node has replaced its copy. */
  readonly replacements: number;
  /** The highest entry that any of the former copies had. */
  readonly through: LogIndex;
}

const pathOf = (dir: string): string => `${dir}/raft/lost-entries`;

/** Throws FileError. */
export function readLostEntries(files: Files, dir: string): LostEntries {
  const [, replacements = 0, through = 0] =
    /^(\d{1,15}) (\d{1,15})$/.exec(readLenientText(files, pathOf(dir)) ?? "") ?? [];
  return { replacements: Number(replacements), through: logIndex(Number(through)) };
}

/** Call it before the replacement is staged. It takes effect at the next start. Throws FileError. */
export function recordLostEntries(files: Files, dir: string, commitIndex: LogIndex): void {
  const { replacements, through } = readLostEntries(files, dir);
  replaceText(files, pathOf(dir), `${replacements + 1} ${Math.max(through, commitIndex)}`, "synced");
}
