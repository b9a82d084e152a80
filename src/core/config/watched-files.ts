import { done, failed, type Outcome } from "../base/mod.ts";
import { FileError, type Files, readText, type Timers } from "../ports/mod.ts";
import { shownValue } from "./shown-command.ts";

export type ReadFiles = Pick<Files, "exists" | "open" | "readPipe" | "modifiedMs">;

/** Interval between two checks for changed files. */
const pollMs = 1_000;

/** Reads a file that a flag names. The error is Go's: `open PATH: …`. The path may be settings that were given inline by mistake. */
export function readNamedFile(files: ReadFiles, path: string): Outcome<string> {
  try {
    const text = path === "" ? null : readText(files, path);
    return text === null ? failed(`open ${shownValue(path)}: no such file or directory`) : done(text);
  } catch (error) {
    if (!(error instanceof FileError)) throw error;
    return failed(`open ${shownValue(path)}: ${error.message.replaceAll(path, shownValue(path))}`);
  }
}

/** Tells of changes of files while the program runs. */
export class WatchedFiles {
  readonly #files: ReadFiles;
  readonly #paths: readonly string[];
  readonly #timers: Timers;
  #modifiedMs: string;

  /** Must be created before the files are read, so that no change goes unnoticed. */
  constructor(files: ReadFiles, paths: readonly string[], timers: Timers) {
    this.#files = files;
    this.#paths = paths;
    this.#timers = timers;
    this.#modifiedMs = this.#timesOfChange();
  }

  /** `changed` is called after each change, for as long as the program runs. */
  watch(changed: () => void): void {
    this.#timers.after(pollMs, () => {
      const modifiedMs = this.#timesOfChange();
      if (modifiedMs !== this.#modifiedMs) changed();
      this.#modifiedMs = modifiedMs;
      this.watch(changed);
    });
  }

  #timesOfChange(): string {
    try {
      return this.#paths.map((path) => this.#files.modifiedMs(path)).join();
    } catch (error) {
      if (error instanceof FileError) return "";
      throw error;
    }
  }
}
